package networks

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// patience limits every wait. It is enough for busy machines.
const patience = time.Minute

// hosts are the hosts of a lab, with or without a cluster.
type hosts interface {
	Host(name string) lab.Host
	HostOf(mac string) string
	InNet(host string, f func() error) error
	Dialer(host string) func(ctx context.Context, network, addr string) (net.Conn, error)
}

// view is what a test can observe from outside: which host replies for an address, and what the speakers report about
// their ring.
type view struct {
	*testing.T
	hosts hosts
	// members are the nodes whose speakers run.
	members []string
	// owners contains the announced addresses, with the hosts that replied for them last.
	owners map[netip.Addr]string
}

// listen opens a listener on a host.
func (v *view) listen(host, addr string) (l net.Listener) {
	v.Helper()
	if err := v.hosts.InNet(host, func() (err error) { l, err = net.Listen("tcp", addr); return err }); err != nil {
		v.Fatalf("listen on %s: %v", host, err)
	}
	return l
}

// waitForRing waits until all speakers are ready and consider all others alive.
func (v *view) waitForRing() {
	v.Helper()
	wait.Within(v, patience, func(ctx context.Context) error {
		for _, n := range v.members {
			if _, err := install.SpeakerPage(ctx, v.hosts, n, "/readyz"); err != nil {
				return err
			}
			if err := v.shows(ctx, n, fmt.Sprintf("herald_gossip_members %d", len(v.members)), "herald_gossip_absences 0"); err != nil {
				return err
			}
		}
		return nil
	})
}

// shows returns nil if a speaker's metrics contain these lines.
func (v *view) shows(ctx context.Context, node string, lines ...string) error {
	return install.SpeakerShows(ctx, v.hosts, node, lines...)
}

// findOwners waits until exactly one host replies for each address, and updates owners.
func (v *view) findOwners() {
	v.Helper()
	wait.Within(v, patience, func(context.Context) error {
		w := v.watch()
		<-time.After(10 * queryInterval)
		w.survey.Stop()
		for a := range v.owners {
			r, err := w.survey.Report(a)
			if err != nil {
				return err
			}
			who := v.names(r)
			if len(who) != 1 {
				return fmt.Errorf("replies for %s come from %v, want one node", a, who)
			}
			v.owners[a] = who[0]
		}
		return nil
	})
}

// counts returns the number of addresses of each node.
func (v *view) counts() map[string]int {
	counts := map[string]int{}
	for _, place := range v.owners {
		counts[place]++
	}
	return counts
}

// busiestNode returns the node with the most addresses.
func (v *view) busiestNode() string {
	counts := v.counts()
	return slices.MaxFunc(nodes, func(x, y string) int { return cmp.Compare(counts[x], counts[y]) })
}

// checkBalance fails the test if a node has many more addresses than the others.
func (v *view) checkBalance() {
	v.Helper()
	most := 1.25 * float64(len(v.owners)) / float64(len(nodes))
	if counts := v.counts(); float64(counts[v.busiestNode()]) > most {
		v.Errorf("the nodes have %v addresses, want at most %v", counts, most)
	}
}
