package dhcp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// story is an office with the Service web, which must keep its address, its name and its connections.
type story struct {
	*office
	web   shown
	held  *probe.Holder
	dead  string                  // a node that was killed, with the connections of its pod
	nodes map[string]server.Lease // the nodes' own leases, by MAC address
}

func TestServiceKeepsItsLease(t *testing.T) {
	c := server.Config{Lease: 2 * time.Minute, Renewal: 3 * time.Second} // dnsmasq has no shorter leases
	if *kea {
		c.Lease = 45 * time.Second
	}
	s := &story{office: newOffice(t, "{}", c)}
	s.check(s.server.Start(t.Context()))
	s.bootNodes()
	s.create("web")
	s.web = s.await("web", 30*time.Second, "Bound", "host name web-default.lan")
	s.answers(s.web.addr)
	s.hold()
	for _, step := range []struct {
		what string
		do   func()
	}{
		{"the first lease", func() {}},
		{"two Services without pods share a lease", s.shareWithoutPods},
		{"another Service gets a reservation", s.reserveAnother},
		{"the server restarts without its leases", s.forget},
		{"the same with a server that is not authoritative", func() { s.server.Hesitant = true; s.forget() }},
		{"the address is reserved", s.reserve},
		{"the server is away", s.stayAway},
		{"the API server is away", s.stopAPIServer},
		{"Herald restarts", s.restartHerald},
		{"the owner's speaker is frozen", s.freezeOwner},
		{"the owner dies", s.killOwner},
	} {
		began := time.Now()
		step.do()
		s.isRenewed()
		s.isUnharmed(step.what)
		t.Logf("%s: the lease is renewed after %.0f s", step.what, time.Since(began).Seconds())
	}
	s.wasAssignedOnce()
	s.server.Reserved = nil
	s.check(s.server.Start(t.Context()))
	s.recreate()
	s.isUnharmed("the Service is created again")
	t.Logf("held connections: %v", s.held.Report())
}

// bootNodes lets the nodes' own DHCP clients get leases.
func (s *story) bootNodes() {
	s.nodes = map[string]server.Lease{}
	for _, node := range s.Lab.Nodes() {
		var client *nclient4.Client
		s.check(s.Lab.InNet(node, func() (err error) {
			client, err = nclient4.New("eth0")
			return err
		}))
		long := dhcpv4.WithLeaseTime(uint32(server.NodeLease.Seconds()))
		_, err := client.Request(s.t.Context(), dhcpv4.WithBroadcast(true), long)
		client.Close()
		s.check(err)
		mac := s.Lab.Host(node).MAC.String()
		wait.Within(s.t, 10*time.Second, func(context.Context) error {
			if s.nodes[mac] = s.server.Leases()[mac]; s.nodes[mac].Addr != s.Lab.Host(node).IPv4 {
				return fmt.Errorf("node %s has the lease %v", node, s.nodes[mac])
			}
			return nil
		})
	}
}

func (s *story) hold() {
	var err error
	s.held, err = probe.Hold(s.t.Context(), probe.HoldConfig{
		Dial: s.Lab.Dialer(lab.Client), Address: netip.AddrPortFrom(s.web.addr, app.EchoPort).String(),
		Count: 20, Echo: 200 * time.Millisecond,
	})
	s.check(err)
	s.t.Cleanup(func() { s.held.Stop() })
}

// wasAssignedOnce checks that the Service has not lost its address even for a moment.
func (s *story) wasAssignedOnce() {
	events, err := s.Kube.EventsV1().Events("default").List(s.t.Context(), metav1.ListOptions{})
	s.check(err)
	counts := map[string]int{}
	for _, e := range events.Items {
		counts[e.Regarding.Name+" "+e.Reason]++
	}
	if counts["web AddressAssigned"] != 1 || counts["web AddressReleased"] > 0 || counts["mail LeaseChanged"] == 0 {
		s.t.Errorf("the events are %v", counts)
	}
}

// isRenewed waits until the lease is renewed, the Service shows it as before, and the client reaches the Service.
func (s *story) isRenewed() {
	s.t.Helper()
	s.awaitRenewal()
	if now := s.await("web", 30*time.Second, "Bound", ""); now != s.web {
		s.t.Fatalf("the Service shows %+v, want %+v", now, s.web)
	}
	s.answers(s.web.addr)
}

// awaitRenewal waits until the server has renewed the lease, with its address and its name.
func (s *story) awaitRenewal() {
	s.t.Helper()
	later := time.Now().Add(s.server.Lease)
	wait.Within(s.t, time.Minute, func(ctx context.Context) error {
		l := s.server.Leases()[s.web.mac]
		if l.Addr != s.web.addr || l.Hostname != "web-default" || !l.Expires.After(later) {
			return fmt.Errorf("the server has the lease %v, want %v until after %v", l, s.web.addr, later)
		}
		if *kea { // it has no DNS
			return nil
		}
		if addr, err := s.server.Resolve(ctx, "web-default."+server.Domain); addr != s.web.addr {
			return fmt.Errorf("the name has the address %v (%v), want %v", addr, err, s.web.addr)
		}
		return nil
	})
}

// isUnharmed checks the held connections, the nodes' leases and the router's neighbors.
func (s *story) isUnharmed(after string) {
	s.t.Helper()
	for _, b := range s.held.Report().Breaks {
		if b.Node != s.dead {
			s.t.Fatalf("%s: a connection broke: %+v", after, b)
		}
	}
	wait.Within(s.t, 30*time.Second, func(context.Context) error { // TCP repeats a segment after growing pauses
		for _, stall := range s.held.Report().Stalls {
			if stall.To.IsZero() && stall.Node != s.dead {
				return fmt.Errorf("%s: a connection hangs: %+v", after, stall)
			}
		}
		return nil
	})
	wait.Within(s.t, 5*time.Second, func(context.Context) error { // dnsmasq may be writing the file
		leases := s.server.Leases()
		for mac, want := range s.nodes {
			if leases[mac] != want {
				return fmt.Errorf("%s: the lease of node %s is %v, want %v", after, s.Lab.HostOf(mac), leases[mac], want)
			}
		}
		return nil
	})
	if neighbors := s.onRouter("ip", "neighbour"); strings.Contains(neighbors, s.web.mac) {
		s.t.Fatalf("%s: the router must not learn %s: %s", after, s.web.mac, neighbors)
	}
}

// shareWithoutPods creates two Services at once that share an address, which no node announces.
func (s *story) shareWithoutPods() {
	const format = `---
apiVersion: v1
kind: Service
metadata: {name: %s, namespace: default, annotations: {heraldlb.io/allow-shared-ip: dns}}
spec: {type: LoadBalancer, ipFamilies: [IPv4], selector: {app: dns}, ports: [{port: 53, protocol: %s}]}
`
	s.check(s.Lab.Apply(s.t.Context(), fmt.Appendf(nil, format+format, "dns-tcp", "TCP", "dns-udp", "UDP")))
	tcp, udp := s.await("dns-tcp", 30*time.Second, "Bound", ""), s.await("dns-udp", 30*time.Second, "Bound", "")
	if tcp != udp {
		s.t.Fatalf("the Services show %+v and %+v", tcp, udp)
	}
	later := time.Now().Add(s.server.Lease)
	wait.Within(s.t, 30*time.Second, func(context.Context) error {
		if l := s.server.Leases()[tcp.mac]; l.Addr != tcp.addr || !l.Expires.After(later) {
			return fmt.Errorf("the server has the lease %v, want %v until after %v", l, tcp.addr, later)
		}
		return nil
	})
}

func (s *story) reserve() {
	s.server.Reserved[s.web.mac] = s.web.addr
	s.check(s.server.Start(s.t.Context()))
}

// reserveAnother reserves an address outside the range for the MAC address that a second Service shows.
func (s *story) reserveAnother() {
	reserved := netip.MustParseAddr("192.0.2.90")
	s.create("mail")
	before := s.await("mail", 30*time.Second, "Bound", "")
	s.server.Reserved = map[string]netip.Addr{before.mac: reserved}
	s.check(s.server.Start(s.t.Context()))
	if now := s.await("mail", time.Minute, "Bound", reserved.String()); now.addr != reserved || now.mac != before.mac {
		s.t.Fatalf("the Service shows %+v, want %v for %s", now, reserved, before.mac)
	}
	s.answers(reserved)
}

func (s *story) forget() {
	s.check(s.server.Forget())
	s.check(s.server.Start(s.t.Context()))
	s.bootNodes()
}

func (s *story) stayAway() {
	s.server.Reserved = nil // so that nothing but the request brings the address back
	s.server.Stop()
	s.await("web", 40*time.Second, "NoServer", "keeps "+s.web.addr.String())
	s.statusSays("NoServer", "start the server")
	if long.Enabled { // for longer than a lease
		s.await("web", s.server.Lease, "LeaseExpired", "no DHCP server answers on eth0")
		s.statusSays("LeaseExpired", "start the server")
	}
	s.answers(s.web.addr)
	wait.Within(s.t, 5*time.Second, func(ctx context.Context) error {
		return s.Lab.InNet(lab.Client, func() error { return probe.Ping(ctx, s.web.addr) })
	})
	s.check(s.server.Start(s.t.Context()))
}

func (s *story) stopAPIServer() {
	s.check(s.Lab.StopAPIServer(s.t.Context()))
	s.awaitRenewal()
	s.check(s.Lab.StartAPIServer(s.t.Context()))
}

// restartHerald replaces the controllers, and the speaker of the owner.
func (s *story) restartHerald() {
	pods, owner := s.Kube.CoreV1().Pods(install.Namespace), s.owner(s.web.addr)
	list, err := pods.List(s.t.Context(), metav1.ListOptions{})
	s.check(err)
	old := slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		return strings.Contains(p.Name, "speaker") && p.Spec.NodeName != owner
	})
	for _, p := range old {
		s.check(pods.Delete(s.t.Context(), p.Name, metav1.DeleteOptions{}))
	}
	wait.Within(s.t, time.Minute, func(ctx context.Context) error {
		for _, p := range old {
			if now, err := pods.Get(ctx, p.Name, metav1.GetOptions{}); err == nil && now.UID == p.UID {
				return fmt.Errorf("pod %s still exists", p.Name)
			}
		}
		return install.Ready(ctx, s.Kube, len(s.Lab.Nodes()))
	})
}

func (s *story) freezeOwner() {
	speaker := s.owner(s.web.addr) + "/speaker"
	s.check(s.Lab.Freeze(s.t.Context(), speaker))
	s.isRenewed()
	s.check(s.Lab.Thaw(s.t.Context(), speaker))
}

func (s *story) killOwner() {
	s.dead = s.owner(s.web.addr)
	s.check(s.Lab.Kill(s.t.Context(), s.dead))
}

// recreate deletes the Service and creates it again, while another one wants an address.
func (s *story) recreate() {
	s.check(s.Kube.CoreV1().Services("default").Delete(s.t.Context(), "web", metav1.DeleteOptions{}))
	s.create("other")
	s.await("other", 30*time.Second, "Bound", "")
	s.create("web")
	s.isRenewed()
}
