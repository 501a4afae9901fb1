package controller

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

func TestInvalidPoolIsRejectedAndOthersWork(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("bad", "192.0.2.9-192.0.2.1")
		w.pool("good", "198.51.100.0/24")
		w.start("")
		w.service("shop")
		w.shows("shop", "198.51.100.0 @good True:AddressAssigned")
		w.hasCondition("pool bad", w.poolConditions("bad"), "Accepted", metav1.ConditionFalse, "InvalidAddresses")
		w.hasCondition("pool bad", w.poolConditions("bad"), "Available", metav1.ConditionFalse, "NotAccepted")
		w.hasCondition("pool good", w.poolConditions("good"), "Accepted", metav1.ConditionTrue, "Accepted")
		w.hasEvent("bad", corev1.EventTypeWarning, "ConfigurationRejected", "spec.addresses[0]")

		w.EditPool("bad", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{"192.0.2.1-192.0.2.9"} })
		w.hasCondition("pool bad", w.poolConditions("bad"), "Accepted", metav1.ConditionTrue, "Accepted")
		w.hasEvent("bad", corev1.EventTypeNormal, "ConfigurationAccepted", "")
	})
}

func TestInvalidEditOfPoolReleasesNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		stop := w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{"nonsense"} })
		w.hasCondition("pool lan", w.poolConditions("lan"), "Accepted", metav1.ConditionFalse, "InvalidAddresses")
		w.hasCondition("pool lan", w.poolConditions("lan"), "Available", metav1.ConditionTrue, "AddressesAvailable")
		w.service("b")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		stop()

		// The next controller has not seen the previous version. Services keep their addresses.
		w.start("")
		w.service("c")
		w.shows("c", "False:NoPools")
		w.hasCondition("pool lan", w.poolConditions("lan"), "Available", metav1.ConditionFalse, "NotAccepted")
		for name, want := range map[string]string{"a": "192.0.2.0 @lan True:AddressAssigned", "b": "192.0.2.1 @lan True:AddressAssigned"} {
			if got := w.shown(name); got != want {
				t.Errorf("%s shows %q, want %q", name, got, want)
			}
		}
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{"192.0.2.0/24"} })
		w.shows("c", "192.0.2.2 @lan True:AddressAssigned")
	})
}

func TestEditThatOverlapsAnotherPoolIsRejected(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("office", "192.0.2.0/25") // older than prod
		w.pool("prod", "192.0.2.128/25")
		stop := w.start("")
		w.service("shop", func(svc *corev1.Service) {
			svc.Annotations = map[string]string{service.AnnotationAddressPool: "prod"}
		})
		w.shows("shop", "192.0.2.128 @prod True:AddressAssigned")
		w.hasCondition("pool prod", w.poolConditions("prod"), "Accepted", metav1.ConditionTrue, "Accepted")
		for _, slip := range []string{"192.0.2.0/24", "192.0.2.0-192.0.2.200"} {
			w.EditPool("office", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{slip} })
			wait.For(t, "the edit is rejected", func() bool {
				c := meta.FindStatusCondition(w.Pool("office").Status.Conditions, "Accepted")
				return c != nil && c.Reason == "Overlap" && strings.HasPrefix(c.Message, "spec.addresses[0]: "+slip+" overlaps with accepted pools, which keep these addresses (prod)")
			})
			if c := meta.FindStatusCondition(w.Pool("prod").Status.Conditions, "Accepted"); c.Status != metav1.ConditionTrue {
				t.Errorf("office has %s: prod is not accepted: %s", slip, c.Message)
			}
			if got, want := w.shown("shop"), "192.0.2.128 @prod True:AddressAssigned"; got != want {
				t.Errorf("office has %s: shop shows %q, want %q", slip, got, want)
			}
			stop() // the next controller has not seen the accepted version
			stop = w.start("")
		}
	})
}

func TestDeletedPoolWithdrawsItsAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.Delete("ipaddresspools", "", "lan")
		w.shows("a", "False:NoPools")
		w.hasEvent("a", corev1.EventTypeNormal, "AddressReleased", "IPAddressPool lan was deleted")
		w.pool("other", "198.51.100.0/24")
		w.shows("a", "198.51.100.0 @other True:AddressAssigned")
	})
}

func TestEachKindHasItsConditions(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		profile := &v1beta1.BFDProfile{ObjectMeta: metav1.ObjectMeta{Name: "fast"}}
		community := &v1beta1.Community{ObjectMeta: metav1.ObjectMeta{Name: "names"}}
		community.Spec.Communities = []v1beta1.CommunityAlias{{Name: "customer", Value: "nonsense"}}
		peer := &v1beta1.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: "tor"}}
		peer.Spec.PeerAddress, peer.Spec.MyASN, peer.Spec.PeerASN, peer.Spec.BFDProfile = "192.0.2.1", new(int64(64512)), new(int64(64513)), "slow"
		adv := &v1beta1.BGPAdvertisement{ObjectMeta: metav1.ObjectMeta{Name: "all"}}
		adv.Spec.Peers = []string{"tor"}
		w.Create("bfdprofiles", profile)
		w.Create("communities", community)
		w.Create("bgppeers", peer)
		w.Create("bgpadvertisements", adv)
		w.start("")
		for _, want := range []struct {
			resource, name, kind string
			status               metav1.ConditionStatus
			reason               string
		}{
			{"bfdprofiles", "fast", "Accepted", metav1.ConditionTrue, "Accepted"},
			{"communities", "names", "Accepted", metav1.ConditionFalse, "InvalidValue"},
			{"bgppeers", "tor", "Accepted", metav1.ConditionTrue, "Accepted"},
			{"bgppeers", "tor", "ResolvedRefs", metav1.ConditionFalse, "BFDProfileNotFound"},
			{"bgpadvertisements", "all", "Accepted", metav1.ConditionTrue, "Accepted"},
			{"bgpadvertisements", "all", "ResolvedRefs", metav1.ConditionTrue, "ResolvedRefs"},
		} {
			w.hasCondition(want.name, func() []metav1.Condition { return w.Conditions(want.resource, want.name) }, want.kind, want.status, want.reason)
		}
		if c := w.Conditions("bfdprofiles", "fast"); len(c) != 1 {
			t.Errorf("a profile refers to nothing, but has conditions %v", c)
		}
	})
}

func TestAdvertisementReportsMissingPool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		adv := &v1beta1.L2Advertisement{}
		adv.Name = "l2"
		adv.Spec.IPAddressPools = []string{"lan"}
		w.Create("l2advertisements", adv)
		w.start("")
		conditions := func() []metav1.Condition { return w.L2Advertisement("l2").Status.Conditions }
		w.hasCondition("advertisement l2", conditions, "Accepted", metav1.ConditionTrue, "Accepted")
		w.hasCondition("advertisement l2", conditions, "ResolvedRefs", metav1.ConditionFalse, "PoolNotFound")
		w.pool("lan", "192.0.2.0/24")
		w.hasCondition("advertisement l2", conditions, "ResolvedRefs", metav1.ConditionTrue, "ResolvedRefs")
	})
}

func TestPoolCountsAreWrittenOnceForManyServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		for i := range 100 {
			w.service(fmt.Sprintf("s%02d", i))
		}
		w.Written(func(*http.Request) { time.Sleep(10 * time.Millisecond) })
		w.launch(0, "")
		w.hasCounts("lan", "256 100 156 0", "none")
		pools, services := 0, 0
		for _, request := range w.Writes() {
			switch {
			case request == "PATCH ipaddresspools/status lan":
				pools++
			case strings.HasPrefix(request, "PATCH services/status"):
				if services++; pools > 0 && services <= 100-writers {
					t.Errorf("the pool was written when only %d Services were", services)
				}
			}
		}
		if pools != 1 {
			t.Errorf("the pool was written %d times", pools)
		}
	})
}

func TestPoolSelectsNamespaces(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Create("namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "web", Labels: map[string]string{"tier": "gold"}}})
		w.pool("gold", "192.0.2.0/31")
		w.EditPool("gold", func(p *v1beta1.IPAddressPool) {
			p.Spec.ServiceAllocation = &v1beta1.ServiceAllocation{NamespaceSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{"tier": "gold"}}}}
		})
		w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @gold True:AddressAssigned")
		relabel := func(tier string) {
			w.EditNamespace("web", func(ns *corev1.Namespace) { ns.Labels = map[string]string{"tier": tier} })
		}
		relabel("lead")
		wait.For(t, "the pool no longer serves the namespace", func() bool {
			w.service("b")
			defer w.Delete("services", "web", "b")
			wait.For(t, "b has a condition", func() bool { return w.shown("b") != "" })
			return strings.HasPrefix(w.shown("b"), "False:")
		})
		w.service("c")
		wait.For(t, "c waits", func() bool { return strings.HasPrefix(w.shown("c"), "False:") })
		if got, want := w.shown("a"), "192.0.2.0 @gold True:AddressAssigned"; got != want {
			t.Errorf("a shows %q, want %q: labels take nothing away", got, want)
		}
		relabel("gold")
		w.shows("c", "192.0.2.1 @gold True:AddressAssigned")
	})
}

func TestNothingIsAssignedBeforeCachesAreRead(t *testing.T) {
	for _, resource := range []string{"services", "namespaces", "ipaddresspools", "communities"} {
		virtual.Run(t, resource, func(t *testing.T) {
			w := newWorld(t)
			w.pool("lan", "192.0.2.0/24")
			w.service("a")
			var asked atomic.Int32
			w.Fault(func(r *http.Request) int {
				if strings.HasSuffix(r.URL.Path, "/"+resource) {
					asked.Add(1)
					return http.StatusForbidden
				}
				return 0
			})
			c, stop := w.launch(time.Millisecond, "")
			wait.For(t, "all else has been read", func() bool {
				err := c.Ready()
				return asked.Load() > 0 && err != nil && !strings.Contains(err.Error(), "\n")
			})
			if err := c.Ready(); err == nil || !strings.Contains(err.Error(), resource) {
				t.Errorf("ready without %s: %v", resource, err)
			}
			stop()
			if writes := w.Writes(); len(writes) > 0 {
				t.Errorf("wrote %v", writes)
			}
		})
	}
}

func TestServicesKeepAddressesOfShrunkPool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/30")
		stop := w.start("")
		w.service("a")
		w.service("b")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{"192.0.2.2/31"} })
		w.service("c")
		w.shows("c", "192.0.2.2 @lan True:AddressAssigned")
		stop()
		w.start("")
		w.service("d")
		w.shows("d", "192.0.2.3 @lan True:AddressAssigned")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		if err := testutil.CollectAndCompare(w.registry, strings.NewReader(`
# HELP herald_pool_addresses Addresses that a pool has for Services, without those that others use.
# TYPE herald_pool_addresses gauge
herald_pool_addresses{family="IPv4",pool="lan"} 2
# HELP herald_pool_addresses_in_use Addresses of a pool that Services hold, including those counted as outside.
# TYPE herald_pool_addresses_in_use gauge
herald_pool_addresses_in_use{family="IPv4",pool="lan"} 4
# HELP herald_pool_addresses_outside Addresses that Services keep although they were removed from their pool.
# TYPE herald_pool_addresses_outside gauge
herald_pool_addresses_outside{family="IPv4",pool="lan"} 2
# HELP herald_services Services that Herald serves, by state: assigned, partly_assigned (one of two IP families), waiting, served_by_other (another client wrote their addresses), leaving (Herald is removing what it wrote).
# TYPE herald_services gauge
herald_services{state="assigned"} 4
herald_services{state="leaving"} 0
herald_services{state="partly_assigned"} 0
herald_services{state="served_by_other"} 0
herald_services{state="waiting"} 0
`), "herald_pool_addresses", "herald_pool_addresses_in_use", "herald_pool_addresses_outside", "herald_services"); err != nil {
			t.Error(err)
		}
	})
}

func TestRenumberMovesServicesToNewAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/30")
		w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.Addresses = []string{"198.51.100.0/30"} })
		w.hasCounts("lan", "4 1 4 1", "none")
		w.service("b")
		w.shows("b", "198.51.100.0 @lan True:AddressAssigned")
		if got, want := w.shown("a"), "192.0.2.0 @lan True:AddressAssigned"; got != want {
			t.Errorf("a shows %q, want %q", got, want)
		}
		const advice = "kubectl annotate ipaddresspool lan heraldlb.io/renumber=true moves them"
		advised := func() bool {
			return strings.Contains(meta.FindStatusCondition(w.Pool("lan").Status.Conditions, conditionAvailable).Message, advice)
		}
		wait.For(t, "the pool says how to move its Services", advised)
		w.EditPoolStatus("lan", func(p *v1beta1.IPAddressPool) { p.Annotations = map[string]string{config.AnnotationRenumber: "true"} })
		w.shows("a", "198.51.100.1 @lan True:AddressAssigned")
		wait.For(t, "the pool no longer says so", func() bool { return !advised() })
		w.hasEvent("a", corev1.EventTypeNormal, "AddressReleased", "192.0.2.0 is replaced by 198.51.100.1")
	})
}
