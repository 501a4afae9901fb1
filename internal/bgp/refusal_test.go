package bgp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/wait"
)

func TestRefusalsOfFRR(t *testing.T) {
	var ours, theirs []string
	for _, n := range []string{"1", "2", "3", "4"} {
		ours, theirs = append(ours, "198.51.100.1"+n+"/24"), append(theirs, "198.51.100.10"+n+"/24")
	}
	h := newHost(t, "ask0", ours, theirs)
	newFRR(h, `
router bgp 64513
 bgp router-id 192.0.2.11
 no bgp ebgp-requires-policy
 neighbor 198.51.100.11 remote-as 64999
 neighbor 198.51.100.11 update-source 198.51.100.101
 neighbor 198.51.100.11 password secret
 neighbor 198.51.100.12 remote-as 64513
 neighbor 198.51.100.12 update-source 198.51.100.102
 neighbor 198.51.100.13 remote-as 64512
 neighbor 198.51.100.13 update-source 198.51.100.103
 neighbor 198.51.100.13 strict-capability-match
 neighbor 198.51.100.13 ttl-security hops 1
 neighbor 198.51.100.14 remote-as 64512
 neighbor 198.51.100.14 update-source 198.51.100.104
 neighbor 198.51.100.14 shutdown
 address-family ipv4 unicast
  no neighbor 198.51.100.13 activate
 exit-address-family
 address-family ipv6 unicast
  neighbor 198.51.100.13 activate
 exit-address-family
`)
	made := newHost(t, "ask1", []string{"198.51.101.11/24"}, []string{"198.51.101.106/24", "198.51.101.107/24"})
	router(made, "198.51.101.106", func(c net.Conn) { // a text of RFC 9003 in place of an OPEN
		send(c, wire.NewBGPNotificationMessage(wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_ADMINISTRATIVE_SHUTDOWN, append([]byte{10}, "rack moves"...)))
		_, _ = io.Copy(io.Discard, c)
	})
	router(made, "198.51.101.107", func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	peers := peersOf(t,
		"asn {peerAddress: 198.51.100.101, sourceAddress: 198.51.100.11, myASN: 64512, peerASN: 64513, passwordSecret: {name: s}}",
		"capability {peerAddress: 198.51.100.103, sourceAddress: 198.51.100.13, myASN: 64512, peerASN: 64513, ttlSecurity: {}}",
		"identifier {peerAddress: 198.51.100.102, sourceAddress: 198.51.100.12, myASN: 64513, dynamicASN: internal}",
		"moved {peerAddress: 198.51.101.106, myASN: 64512, peerASN: 64513}",
		"shutdown {peerAddress: 198.51.100.104, sourceAddress: 198.51.100.14, myASN: 64512, peerASN: 64513}",
		"silent {peerAddress: 198.51.101.107, myASN: 64512, peerASN: 64513}",
	)
	peers[0].Password = "secret"
	s := newSpeaker(t)
	run(t, s)
	s.Set(peers, toAll("203.0.113.1/32"))
	for peer, why := range map[string]string{
		"asn":        "bad peer as): one side's AS number",
		"capability": "unsupported capability): the router requires",
		"identifier": "bad bgp identifier): both sides have the same router ID",
		"moved":      `administrative shutdown) ("rack moves")`,
		"shutdown":   "closes the connection without a message",
		"silent":     "accepts the connection but sends nothing",
	} {
		wait.For(t, peer+" says "+why, func() bool { return strings.Contains(sessionOf(s, peer).LastError, why) })
	}
}

// BIRD accepts no connections for a while after it has refused a session. Therefore, this test runs without GoBGP.
func TestRefusalsOfBIRD(t *testing.T) {
	h := newHost(t, "ask2", []string{"198.51.102.11/24", "198.51.102.12/24"}, []string{"198.51.102.101/24", "198.51.102.102/24"})
	newBIRD(h, `
protocol bgp node1 { local 198.51.102.101 as 64513; neighbor 198.51.102.11 as 64512; passive; error wait time 1, 1; ipv4 { import all; export none; }; ipv6 { mandatory; import all; export none; }; }
protocol bgp node2 { local 198.51.102.102 as 64513; neighbor 198.51.102.12 as 64512; passive; error wait time 1, 1; local role provider; require roles; ipv4 { import all; export none; }; }
`)
	for i, why := range []string{"unsupported capability): the router requires", "the router requires a BGP role"} {
		router := fmt.Sprintf("198.51.102.10%d", i+1)
		q := refusalProbe{
			peer: locatedPeer{
				peersOf(t, "bird {peerAddress: "+router+", myASN: 64512, peerASN: 64513}")[0],
				location{address: netip.MustParseAddr(router), source: netip.MustParseAddr(fmt.Sprintf("198.51.102.1%d", i+1))},
			},
			routerID: netip.MustParseAddr("192.0.2.11"),
			offer:    []wire.ParameterCapabilityInterface{wire.NewCapMultiProtocol(wire.RF_IPv4_UC), wire.NewCapFourOctetASNumber(64512)},
		}
		wait.For(t, "BIRD says "+why, func() bool { return strings.Contains(q.run(t.Context()), why) })
	}
}

func TestRefusalBecauseOfAnotherProgramsSession(t *testing.T) {
	p := newPair(t, "both", 80, "ipv4 { import all; export none; };", "", "remote-as 64512")
	peers := peersOf(t,
		"bird {peerAddress: 198.18.80.1, myASN: 64512, peerASN: 64513, connectTime: 2s}",
		"frr {peerAddress: 198.18.81.1, myASN: 64512, peerASN: 64513, connectTime: 2s}",
	)
	other, s := newSpeaker(t), newSpeaker(t)
	other.Set(peers, toAll("203.0.113.1/32"))
	has(t, p.bird.route, "203.0.113.1/32")
	has(t, p.frr.route, "203.0.113.1/32")
	run(t, s)
	s.Set(peers, toAll("203.0.113.2/32"))
	for peer, why := range map[string]string{"bird": "no other program on the node", "frr": "already has a session with this address of the node"} {
		wait.For(t, peer+": "+why, func() bool { return strings.Contains(sessionOf(s, peer).LastError, why) })
	}
}

// Without the rule in docs/bgp.md, packets to a port that no Service uses would loop between the node and its router.
func TestPacketsToUnusedPortsDoNotLoop(t *testing.T) {
	text, err := os.ReadFile("../../docs/bgp.md")
	check(t, err)
	p, err := page.Parse("bgp.md", string(text))
	check(t, err)
	i := slices.IndexFunc(p.Blocks, func(b page.Block) bool { return strings.HasPrefix(b.Text, "ip rule add") })
	if i < 0 {
		t.Fatal("the page contains no rule")
	}
	h := newHost(t, "client0", []string{"198.18.99.11/24"}, []string{"198.18.99.1/24"})
	node := h.behind([]string{"192.0.2.1/24"}, []string{"192.0.2.11/24"})
	node.In(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
	_, pool, err := net.ParseCIDR("203.0.113.0/28")
	check(t, err)
	check(t, h.NL.RouteAdd(&netlink.Route{Dst: pool, Gw: net.ParseIP("192.0.2.11")}))
	way := &netlink.Route{Dst: pool, Gw: net.ParseIP("198.18.99.1")}
	check(t, netlink.RouteAdd(way))
	received := func() uint64 {
		l, err := node.NL.LinkByName("far")
		check(t, err)
		return l.Attrs().Statistics.RxPackets
	}
	// knock opens a connection. It returns how many packets reach the node until the client receives an error.
	knock := func() uint64 {
		before := received()
		if _, err := net.DialTimeout("tcp", "203.0.113.5:81", testPatience); !errors.Is(err, syscall.EHOSTUNREACH) && !errors.Is(err, syscall.ENETUNREACH) {
			t.Errorf("the client's error is %v", err)
		}
		return received() - before
	}
	if n := knock(); n < 20 {
		t.Errorf("without the rule, the node receives %d packets instead of one: the page is wrong", n)
	}
	rule := strings.Fields(strings.ReplaceAll(p.Blocks[i].Text, "eth0", "far"))
	node.In(exec.Command(rule[0], rule[1:]...).Run)
	if n := knock(); n > 9 { // with those of ARP
		t.Errorf("with the rule, the node receives %d packets instead of one", n)
	}
}
