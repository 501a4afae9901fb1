package speaker

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube/kubetest"
)

func TestGossipAddr(t *testing.T) {
	dual := readyNode("n1", "192.0.2.11", "2001:db8::11")
	for _, tc := range []struct {
		bind, want string
		node       *corev1.Node
		later      bool // the error may mend itself
	}{
		{"", "192.0.2.11:7947", dual, false},
		{":7000", "192.0.2.11:7000", dual, false},
		{"198.51.100.1", "198.51.100.1:7947", nil, false},
		{"198.51.100.1:7000", "198.51.100.1:7000", nil, false},
		{"2001:db8::1", "[2001:db8::1]:7947", nil, false},
		{"[2001:db8::1]:7000", "[2001:db8::1]:7000", nil, false},
		{"", "", nil, true},
		{"", "", readyNode("n1"), true},
		{"0.0.0.0", "", dual, false},
		{"eth0", "", dual, false},
		{":0", "", dual, false},
		{":http", "", dual, false},
	} {
		t.Run(fmt.Sprintf("%q", tc.bind), func(t *testing.T) {
			nodes := map[string]cluster.Node{}
			if tc.node != nil {
				nodes = nodesOf(tc.node)
			}
			got, err := gossipAddr(tc.bind, "n1", nodes)
			if tc.want == "" {
				if err == nil || errors.As(err, new(notYet)) != tc.later {
					t.Errorf("got %v and error %v, want one that may mend itself: %t", got, err, tc.later)
				}
				return
			}
			if err != nil || got.String() != tc.want {
				t.Errorf("got %v, %v; want %s", got, err, tc.want)
			}
		})
	}
}

// Where each speaker went by its own Node, n1 and n2 of the first case were two rings, and both had all addresses.
func TestAllSpeakersMeetInOneRing(t *testing.T) {
	const both, reversed, only4, only6 = "192.0.2.%[1]d 2001:db8::%[1]d", "2001:db8::%[1]d 192.0.2.%[1]d", "192.0.2.%[1]d", "2001:db8::%[1]d"
	for _, tc := range []struct {
		name    string
		nodes   []string
		outside int // the last ones, who have no address of the family
		want    v1beta1.IPFamily
	}{
		{"two orders", []string{both, reversed}, 0, v1beta1.IPv4},
		{"all name IPv4 first", []string{both, both, both}, 0, v1beta1.IPv4},
		{"all name IPv6 first", []string{reversed, reversed, reversed}, 0, v1beta1.IPv6},
		{"one that joins names IPv4 first", []string{reversed, reversed, reversed, both}, 0, v1beta1.IPv6},
		{"one that joins names IPv6 first", []string{both, both, both, reversed}, 0, v1beta1.IPv4},
		{"one that joins has no IPv6", []string{reversed, reversed, reversed, only4}, 1, v1beta1.IPv6},
		{"one that joins has no IPv4", []string{both, both, both, only6}, 1, v1beta1.IPv4},
		{"most have no IPv4", []string{both, only6, only6}, 0, v1beta1.IPv6},
		{"one has no address yet", []string{reversed, reversed, ""}, 1, v1beta1.IPv6},
		{"none has an address yet", []string{""}, 1, v1beta1.IPv4},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var nodes []*corev1.Node
			for i, ips := range tc.nodes {
				if ips != "" {
					ips = fmt.Sprintf(ips, i+1)
				}
				nodes = append(nodes, readyNode(fmt.Sprintf("n%d", i+1), strings.Fields(ips)...))
			}
			inside := len(nodes) - tc.outside
			for i, n := range nodes {
				ours, err := gossipAddr("", n.Name, nodesOf(nodes...))
				if i >= inside {
					if !errors.As(err, new(notYet)) {
						t.Errorf("%s meets at %v, %v", n.Name, ours, err)
					}
					continue
				}
				if err != nil || v1beta1.FamilyOf(ours.Addr()) != tc.want {
					t.Errorf("%s meets at %v, %v; want %s", n.Name, ours, err, tc.want)
				}
				if met := peers(nodesOf(nodes...), ours); len(met) != inside || met[i].Addr != ours {
					t.Errorf("%s at %s looks for %v", n.Name, ours, met)
				}
			}
		})
	}
}

func TestPeersReportWhetherTheyAreReady(t *testing.T) {
	down := readyNode("n2", "192.0.2.12")
	down.Status.Conditions[0].Status = corev1.ConditionUnknown
	got := fmt.Sprint(peers(nodesOf(readyNode("n1", "192.0.2.11"), down), netip.MustParseAddrPort("192.0.2.11:7000")))
	if want := "[{n1 192.0.2.11:7000 true} {n2 192.0.2.12:7000 false}]"; got != want {
		t.Errorf("the peers are %s, want %s", got, want)
	}
}

// A speaker whose address no longer belongs to its node is alone, and would consider all others dead.
func TestGossipMoved(t *testing.T) {
	move := func(api *kubetest.API, node string, ips ...string) {
		api.EditNode(node, func(n *corev1.Node) { n.Status.Addresses = readyNode(node, ips...).Status.Addresses })
	}
	for _, tc := range []struct {
		name, bind string
		change     func(api *kubetest.API)
		after      time.Duration // 0 for never
		why        string
	}{
		{"nothing happens", "", func(*kubetest.API) {}, 0, ""},
		{"the Node has another address", "", func(api *kubetest.API) { move(api, "n1", "192.0.2.21") }, movedFor, "the internal address of node n1 has changed from 192.0.2.11 to 192.0.2.21"},
		{"the speaker's address was named", "192.0.2.11", func(api *kubetest.API) { move(api, "n1", "192.0.2.21") }, 0, ""},
		{"it has one more, which comes first", "", func(api *kubetest.API) { move(api, "n1", "192.0.2.21", "192.0.2.11") }, 0, ""},
		{"it has none for now", "", func(api *kubetest.API) { move(api, "n1") }, 0, ""},
		{"the Node is gone", "", func(api *kubetest.API) { api.Delete("nodes", "", "n1") }, 0, ""},
		{"the address is back at once", "", func(api *kubetest.API) {
			move(api, "n1", "192.0.2.21")
			time.Sleep(moveLook)
			move(api, "n1", "192.0.2.11")
		}, 0, ""},
		{"the cluster turns to IPv6", "", func(api *kubetest.API) {
			move(api, "n1", "192.0.2.11", "2001:db8::11")
			move(api, "n2", "2001:db8::12")
			api.Create("nodes", readyNode("n3", "2001:db8::13"))
		}, movedFor, "the speakers of this cluster now communicate over IPv6: node n1 must be reached at [2001:db8::11]:7947, not at 192.0.2.11:7947"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := kubetest.New(t)
				api.Create("nodes", readyNode("n1", "192.0.2.11"))
				api.Create("nodes", readyNode("n2", "192.0.2.12"))
				caches := reads(t, api)
				ctx, stop := context.WithTimeout(t.Context(), time.Hour)
				defer stop()
				start := time.Now()
				go tc.change(api)
				why := caches.GossipMoved(ctx, tc.bind, netip.MustParseAddrPort("192.0.2.11:7947"))
				took := time.Since(start)
				switch {
				case tc.after == 0 && why != nil:
					t.Errorf("after %v it moves: %v", took, why)
				case tc.after > 0 && (why == nil || why.Error() != tc.why || took < tc.after || took > tc.after+2*moveLook):
					t.Errorf("after %v it says %v; want after %v %s", took, why, tc.after, tc.why)
				}
			})
		})
	}
}
