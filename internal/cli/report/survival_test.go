package report

import (
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

func TestSurvival(t *testing.T) {
	with := func(node string, state v1beta1.FeatureState, reason string) v1beta1.Speaker {
		sp := speaker(node)
		sp.Status.Features = &v1beta1.Features{Steering: v1beta1.Feature{State: state, Reason: reason}}
		return sp
	}
	steers := func(node string) v1beta1.Speaker { return with(node, v1beta1.FeatureActive, "") }
	off := func(node string) v1beta1.Speaker { return with(node, v1beta1.FeatureOff, v1beta1.ReasonNoContainer) }
	otherRack, missesN2, observer := steers("n2"), steers("n1"), off("n1")
	otherRack.Status.Interfaces[0].Subnets = []string{"198.51.100.0/24"}
	missesN2.Status.Gossip.Missing = []string{"n2"}
	observer.Status.Observing = true
	for want, speakers := range map[Cell][]v1beta1.Speaker{
		{}: {observer},
		{"survive moves: steering works on 2 nodes", Good}:                  {steers("n1"), steers("n2")},
		{Text: "survive moves only between nodes that share a subnet"}:      {steers("n1"), otherRack},
		{Text: "stay on n1, the only node with a ready speaker"}:            {missesN2, steers("n2")},
		{Text: "break when an address moves: no node steers (NoContainer)"}: {off("n1"), off("n2")},
		{Text: "can break when an address moves: steering fails on n2, n3 (NoContainer and PeerNotAnswering)"}: {
			steers("n1"), off("n2"), with("n3", v1beta1.FeatureActive, v1beta1.ReasonPeerNotAnswering),
		},
		{Text: "are not known to survive moves: steering is not confirmed on n2, n3"}: {
			steers("n1"), speaker("n2"), with("n3", v1beta1.FeatureStarting, ""),
		},
	} {
		if got := Survival(&Snapshot{}, Speakers(&Snapshot{Speakers: speakers})); got != want {
			t.Errorf("%v, want %v", got, want)
		}
	}
}
