package nft

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// probeTimeout is how long a probe may take. Only kernels handle it, so it mostly takes less than a millisecond. Four of these
// outlast the second after which TCP repeats a packet.
const probeTimeout = 300 * time.Millisecond

// Probe sends a round of probes through the tables that Apply has written for a Table. It takes a second if they are lost. Unlike
// the other methods, it can run at the same time as these.
func (d *Driver) Probe(t steering.Table) (o steering.Outcome, err error) {
	if o.Evidence, err = d.evidence(t); err != nil {
		return o, err
	}
	var probers []prober
	for _, addr := range t.ProbeAddresses() {
		p := prober{d.name(), addr}
		switch o.Fault, err = p.probeSelf(); {
		case errors.Is(err, errNoRoute):
		case err != nil || o.Fault.Exists():
			return o, err
		default:
			probers = append(probers, p)
		}
	}
	for _, p := range probers {
		for i, n := range t.Neighbors {
			if n.IPv4 != p.to.Is4() {
				continue
			}
			if returned, err := p.probeNeighbors(i, len(n.Nodes)); err != nil || !returned {
				o.Lost = &n
				return o, err
			}
			o.Returned = append(o.Returned, n.Subnet)
		}
	}
	return o, nil
}

// several is how many connections must have come back changed until the network is blamed, and how many clients until that concerns
// all nodes.
const several = 3

// evidence returns what the rules remember of packets that the network has changed.
func (d *Driver) evidence(t steering.Table) (e steering.Evidence, err error) {
	connections, err := d.countClients(t, rules.Changed)
	if err != nil {
		return e, err
	}
	clients, err := d.countClients(t, rules.ChangedClients)
	return steering.Evidence{SawChanges: connections >= several, SawRewrite: clients >= several}, err
}

// countClients returns how many keys of a set begin with another address than that of a node.
func (d *Driver) countClients(t steering.Table, set string) (n int, err error) {
	for _, addr := range t.ProbeAddresses() {
		keys, err := netfilter.Keys(prober{d.name(), addr}.ipTable(), set)
		if err != nil {
			return 0, err
		}
		for _, key := range keys {
			client, _ := netip.AddrFromSlice([]byte(key[:addr.BitLen()/8]))
			if !slices.Contains(t.NodeAddresses, client) {
				n++
			}
		}
	}
	return n, nil
}

// prober sends probes to one address.
type prober struct {
	name string // of the tables
	to   netip.Addr
}

func (p prober) ipTable() ruleset.Table {
	return ruleset.Table{Family: familyOf(p.to.Is4()), Name: p.name}
}

// send sends a probe, and returns its socket.
func (p prober) send(port uint16, priority uint32) (socket int, err error) {
	from, to := rules.Foreign(p.to.Is4()), netip.AddrPortFrom(p.to, port)
	return packet{kind: unix.SOCK_STREAM, from: from, to: to, ttl: rules.ProbeTTL, priority: priority}.send()
}

// probeSelf returns why packets do not leave this node as the rules say.
func (p prober) probeSelf() (none steering.Fault, err error) {
	enteredBefore, err := netfilter.Counter(p.ipTable(), rules.ProbeEntered)
	if err != nil {
		return none, err
	}
	returned, err := p.try(p.ipTable(), rules.ProbeReturned, func(int) uint16 { return rules.LoopPort(p.name) })
	if err != nil {
		return none, err
	}
	if !returned {
		if entered, err := netfilter.Counter(p.ipTable(), rules.ProbeEntered); entered != enteredBefore || err != nil {
			return skipsWrites("the TTL"), err
		}
		const format = "a firewall on this node drops packets to %s on the loopback interface, through which they are passed on"
		return steering.Fault{Reason: v1beta1.ReasonLoopbackBlocked, Message: fmt.Sprintf(format, p.to)}, nil
	}
	netdev := ruleset.Table{Family: ruleset.Netdev, Name: p.name}
	rewritten, err := p.try(netdev, rules.ProbeRewritten, func(int) uint16 { return rules.SelfPort(p.name) })
	if err != nil || rewritten {
		return none, err
	}
	return skipsWrites("the MAC addresses"), nil
}

func skipsWrites(what string) steering.Fault {
	message := "the kernel accepts the rules, but does not change " + what + " of packets as they say"
	return steering.Fault{Reason: v1beta1.ReasonKernelSkipsWrites, Message: message}
}

// probeNeighbors reports whether a probe comes back from one of the nodes in Table.Neighbors at an index.
func (p prober) probeNeighbors(index, nodes int) (bool, error) {
	return p.try(p.ipTable(), rules.ProbeReturned, func(try int) uint16 { return rules.NeighborPort(p.name, index, try%nodes) })
}

// try sends one probe after the other, and reports whether a counter has counted one.
//
// In the end, it waits until the kernel has repeated the first one. If a neighbor shares this kernel, as with kind, Linux 5.10 skips
// its copy during a system call that has made one. A repetition comes from a timer.
func (p prober) try(t ruleset.Table, counter string, port func(try int) uint16) (bool, error) {
	before, err := netfilter.Counter(t, counter)
	if err != nil {
		return false, err
	}
	for try := range steering.MaxNeighbors {
		socket, err := p.send(port(try), 0)
		if err != nil {
			return false, err
		}
		defer unix.Close(socket)
		if counted, err := waitForCount(t, counter, before); counted || err != nil {
			return counted, err
		}
	}
	return waitForCount(t, counter, before)
}

// waitForCount reports whether a counter changes within probeTimeout.
func waitForCount(t ruleset.Table, counter string, before uint64) (bool, error) {
	return waitFor(func() (bool, error) {
		now, err := netfilter.Counter(t, counter)
		return now != before, err
	})
}

// waitFor reports whether something happens within probeTimeout.
func waitFor(happened func() (bool, error)) (bool, error) {
	for pause := probeTimeout >> 10; pause < probeTimeout; pause *= 2 { // the pauses add up to probeTimeout
		time.Sleep(pause)
		if has, err := happened(); has || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}
