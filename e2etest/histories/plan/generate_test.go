package plan

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
)

func TestSeedAlwaysGivesTheSameHistory(t *testing.T) {
	for seed := range uint64(100) {
		if first, second := Generate(seed), Generate(seed); !reflect.DeepEqual(first, second) {
			t.Fatalf("first:\n%vthen:\n%v", first, second)
		}
	}
}

// About 60 seeds are played in half an hour, with the container.
func TestSixtySeedsHaveAllKindsOfClustersAndEvents(t *testing.T) {
	seen := map[string]bool{}
	see := func(what ...any) { seen[fmt.Sprintf("%v", what)] = true }
	for seed := range uint64(60) {
		h := Generate(seed + 1)
		see("nodes", len(h.Cluster.Nodes))
		see("two networks", h.Cluster.TwoNetworks, "BGP", h.Cluster.BGP)
		see("two racks", len(h.Cluster.SecondRack) > 0, "forwards", h.Cluster.Forwards)
		see("filters", h.Cluster.Filters, "caller", h.Cluster.Caller != "")
		for _, s := range h.Cluster.Services {
			see("Local", s.Local, "AllNodes", s.AllNodes)
			see("IPv4", s.IPv4, "IPv6", s.IPv6)
			see("only TCP", s.TCPOnly, "flow", s.HasFlow(), "affinity", s.Affinity)
			see("egress", s.Egress)
		}
		for _, e := range h.Events {
			see(e.Kind, "missed", e.Missed)
			if e.Process != "" {
				see(e.Kind, e.Process)
				see(e.Kind, "nodes", len(e.Nodes))
			}
		}
	}
	const (
		clusters  = 5 + 4 + 3 + 3 // sizes; networks and protocols; racks and switches; filters and callers
		services  = 4 + 3 + 6 + 2 // policies and distributions; families; sessions; egress
		kinds     = 25 + 2        // the router can miss two
		processes = 6 + 7 + 2*3   // killed, frozen, and both on up to two nodes
	)
	if want := clusters + services + kinds + processes; len(seen) != want {
		t.Errorf("%d of %d cases occur: %v", len(seen), want, slices.Sorted(maps.Keys(seen)))
	}
}

func TestHistoriesCanBePlayed(t *testing.T) {
	for seed := range uint64(2000) {
		with := Generate(seed)
		for _, h := range []History{with, with.WithoutContainer()} {
			steps := h.Steps()
			for i, s := range steps {
				if why := impossible(h.Cluster, s); why != "" {
					t.Fatalf("event %d: %s\n%v", i+1, why, h)
				}
			}
			if len(steps) > 0 && len(steps[len(steps)-1].After.Faults) > 0 {
				t.Fatalf("faults remain at the end:\n%v", h)
			}
		}
	}
}

// impossible returns why a step cannot be played, or an empty text.
func impossible(c Cluster, s Step) string {
	connected := slices.DeleteFunc(slices.Clone(c.Nodes), s.After.disconnected)
	switch {
	case s.Ends && len(s.After.Faults) != len(s.Before.Faults)-1:
		return "the fault is not in force"
	case s.Process == Steering && !s.Before.Container:
		return "there is no such container"
	case !s.Ends && slices.ContainsFunc(append([]string{s.To}, s.Nodes...), s.Before.Off):
		return "the node is off"
	case s.Before.Frozen(APIServer) && needsAPIServer(s.Event):
		return "it needs the API server"
	case s.Kind == Move && (c.BGP || !slices.Contains(s.Before.Pods, s.To)):
		return "the addresses cannot move there"
	case len(slices.Compact(slices.Sorted(slices.Values(s.After.Pods)))) != len(s.Before.Pods):
		return "a pod is lost"
	case 2*len(connected) <= len(c.Nodes):
		return "no majority is left"
	}
	return ""
}

func TestHistoryWithoutContainerNeverHasIt(t *testing.T) {
	for seed := range uint64(200) {
		h := Generate(seed).WithoutContainer()
		if slices.ContainsFunc(h.Steps(), func(s Step) bool { return s.Before.Container || s.After.Container }) {
			t.Fatalf("it has the container:\n%v", h)
		}
	}
}

func needsAPIServer(e Event) bool {
	boots := e.Kind == PowerFailure && e.Ends
	return boots || e.is(Move, Drain, MovePod, RollingUpdate, Rollout, Cordon, Shutdown, NetworkFirst, Halt)
}
