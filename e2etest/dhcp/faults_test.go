package dhcp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/server4"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/wait"
)

// diagnosisTime is how soon a Service says why it has no lease.
const diagnosisTime = 30 * time.Second

// The test of this name in internal/dhcp is the quick form, in virtual time.
func TestSilenceIsExplained(t *testing.T) {
	long.Only(t)
	o := newOffice(t, "{maxLeases: 2}", server.Config{Size: 1})
	explains := func(name, reason, remedy string) {
		t.Helper()
		o.create(name)
		began := time.Now()
		s := o.await(name, diagnosisTime, reason, remedy)
		t.Logf("after %.0f s: %s", time.Since(began).Seconds(), s.message)
		o.statusSays(reason, remedy)
	}
	explains("first", "NoServer", "start the server")

	o.check(o.server.Start(t.Context()))
	first := o.await("first", time.Minute, "Bound", "")
	explains("second", "NoOffer", "enlarge the server's range")

	o.server.Size = 2
	o.check(o.server.Start(t.Context()))
	o.await("second", time.Minute, "Bound", "")

	o.create("third")
	o.statusSays("PoolExhausted", "maxLeases")
	for _, name := range []string{"third", "second", "first"} {
		o.check(o.Kube.CoreV1().Services("default").Delete(t.Context(), name, metav1.DeleteOptions{}))
	}
	o.create("fourth", "fifth") // the pool releases unused leases to make room for these
	wait.Within(o.t, time.Minute, func(context.Context) error {
		if l, exists := o.server.Leases()[first.mac]; exists {
			return fmt.Errorf("the lease %v is not released", l)
		}
		return nil
	})
	if *kea {
		return // it receives frames before the firewall
	}
	o.apply("IPAddressPool", "lan", "{dhcp: {}}")
	o.server.Size = 4
	o.check(o.server.Start(t.Context()))
	o.snoop()
	explains("sixth", "RequestsDropped", "DHCP snooping")

	o.onRouter("nft", "delete table ip switch")
	o.await("sixth", time.Minute, "Bound", "")

	o.server.Stop()
	explains("seventh", "NoServer", "start the server")
	o.apply("IPAddressPool", "spare", "{addresses: [192.0.2.100-192.0.2.109]}")
	seventh := o.await("seventh", time.Minute, "", "") // it no longer has the condition
	if !seventh.addr.IsValid() {
		t.Fatal("Service seventh has no address of pool spare")
	}
	o.answers(seventh.addr)
}

// As with Pi-hole on a cluster of one node: no other node may ask for a new lease.
func TestServerOnTheNodeGrantsAndReleasesLeases(t *testing.T) {
	o := newOffice(t, "{maxLeases: 1}", server.Config{Host: "n1"})
	o.apply("L2Advertisement", "lan", "{nodeSelectors: [{matchLabels: {kubernetes.io/hostname: n1}}]}")
	o.check(o.server.Start(t.Context()))
	for _, node := range []string{"n2", "n3"} {
		rules := "add table bridge dhcp; add chain bridge dhcp forward { type filter hook forward priority 5; }; " +
			"add rule bridge dhcp forward iifname " + node + " udp dport 67 drop"
		o.check(o.Lab.Command(t.Context(), lab.Switch, "nft", rules).Run())
	}
	o.create("first")
	first := o.await("first", diagnosisTime, "Bound", "")
	o.answers(first.addr)
	if !long.Enabled {
		return // the release can wait for the turns of both other nodes
	}
	o.check(o.Kube.CoreV1().Services("default").Delete(t.Context(), "first", metav1.DeleteOptions{}))
	o.create("second")
	o.await("second", 2*time.Minute, "Bound", "")
	if l, exists := o.server.Leases()[first.mac]; exists {
		t.Errorf("the lease %v is not released", l)
	}
}

// snoop drops requests for other MAC addresses than those of the nodes, as a switch with DHCP snooping does.
func (o *office) snoop() {
	var nodes []string
	for _, node := range o.Lab.Nodes() {
		nodes = append(nodes, fmt.Sprintf("0x%x", []byte(o.Lab.Host(node).MAC)))
	}
	const chaddr = "@th,288,48"
	rules := "add table ip switch; add chain ip switch in { type filter hook input priority 0; }; " +
		"add rule ip switch in udp dport 67 " + chaddr + " != { " + strings.Join(nodes, ", ") + " } drop"
	o.onRouter("nft", rules)
}

// wrongServer grants the address that a test names for each host name.
type wrongServer struct {
	self netip.Addr

	mu        sync.Mutex
	offers    map[string]netip.Addr
	requested map[netip.Addr]bool
	declined  map[netip.Addr]bool
}

func (w *wrongServer) handle(conn net.PacketConn, _ net.Addr, m *dhcpv4.DHCPv4) {
	w.mu.Lock()
	defer w.mu.Unlock()
	offer := w.offers[strings.TrimSuffix(m.HostName(), "-default")]
	named, _ := netip.AddrFromSlice(m.RequestedIPAddress().To4())
	kind := dhcpv4.MessageTypeOffer
	switch m.MessageType() {
	case dhcpv4.MessageTypeDiscover:
	case dhcpv4.MessageTypeRequest:
		if w.requested[named], kind = true, dhcpv4.MessageTypeAck; named != offer {
			kind = dhcpv4.MessageTypeNak
		}
	case dhcpv4.MessageTypeDecline:
		w.declined[named] = true
		return
	default:
		return
	}
	reply, err := dhcpv4.NewReplyFromRequest(m, dhcpv4.WithMessageType(kind), dhcpv4.WithYourIP(offer.AsSlice()),
		dhcpv4.WithOption(dhcpv4.OptServerIdentifier(w.self.AsSlice())), dhcpv4.WithLeaseTime(20))
	if err == nil {
		all := &net.UDPAddr{IP: net.IPv4bcast, Port: dhcpv4.ClientPort}
		_, _ = conn.WriteTo(reply.ToBytes(), all) // the client asks again
	}
}

// serveWrongly starts a wrongServer on the lab's client, so that it is not the gateway.
func (o *office) serveWrongly(offers map[string]netip.Addr) *wrongServer {
	w := &wrongServer{
		self: o.Lab.Host(lab.Client).IPv4, offers: offers,
		requested: map[netip.Addr]bool{}, declined: map[netip.Addr]bool{},
	}
	var s *server4.Server
	o.check(o.Lab.InNet(lab.Client, func() (err error) {
		s, err = server4.NewServer("eth0", &net.UDPAddr{Port: dhcpv4.ServerPort}, w.handle)
		return err
	}))
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve() }) // until it is closed
	o.t.Cleanup(func() {
		s.Close()
		serving.Wait()
	})
	return w
}

func TestWrongOffersHarmNothing(t *testing.T) {
	o := newOffice(t, "{}", server.Config{})
	addr := netip.MustParseAddr
	o.apply("IPAddressPool", "fixed", "{addresses: [192.0.2.100-192.0.2.109], autoAssign: false}")
	o.check(o.Lab.Apply(t.Context(), []byte(`---
{apiVersion: v1, kind: Service, metadata: {name: external, namespace: default},
 spec: {externalIPs: [192.0.2.70], ports: [{port: 80}]}}`)))
	o.onRouter("ip", "address", "add", "192.0.2.80/24", "dev", "eth0")
	wrong := []struct {
		name      string
		offer     netip.Addr
		why       string
		user      string // the host that answers for the address; empty for none
		requested bool   // speakers cannot know that it is wrong
	}{
		{"node", o.Lab.Host("n2").IPv4, "used by Node n2", "n2", false},
		{"gateway", o.Lab.Host(lab.Router).IPv4, "used by the gateway", lab.Router, false},
		{"server", o.Lab.Host(lab.Client).IPv4, "used by the server itself", "", false},
		{"pool", addr("192.0.2.105"), "belongs to pool fixed", "", false},
		{"outside", addr("203.0.113.7"), "in no subnet", "", false},
		{"broadcast", addr("192.0.2.255"), "broadcast address", "", false},
		{"lease", addr("192.0.2.200"), "Service default/good", "", true},
		{"listed", addr("192.0.2.70"), "spec.externalIPs", "", true},
		{"host", addr("192.0.2.80"), "a host outside the cluster", lab.Router, true},
	}
	offers, names := map[string]netip.Addr{"good": addr("192.0.2.200")}, []string{}
	for _, c := range wrong {
		offers[c.name], names = c.offer, append(names, c.name)
	}
	w := o.serveWrongly(offers)
	o.create("good")
	good := o.await("good", 30*time.Second, "Bound", "")
	o.create("host") // while the pool may still decline an address
	o.await("host", time.Minute, "OfferDeclined", "")
	o.create(names...)
	for _, c := range wrong {
		s := o.await(c.name, time.Minute, "OfferDeclined", c.why)
		if s.addr.IsValid() && c.name != "host" { // the owner's probe finds that one, as in other pools
			t.Errorf("Service %s has %v", c.name, s.addr)
		}
		w.mu.Lock()
		if w.requested[c.offer] && !c.requested {
			t.Errorf("%v was requested", c.offer)
		}
		w.mu.Unlock()
		if c.user != "" && o.owner(c.offer) != c.user {
			t.Errorf("%s does not answer for %v", c.user, c.offer)
		}
	}
	o.statusSays("OfferDeclined", "remove that address")
	wait.Within(t, 30*time.Second, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.declined) != 3 || !w.declined[offers["host"]] {
			return fmt.Errorf("%v were declined, want three with that of the host", w.declined)
		}
		return nil
	})
	o.answers(good.addr)

	w.mu.Lock()
	for i, name := range names {
		w.offers[name] = netip.AddrFrom4([4]byte{192, 0, 2, byte(210 + i)})
	}
	w.mu.Unlock()
	for _, name := range names {
		o.answers(o.await(name, time.Minute, "Bound", "").addr)
	}
}
