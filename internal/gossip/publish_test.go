package gossip

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/go-kit/log"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/network"
)

// mesh delivers the messages of some rings in the order that a test chooses.
type mesh struct {
	rings []*Ring
	post  []delivery
}

// delivery is a message from one ring to another that has not arrived yet.
type delivery struct {
	from, to *Ring
	metadata []byte // or
	message  []byte
}

func newMesh(size int) *mesh {
	t := &mesh{}
	for i := range size {
		t.rings = append(t.rings, New(Config{Node: fmt.Sprintf("n%d", i), Version: "v1"}, log.NewNopLogger(), prometheus.NewRegistry()))
	}
	for _, r := range t.rings {
		for _, to := range t.rings {
			to.receiveMetadata(r, delegate{r}.NodeMeta(memberlist.MetaMaxSize))
		}
	}
	return t
}

// receiveMetadata does what memberlist does with the metadata of a member, including its own.
func (r *Ring) receiveMetadata(from *Ring, b []byte) {
	r.membership.NotifyUpdate(&memberlist.Node{Name: from.cfg.Node, Addr: net.IPv4(192, 0, 2, 1), Port: 7947, Meta: b})
}

// publish changes a member's health and sends the messages.
func (t *mesh) publish(r *Ring, h Health) {
	r.SetHealth(h)
	b := delegate{r}.NodeMeta(memberlist.MetaMaxSize)
	r.receiveMetadata(r, b)
	for _, to := range t.rings {
		if to == r {
			continue
		}
		t.post = append(t.post, delivery{from: r, to: to, metadata: b})
		for _, part := range writeHealth(r.self, directSize) {
			t.post = append(t.post, delivery{from: r, to: to, message: message(part)})
		}
	}
}

// deliver delivers a message. Memberlist drops metadata that is older than the last one received.
func (t *mesh) deliver(i int) {
	l := t.post[i]
	t.post = slices.Delete(t.post, i, i+1)
	if l.message != nil {
		l.to.handleMessage(l.message)
		return
	}
	l.to.receiveMetadata(l.from, l.metadata)
	t.post = slices.DeleteFunc(t.post, func(o delivery) bool {
		said, _ := decode(l.metadata)
		older, _ := decode(o.metadata)
		return o.metadata != nil && o.from == l.from && o.to == l.to && older.revision < said.revision
	})
}

// seen describes what a member knows, for comparison.
func seen(r *Ring) (out []string) {
	for _, m := range r.Members() {
		out = append(out, fmt.Sprintf("%s %s %s %t %+v", m.Node, m.Addr, m.Version, m.Away, m.Health))
	}
	return out
}

// randomHealth returns a health with a few interfaces or very many.
func randomHealth(rng *rand.Rand) Health {
	h := Health{Draining: rng.IntN(4) == 0, ServicePathDown: rng.IntN(4) == 0}
	for i := range rng.IntN([]int{3, 30, 100, 300}[rng.IntN(4)]) {
		v := vlan(i)
		v.Link = network.LinkState(rng.IntN(int(network.LinkSilent) + 1))
		h.Interfaces = append(h.Interfaces, v)
	}
	for i := range rng.IntN([]int{1, 10, 10000}[rng.IntN(3)]) {
		h.Held = append(h.Held, netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)}))
	}
	return h
}

// Members that received the same messages must know the same about each other and themselves. Otherwise one could claim
// an address that another one denies it.
func TestMembersConverge(t *testing.T) {
	long.Computes(t)
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		all := newMesh(3)
		for range 30 {
			switch rng.IntN(3) {
			case 0:
				all.publish(all.rings[rng.IntN(len(all.rings))], randomHealth(rng))
			case 1: // a packet is lost; memberlist repeats metadata
				if i := rng.IntN(len(all.post) + 1); i < len(all.post) && all.post[i].message != nil {
					all.post = slices.Delete(all.post, i, i+1)
				}
			default:
				for range rng.IntN(len(all.post) + 1) {
					all.deliver(rng.IntN(len(all.post)))
					if len(all.post) == 0 {
						break
					}
				}
			}
		}
		for len(all.post) > 0 {
			all.deliver(rng.IntN(len(all.post)))
		}
		// Members with different digests exchange full states.
		a := all.rings[0]
		for range all.rings {
			for _, b := range all.rings[1:] {
				if a.digest() != b.digest() {
					mine, theirs := a.fullState(), b.fullState()
					a.handleMessage(theirs)
					b.handleMessage(mine)
				}
			}
		}
		for _, b := range all.rings[1:] {
			if a.digest() != b.digest() {
				t.Fatalf("seed %d: the digests of %s and %s still differ", seed, a.cfg.Node, b.cfg.Node)
			}
			if x, y := seen(a), seen(b); !slices.Equal(x, y) {
				t.Fatalf("seed %d: %s knows\n%q\n%s knows\n%q", seed, a.cfg.Node, x, b.cfg.Node, y)
			}
		}
	}
}

func TestHealthArrivesByTheFasterPath(t *testing.T) {
	all := newMesh(2)
	a, b := all.rings[0], all.rings[1]
	has := func(when string, want Health) {
		t.Helper()
		if got := b.Members()[0].Health; !got.Equal(want) {
			t.Errorf("%s: %d interfaces are known, want %d; %+v", when, len(got.Interfaces), len(want.Interfaces), got)
		}
	}
	var many Health
	for i := range 40 {
		many.Interfaces = append(many.Interfaces, vlan(i))
	}
	few := Health{Interfaces: many.Interfaces[:2]}
	silent := Health{Interfaces: slices.Clone(many.Interfaces)}
	silent.Interfaces[39].Link = network.LinkSilent

	all.publish(a, few)
	all.deliver(1)
	has("after a packet", few)
	all.deliver(0)
	has("after the metadata", few)

	all.publish(a, many)
	all.deliver(0)
	has("after an excerpt of the new health", few)
	if a.digest() == b.digest() {
		t.Error("the digests are equal although the rest is missing")
	}
	all.deliver(0)
	has("after one of two packets", few)
	all.deliver(0)
	has("after both packets", many)
	if a.digest() != b.digest() {
		t.Error("the digests differ")
	}

	all.publish(a, silent)
	all.deliver(1)
	all.deliver(1)
	has("after a link became silent", silent)
	all.deliver(0)
	has("after a late excerpt", silent)

	all.publish(a, few)
	all.publish(a, many)
	all.deliver(3)
	all.deliver(1)
	all.deliver(2)
	has("after an old message between two packets", many)
	for len(all.post) > 0 {
		all.deliver(0)
	}
	has("after the remaining old messages", many)

	leaving := many
	leaving.Draining = true
	all.publish(a, leaving)
	all.deliver(0)
	has("after an excerpt that says it drains", leaving)
}

// After a partition, the excerpt may be the first message about a member. The member stays hidden until the rest has
// arrived.
func TestMemberIsHiddenWhileOnlyAnExcerptIsKnown(t *testing.T) {
	all := newMesh(3)
	a, b, c := all.rings[0], all.rings[1], all.rings[2]
	var h Health
	for i := range 40 {
		h.Interfaces = append(h.Interfaces, vlan(i))
	}
	all.publish(a, h)
	for len(all.post) > 0 {
		all.deliver(0)
	}
	late := New(Config{Node: "n9", Version: "v1"}, log.NewNopLogger(), prometheus.NewRegistry())
	for _, r := range all.rings {
		late.receiveMetadata(r, delegate{r}.NodeMeta(memberlist.MetaMaxSize))
	}
	if got := late.Members(); len(got) != 2 || got[0].Node != "n1" {
		t.Errorf("after the metadata, it sees %+v", got)
	}
	select {
	case <-late.membership.differs:
	default:
		t.Error("it does not request the rest")
	}
	late.handleMessage(c.fullState())
	if x, y := seen(late), seen(b); !slices.Equal(x, y) {
		t.Errorf("it knows\n%q, want\n%q", x, y)
	}
}
