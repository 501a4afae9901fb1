package histories

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

const (
	// youngSessions is how many UDP sessions each client begins to each address before an event, with one exchange.
	youngSessions = 4
	// youngTimeout is how long such a session may be silent. conntrack forgets it after 30 s.
	youngTimeout = 25 * time.Second
	// visitors is the number of further IPv4 addresses of the client on the LAN. Each has its own session affinity.
	visitors = 8
)

// session is a UDP flow or the affinity of a client, with what the pod saw of it before an event.
type session struct {
	target
	name    string
	ask     func() (app.Answer, error)
	first   app.Answer
	expires time.Time // zero if it outlasts each event
}

func visitor(i int) net.IP { return net.IPv4(192, 0, 2, byte(110+i)) }

func (cs *clients) addVisitors() {
	for i := range visitors {
		cs.run(lab.Client, "ip", "address", "add", visitor(i).String()+"/24", "dev", "eth0")
	}
}

// beginSessions begins sessions to all addresses, and returns those that a step must keep.
func (cs *clients) beginSessions(step plan.Step) (all []*session) {
	if !step.Before.Serves() {
		return nil
	}
	for _, t := range cs.targets {
		all = slices.Concat(all, cs.flowsOf(t), cs.affinitiesOf(t))
	}
	var asking sync.WaitGroup
	for _, s := range all {
		asking.Go(func() { s.first, _ = s.ask() }) // whether new ones work is for the judge of connections
	}
	asking.Wait()
	return slices.DeleteFunc(all, func(s *session) bool {
		seen := plan.Session{Node: cs.servingNode(s.service, s.first), PodNode: s.first.Node}
		return s.first.Pod == "" || cs.oldPods[s.first.Pod] != nil || !step.Keeps(seen)
	})
}

func (cs *clients) flowsOf(t target) (all []*session) {
	if t.service.TCPOnly {
		return nil
	}
	add := func(kind string, flow net.Conn, expires time.Time) {
		ask := func() (app.Answer, error) {
			flow.SetReadDeadline(time.Now().Add(connectTimeout))
			return probe.Datagram(flow)
		}
		all = append(all, &session{target: t, name: fmt.Sprintf("a %s UDP flow of %s", kind, t), ask: ask, expires: expires})
	}
	for range youngSessions {
		add("young", cs.newFlow(t), time.Now().Add(youngTimeout))
	}
	if t.service.HasFlow() {
		add("lasting", t.flow, time.Time{})
	}
	return all
}

func (cs *clients) affinitiesOf(t target) (all []*session) {
	// The router hashes ports, so the connections of one client reach different nodes.
	if !t.service.Affinity || cs.BGP {
		return nil
	}
	add := func(client any, dial probe.DialFunc) {
		ask := func() (app.Answer, error) {
			ctx, cancel := context.WithTimeout(cs.Context(), connectTimeout)
			defer cancel()
			answer, err := probe.Once(ctx, dial, "tcp", netip.AddrPortFrom(t.addr, 80).String(), probe.HTTP)
			if host, _, err := net.SplitHostPort(answer.ClientAddress); err == nil {
				answer.ClientAddress = net.JoinHostPort(host, "0") // each connection has another port
			}
			return answer, err
		}
		all = append(all, &session{target: t, name: fmt.Sprintf("the affinity of %v to %s", client, t.addr), ask: ask})
	}
	add(t.from, cs.lab.Dialer(t.from))
	if t.from == lab.Client && t.addr.Is4() {
		for i := range visitors {
			add(visitor(i), cs.dialerOf(visitor(i)))
		}
	}
	return all
}

func (cs *clients) dialerOf(visitor net.IP) probe.DialFunc {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: visitor, Port: int(cs.nextPort())}}
		err = cs.lab.InNet(lab.Client, func() (err error) {
			conn, err = dialer.DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

// judgeSessions finds sessions that reach another pod than before the event, or reach their pod from another source.
func (p *player) judgeSessions(step plan.Step, sessions []*session) {
	p.clients.updateEntries()
	for _, lb := range p.services {
		for _, addr := range lb.addrs {
			switch err := checkSessions(sessions, addr); {
			case err == nil:
			case step.Rehashes(lb.Service):
				p.excuse(plan.Rehashed, addr, 0)
			case step.EntersAtOtherSide(p.clients.entries[addr]):
				p.excuse(plan.OtherSide, addr, 0)
			default:
				p.report(violation{symptom: sessionLost, service: lb.Service, details: fmt.Sprintf("%s: %v", lb.Name, err)})
			}
		}
	}
}

func checkSessions(sessions []*session, to netip.Addr) error {
	var checks group
	for _, s := range sessions {
		if s.addr == to && (s.expires.IsZero() || time.Now().Before(s.expires)) {
			checks.run(func() error { return wrap(s.name, s.check()) })
		}
	}
	return checks.wait()
}

func (s *session) check() error {
	now, err := s.ask()
	if err != nil { // a session outlives the loss of a packet
		now, err = s.ask()
	}
	if err == nil && (now.Pod != s.first.Pod || now.ClientAddress != s.first.ClientAddress) {
		return fmt.Errorf("it reached the pod on %s from %s, and now that on %s from %s",
			s.first.Node, s.first.ClientAddress, now.Node, now.ClientAddress)
	}
	return err
}
