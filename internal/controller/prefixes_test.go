package controller

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
)

// reports lets the speaker of a node report these IPv6 subnets. "-" after one means that it is deprecated.
func (w *world) reports(node string, subnets ...string) {
	w.EditSpeaker(node, func(s *v1beta1.Speaker) {
		link := v1beta1.SpeakerInterface{Name: "eth0", NDP: true, Subnets: []string{"192.0.2.0/24"}}
		for _, text := range subnets {
			subnet, deprecated := strings.CutSuffix(text, "-")
			if link.Subnets = append(link.Subnets, subnet); deprecated {
				link.Deprecated = append(link.Deprecated, subnet)
			}
		}
		s.Status.Interfaces = []v1beta1.SpeakerInterface{link}
	})
}

func TestServicesFollowThePrefixOfTheNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.node("n1")
		w.node("n2")
		w.reports("n1")
		w.pool("home", "::1:0/112", "192.0.2.100-192.0.2.199")
		stop := w.start("")
		w.service("any", wants(corev1.IPFamilyPolicyPreferDualStack, v4, v6))
		w.shows("any", "192.0.2.100 @home True:AddressPartlyAssigned")
		w.service("fixed", wants(corev1.IPFamilyPolicySingleStack, v6), func(svc *corev1.Service) { svc.Spec.LoadBalancerIP = "::1:10" })
		w.shows("fixed", "False:PrefixUnknown")

		w.reports("n1", "2001:db8:1::/64")
		w.reports("n2", "2001:db8:1::/64")
		w.shows("any", "192.0.2.100 2001:db8:1::1:0 @home True:AddressAssigned")
		w.shows("fixed", "2001:db8:1::1:10 @home True:AddressAssigned")

		w.reports("n1", "2001:db8:1::/64-", "2001:db8:2::/64")
		w.reports("n2", "2001:db8:1::/64-", "2001:db8:2::/64")
		w.shows("fixed", "2001:db8:2::1:10 2001:db8:1::1:10 @home True:AddressAssigned")
		w.shows("any", "192.0.2.100 2001:db8:2::1:0 2001:db8:1::1:0 @home True:AddressAssigned")
		w.hasCounts("home", "100 1 99 0", "65536 4 65534 2")
		w.service("changed", wants(corev1.IPFamilyPolicyPreferDualStack, v4, v6), holding("home", "192.0.2.101", "2001:db8:2::1:20", "2001:db8:1::1:20"))
		w.shows("changed", "192.0.2.101 2001:db8:2::1:20 2001:db8:1::1:20 @home True:AddressAssigned")
		w.EditService("web", "changed", wants(corev1.IPFamilyPolicySingleStack, v4))
		w.shows("changed", "192.0.2.101 @home True:AddressAssigned")
		w.Delete("services", "web", "changed")
		wait.For(t, "the pool names its prefix", func() bool {
			for _, c := range w.poolConditions("home")() {
				if c.Type == conditionAvailable {
					return strings.Contains(c.Message, "the prefix of its host parts is 2001:db8:2::/64, and 2 addresses with an earlier prefix stay")
				}
			}
			return false
		})

		stop() // the next controller keeps both
		w.start("")
		w.service("later", wants(corev1.IPFamilyPolicySingleStack, v6))
		w.shows("later", "2001:db8:2::1:1 @home True:AddressAssigned")
		w.shows("fixed", "2001:db8:2::1:10 2001:db8:1::1:10 @home True:AddressAssigned")

		w.reports("n1", "2001:db8:2::/64")
		w.reports("n2", "2001:db8:2::/64")
		w.shows("fixed", "2001:db8:2::1:10 @home True:AddressAssigned")
		w.shows("any", "192.0.2.100 2001:db8:2::1:0 @home True:AddressAssigned")
		w.hasCounts("home", "100 1 99 0", "65536 3 65533 0")
	})
}

// With a ConfigMap, speakers report nothing, so the Nodes' addresses decide.
func TestServicesFollowTheNodesAddressesWithAConfigMap(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		node := &corev1.Node{}
		node.Name, node.Status.Addresses = "n1", []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "2001:db8:1::11"}}
		w.Create("nodes", node)
		w.configure(`{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: home}, spec: {addresses: ["::1:0/112"]}}`)
		w.start("")
		w.service("web", wants(corev1.IPFamilyPolicySingleStack, v6))
		w.shows("web", "2001:db8:1::1:0 @home True:AddressAssigned")
		w.EditNode("n1", func(n *corev1.Node) { n.Status.Addresses[0].Address = "2001:db8:2::11" })
		w.shows("web", "2001:db8:2::1:0 @home True:AddressAssigned")
	})
}

func TestPredictionsHaveThePrefixOfTheNodes(t *testing.T) {
	p := &v1beta1.IPAddressPool{}
	p.Name, p.Spec.Addresses = "home", []string{"::1:0/112"}
	r := config.Resources{Pools: []*v1beta1.IPAddressPool{p}}
	cfg, _ := config.New(r)
	speaker := v1beta1.Speaker{}
	speaker.Name, speaker.Status.Interfaces = "n1", []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: []string{"2001:db8:2::/64"}}}
	node := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	holder, waiting := corev1.Service{}, corev1.Service{}
	holder.Namespace, holder.Name, waiting.Namespace, waiting.Name = "web", "holder", "web", "waiting"
	for _, svc := range []*corev1.Service{&holder, &waiting} {
		svc.Spec.Type, svc.Spec.IPFamilies = corev1.ServiceTypeLoadBalancer, []corev1.IPFamily{v6}
	}
	holding("home", "2001:db8:1::1:0")(&holder)
	for _, c := range []struct {
		services []corev1.Service
		want     string
	}{
		{[]corev1.Service{waiting}, "2001:db8:2::1:0"},
		{[]corev1.Service{holder, waiting}, "2001:db8:1::1:1"}, // the controller has not changed the prefix yet
	} {
		survey := NewSurvey("", cfg, r, Cluster{Namespaces: []corev1.Namespace{{ObjectMeta: metav1.ObjectMeta{Name: "web"}}}, Nodes: []corev1.Node{node}, Speakers: []v1beta1.Speaker{speaker}, Services: c.services})
		leases, refusal := survey.Holding(types.NamespacedName{Namespace: "web", Name: "waiting"})
		if refusal != nil || len(leases) != 1 || leases[0].Addr.String() != c.want {
			t.Errorf("with %d Services: %v, %v, want %s", len(c.services), leases, refusal, c.want)
		}
	}
}

// A Service that waits for an address of a full pool does not get one that another Service needs with the new prefix.
func TestChangeOfThePrefixTakesNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.node("n1")
		w.reports("n1", "2001:db8:1::/64")
		w.pool("home", "::1:0/127")
		w.start("")
		for _, name := range []string{"a", "b", "waiting"} {
			w.service(name, wants(corev1.IPFamilyPolicySingleStack, v6))
			w.shows(name, map[string]string{"a": "2001:db8:1::1:0 @home True:AddressAssigned", "b": "2001:db8:1::1:1 @home True:AddressAssigned", "waiting": "False:PoolExhausted"}[name])
		}
		w.reports("n1", "2001:db8:2::/64")
		w.shows("a", "2001:db8:2::1:0 @home True:AddressAssigned")
		w.shows("b", "2001:db8:2::1:1 @home True:AddressAssigned")
		if got := w.shown("waiting"); got != "False:PoolExhausted" {
			t.Errorf("the third Service shows %q", got)
		}
	})
}

func TestNodeThatIsOffDoesNotHoldThePrefix(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.node("n1")
		w.node("off")
		w.reports("n1", "2001:db8:1::/64")
		w.reports("off", "2001:db8:1::/64")
		w.pool("home", "::1:0/112")
		w.start("")
		w.service("web", wants(corev1.IPFamilyPolicySingleStack, v6))
		w.shows("web", "2001:db8:1::1:0 @home True:AddressAssigned")
		w.EditSpeaker("n1", func(s *v1beta1.Speaker) { s.Status.Gossip.Missing = []string{"off"} })
		w.EditNode("off", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionUnknown })
		w.reports("n1", "2001:db8:2::/64")
		w.shows("web", "2001:db8:2::1:0 @home True:AddressAssigned")
	})
}
