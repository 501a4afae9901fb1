package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/service"
)

func TestPoolThatCannotServeIsSkippedWhateverItsKind(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.pool("ipv6", "2001:db8::100/120")
		w.pool("lan", "192.0.2.100")
		w.pool("public", "203.0.113.1")
		w.start("")
		w.service("first", onPort(80))
		w.shows("first", "192.0.2.100 @lan True:AddressAssigned")
		w.service("second", onPort(80))
		w.shows("second", onBothNodes)
		w.service("third", onPort(80))
		w.shows("third", "203.0.113.1 @public True:AddressAssigned")
		w.hasEvent("third", corev1.EventTypeNormal, eventAddressAssigned, "pool nodes: port 80/TCP")
		w.service("dual", onPort(81), wants(corev1.IPFamilyPolicyRequireDualStack, v4, v6))
		w.shows("dual", "192.0.2.11 192.0.2.12 2001:db8::100 @nodes,nodes,ipv6 True:AddressAssigned")
	})
}

func TestServiceHasAddressesOfSeveralKinds(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const both = "192.0.2.11 192.0.2.12 192.0.2.100 @nodes,nodes,lan True:AddressAssigned"
		w := withNodePool(t)
		stop := w.start("")
		w.service("shop", onPort(80), fromPool("nodes"))
		w.shows("shop", onBothNodes)
		w.EditService("web", "shop", fromPool("nodes,lan"))
		w.shows("shop", "192.0.2.11 192.0.2.12 @nodes False:PoolNotFound")
		w.pool("lan", "192.0.2.100")
		w.shows("shop", both)
		if announced := service.AddressesOf(w.Service("web", "shop")).From(service.Virtual); len(announced) != 1 {
			t.Errorf("speakers would announce %v", announced)
		}

		stop()
		w.EditServiceStatus("web", "shop", func(svc *corev1.Service) { // as ae753f7f writes it on the way back
			svc.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Manager: service.FieldManager}}
			c := service.Condition(svc)
			c.Status, c.Reason = metav1.ConditionFalse, string(service.ServedByOther)
			c.Message = "192.0.2.11 and 192.0.2.12 in status.loadBalancer was written by another client in place of " +
				"Herald's, so Herald ignores the Service; keeps 192.0.2.100 from pool lan"
		})
		w.start("")
		w.shows("shop", both)
		w.EditService("web", "shop", fromPool("lan"))
		w.shows("shop", "192.0.2.100 @lan True:AddressAssigned")
	})
}

func TestUnmetRequestForSeveralPoolsKeepsTheOrderOfAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.100/30")
		w.start("")
		w.service("shop", fromPool("lan,lan,lan"))
		w.shows("shop", "192.0.2.100 192.0.2.101 192.0.2.102 @lan True:AddressAssigned")
		w.EditService("web", "shop", fromPool("missing,missing,lan"))
		w.stillShows("shop", "192.0.2.100 192.0.2.101 192.0.2.102 @lan False:PoolNotFound")
		before := w.Service("web", "shop").ResourceVersion
		if time.Sleep(time.Minute); w.Service("web", "shop").ResourceVersion != before {
			t.Error("writes do not end")
		}
	})
}
