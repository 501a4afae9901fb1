package histories

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
)

// switchRules count the frames and the TCP resets that enter the switches, and record to which MAC address the packets of each held
// connection are sent. The source port identifies a connection.
//
// They also limit the rate of each flow of a Service, after counting it. Clients stay far below that limit. Without it, packets
// that multiply in one lab take both cores, and the judges of all other labs find what is not there.
const switchRules = `table bridge histories {
	counter frames {
	}
	counter resets {
	}
	set entries {
		type inet_service . ether_addr
		flags dynamic
		size 65535
	}
	set flows {
		typeof iif . th sport . th dport
		flags dynamic, timeout
		timeout 2s
		size 65535
	}
	chain limited {
		update @flows { iif . th sport . th dport limit rate over 200/second burst 100 packets } drop
	}
	chain prerouting {
		type filter hook prerouting priority -300
		counter name frames
		tcp flags & rst == rst counter name resets
		iifname { %[1]q, %[2]q } meta l4proto { tcp, udp } th dport { %[3]d, %[4]d, %[5]d } add @entries { th sport . ether daddr }
		meta l4proto { tcp, udp } th sport { 80, %[3]d, %[4]d } goto limited
		meta l4proto { tcp, udp } th dport { 80, %[3]d, %[4]d } goto limited
	}
}`

var switchTable = &nftables.Table{Name: "histories", Family: nftables.TableFamilyBridge}

// switches observes the lab's switches. Unlike Herald's reports or queries by ARP, they show what really happened, and looking
// at them changes nothing.
type switches struct{ *cluster }

func watchSwitches(c *cluster) switches {
	c.run(lab.Switch, "nft", fmt.Sprintf(switchRules, lab.Client, lab.Router, app.EchoPort, app.StreamPort, forwardedPort))
	return switches{c}
}

// forwardedPort leads to the echo port after forwardPort.
const forwardedPort = 7100

// forwardPort makes the switches track connections, and translate those to forwardedPort.
func (s switches) forwardPort() {
	const rules = "table ip host { chain forwarded { type nat hook prerouting priority -100; tcp dport %d dnat to :%d; }; }"
	s.run(lab.Switch, "sh", "-ec", "echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables")
	s.run(lab.Switch, "nft", fmt.Sprintf(rules, forwardedPort, app.EchoPort))
}

// filterNodes drops what nodes send from their own addresses to the pods of other nodes, except to the HTTP port.
// A NetworkPolicy does that on the pod's node. In the switch, the rules outlast reboots and flushes.
func (s switches) filterNodes() {
	const rule = "insert rule bridge histories prerouting %[1]s saddr %[2]s %[1]s daddr %[3]s tcp dport != %[4]d drop\n"
	var rules []byte
	for pods := range s.networks {
		if pods.IsSingleIP() {
			continue
		}
		for _, node := range s.Nodes {
			family, source := "ip", s.lab.Host(node).Internal4
			if pods.Addr().Is6() {
				family, source = "ip6", s.lab.Host(node).Internal6
			}
			rules = fmt.Appendf(rules, rule, family, source, pods, app.HTTPPort)
		}
	}
	s.run(lab.Switch, "nft", string(rules))
}

// frames returns how many frames have entered the switches, and how many of them were TCP resets.
func (s switches) frames() (all, resets uint64) {
	counted := map[string]uint64{}
	s.check(s.lab.InNet(lab.Switch, func() error {
		counters, err := new(nftables.Conn).GetNamedObjects(switchTable)
		for _, c := range counters {
			named := c.(*nftables.NamedObj)
			counted[named.Name] = named.Obj.(*expr.Counter).Packets
		}
		return err
	}))
	return counted["frames"], counted["resets"]
}

// takeEntries returns the nodes to which clients' packets were sent since the last call, by source port.
func (s switches) takeEntries() map[uint16][]string {
	var elements []nftables.SetElement
	s.check(s.lab.InNet(lab.Switch, func() (err error) {
		conn, set := new(nftables.Conn), &nftables.Set{Table: switchTable, Name: "entries"}
		if elements, err = conn.GetSetElements(set); err != nil {
			return err
		}
		if len(elements) == 0 {
			return nil
		}
		// While the kernel resizes a set, it can list an element twice.
		slices.SortFunc(elements, func(x, y nftables.SetElement) int { return bytes.Compare(x.Key, y.Key) })
		elements = slices.CompactFunc(elements, func(x, y nftables.SetElement) bool { return bytes.Equal(x.Key, y.Key) })
		return errors.Join(conn.SetDeleteElements(set, elements), conn.Flush()) // a flush would lose those that were added since
	}))
	entries := map[uint16][]string{}
	for _, e := range elements {
		port, mac := binary.BigEndian.Uint16(e.Key), net.HardwareAddr(e.Key[4:10]) // each part is padded to four bytes
		if host := s.lab.HostOf(mac.String()); slices.Contains(s.Nodes, host) {
			entries[port] = append(entries[port], host)
		}
	}
	return entries
}
