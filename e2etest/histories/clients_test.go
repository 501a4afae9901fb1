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
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// opened are the connections that each client opens to each address before each event, as far as its Service has such clients.
var opened = []kind{
	tcp(plan.Idle), tcp(plan.Idle), tcp(plan.Idle), tcp(plan.Busy), tcp(plan.HalfClosed), tcp(plan.Silent),
	udp(plan.Idle), udp(plan.Idle), udp(plan.Idle), udp(plan.Busy),
}

const (
	// reusedPorts is the number of source ports that each client uses again and again for each address.
	reusedPorts = 3
	// firstPort is the first source port of held connections. Each has its own, and all are below those of lab.Lab.Dialer.
	firstPort = 10000
	// busyInterval is the time between two lines of a busy connection, and between two connections during an event.
	busyInterval = 400 * time.Millisecond
	// attempts is how many new connections each client tries to each address in one round.
	attempts = 8
)

// target is an address as one client uses it.
type target struct {
	service plan.Service
	from    string
	addr    netip.Addr
	reused  []uint16 // source ports
	flow    net.Conn // a UDP flow that lasts for the whole history; see plan.Service.HasFlow
}

func (t target) String() string { return fmt.Sprintf("%s to %s", t.from, t.addr) }

// among returns those of some kinds of connection that the client opens to the address.
func (t target) among(kinds ...kind) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool {
		return k.network == "udp" && t.service.TCPOnly || k == udp(plan.Busy) && t.service.NoFlow
	})
}

// clients are a host on the LAN, one behind the router, the caller, and with egress the pods.
type clients struct {
	*cluster
	targets []target
	entries map[netip.Addr][]string // the nodes that have got packets for an address since the last call of connect

	mu       sync.Mutex // guards what follows, while connections are opened or kept busy
	held     []*connection
	lastPort uint16
	dialed   map[uint16]netip.Addr // by source port, also if the attempt has failed
	entered  map[uint16][]string   // the entry nodes by source port, also while the connection is being opened
}

func startClients(c *cluster) *clients {
	cs := &clients{cluster: c, entries: map[netip.Addr][]string{}, lastPort: firstPort, dialed: map[uint16]netip.Addr{},
		entered: map[uint16][]string{}}
	c.Cleanup(func() { cs.release(func(*connection) bool { return true }) })
	for _, s := range c.services {
		for _, addr := range s.addrs {
			cs.addTarget(s.Service, lab.Client, addr)
			cs.addTarget(s.Service, lab.Remote, addr)
		}
	}
	cs.addVisitors()
	server := c.lab.Command(c.Context(), lab.Remote, install.Programs(c.root)[app.Image]) // for the pods
	c.check(server.Start())
	c.Cleanup(func() { server.Wait() })
	return cs
}

func (cs *clients) addTarget(s plan.Service, from string, addr netip.Addr) {
	t := target{service: s, from: from, addr: addr}
	for range reusedPorts {
		t.reused = append(t.reused, cs.nextPort())
	}
	flow, err := cs.lab.Dialer(from)(cs.Context(), "udp", netip.AddrPortFrom(addr, app.EchoPort).String())
	cs.check(err)
	cs.Cleanup(func() { flow.Close() })
	t.flow = flow
	cs.targets = append(cs.targets, t)
}

func (cs *clients) nextPort() uint16 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.lastPort++
	return cs.lastPort
}

// connect opens the connections for the next event, and returns why some failed.
func (cs *clients) connect(state plan.State) error {
	var closing group
	for _, c := range cs.take(func(c *connection) bool { return c.Use == plan.ReusedPort }) {
		closing.run(func() error { c.closeInOrder(); return nil })
	}
	closing.wait()
	cs.updateEntries() // otherwise, the next connections from these ports would inherit them
	clear(cs.entries)

	var opening group
	for _, t := range cs.targets {
		for _, k := range t.among(opened...) {
			port := cs.nextPort()
			opening.run(func() error { return cs.hold(t, k, port) })
		}
		for _, port := range t.reused {
			opening.run(func() error { return cs.hold(t, tcp(plan.ReusedPort), port) })
		}
	}
	cs.fromPods(state, &opening, cs.add)
	cs.fromCaller(state, &opening)
	return opening.wait()
}

// hold opens a connection to a target and keeps it.
func (cs *clients) hold(t target, k kind, port uint16) error {
	c, err := cs.openTo(t, k, port)
	if err == nil {
		cs.add(c)
	}
	return err
}

// openTo opens a connection to a target, and finds out which nodes it depends on.
func (cs *clients) openTo(t target, k kind, port uint16) (*connection, error) {
	cs.mu.Lock()
	cs.dialed[port], cs.entered[port] = t.addr, nil
	cs.mu.Unlock()
	to := netip.AddrPortFrom(t.addr, cs.serverPort(t, k))
	c, answer, err := open(cs.Context(), cs.lab.DialerFrom(t.from, port), to, k)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t, err)
	}
	c.Service, c.PodNode, c.Node = t.service, answer.Node, cs.servingNode(t.service, answer)
	c.pod, c.Forwarded = answer.Pod, cs.forwards(t, k)
	c.port, c.name = port, fmt.Sprintf("%s from %s port %d", t, k.network, port)
	return c, nil
}

// servingNode returns the node whose kube-proxy has chosen the pod that answers a client outside.
func (cs *clients) servingNode(s plan.Service, answer app.Answer) string {
	if seen, err := netip.ParseAddrPort(answer.ClientAddress); err == nil && !s.Local {
		return cs.nodeWith(seen.Addr()) // it has replaced the client's address with its own
	}
	return answer.Node
}

// forwards reports whether the switch rewrites packets of a client.
func (cs *clients) forwards(t target, k kind) bool {
	return cs.Forwards && t.from == lab.Remote && k.network == "tcp"
}

func (cs *clients) serverPort(t target, k kind) uint16 {
	switch {
	case k.use.Streams():
		return app.StreamPort
	case cs.forwards(t, k):
		return forwardedPort
	}
	return app.EchoPort
}

func (cs *clients) add(c *connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.held = append(cs.held, c)
}

// fromPods makes each working pod open a connection of each IP family to a server behind the router, if a Service has egress.
func (cs *clients) fromPods(state plan.State, opening *group, use func(*connection)) {
	i := slices.IndexFunc(cs.Services, func(s plan.Service) bool { return s.Egress })
	if i < 0 {
		return
	}
	server := cs.lab.Host(lab.Remote)
	for _, node := range slices.DeleteFunc(slices.Clone(state.Pods), func(node string) bool { return !state.Sound(node) }) {
		dial := probe.FromPod(cs.lab.Dialer(node), httpAddress(cs.pods[node]))
		for _, to := range []netip.Addr{server.IPv4, server.IPv6} {
			opening.run(func() error {
				name := fmt.Sprintf("the pod on %s to %s", node, to)
				c, _, err := open(cs.Context(), dial, netip.AddrPortFrom(to, app.EchoPort), tcp(plan.Outgoing))
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				c.Service, c.PodNode, c.Node, c.name = cs.Services[i], node, node, name
				c.pod = cs.pods[node].Name
				use(c)
				return nil
			})
		}
	}
}

// fromCaller makes the caller open connections to each address, and keeps them.
func (cs *clients) fromCaller(state plan.State, opening *group) {
	if cs.Caller == "" || !state.Sound(cs.Caller) {
		return
	}
	if !state.Frozen(plan.APIServer) {
		cs.check(cs.readPods(cs.Context()))
	}
	dial := probe.FromPod(cs.lab.Dialer(cs.Caller), httpAddress(cs.caller))
	for _, s := range cs.services {
		for _, to := range s.addrs {
			name := fmt.Sprintf("the caller on %s to %s", cs.Caller, to)
			for _, use := range []plan.Use{plan.Idle, plan.Idle, plan.Busy} {
				opening.run(func() error {
					c, answer, err := open(cs.Context(), dial, netip.AddrPortFrom(to, app.EchoPort), tcp(use))
					if err == nil {
						c.Service, c.Inside, c.Node, c.PodNode = s.Service, true, cs.Caller, answer.Node
						c.name, c.pod = name, answer.Pod
						cs.add(c)
					}
					return wrap(name, err)
				})
			}
		}
	}
}

// keepBusy makes the clients send until it is stopped: lines on busy connections, datagrams, stray ACKs, and new connections.
func (cs *clients) keepBusy() (stop func()) {
	ctx, cancel := context.WithCancel(cs.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			cs.mu.Lock()
			for _, c := range cs.held {
				if c.Use == plan.Busy || c.Use == plan.Outgoing {
					c.send()
				}
			}
			cs.mu.Unlock()
			t := cs.targets[i%len(cs.targets)]
			if t.service.HasFlow() {
				t.flow.Write([]byte("anybody there?")) // it fails while the address is unreachable
			}
			for _, k := range t.among(tcp(plan.Fresh), udp(plan.Fresh)) {
				running.Go(func() { cs.hold(t, k, cs.nextPort()) })
			}
			if err := cs.lab.InNet(t.from, func() error { return probe.StrayACK(t.addr, cs.nextPort(), app.HTTPPort) }); err != nil {
				cs.Errorf("stray ACK from %s: %v", t, err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(busyInterval):
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	cs.Cleanup(stop)
	return stop
}

// oldFlow is in the error of a UDP flow that a client has had since the start.
const oldFlow = "old flow"

// try makes each client try new TCP connections and a new UDP flow to each address, and send on its old flow. It returns why some
// failed, by address.
func (cs *clients) try(ctx context.Context) failures {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	groups := map[netip.Addr]*group{}
	for _, t := range cs.targets {
		if groups[t.addr] == nil {
			groups[t.addr] = &group{}
		}
		once := func(network string, port uint16, exchange probe.Exchange) {
			groups[t.addr].run(func() error {
				_, err := probe.Once(ctx, cs.lab.Dialer(t.from), network, netip.AddrPortFrom(t.addr, port).String(), exchange)
				return wrap(t, err)
			})
		}
		for range attempts {
			once("tcp", 80, probe.HTTP)
		}
		if !t.service.TCPOnly {
			once("udp", app.EchoPort, probe.Datagram)
		}
		if !t.service.HasFlow() {
			continue
		}
		groups[t.addr].run(func() error {
			t.flow.SetReadDeadline(deadline)
			_, err := probe.Datagram(t.flow)
			return wrap(t.String()+", "+oldFlow, err)
		})
	}
	failed := failures{}
	for addr, g := range groups {
		if err := g.wait(); err != nil {
			failed[addr] = err
		}
	}
	return failed
}

// forgetNeighbors makes the client and the router ask for the addresses again, as a new client does. Their caches would let them
// reach an address that nobody announces any more. So would the cache of an owner without rules, which forwards like a router.
func (cs *clients) forgetNeighbors(state plan.State) {
	if cs.BGP {
		return
	}
	for _, host := range append(slices.DeleteFunc(state.Flushed(), state.Off), lab.Client, lab.Router) {
		cs.run(host, "ip", "neighbor", "flush", "dev", "eth0")
	}
}

// failures contains the addresses to which attempts have failed.
type failures map[netip.Addr]error

// of returns a failure of one of some addresses, or nil.
func (f failures) of(addrs []netip.Addr) error {
	for _, a := range addrs {
		if f[a] != nil {
			return f[a]
		}
	}
	return nil
}

// tryFromPods tries new connections from the pods, and returns why some failed.
func (cs *clients) tryFromPods(state plan.State) error {
	if !state.Frozen(plan.APIServer) { // the pod of a node that has restarted has another address
		if err := cs.readPods(cs.Context()); err != nil {
			return err
		}
	}
	var attempts group
	cs.fromPods(state, &attempts, (*connection).abort)
	return attempts.wait()
}

func wrap(what any, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%v: %w", what, err)
}

// updateEntries adds to each connection and each address the nodes to which its packets were sent since the last call. It also
// notes whose pod has been replaced.
func (cs *clients) updateEntries() {
	entries := cs.switches.takeEntries()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for port, nodes := range entries {
		addr := cs.dialed[port]
		cs.entries[addr], cs.entered[port] = union(cs.entries[addr], nodes), union(cs.entered[port], nodes)
	}
	for _, c := range cs.held {
		c.OldPod = cs.oldPods[c.pod] != nil
		c.Entries = union(c.Entries, cs.entered[c.port])
	}
}

func union(x, y []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(x, y))))
}

// all returns the held connections.
func (cs *clients) all() []*connection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Clone(cs.held)
}

// take removes some connections from those that are held, and returns them.
func (cs *clients) take(which func(*connection) bool) (taken []*connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.held = slices.DeleteFunc(cs.held, func(c *connection) bool {
		if which(c) {
			taken = append(taken, c)
			return true
		}
		return false
	})
	return taken
}

// release ends some of the held connections.
func (cs *clients) release(which func(*connection) bool) {
	for _, c := range cs.take(which) {
		c.abort()
	}
}

// group runs attempts at the same time, and counts those that fail.
type group struct {
	running sync.WaitGroup
	mu      sync.Mutex
	all     int
	errs    []error
}

func (g *group) run(attempt func() error) {
	g.all++
	g.running.Go(func() {
		if err := attempt(); err != nil {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.errs = append(g.errs, err)
		}
	})
}

// wait waits for all attempts. The error has the number of failures, and the first of them.
func (g *group) wait() error {
	g.running.Wait()
	if len(g.errs) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d attempts failed, such as %w", len(g.errs), g.all, g.errs[0])
}
