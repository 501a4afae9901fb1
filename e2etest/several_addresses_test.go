package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/internal/text"
)

func TestAddingAndRemovingAnAddressAffectsNoOther(t *testing.T) {
	belongsTo(t, lightPart)
	svc, all := serviceWithThreeAddresses(t, "growing", 83)
	owners(t, all) // speakers that see different requests can choose different first owners
	requestAddresses(t, svc, all[1:])
	tr := startTraffic(t, all[1:], 10)
	for _, addrs := range [][]netip.Addr{all, all[1:]} {
		requestAddresses(t, svc, addrs)
		reachable(t, "client", addrs[0])
		tr.waitForConnections(t, 50)
	}
	for i, nodes := range tr.stopAndCheck(t) {
		if len(nodes) != 1 {
			t.Errorf("%s had the owners %v, want one", all[i+1], nodes)
		}
	}
}

// serviceWithThreeAddresses creates a pool with three IPv4 addresses, of which the first ends with a number, and a
// Service that requests them all.
func serviceWithThreeAddresses(t *testing.T, name string, number byte) (*corev1.Service, []netip.Addr) {
	t.Helper()
	first := netip.AddrFrom4([4]byte{192, 0, 2, number})
	all := []netip.Addr{first, first.Next(), first.Next().Next()}
	pool := poolManifest(name, fmt.Sprintf("addresses: [%v-%v]", all[0], all[2]))
	apply(t, append(pool, l2Advertisement(name, "")...))
	svc := service(t, app.Service{
		Name: name, IPFamilyPolicy: "SingleStack", Annotations: map[string]string{"heraldlb.io/address-pool": name},
	})
	requestAddresses(t, svc, all)
	return svc, all
}

// requestAddresses lets a Service request addresses, and waits until it has exactly these.
func requestAddresses(t *testing.T, svc *corev1.Service, addrs []netip.Addr) {
	t.Helper()
	annotate(t, svc, "heraldlb.io/addresses", text.Join(addrs, ","))
	within(t, 10*time.Second, func(ctx context.Context) error {
		now, err := kube.CoreV1().Services(svc.Namespace).Get(ctx, svc.Name, metav1.GetOptions{})
		if err == nil && !slices.Equal(addresses(now), addrs) {
			err = fmt.Errorf("the Service has %v, want %v", addresses(now), addrs)
		}
		return err
	})
}
