package controller

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// leasing is a state with the pool lan, which has DHCP, and with time and reports that a test drives.
type leasing struct {
	*state
	part  *leasePart
	t     *testing.T
	facts leaseFacts
}

func newLeasing(t *testing.T, dhcp config.DHCP, others ...config.Pool) *leasing {
	l := &leasing{state: newState(""), t: t, facts: leaseFacts{
		cluster: "uid", nodeNames: map[string]bool{"n1": true}, reports: reports.Leases{}, now: time.Unix(1000, 0),
		config: &config.Config{},
	}}
	l.part = partOf[*leasePart](l.state)
	pools := append(others, config.Pool{Name: "lan", Addresses: &netipx.IPSet{}, AutoAssign: true, DHCP: &dhcp})
	l.updatePools(pools)
	l.updateSubnets(map[netip.Prefix]bool{netip.MustParsePrefix("192.0.2.0/24"): true})
	object := known(&v1beta1.IPAddressPool{})
	l.part.updateTables(pools, map[queueKey]configObject{configKey(config.KindIPAddressPool, "lan"): object})
	return l
}

var usualDHCP = config.DHCP{MaxLeases: 20, Hostname: "{name}-{namespace}"}

// after lets time pass. It returns the time after which the state wants another update.
func (l *leasing) after(d time.Duration) time.Duration {
	l.facts.now = l.facts.now.Add(d)
	return l.part.updateLeases(l.facts)
}

func (l *leasing) add(svc *corev1.Service) *corev1.Service {
	l.update(svc, l.facts.now)
	l.after(0)
	return svc
}

func (l *leasing) remove(svc *corev1.Service) {
	l.deleteService(keyOf(svc))
	l.after(0)
}

// of returns the lease of a Service.
func (l *leasing) of(svc *corev1.Service) *lease {
	l.t.Helper()
	for _, one := range l.part.sortedLeases() {
		if slices.Contains(one.services, l.services[keyOf(svc)]) {
			return one
		}
	}
	l.t.Fatalf("Service %s has no lease", svc.Name)
	return nil
}

// report replaces the report of node n1 about the lease of a Service.
func (l *leasing) report(svc *corev1.Service, r v1beta1.LeaseReport) {
	one := l.of(svc)
	r.MAC, r.Requested = one.MAC, one.Address
	l.facts.reports[one.MAC] = []reports.Lease{{LeaseReport: r, Node: "n1"}}
	l.after(0)
}

func (l *leasing) grant(svc *corev1.Service, address string) {
	l.report(svc, v1beta1.LeaseReport{State: v1beta1.LeaseBound, Address: address, Server: "192.0.2.1", Domain: "lan"})
}

// says checks the address of a Service, and that its condition Leased contains a part.
func (l *leasing) says(when string, svc *corev1.Service, address, part string) {
	l.t.Helper()
	wantAddress(l.t, l.state, when, svc, address)
	c := l.part.condition(l.services[keyOf(svc)])
	if c == nil || !strings.Contains(fmt.Sprint(c.Status, " ", c.Reason, " ", c.Message), part) {
		l.t.Errorf("%s, the condition of %s is %v, want %q", when, svc.Name, c, part)
	}
}

func TestServiceFollowsItsLease(t *testing.T) {
	l := newLeasing(t, usualDHCP)
	web := l.add(balanced("web", 0))
	mac := l.of(web).MAC
	l.says("at first", web, "", "Unknown Requesting Asking the DHCP server for a lease with MAC address "+mac)
	l.after(l.after(0))
	l.says("when no speaker asks", web, "", "False NotReported")
	for address, why := range map[string]string{"192.0.2.255": "broadcast address", "203.0.113.1": "in no subnet"} {
		l.grant(web, address)
		if l.says("after a wrong grant", web, "", why); l.of(web).Declined != address {
			t.Errorf("%s is not declined", address)
		}
	}
	l.grant(web, "192.0.2.50")
	l.says("after a grant", web, "192.0.2.50", "leases 192.0.2.50 to MAC address "+mac+" and host name web-default.lan")

	ends := metav1.NewTime(l.facts.now.Add(time.Minute))
	l.report(web, v1beta1.LeaseReport{State: v1beta1.LeaseNoServer, Expires: &ends})
	l.says("when the server is away", web, "192.0.2.50", "False NoServer The Service keeps 192.0.2.50")
	l.report(web, v1beta1.LeaseReport{State: v1beta1.LeaseNoServer}) // a new owner does not know when it ends
	l.after(l.after(0))
	l.says("when the lease has ended", web, "192.0.2.50", "False LeaseExpired")

	l.grant(web, "192.0.2.50")
	outdated := l.facts.reports[mac][0]
	l.grant(web, "192.0.2.60")
	l.says("when another address is granted", web, "192.0.2.60", "True Bound")
	if notes := l.services[keyOf(web)].notes; len(notes) != 1 || !notes[0].warning || notes[0].reason != eventLeaseChanged {
		t.Errorf("the events are %v", notes)
	}
	l.facts.reports[mac] = []reports.Lease{outdated}
	l.after(time.Hour) // the wait for a new report begins only now
	l.says("when a former owner still reports the old one", web, "192.0.2.60", "True Bound")
	l.after(reportPatience)
	l.says("when no speaker renews it", web, "192.0.2.60", "False NotReported")
}

func sharing(svc *corev1.Service, port int32) *corev1.Service {
	svc = svc.DeepCopy()
	svc.Annotations, svc.Spec.Ports[0].Port = map[string]string{service.AnnotationAllowSharedIP: "k"}, port
	return svc
}

func TestServicesThatShareAnAddressShareALease(t *testing.T) {
	l := newLeasing(t, usualDHCP)
	a, b := l.add(sharing(balanced("a", 0), 1)), l.add(sharing(balanced("b", 1), 2))
	clashes := l.add(sharing(balanced("c", 2), 1))
	if l.of(a) != l.of(b) || l.of(a) == l.of(clashes) || len(l.part.sortedLeases()) != 2 {
		t.Fatalf("the leases are %v", l.part.tables["lan"].leases)
	}
	l.grant(a, "192.0.2.50")
	l.says("after the grant", b, "192.0.2.50", "host name a-default")
	l.grant(a, "192.0.2.60")
	l.says("after another one", b, "192.0.2.60", "True Bound")
	mac := l.of(a).MAC
	l.remove(a)
	l.says("without the first Service", b, "192.0.2.60", mac+" and host name b-default")
}

func TestLeaseStaysWhenASharingKeyIsAdded(t *testing.T) {
	l := newLeasing(t, usualDHCP)
	web := l.add(balanced("web", 0))
	l.grant(web, "192.0.2.50")
	mac := l.of(web).MAC
	l.says("with a key", l.add(sharing(web, 80)), "192.0.2.50", mac)
	l.remove(web)
	l.says("when it is created again", l.add(sharing(web, 80)), "192.0.2.50", mac)
}

func TestServiceGetsAListedAddressIfItsRequestForALeaseFails(t *testing.T) {
	var addresses netipx.IPSetBuilder
	addresses.Add(netip.MustParseAddr("192.0.2.100"))
	spare := config.Pool{Name: "spare", AutoAssign: true}
	spare.Addresses, _ = addresses.IPSet() // the address is valid
	for name, fail := range map[string]func(*leasing, *corev1.Service){
		"no server": func(l *leasing, svc *corev1.Service) {
			l.report(svc, v1beta1.LeaseReport{State: v1beta1.LeaseNoServer})
		},
		"wrong offer": func(l *leasing, svc *corev1.Service) { l.grant(svc, "203.0.113.1") },
		"no speaker":  func(l *leasing, _ *corev1.Service) { l.after(l.after(0)) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeasing(t, usualDHCP, spare)
			has := l.add(balanced("has", 0))
			l.grant(has, "192.0.2.50")
			fail(l, has)
			web, other := l.add(balanced("web", 1)), l.add(sharing(balanced("other", 2), 80))
			request := l.of(web)
			fail(l, web)
			l.after(orderPatience - time.Second)
			l.says("for a while", web, "", "False")
			l.after(l.after(0))
			wantAddress(t, l.state, "after that", web, "192.0.2.100")
			if e := l.services[keyOf(web)]; l.part.condition(e) != nil || !strings.Contains(e.passed, request.MAC) {
				t.Errorf("its condition is %v, and the event says %q", l.part.condition(e), e.passed)
			}
			if l.after(releaseTime); request.ReleasedAt == nil {
				t.Error("speakers still ask for its lease")
			}
			wantAddress(t, l.state, "with a lease that is not renewed", has, "192.0.2.50")

			fail(l, other)
			l.after(orderPatience)
			l.says("when no listed address is left", other, "", "False")
			l.grant(other, "192.0.2.51")
			l.says("when the server is mended", other, "192.0.2.51", "True Bound")

			web = web.DeepCopy()
			web.Annotations = map[string]string{service.AnnotationAddressPool: "lan"}
			l.grant(l.add(web), "192.0.2.52")
			l.says("when it requests the pool", web, "192.0.2.52", "True Bound")
			if passed := l.services[keyOf(web)].passed; passed != "" {
				t.Errorf("the event still says %q", passed)
			}
		})
	}
}

func TestUnusedLeasesAreKeptAndThenReleased(t *testing.T) {
	l := newLeasing(t, config.DHCP{MaxLeases: 2, Hostname: "{name}"})
	web := l.add(balanced("web", 0))
	l.grant(web, "192.0.2.50")
	first := l.of(web)
	l.remove(web)
	l.after(keepUnused - time.Second)
	wantAddress(t, l.state, "when it is created again", l.add(web), "192.0.2.50")
	l.remove(web)
	if again := l.after(0); again != keepUnused || first.ReleasedAt != nil {
		t.Errorf("the lease is %+v, and is due in %v", first, again)
	}
	if l.after(keepUnused); first.ReleasedAt == nil {
		t.Error("the lease is not released")
	}
	if l.after(time.Hour); len(l.part.sortedLeases()) == 0 {
		t.Error("the lease no longer counts, although no speaker has released it")
	}
	l.facts.reports[first.MAC][0].State = v1beta1.LeaseReleased
	if l.after(0); len(l.part.sortedLeases()) > 0 {
		t.Error("the lease is not removed")
	}
	for i := range 1000 { // so many leases would empty the server's range
		l.remove(l.add(balanced(fmt.Sprint("s", i), 0)))
	}
	if n := len(l.part.sortedLeases()); n != 2 {
		t.Errorf("the pool has %d leases", n)
	}
	l.add(web)
	if l.after(releasePatience); l.of(web).queued {
		t.Error("leases whose release is never reported count for ever")
	}
}

func TestKeptLeaseLosesAnAddressThatTheServerGrantsAgain(t *testing.T) {
	l := newLeasing(t, usualDHCP)
	old := l.add(balanced("old", 0))
	l.grant(old, "192.0.2.50")
	l.grant(old, "192.0.2.50")
	l.remove(old)
	l.grant(l.add(balanced("new", 1)), "192.0.2.50")
	if again := l.of(l.add(old)); again.Address != "" || again.Declined != "" {
		t.Errorf("the Service is created again, and has the lease %+v", again.PoolLease)
	}
}

func TestHostNamesAreUnique(t *testing.T) {
	l := newLeasing(t, config.DHCP{MaxLeases: 20, Hostname: "{name}"})
	second := balanced("web", 1)
	second.Namespace = "other"
	long := strings.Repeat("x", 63)
	for svc, want := range map[*corev1.Service]string{
		l.add(second): "web", l.add(balanced("web", 0)): "web-*", l.add(balanced("n1", 2)): "n1-*",
		l.add(balanced(long, 3)): long,
	} {
		one := l.of(svc)
		if want = strings.Replace(want, "*", strings.ReplaceAll(one.MAC[9:], ":", ""), 1); one.Hostname != want {
			t.Errorf("Service %s has the host name %s, want %s", keyOf(svc), one.Hostname, want)
		}
	}
	l = newLeasing(t, usualDHCP)
	if name := l.of(l.add(balanced(long, 0))).Hostname; len(name) != 63 {
		t.Errorf("a long host name is %s", name)
	}
}

func TestLeaseKeepsItsHostName(t *testing.T) {
	l := newLeasing(t, config.DHCP{MaxLeases: 20, Hostname: "{name}"})
	web, rival := l.add(sharing(balanced("web", 2), 80)), balanced("web", 0)
	l.grant(web, "192.0.2.50")
	joins := l.add(sharing(balanced("older", 1), 81))
	l.says("when an older Service shares the lease", web, "192.0.2.50", "host name web.lan")
	l.remove(joins)

	l.remove(web)
	rival.Namespace = "other"
	l.grant(l.add(rival), "192.0.2.51")
	l.says("when it is created again", l.add(web), "192.0.2.50", "host name web.lan")
	if notes := l.services[keyOf(rival)].notes; len(notes) != 1 || notes[0].reason != eventHostNameTaken {
		t.Errorf("the events of the other Service are %v", notes)
	}

	l.remove(web)
	web = l.add(balanced("web", 3))
	l.grant(web, "192.0.2.52")
	l.says("with another lease", web, "192.0.2.52", "host name web.lan")

	l.remove(web)
	l.after(keepUnused)
	l.says("when the name is free", rival, "192.0.2.51", "host name web-")
	l.remove(rival)
	if name := l.of(l.add(rival)).Hostname; name != "web" {
		t.Errorf("the other Service is created again, and gets the name %s", name)
	}
}

// Users reserve addresses for these.
func TestMACAddressesNeverChange(t *testing.T) {
	web := types.NamespacedName{Namespace: "default", Name: "web"}
	got := []string{macOf("uid", "lan", web, "", 0), macOf("uid", "lan", web, "web", 0), macOf("other", "lan", web, "", 0)}
	if want := []string{"d6:16:9f:c3:cd:36", "da:e5:ad:23:3d:14", "9a:70:2f:a0:4e:5a"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLeasesSurviveTheControllerAndTheirStatus(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		pool := &v1beta1.IPAddressPool{Spec: v1beta1.IPAddressPoolSpec{DHCP: &v1beta1.PoolDHCP{}}}
		pool.Name = "lan"
		w.Create("ipaddresspools", pool)
		w.node("n1")
		stop := w.start("")
		w.service("shop")
		w.shows("shop", "False:WaitingForDHCP")
		var listed v1beta1.PoolLease
		lists := func(address string) {
			t.Helper()
			wait.For(t, "the pool lists a lease with the address "+address, func() bool {
				all := w.Pool("lan").Status.Leases
				if len(all) != 1 || listed.MAC != "" && all[0].MAC != listed.MAC {
					return false
				}
				listed = all[0]
				return listed.Address == address
			})
		}
		lists("")
		w.EditSpeaker("n1", func(s *v1beta1.Speaker) {
			s.Status.Interfaces = []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: []string{"192.0.2.0/24"}}}
			s.Status.Leases = []v1beta1.LeaseReport{{MAC: listed.MAC, State: v1beta1.LeaseBound, Address: "192.0.2.50"}}
		})
		w.shows("shop", "192.0.2.50 @lan True:AddressAssigned")
		lists("192.0.2.50")
		w.hasEvent("shop", corev1.EventTypeNormal, eventAddressAssigned, "192.0.2.50")
		if slices.Contains(w.reasons("shop"), eventAllocationFailed) {
			t.Error("the wait for the server was reported as a failure")
		}

		stop()
		w.EditPoolStatus("lan", func(p *v1beta1.IPAddressPool) { p.Status.Leases = nil })
		stop = w.start("")
		lists("192.0.2.50")

		stop()
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.DHCP.Hostname = "not valid" })
		w.start("")
		w.hasCondition("the pool", w.poolConditions("lan"),
			config.ConditionAccepted, metav1.ConditionFalse, config.ReasonInvalidValue)
		lists("192.0.2.50")
		w.shows("shop", "192.0.2.50 @lan True:AddressAssigned")
	})
}
