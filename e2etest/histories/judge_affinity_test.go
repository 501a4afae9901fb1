package histories

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// visitors is the number of further IPv4 addresses of the client on the LAN. Each has its own session affinity.
const visitors = 8

// affinity is a client of a Service with session affinity, with what the pod saw of it before an event.
type affinity struct {
	target
	client string
	dial   probe.DialFunc
	first  app.Answer
}

func visitor(i int) net.IP { return net.IPv4(192, 0, 2, byte(110+i)) }

func (cs *clients) addVisitors() {
	for i := range visitors {
		cs.run(lab.Client, "ip", "address", "add", visitor(i).String()+"/24", "dev", "eth0")
	}
}

// beginAffinities lets all clients with session affinity connect, and returns those whose affinity a step must keep.
func (cs *clients) beginAffinities(step plan.Step) (all []*affinity) {
	if !step.Before.Serves() || cs.BGP { // the router hashes ports, so the connections of one client reach different nodes
		return nil
	}
	for _, t := range cs.targets {
		if t.service.Affinity {
			all = append(all, cs.affinitiesOf(t)...)
		}
	}
	var asking sync.WaitGroup
	for _, a := range all {
		asking.Go(func() { a.first, _ = a.ask(cs.Context()) }) // whether new connections work is for the judge of connections
	}
	asking.Wait()
	return slices.DeleteFunc(all, func(a *affinity) bool {
		seen := plan.Connection{Node: cs.servingNode(a.service, a.first), PodNode: a.first.Node}
		return a.first.Pod == "" || cs.oldPods[a.first.Pod] != nil || !step.KeepsAffinity(seen)
	})
}

func (cs *clients) affinitiesOf(t target) []*affinity {
	all := []*affinity{{target: t, client: t.from, dial: cs.lab.Dialer(t.from)}}
	if t.from == lab.Client && t.addr.Is4() {
		for i := range visitors {
			all = append(all, &affinity{target: t, client: visitor(i).String(), dial: cs.dialerOf(visitor(i))})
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

// judgeAffinity finds clients that reach another pod than before the event, or reach their pod from another source.
func (p *player) judgeAffinity(step plan.Step, affinities []*affinity) {
	p.clients.updateEntries()
	for _, lb := range p.services {
		for _, addr := range lb.addrs {
			switch err := checkAffinities(p.Context(), affinities, addr); {
			case err == nil:
			case step.Rehashes(lb.Service):
				p.excuse(plan.Rehashed, addr, 0)
			case step.EntersAtOtherSide(p.clients.entries[addr]):
				p.excuse(plan.OtherSide, addr, 0)
			default:
				p.report(violation{symptom: affinityLost, service: lb.Service, details: fmt.Sprintf("%s: %v", lb.Name, err)})
			}
		}
	}
}

func checkAffinities(ctx context.Context, affinities []*affinity, to netip.Addr) error {
	var checks group
	for _, a := range affinities {
		if a.addr == to {
			checks.run(func() error { return wrap(fmt.Sprintf("%s to %s", a.client, to), a.check(ctx)) })
		}
	}
	return checks.wait()
}

func (a *affinity) check(ctx context.Context) error {
	now, err := a.ask(ctx)
	if err != nil { // affinity outlives a connection that fails
		now, err = a.ask(ctx)
	}
	if err != nil {
		return err
	}
	return sameClient(a.first, now)
}

// ask opens a connection, and returns the answer without the source port, which is another each time.
func (a *affinity) ask(ctx context.Context) (app.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	answer, err := probe.Once(ctx, a.dial, "tcp", netip.AddrPortFrom(a.addr, 80).String(), probe.HTTP)
	if host, _, err := net.SplitHostPort(answer.ClientAddress); err == nil {
		answer.ClientAddress = net.JoinHostPort(host, "0")
	}
	return answer, err
}
