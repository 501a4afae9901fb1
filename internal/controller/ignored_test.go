package controller

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/service"
)

func TestIgnoredAnnotationIsReportedAndChangesNothing(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.service("shop", func(svc *corev1.Service) { svc.Annotations = map[string]string{"heraldlb.io/address": "192.0.2.111"} })
		w.shows("shop", "192.0.2.0 @lan True:AddressAssigned")
		const text = "Herald has no annotation heraldlb.io/address for Services: use heraldlb.io/addresses"
		w.hasEvent("shop", corev1.EventTypeWarning, eventAnnotationIgnored, text)
		svc := w.Service("web", "shop")
		if got, want := service.Condition(svc).Message, "Holds 192.0.2.0 from pool lan; "+text; got != want {
			t.Errorf("the condition says %q, want %q", got, want)
		}
		if held := service.AddressesOf(svc).From(service.Virtual); len(held) != 1 || held[0].Pool != "lan" {
			t.Errorf("the next controller would read %v from the condition", held)
		}
	})
}
