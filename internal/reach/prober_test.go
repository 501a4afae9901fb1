package reach

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/network"
)

// Each attempt has a result: "." for an answer, "x" for none, "-" for a reset, "~" if only some were answered, and "?" if nothing was learned.
func TestVerdicts(t *testing.T) {
	results := map[rune]Result{'.': {Answered: 6}, 'x': {Silent: 6}, '-': {Refused: 6}, '~': {Answered: 4, Silent: 2}, '?': {}}
	for _, c := range []struct {
		name, attempts string
		want           Verdict
		within         time.Duration
	}{
		{"the first answer counts", ".", v1beta1.ResultReached, 0},
		{"nothing is known at first", "xx", Unknown, 4 * time.Second},
		{"nobody has ever answered", "xxx", v1beta1.ResultNoAnswer, 4 * time.Second},
		{"a planned move", "..xx.", v1beta1.ResultReached, time.Minute},
		{"a fault", "..xxx", v1beta1.ResultNoAnswer, 25 * time.Second},
		{"some pods do not answer, and sometimes chance selects only these", ".~x~", v1beta1.ResultPartly, 20 * time.Second},
		{"sometimes chance selects only the others", ".~~.~~~", v1beta1.ResultPartly, 40 * time.Second},
		{"nobody listens", ".---", v1beta1.ResultRefused, 20 * time.Second},
		{"it is mended", ".xxx..", v1beta1.ResultReached, 30 * time.Second},
		{"one good attempt proves little", ".~~~.~", v1beta1.ResultPartly, 30 * time.Second},
		{"the connections came back to this node", "xx?", Unknown, 10 * time.Second},
		{"they came back by chance", ".??.??", v1beta1.ResultReached, time.Minute},
		{"the router has sent them back for a while", ".???", Unknown, 30 * time.Second},
	} {
		var h history
		now := time.Unix(0, 0)
		var last time.Time
		for _, a := range c.attempts {
			last = now
			h.add(verdictOf(results[a]), now)
			now = h.next
		}
		if h.verdict != c.want || last.Sub(time.Unix(0, 0)) > c.within {
			t.Errorf("%s: %q after %s, want %q within %s", c.name, h.verdict, last.Sub(time.Unix(0, 0)), c.want, c.within)
		}
	}
}

// fakeLink answers for some addresses, and counts what is sent.
type fakeLink struct {
	mu             sync.Mutex
	silent         map[netip.Addr]bool
	asked, tried   int
	mostConnection int // flows in one call
}

func (l *fakeLink) connect(_ string, targets []Target) (out []Result, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	flows := 0
	for _, t := range targets {
		flows += t.Flows
		if l.silent[t.Addr] {
			out = append(out, Result{Silent: t.Flows})
		} else {
			out = append(out, Result{Answered: t.Flows})
		}
	}
	l.tried += len(targets)
	l.mostConnection = max(l.mostConnection, flows)
	return out, nil
}

func (l *fakeLink) ask(_ string, addr netip.Addr) (network.MAC, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.asked++; l.silent[addr] {
		return network.MAC{}, nil
	}
	return network.MAC{2}, nil
}

// fakeNetwork is a Network whose functions a test can replace.
type fakeNetwork struct {
	connect func(string, []Target) ([]Result, error)
	ask     func(string, netip.Addr) (network.MAC, error)
}

func (n *fakeNetwork) Connect(link string, targets []Target) ([]Result, error) {
	return n.connect(link, targets)
}
func (n *fakeNetwork) Ask(link string, addr netip.Addr) (network.MAC, error) {
	return n.ask(link, addr)
}

func networkOf(p *Prober) *fakeNetwork { return p.network.(*fakeNetwork) }

func newFake(n int) (*Prober, *fakeLink, map[Key]Attempt) {
	l := &fakeLink{silent: map[netip.Addr]bool{}}
	p := NewProber(&fakeNetwork{l.connect, l.ask}, log.NewNopLogger())
	wish, addr := map[Key]Attempt{}, netip.MustParseAddr("192.0.2.1")
	for i := range n {
		key := Key{types.NamespacedName{Name: fmt.Sprint("web-", i)}, addr}
		wish[key] = Attempt{Interface: "eth0", Ports: PortsOf([]uint16{80}, 1), Ask: true}
		addr = addr.Next()
	}
	return p, l, wish
}

func TestFaultsAndTheirEndAreKnownWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l, wish := newFake(12)
		go p.Run(t.Context())
		p.Set(wish, 2*time.Second)
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if n := len(p.Reports()); n != len(wish) {
			t.Fatalf("after 5 s, %d of %d addresses were tried", n, len(wish))
		}
		one := Key{types.NamespacedName{Name: "web-0"}, netip.MustParseAddr("192.0.2.1")}
		for _, silent := range []bool{true, false} {
			l.mu.Lock()
			l.silent[one.Addr] = silent
			l.mu.Unlock()
			began := time.Now()
			for good(p.Reports()[one].Verdict) == silent {
				if time.Sleep(time.Second); time.Since(began) > 20*time.Second {
					t.Fatalf("silent is %v, and the verdict is still %q", silent, p.Reports()[one].Verdict)
				}
			}
		}
	})
}

func TestFailingAddressesOfOneNamespaceDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l, wish := newFake(500)
		for key := range wish {
			l.silent[key.Addr] = true
		}
		go p.Run(t.Context())
		p.Set(wish, 2*time.Second)
		time.Sleep(10 * time.Second)
		shop := Key{types.NamespacedName{Namespace: "shop", Name: "web"}, netip.MustParseAddr("198.51.100.1")}
		wish[shop] = Attempt{Interface: "eth0", Ports: PortsOf([]uint16{80}, 1)}
		p.Set(wish, 2*time.Second)
		time.Sleep(settling + 2*time.Second)
		if got := p.Reports()[shop].Verdict; got != v1beta1.ResultReached {
			t.Errorf("the verdict on a new address of another namespace is %q", got)
		}
	})
}

func TestManyAddressesAreTriedSlowly(t *testing.T) {
	long.Computes(t)
	synctest.Test(t, func(t *testing.T) {
		p, l, wish := newFake(2000)
		go p.Run(t.Context())
		p.Set(wish, 5*time.Second)
		const long = 10 * time.Minute
		time.Sleep(long)
		synctest.Wait()
		if most := int(long/time.Second) * perSecond; l.tried > most || l.tried < 2*len(wish) {
			t.Errorf("%d attempts in %s, want at most %d", l.tried, long, most)
		}
		if most := int(long / (5 * time.Second)); l.asked > most || l.asked < most/2 {
			t.Errorf("%d requests to all hosts in %s, want about %d", l.asked, long, most)
		}
		if l.mostConnection > perSecond*usualFlows {
			t.Errorf("%d connections at once", l.mostConnection)
		}
	})
}

func TestInterfaceThatIsGoneSaysNothingAboutAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, wish := newFake(3)
		go p.Run(t.Context())
		p.Set(wish, time.Second)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		p.mu.Lock()
		networkOf(p).connect = func(string, []Target) ([]Result, error) { return nil, errors.New("no such network interface") }
		networkOf(p).ask = func(string, netip.Addr) (network.MAC, error) {
			return network.MAC{}, errors.New("no such network interface")
		}
		p.mu.Unlock()
		time.Sleep(time.Minute)
		synctest.Wait()
		for k, r := range p.Reports() {
			if r.Verdict != v1beta1.ResultReached {
				t.Errorf("%v is %q", k, r.Verdict)
			}
		}
		p.Set(nil, time.Second)
		if n := len(p.Reports()); n > 0 {
			t.Errorf("%d addresses are reported that are no longer tried", n)
		}
	})
}

func TestVerdictCountsOnlyForItsWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, wish := newFake(1)
		go p.Run(t.Context())
		p.Set(wish, time.Second)
		time.Sleep(usual)
		for key, a := range wish {
			a.Via = network.MAC{4}
			if p.Set(map[Key]Attempt{key: a}, time.Second); len(p.Reports()) != 1 {
				t.Error("the address has moved on its network, and the verdict is gone")
			}
			a.Interface = "eth1"
			if p.Set(map[Key]Attempt{key: a}, time.Second); len(p.Reports()) != 0 {
				t.Error("the address has moved to another network, and the verdict stays")
			}
		}
	})
}

// With session affinity, all flows of this node have the same serving node, which can be this one.
func TestOwnerServesFlowsThatSteeringBringsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l, wish := newFake(1)
		networkOf(p).connect = func(link string, targets []Target) ([]Result, error) {
			if targets[0].Steered {
				return make([]Result, len(targets)), nil
			}
			return l.connect(link, targets)
		}
		go p.Run(t.Context())
		for key, a := range wish {
			a.Steered = true
			p.Set(map[Key]Attempt{key: a}, time.Second)
			time.Sleep(usual)
			if got := p.Reports()[key].Verdict; got != v1beta1.ResultReached {
				t.Errorf("the verdict is %q", got)
			}
		}
	})
}
