package layer2

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
)

const (
	// The first and the longest wait before a failed socket is opened again. A missing capability does not appear by
	// itself, but an interface that is being set up is ready a moment later.
	minRetryWait = 100 * time.Millisecond
	maxRetryWait = 10 * time.Second

	// reconcileInterval is the minimum time between two reconciliations. The first event of a burst is handled at once.
	// A kernel that adds ten thousand addresses sends as many events, and each reconciliation lists all interfaces.
	reconcileInterval = 20 * time.Millisecond
)

// fault is a socket that could not be opened, or that failed.
type fault struct {
	err     error
	wait    time.Duration
	retryAt time.Time
}

// reconcileLoop reconciles after each change until ctx is done.
func (a *Announcer) reconcileLoop(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.kick:
		case <-retry:
		}
		retry = nil
		if at := a.reconcile(time.Now()); !at.IsZero() {
			retry = time.After(time.Until(at))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(reconcileInterval):
		}
	}
}

func (a *Announcer) reconcileSoon() { idle.Notify(a.kick) }

// uses reports whether an interface is or was used, or is to be used even without a subnet.
func (a *Announcer) uses(index int, name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.everUsed(index) || named(a.named, name)
}

// everUsed reports whether an interface has a port, or had one. Called with the lock held.
func (a *Announcer) everUsed(index int) bool {
	_, is := a.ports[index]
	_, was := a.lastNeighbors[index]
	return is || was
}

// reconcile opens and closes ports and sockets to match the interfaces. It returns when to retry, or the zero time.
func (a *Announcer) reconcile(now time.Time) (retryAt time.Time) {
	inv, err := a.monitor.List()
	a.mu.Lock()
	defer a.mu.Unlock()
	if errors.Is(err, netmon.ErrInterrupted) { // the interfaces changed while they were listed
		return now.Add(reconcileInterval)
	}
	if err != nil {
		if a.listErr == nil || a.listErr.Error() != err.Error() {
			level.Error(a.logger).Log("msg", "cannot list the node's interfaces; using the last known ones", "err", err)
		}
		a.listErr = fmt.Errorf("list the node's interfaces: %w", err)
		return now.Add(maxRetryWait)
	}
	a.listErr = nil
	if !slices.Equal(inv.MACs, a.macs) {
		a.macs = inv.MACs
		a.updateRoster()
	}
	a.interfaces = inv.Interfaces
	maps.DeleteFunc(a.lastNeighbors, func(index int, _ neighbors) bool { return inv.Interfaces[index].Name == "" })
	a.updatePorts(inv.Links, now)
	a.updateAttached()
	a.publish()

	for _, p := range a.ports {
		for _, f := range p.faults {
			if f != nil && (retryAt.IsZero() || f.retryAt.Before(retryAt)) {
				retryAt = f.retryAt
			}
		}
	}
	return retryAt
}

// updateAttached updates the result of Attached, and signals a change.
func (a *Announcer) updateAttached() {
	var now []string
	for index, i := range a.interfaces {
		if a.everUsed(index) && !i.Port {
			now = append(now, i.Name)
		}
	}
	if slices.Sort(now); !slices.Equal(now, a.attached) {
		a.attached = now
		a.notify()
	}
}

// updatePorts opens, changes and closes ports so that they match the links.
func (a *Announcer) updatePorts(links []netmon.Link, now time.Time) {
	wanted := map[int]netmon.Link{}
	for _, l := range links {
		if len(l.Subnets) > 0 || named(a.named, l.Name) {
			wanted[l.Index] = l
		}
	}
	for _, index := range slices.Collect(maps.Keys(a.ports)) {
		p := a.ports[index]
		if l, ok := wanted[index]; !ok || !sameLink(l, p.link) {
			level.Info(a.logger).Log("msg", "interface is no longer usable", "if", p.link.Name)
			a.closePort(index)
		}
	}
	for index, l := range wanted {
		p, ok := a.ports[index]
		replace := !ok || !slices.Equal(p.link.Subnets, l.Subnets) || p.link.Secondary != l.Secondary
		if !ok {
			level.Info(a.logger).Log("msg", "interface is usable", "if", l.Name, "mac", l.MAC, "subnets", fmt.Sprint(l.Subnets))
			p = newPort(l, a.config, a.metrics, &a.node, a.lastNeighbors[index], hooks{
				failed: a.handleSocketError,
				refused: func(err error) {
					level.Warn(a.logger).Log("msg", "cannot join solicited-node groups; where switches snoop MLD, neighbors may not reach the addresses", "if", l.Name, "err", err)
				},
				conflict: a.handleConflict,
				link:     func(before, now network.LinkState) { a.handleLink(l.Name, before, now) },
				changed:  a.notify,
			})
			a.ports[index] = p
		}
		p.link.Subnets, p.link.PortMACs, p.link.Deprecated = l.Subnets, l.PortMACs, l.Deprecated
		p.link.Secondary = l.Secondary
		p.setOwn(l.Own)
		for proto := range protocols {
			a.openSocket(p, proto, now)
		}
		if replace {
			p.setPeers(a.peerLinks)
			a.applyScopes(p, slices.SortedFunc(maps.Keys(a.announced), netip.Addr.Compare), nil)
			p.setQuestions(a.questions)
			p.setSuspects(a.suspects)
		}
	}
	ports := slices.Collect(maps.Values(a.ports))
	a.watched.Store(&ports)
}

// openSocket opens a port's socket, unless it is open or must not be retried yet.
func (a *Announcer) openSocket(p *port, proto protocol, now time.Time) {
	if p.socket(proto) != nil {
		return
	}
	f := p.faults[proto]
	if f != nil && now.Before(f.retryAt) {
		return
	}
	if err := p.open(proto); err != nil {
		a.recordFault(p, proto, err, now)
		return
	}
	if f != nil {
		p.faults[proto] = nil
		if !a.hasFault(f.err) {
			level.Info(a.logger).Log("msg", "packet sockets work again", "protocol", proto, "if", p.link.Name)
		}
	}
}

// hasFault reports whether a socket has failed for the same reason.
func (a *Announcer) hasFault(err error) bool {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return false
	}
	for _, p := range a.ports {
		if slices.ContainsFunc(p.faults[:], func(f *fault) bool { return f != nil && errors.Is(f.err, errno) }) {
			return true
		}
	}
	return false
}

// recordFault records that a socket failed. It logs only the first failure with the same reason.
func (a *Announcer) recordFault(p *port, proto protocol, err error, now time.Time) {
	if !a.hasFault(err) {
		level.Error(a.logger).Log("msg", "cannot announce on the interface: its packet socket failed; retrying", "protocol", proto, "if", p.link.Name, "err", err)
	}
	wait := minRetryWait
	if f := p.faults[proto]; f != nil {
		wait = min(2*f.wait, maxRetryWait)
	}
	p.faults[proto] = &fault{err: err, wait: wait, retryAt: now.Add(wait)}
}

// handleSocketError is called by ports when an open socket has failed.
func (a *Announcer) handleSocketError(p *port, proto protocol, err error) {
	go func() { // the reader must end before its port can be closed under the lock
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.ports[p.link.Index] == p && p.socket(proto) == nil {
			a.recordFault(p, proto, err, time.Now())
			a.reconcileSoon()
		}
	}()
}

// closePort closes a port in the background. Closing a packet socket takes the kernel some 10 ms, and callers must
// learn without delay that the interface is gone.
func (a *Announcer) closePort(index int) {
	p := a.ports[index]
	delete(a.ports, index)
	for _, addr := range p.unusedAddresses() { // probe for them again when the interface is back
		a.unchecked[addr] = struct{}{}
	}
	a.lastNeighbors[index] = p.stop()
	a.closing.Go(p.close)
}

// publish updates the result of Interfaces, and signals a change.
func (a *Announcer) publish() {
	var now []Interface
	var open, failed [protocols]int
	for _, p := range a.ports {
		i := p.announceable()
		for proto, ok := range [protocols]bool{i.ARP, i.NDP} {
			if ok {
				open[proto]++
			}
			if p.faults[proto] != nil {
				failed[proto]++
			}
		}
		if i.ARP || i.NDP {
			now = append(now, i)
		}
	}
	for proto := range protocols {
		a.metrics.socketsOpen.WithLabelValues(proto.String()).Set(float64(open[proto]))
		a.metrics.socketsFailed.WithLabelValues(proto.String()).Set(float64(failed[proto]))
	}
	slices.SortFunc(now, func(x, y Interface) int { return strings.Compare(x.Name, y.Name) })
	if !slices.EqualFunc(now, a.published, Interface.Equal) {
		a.published = now
		a.notify()
	}
}
