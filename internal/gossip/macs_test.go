package gossip

import (
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/network"
)

func TestNewMemberLearnsTheMACsOfMissingNodes(t *testing.T) {
	for name, isExpected := range map[string]bool{"the node is missing": true, "the node was deleted": false} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				n, mac := newNetwork(t), network.MAC{2, 0, 0, 0, 0, 3}
				ms := n.three()
				ms[2].SetHealth(Health{Draining: true, Interfaces: []Interface{{Name: "eth0", MAC: mac}}})
				for _, m := range ms[:2] {
					until(t, m, "n3 reports its interface", func(all []Member) bool { return all[2].Has(mac) })
				}
				n.partition(ms[2:], nil)
				ms[2].leave()
				for _, m := range ms[:2] {
					sees(t, m, "n1 n2")
					if !isExpected {
						m.Want([]Peer{ms[0].peer, ms[1].peer})
					}
				}
				time.Sleep(time.Minute) // memberlist forgets it

				late := n.start("n4", nil)
				late.Want([]Peer{ms[0].peer, ms[1].peer, ms[2].peer})
				ready(t, late)
				if got := late.TakeMACs(); slices.Contains(got, mac) != isExpected {
					t.Errorf("the new member has learned %v", got)
				}
				if got := late.TakeMACs(); len(got) > 0 {
					t.Errorf("the second call returns %v again", got)
				}
			})
		})
	}
}
