package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/probe"
)

// partitionLimit is the maximum time that two nodes answer for an address after the end of a partition.
const partitionLimit = 5 * time.Second

// The client reaches both sides of a partition, so both sides announce each address. After the partition, one of the two
// nodes stops, the other one continues, and the client's neighbor table has the right entry.
func TestOneOwnerAfterPartition(t *testing.T) {
	belongsTo(t, lightPart)
	addrs := slices.Concat(serviceOn(t, "minority", 71, "n1"), serviceOn(t, "majority", 72, "n2"))
	var watchers []*probe.Watcher
	for _, a := range addrs {
		watchers = append(watchers, watchOwner(t, a))
	}
	t.Cleanup(func() {
		if err := cluster.HealPartition(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := cluster.Partition(t.Context(), []string{"n1"}, []string{"n2", "n3"}); err != nil {
		t.Fatal(err)
	}
	within(t, 20*time.Second, func(ctx context.Context) error { return checkTwoOwners(ctx, addrs) })
	// The client has an entry for the node that will stop, as if that had answered last.
	for _, a := range addrs {
		setNeighbor(t, a, "n1")
	}
	if err := cluster.HealPartition(t.Context()); err != nil {
		t.Fatal(err)
	}
	healed := time.Now()
	waitForGossip(t)
	at := owners(t, addrs)
	settled := time.Now()
	within(t, 10*time.Second, func(ctx context.Context) error {
		for i, a := range addrs {
			if node, err := neighbor(ctx, a); err != nil || node != at[i] {
				return fmt.Errorf("the client's neighbor entry of %s is %q, %v; want %s", a, node, err, at[i])
			}
		}
		return nil
	})
	for i, now := range owners(t, addrs) { // a later move back would show here
		if now != at[i] {
			t.Errorf("%s moved from %s to %s", addrs[i], at[i], now)
		}
	}
	for i, a := range addrs {
		r, nodes := stopWatcher(t, watchers[i])
		t.Logf("%s: %v; healed at %v; %v", a, nodes, healed.Sub(r.Started), r)
		var last time.Time
		for j, tenure := range r.Tenures {
			if tenure.From.After(healed) {
				t.Errorf("%s: %s started to answer %v after the partition", a, nodes[j], tenure.From.Sub(healed))
			}
			if nodes[j] == at[i] {
				last = tenure.To
			} else if late := tenure.To.Sub(healed); late > partitionLimit {
				t.Errorf("%s: %s answered for another %v after the partition, as well as %s", a, nodes[j], late, at[i])
			}
		}
		if last.Before(settled) {
			t.Errorf("%s: the owner %s stopped answering", a, at[i])
		}
	}
}

// checkTwoOwners returns an error unless two nodes answer for each of the addresses.
func checkTwoOwners(ctx context.Context, addrs []netip.Addr) error {
	for _, a := range addrs {
		if got, err := cluster.Responders(ctx, a, 5); err != nil || len(got) != 2 {
			return fmt.Errorf("nodes that answer for %s: %v, %v; want two", a, got, err)
		}
	}
	return nil
}

// setNeighbor sets the MAC address of a node as the client's neighbor entry for an address.
func setNeighbor(t *testing.T, a netip.Addr, node string) {
	t.Helper()
	out, err := cluster.Command(t.Context(), "client", "ip", "neighbor", "replace", a.String(), "lladdr", cluster.Host(node).MAC.String(), "dev", "eth0", "nud", "stale").CombinedOutput()
	if err != nil {
		t.Fatalf("ip neighbor replace: %v: %s", err, out)
	}
}

// neighbor returns the host whose MAC address is the client's neighbor entry for an address.
func neighbor(ctx context.Context, a netip.Addr) (string, error) {
	out, err := cluster.Command(ctx, "client", "ip", "neighbor", "show", "to", a.String(), "dev", "eth0").CombinedOutput()
	words := strings.Fields(string(out))
	at := slices.Index(words, "lladdr")
	if err != nil || at < 0 || at+1 == len(words) {
		return "", fmt.Errorf("ip neighbor show: %v: %q", err, out)
	}
	return cluster.HostOf(words[at+1]), nil
}
