package controller

import (
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// taken is the report of a node that a host outside the cluster had an address first.
func taken(address string) reports.Announcement {
	a := byL2("n1", address, v1beta1.RoleNone, 1)
	a.Reason, a.Message = v1beta1.ReasonAddressConflict, "02:00:00:00:00:09 had it first"
	return a
}

func TestServiceGetsAnotherAddressWhenAHostHadItsFirstOne(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.2")
		w.node("n1")
		w.start("")
		w.service("shop")
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1)) // the speaker's probes have no answer yet
		w.says("during the probes", "shop", "True Announced 192.0.2.1 is announced by L2 from node n1")
		w.announces("n1", taken("192.0.2.1"))
		w.shows("shop", "192.0.2.2 @lan True:AddressAssigned")
		w.hasEvent("shop", corev1.EventTypeWarning, eventAddressConflict, "192.0.2.1 is used by a host outside the cluster")
		w.service("next")
		w.shows("next", "False:PoolExhausted") // it does not get that address either
		named := func() bool { return slices.Equal(w.Pool("lan").Status.UsedByHosts, []string{"192.0.2.1"}) }
		wait.For(t, "the pool names the host, which heraldctl status reports", named)
		w.EditPool("lan", func(p *v1beta1.IPAddressPool) { p.Spec.Exclude = []string{"192.0.2.1"} }) // as heraldctl status says
		wait.For(t, "the pool no longer names it", func() bool { return !named() })
	})
}

func TestPoolListsHostsThatItsConditionHasNoRoomFor(t *testing.T) {
	var reserved []ipam.Reserved
	for i, user := range []string{"Node n1", "Node n2", "Node n3", outsideHost} {
		reserved = append(reserved, ipam.Reserved{Addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(11 + i)}), User: user})
	}
	status := statusOf(config.KindIPAddressPool, nil, []ipam.Count{{Total: big.NewInt(20), Available: big.NewInt(16)}}, reserved)
	if message := status.Conditions[1].Message; !strings.HasSuffix(message, "(Node n3), and 1 more") {
		t.Errorf("the condition says %q", message)
	}
	if !slices.Equal(status.UsedByHosts, []string{"192.0.2.14"}) {
		t.Errorf("usedByHosts is %v", status.UsedByHosts)
	}
}

func TestAddressOfAnotherHostStaysIfItIsKnownOrRequested(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"it was announced": func(w *world) {
			owner := byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1)
			owner.Since = metav1.NewMicroTime(time.Unix(50, 0))
			w.announces("n1", owner)
			w.says("before the conflict", "shop", "True Announced 192.0.2.1 is announced by L2 from node n1")
		},
		"another load balancer gave it": nil,
		"it is requested": func(w *world) {
			w.service("shop", func(svc *corev1.Service) {
				svc.Annotations = map[string]string{service.AnnotationAddresses: "192.0.2.1"}
			})
		},
		"there is no other": func(w *world) { w.service("other"); w.shows("other", "192.0.2.2 @lan True:AddressAssigned") },
	} {
		virtual.Run(t, name, func(t *testing.T) {
			w := newWorld(t)
			w.pool("lan", "192.0.2.1-192.0.2.2")
			w.node("n1")
			if prepare == nil {
				w.service("shop", func(svc *corev1.Service) {
					svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
				})
			}
			w.start("")
			if name != "it is requested" && prepare != nil {
				w.service("shop")
			}
			if name != "it is requested" {
				w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
			}
			if prepare != nil {
				prepare(w)
			}
			later := taken("192.0.2.1")
			later.Since = metav1.NewMicroTime(time.Unix(60, 0))
			w.announces("n1", later)
			w.says("after it", "shop", "False AddressConflict 192.0.2.1 is not announced for this Service: 02:00:00:00:00:09 had it first")
			w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		})
	}
}

// kubectl describe shows no conditions of Services.
func TestEventSaysWhyNoNodeHasAnnouncedTheService(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.2")
		w.node("n1")
		w.start("")
		w.service("shop")
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		a := byL2("n1", "192.0.2.1", v1beta1.RoleNone, 1)
		a.Reason, a.Message = v1beta1.ReasonNoAdvertisement, "no advertisement selects pool lan"
		w.announces("n1", a)
		w.hasEvent("shop", corev1.EventTypeWarning, eventNotAnnounced, "192.0.2.1 is not announced for this Service: no advertisement selects pool lan")
	})
}

// The team notices why an address is not from its own range.
func TestEventSaysWhyTheTeamsPoolWasNotUsed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		quota := int32(1)
		for why, spec := range map[string]v1beta1.IPAddressPoolSpec{
			"all 1 IPv4 addresses are in use":                {Addresses: []string{"198.51.100.1"}},
			"namespace web has used its namespaceQuota of 1": {Addresses: []string{"198.51.100.1-198.51.100.9"}, NamespaceQuota: &quota},
		} {
			w := newWorld(t)
			w.pool("shared", "192.0.2.1-192.0.2.9")
			spec.ServiceAllocation = &v1beta1.ServiceAllocation{Namespaces: []string{"web"}}
			w.Create("ipaddresspools", &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: "team"}, Spec: spec})
			w.start("")
			w.service("first")
			w.shows("first", "198.51.100.1 @team True:AddressAssigned")
			w.service("second")
			w.shows("second", "192.0.2.1 @shared True:AddressAssigned")
			w.hasEvent("second", corev1.EventTypeNormal, eventAddressAssigned, "because others have none for it: pool team: "+why)
		}
	})
}
