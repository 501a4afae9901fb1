package netmon

import (
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/go-kit/log"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/idle"
)

func TestMain(m *testing.M) { nettest.Main(m, nil) }

// watcher is a user of a Monitor. It lists the interfaces only when the Monitor reports a change.
type watcher struct {
	*Monitor
	t       *testing.T
	changed chan struct{}

	mu    sync.Mutex
	links []Link
}

func newWatcher(t *testing.T) *watcher {
	w := &watcher{t: t, changed: make(chan struct{}, 1)}
	w.Monitor = NewMonitor(log.NewNopLogger(), Hooks{
		Uses:             func(int, string) bool { return false },
		LinksChanged:     func() { idle.Notify(w.changed) },
		AddressesChanged: func() {},
	})
	return w
}

// start runs the Monitor until the test ends.
func (w *watcher) start() {
	var running sync.WaitGroup
	w.t.Cleanup(running.Wait)
	ctx := w.t.Context()
	running.Go(func() { w.Run(ctx) })
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-w.changed:
				w.list()
			}
		}
	})
}

func (w *watcher) list() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch inv, err := w.List(); {
	case errors.Is(err, ErrInterrupted):
		idle.Notify(w.changed)
	case err != nil:
		w.t.Error(err)
	default:
		w.links = inv.Links
	}
}

// link returns a link of the last list, or the zero Link.
func (w *watcher) link(name string) Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.links {
		if l.Name == name {
			return l
		}
	}
	return Link{}
}

func linkOf(t *testing.T, name string) netlink.Link {
	t.Helper()
	l, err := netlink.LinkByName(name)
	check(t, err)
	return l
}

func addBridge(t *testing.T, name string) netlink.Link {
	t.Helper()
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}
	check(t, netlink.LinkAdd(bridge))
	t.Cleanup(func() { _ = netlink.LinkDel(bridge) }) // the test may have removed it
	return bridge
}

// route returns a route through an interface. Without a gateway, it is on-link.
func route(t *testing.T, ifname, dst, gateway string) *netlink.Route {
	t.Helper()
	_, to, err := net.ParseCIDR(dst)
	check(t, err)
	return &netlink.Route{LinkIndex: linkOf(t, ifname).Attrs().Index, Dst: to, Gw: net.ParseIP(gateway)}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
