package controlplane

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// name is the name of all objects that are created here.
const name = "control-plane"

// memberTTL is how long a node is remembered that is known only from the ring. During this time, it counts for the
// majority.
const memberTTL = time.Hour

type nodes struct {
	named   []netip.Addr             // from the flags
	learned map[netip.Addr]time.Time // when each node was last in the ring
}

// update adds the members of the ring and removes old ones.
func (n *nodes) update(members []netip.Addr, now time.Time) {
	for _, m := range members {
		n.learned[m] = now
	}
	maps.DeleteFunc(n.learned, func(_ netip.Addr, last time.Time) bool { return now.Sub(last) > memberTTL })
}

// all returns the nodes' addresses in the ring. It omits those that DNS names may also have: addresses of the other IP
// family, and the control plane's own.
func (n *nodes) all(self netip.Addr, addresses []netip.Addr) []netip.Addr {
	out := append(slices.AppendSeq(slices.Clone(n.named), maps.Keys(n.learned)), self)
	out = slices.DeleteFunc(out, func(a netip.Addr) bool { return a.Is4() != self.Is4() || slices.Contains(addresses, a) })
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

func resources(o Options) config.Resources {
	r := config.Resources{
		Pools: []*v1beta1.IPAddressPool{{ObjectMeta: metav1.ObjectMeta{Name: name}}},
		L2Advertisements: []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: v1beta1.L2AdvertisementSpec{Interfaces: o.Interfaces, Distribution: v1beta1.DistributionAllNodes}}},
	}
	for _, a := range o.Addresses {
		r.Pools[0].Spec.Addresses = append(r.Pools[0].Spec.Addresses, netip.PrefixFrom(a, a.BitLen()).String())
	}
	for i, router := range o.Routers.Addresses {
		peer := &v1beta1.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: "router-" + strconv.Itoa(i+1)},
			Spec: v1beta1.BGPPeerSpec{PeerAddress: router.String(), PeerASN: &o.Routers.ASN, MyASN: &o.Routers.MyASN}}
		if o.Routers.PasswordFile != "" {
			peer.Spec.PasswordSecret = &v1beta1.SecretReference{Name: name}
		}
		r.BGPPeers = append(r.BGPPeers, peer)
	}
	if len(r.BGPPeers) > 0 {
		r.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1beta1.BGPAdvertisementSpec{Distribution: v1beta1.DistributionAllNodes}}}
	}
	return r
}

// news returns a cluster that only has the control plane's Service, which all nodes serve. If this node leaves, its speaker releases the address.
func (k *keeper) news(leaves bool, password string) cluster.News {
	svc := cluster.Service{IPv4: cluster.Backends{Anywhere: true}, IPv6: cluster.Backends{Anywhere: true}}
	for _, a := range k.Addresses {
		svc.Held = append(svc.Held, service.Held{Addr: a, Pool: name, Origin: service.Virtual})
	}
	nodes := map[string]cluster.Node{}
	for _, a := range k.known {
		nodes[a.String()] = cluster.Node{Name: a.String(), Addresses: []netip.Addr{a}, Cordoned: leaves && a == k.self}
	}
	return cluster.News{Config: k.config, Nodes: nodes, Passwords: map[string]cluster.Password{name: {Text: password}},
		Services: map[types.NamespacedName]cluster.Service{{Namespace: metav1.NamespaceSystem, Name: name}: svc}}
}
