package cluster

import (
	"net/netip"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

func TestOnlyAnAddressWithAnEarlierPrefixIsSuperseded(t *testing.T) {
	pool := &v1beta1.IPAddressPool{Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{"192.0.2.0/24", "::1:0/112"}}}
	pool.Name = "lan"
	cfg, problems := config.New(config.Resources{Pools: []*v1beta1.IPAddressPool{pool}})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	const earlier = "2001:db8:1::1:1"
	var svc Service
	for _, text := range []string{"192.0.2.1", "192.0.2.2", "2001:db8:2::1:1", "2001:db8:2::1:2", earlier} {
		svc.Held = append(svc.Held, service.Held{Addr: netip.MustParseAddr(text), Pool: "lan"})
	}
	s, key := New("n1"), types.NamespacedName{Namespace: "web", Name: "shop"}
	s.SetConfig(cfg)
	s.SetService(key, svc)
	for _, h := range svc.Held {
		if got := s.Superseded(key, h.Addr); got != (h.Addr.String() == earlier) {
			t.Errorf("%v: superseded is %v", h.Addr, got)
		}
	}
}
