package networks

import (
	"context"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// Differences between nodes must not prevent them from agreeing on one owner for each address.
func TestNodesAgreeWhateverTheyAreLike(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		in   setting
		make func(s *scene)
		as   expectation
	}{
		{"they have many interfaces, and the clients' comes last", setting{interfaces: 30}, nil, stays},
		{"they list their InternalIPs in another order", setting{internal: func(h lab.Host) []netip.Addr {
			if h.Name == nodes[1] {
				return []netip.Addr{h.Internal6, h.Internal4}
			}
			return []netip.Addr{h.Internal4, h.Internal6}
		}}, nil, stays},
		{"a firewall lets the TCP of gossip pass and not its UDP", setting{}, (*scene).dropUDP, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, tc.in)
			if tc.make != nil {
				tc.make(s)
			}
			s.services(12)
			s.start(nodes...)
			s.waitForRing()
			if tc.as == nil { // gossip does not work well, and each node reports why
				for _, n := range nodes {
					wait.Within(s, patience, func(ctx context.Context) error { return s.shows(ctx, n, "herald_gossip_udp_blocked_members 2") })
				}
				return
			}
			<-time.After(*lasts)
			w := s.watch()
			<-time.After(*lasts)
			w.check(tc.as)
		})
	}
}

// dropUDP makes every node drop gossip packets over UDP.
func (s *scene) dropUDP() {
	s.Helper()
	for _, n := range nodes {
		s.nft(n, "table inet firewall { chain input { type filter hook input priority 0; udp dport 7947 drop; }; }")
	}
}

// nft adds rules to the packet filter of a node.
func (s *scene) nft(node, rules string) {
	s.Helper()
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	ended, err := s.Start(node, cmd)
	if err == nil {
		err = <-ended
	}
	if err != nil {
		s.Fatalf("nft on %s: %v", node, err)
	}
}
