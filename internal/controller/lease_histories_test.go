package controller

import (
	"flag"
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
)

var leaseHistories = flag.Int("lease-histories", long.Choose(12, 300), "`number` of random histories of leases")

// Services come and go, and programs restart, while the server is slow, forgets and makes wrong offers. It never has more
// than maxLeases, blocks at most maxDeclines, and no Service changes its name. In the end, it knows the lease of each one.
func TestRandomHistoriesOfLeases(t *testing.T) {
	long.Computes(t)
	const maxLeases = 4
	var full, blocking int // histories that have reached the limits
	for seed := range uint64(*leaseHistories) {
		inLeaseLAN(t, seed, maxLeases, func(l *leaseLAN) { // the clients' own delays do not follow the seed
			h := leaseHistory{leaseLAN: l, live: map[types.NamespacedName]*corev1.Service{}, names: map[*corev1.Service]string{}}
			l.useElsewhere(h.usedInCluster())
			for range 80 {
				h.change()
				l.run([]time.Duration{0, time.Second, 2 * time.Second, 5 * time.Second, 40 * time.Second}[l.random.IntN(5)])
				h.checkNames()
			}
			l.server.setFaults(serverFaults{})
			l.run(keepUnused + 3*time.Minute)
			for _, svc := range h.live {
				l.isKnown(fmt.Sprint("at the end of history ", seed), svc)
			}
			left, most, blocked := l.server.counts()
			if left != len(h.live) || most > maxLeases || blocked > maxDeclines {
				l.t.Errorf("history %d: the server has %d leases for %d Services, has had %d, and blocks %d addresses",
					seed, left, len(h.live), most, blocked)
			}
			full, blocking = full+most/maxLeases, blocking+blocked/maxDeclines
		})
	}
	if t.Logf("%d histories have reached maxLeases, and %d maxDeclines", full, blocking); full == 0 || blocking == 0 {
		t.Error("a limit was never reached")
	}
}

type leaseHistory struct {
	*leaseLAN
	live  map[types.NamespacedName]*corev1.Service
	names map[*corev1.Service]string
}

// useElsewhere adds addresses of which only the controller knows that they are in use.
func (l *leaseLAN) useElsewhere(all []netip.Addr) {
	l.alloc.Use(ipam.User{ID: "externalIPs", Name: "a Service in its spec.externalIPs"}, all)
}

func (h leaseHistory) usedInCluster() []netip.Addr {
	return []netip.Addr{h.server.host(70), h.server.host(71), h.server.host(72), h.server.host(73)}
}

func (h leaseHistory) change() {
	node := h.nodes[h.random.IntN(len(h.nodes))]
	switch h.random.IntN(16) {
	case 0:
		h.server.forget()
	case 1:
		h.restartController()
		h.after(0)
	case 2:
		h.restartSpeaker(node)
	case 3:
		h.owner = node.speaker.Name
	case 4, 5:
		h.server.setFaults(h.drawFaults(node.speaker.Name))
	default:
		h.createOrDelete()
	}
}

func (h leaseHistory) drawFaults(node string) serverFaults {
	f := serverFaults{hesitant: h.random.IntN(2) == 0}
	f.delay = []time.Duration{0, time.Second, 3 * time.Second, 9 * time.Second, 30 * time.Second}[h.random.IntN(5)]
	switch h.random.IntN(6) {
	case 0:
		f.away = true
	case 1:
		f.deafTo = node
	case 2:
		f.wrong = h.usedInCluster()
	case 3:
		f.wrong = []netip.Addr{h.server.host(1), h.server.host(11), h.server.host(12), h.server.host(255), addrOf("203.0.113.1")}
	}
	return f
}

// createOrDelete changes one of 12 Services, which have only 4 names and any age.
func (h leaseHistory) createOrDelete() {
	for {
		svc := balanced(fmt.Sprint("s", h.random.IntN(4)), h.random.Int64N(100))
		svc.Namespace = fmt.Sprint("ns", h.random.IntN(3))
		if old := h.live[keyOf(svc)]; old != nil {
			h.remove(old)
			delete(h.live, keyOf(old))
			return
		}
		if len(h.live) < int(*h.pool.Spec.DHCP.MaxLeases) {
			h.live[keyOf(svc)] = h.add(svc)
			return
		}
	}
}

// checkNames checks that the host names of Services with addresses are unique, and never change.
func (h leaseHistory) checkNames() {
	used := map[string]bool{}
	for key, svc := range h.live {
		if len(h.services[key].addresses) == 0 {
			continue
		}
		name := h.of(svc).Hostname
		if before, had := h.names[svc]; name == "" || used[name] || had && name != before {
			h.t.Fatalf("Service %v has the host name %q, and had %q. Others have %v", key, name, before, used)
		}
		h.names[svc], used[name] = name, true
	}
}

func TestLeaseFollowsTheNodesToAnotherSubnet(t *testing.T) {
	for way, move := range map[string]func(*leaseLAN, *corev1.Service){
		"by itself, although all has restarted": func(l *leaseLAN, _ *corev1.Service) {
			l.restartController()
			for _, n := range l.nodes {
				l.restartSpeaker(n)
			}
			l.run(subnetPatience)
		},
		"with the annotation": func(l *leaseLAN, _ *corev1.Service) {
			l.pool.Annotations = map[string]string{config.AnnotationRenumber: "true"}
			l.restartController()
		},
		"when the Service is created again": func(l *leaseLAN, web *corev1.Service) {
			l.remove(web)
			wantAddress(l.t, l.state, "at once", l.add(web), "")
		},
	} {
		inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
			web, old := l.leased("web")
			mac := l.of(web).MAC
			l.server.replace("198.51.100.0/24")
			l.run(subnetPatience - 30*time.Second)
			l.says("for some minutes", web, old, "False SubnetLost")
			l.says("for some minutes", web, old, "kubectl annotate ipaddresspool lan heraldlb.io/renumber=true")
			move(l, web)
			l.run(10 * time.Second)
			if l.isKnown(way, web); l.of(web).MAC != mac || l.of(web).MoveTo != "" {
				t.Errorf("%s: the lease is %+v", way, l.of(web).PoolLease)
			}
		})
	}
}

func TestLeaseOfAnOldSubnetMakesRoom(t *testing.T) {
	inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
		old, _ := l.leased("old")
		l.server.replace("198.51.100.0/24")
		l.remove(old)
		web := l.add(balanced("web", 1))
		l.run(subnetPatience + time.Minute)
		l.isKnown("after some minutes", web)
	})
}

func TestOutageChangesNoAddress(t *testing.T) {
	inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
		web, address := l.leased("web")
		l.linkDown = true
		l.run(5 * subnetPatience)
		l.says("while only the management network works", web, address, "no node has the subnet")
		l.linkDown = false
		l.server.setFaults(serverFaults{away: true})
		l.run(5 * subnetPatience)
		l.says("while the server is away", web, address, "False NoServer")
		l.server.setFaults(serverFaults{})
		l.run(time.Minute)
		if _, most, _ := l.mgmt.counts(); l.isKnown("afterwards", web) != address || most > 0 {
			t.Errorf("the Service has %s, and the other server had %d leases", l.of(web).Address, most)
		}
	})
}

func TestOtherNodesRenewWhileTheOwnerGetsNoAnswer(t *testing.T) {
	inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
		web, address := l.leased("web")
		l.server.setFaults(serverFaults{deafTo: l.owner})
		for range 5 {
			l.run(serverLeaseTime)
			l.isKnown("while the owner is not heard", web)
		}
		l.server.setFaults(serverFaults{away: true})
		l.run(2 * serverLeaseTime)
		l.says("when nobody is", web, address, "False LeaseExpired")
		if state := l.of(web).stateLabel(time.Now()); state != "ended" {
			t.Errorf("the metric has the state %s", state)
		}
		l.server.setFaults(serverFaults{})
		l.run(time.Minute)
		if l.isKnown("afterwards", web); l.of(web).Assist {
			t.Error("other nodes still assist")
		}
	})
}

func TestNodeThatWasCutOffReleasesWhatItHasRenewed(t *testing.T) {
	inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
		old, _ := l.leased("old")
		l.nodes[0].cutOff = true
		l.remove(old)
		l.run(keepUnused + serverLeaseTime)
		before, _, _ := l.server.counts()
		l.nodes[0].cutOff = false
		l.run(5 * time.Second)
		if after, _, _ := l.server.counts(); before != 1 || after != 0 {
			t.Errorf("the server has %d leases, and had %d before the node returned", after, before)
		}
	})
}

func TestPoolDeclinesThreeAddressesADay(t *testing.T) {
	inLeaseLAN(t, 0, 1, func(l *leaseLAN) {
		l.useElsewhere(l.server.addresses())
		for day := 1; day <= 2; day++ {
			for i := range 3 {
				svc := l.add(balanced(fmt.Sprint("s", i), 0))
				l.run(time.Minute)
				l.says("at the limit", svc, "", "declines no more than 3 addresses a day")
				l.remove(svc)
				l.run(10 * time.Second)
				l.restartController()
				time.Sleep(9 * time.Hour)
			}
			if left, _, blocked := l.server.counts(); blocked != day*maxDeclines || left > 0 {
				t.Errorf("after day %d, %d addresses were declined, and %d leases are left", day, blocked, left)
			}
		}
	})
}
