package agent

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"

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

// The speaker has planned before its container has started, and the container then restarts with a higher limit.
func TestServerGetsOnlyTablesThatWerePlannedForItsMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	synctest.Test(t, func(t *testing.T) {
		p := newPod(t, &kernel{inherits: true})
		p.after(0)
		planned := int64(steering.Unlimited)
		for _, memory := range []int64{64 << 20, 512 << 20} {
			start := p.kill()
			p.Steer(steering.Table{Self: "n1", Memory: planned, Nodes: []string{"new"}})
			p.after(0)
			debug.SetMemoryLimit(memory)
			start()
			_, before := p.kernel.last()
			status := p.after(retryInterval)
			if _, after := p.kernel.last(); status.Memory != memory || after != before {
				t.Errorf("the speaker learns of %d of %d bytes, and the kernel gets %d Tables for %d", status.Memory, memory, after-before, planned)
			}
			planned = memory
			p.Steer(steering.Table{Self: "n1", Memory: planned})
			status = p.after(outdatedAfter)
			if got, _ := p.kernel.last(); got.Memory != memory || !status.Steers() {
				t.Errorf("the kernel has a Table for %d of %d bytes, and the status is %+v", got.Memory, memory, status)
			}
		}
	})
}

// Among many addresses, the pods of one move again and again. The kernel keeps the buckets of each change until it gets a whole Table.
func TestUnusedBucketsDoNotPileUp(t *testing.T) {
	const memory, moves = 64 << 20, 100
	k := &kernel{inherits: true}
	s := newServer(k, log.NewNopLogger())
	s.handle(request{Table: &steering.Table{Self: "n1", Memory: memory}}, nil)
	buckets, wholes := 0, 0
	for i := range moves {
		set := steering.Set{TCP: []steering.Node{{Name: fmt.Sprint("n", i)}}, ByClient: true}
		s.handle(request{Change: &steering.Change{Entries: steering.Entries{first: {Set: set}}}, Early: true}, nil)
		if got, _ := k.last(); got.Amended {
			buckets += steering.Buckets
		} else {
			buckets, wholes = 0, wholes+1
		}
		if buckets*steering.MemoryPerBucket > memory/10 {
			t.Fatalf("after move %d, changes have added %d buckets", i, buckets)
		}
	}
	if wholes > moves/10 {
		t.Errorf("%d moves took %d whole Tables", moves, wholes)
	}
}
