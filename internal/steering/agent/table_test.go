package agent

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/go-kit/log"

	"heraldlb.io/herald/internal/steering"
)

var first, second = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

func serving(addr netip.Addr, served bool) steering.Change {
	return steering.Change{Entries: steering.Entries{addr: {Served: served}}}
}

func TestServerGetsWhatItLacks(t *testing.T) {
	var table revisedTable
	table.replace(steering.Table{Self: "n1"})
	table.change(serving(first, true))
	if whole, change := table.takeSince(none); change != nil || !whole.Served[first] {
		t.Errorf("a new server gets %+v and %+v", whole, change)
	}
	sent := table.revision
	if whole, change := table.takeSince(sent); whole != nil || change != nil {
		t.Errorf("nothing has changed, and it gets %+v and %+v", whole, change)
	}
	table.change(serving(second, true))
	table.change(serving(second, false))
	if whole, change := table.takeSince(sent); whole != nil || len(change.Entries) != 1 || change.Entries[second].Served {
		t.Errorf("an address has changed twice, and it gets %+v and %+v", whole, change)
	}
	if whole, _ := table.takeSince(none); len(whole.Addresses) != 2 {
		t.Errorf("after a restart, it gets %+v", whole)
	}
}

func TestChangesDoNotPileUpWithoutAServer(t *testing.T) {
	var table revisedTable
	table.replace(steering.Table{Self: "n1"})
	for addr := first; table.revision < 1000; addr = addr.Next() {
		table.change(serving(addr, true))
		table.change(steering.Change{Entries: steering.Entries{addr: nil}})
	}
	if len(table.unsent) > 20 {
		t.Errorf("%d deleted addresses wait", len(table.unsent))
	}
}

func TestKernelGetsOnlyTheChangeUnlessMoreMayDiffer(t *testing.T) {
	k := &kernel{inherits: true}
	s := newServer(k, log.NewNopLogger())
	s.handle(request{Table: &steering.Table{Self: "n1", Away: []string{"n2"}}}, nil)
	expect := func(story string, change steering.Change, amended bool) response {
		t.Helper()
		answer := s.handle(request{Change: &change, Early: true}, nil)
		got, _ := k.last()
		if got.Amended != amended || amended && !slices.Equal(got.Changed, change.Entries.Addresses()) {
			t.Errorf("%s: the Table is amended: %t, in %v", story, got.Amended, got.Changed)
		}
		return answer
	}
	if answer := expect("a new address", serving(first, true), true); answer.Lingering.MayHave(first) {
		t.Error("connections to an address linger although this node serves it")
	}
	k.fails = errors.New("no memory")
	expect("the kernel refuses", serving(second, true), true)
	k.fails = nil
	expect("it lacks the last change", serving(first, true), false)
	if answer := expect("the address moves away", serving(first, false), true); !answer.Lingering.MayHave(first) || answer.Lingering.MayHave(second) {
		t.Errorf("connections linger to %v, want only %s", answer.Lingering, first)
	}
	k.inherits = false
	toN2 := serving(first, true)
	toN2.Paths = []steering.Path{{Node: "n2"}}
	expect("all searches skip a node until a probe has come back", toN2, false)
}

func TestNamespaceIsNamedWhileItExceedsItsShare(t *testing.T) {
	k := &kernel{inherits: true}
	s := newServer(k, log.NewNopLogger())
	s.budget.Memory = 16 << 20
	s.handle(request{Table: &steering.Table{Self: "n1"}}, nil)
	change := func(addr netip.Addr, e *steering.Entry) response {
		return s.handle(request{Change: &steering.Change{Entries: steering.Entries{addr: e}}, Early: true}, nil)
	}
	var addrs []netip.Addr
	var answer response
	for addr := first; len(addrs) < 30; addr = addr.Next() {
		set := steering.Set{Nodes: []steering.Node{{Name: "n1"}, {Name: addr.String()}}}
		addrs, answer = append(addrs, addr), change(addr, &steering.Entry{Set: set, Namespace: "greedy"})
	}
	if got, _ := k.last(); !strings.Contains(answer.Refused.Message, "greedy") || len(got.Refused) < 12 {
		t.Errorf("the server answers %q, and the kernel leaves out %v", answer.Refused, got.Refused)
	}

	for _, addr := range addrs[:15] { // these have buckets
		change(addr, nil)
	}
	answer = s.handle(request{}, nil)
	if got, _ := k.last(); answer.Refused.Exists() || len(got.Refused) > 0 || got.Amended {
		t.Errorf("the rest fits, but the server answers %q, and the kernel leaves out %v", answer.Refused, got.Refused)
	}
}
