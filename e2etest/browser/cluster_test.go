package browser

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/service"
)

// now is the time in a fake cluster.
var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// serviceNames are the names of the Services in the screenshots.
var serviceNames = []string{"shop/checkout", "shop/catalog", "media/stream", "git/ssh", "mail/smtp", "mail/imap", "monitoring/grafana", "iot/mqtt", "shop/search", "dns/resolver", "registry/images"}

// ports are those of the Services that do not have port 443.
var ports = map[string]int{"ssh": 22, "smtp": 25, "imap": 993, "mqtt": 8883, "resolver": 53}

// fakeCluster returns an API server with the objects of a cluster. One node is drained, and one BGP session is down. All nodes
// announce every fourth Service by BGP.
func fakeCluster(t testing.TB, nodes, services int) *kubetest.API {
	api := kubetest.OnSocket(t)
	add := creator(t, api)
	const since = "2026-01-01T12:00:00Z"
	condition := func(kind, status, reason string) string {
		return fmt.Sprintf("{type: %s, status: %q, reason: %s, message: '', lastTransitionTime: %q}", kind, status, reason, since)
	}
	add("deployments", `{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: herald-system, name: herald-controller}, spec: {replicas: 2, selector: {}, template: {}}, status: {readyReplicas: 2}}`)
	add("daemonsets", `{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: herald-system, name: herald-speaker}, spec: {selector: {}, template: {}},
status: {desiredNumberScheduled: %d, numberReady: %[1]d, currentNumberScheduled: %[1]d, numberMisscheduled: 0}}`, nodes)
	add("leases", `{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: herald-system, name: herald-controller}, spec: {holderIdentity: herald-controller-6c9f7_a, renewTime: "2026-01-02T11:59:59.000000Z"}}`)
	pool := func(name, addresses string, total, assigned int) {
		add("ipaddresspools", `{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s, generation: 1}, spec: {addresses: [%s]},
status: {ipv4: {total: "%d", assigned: %d, available: "%d", outside: 0}, conditions: [%s, %s]}}`,
			name, addresses, total, assigned, total-assigned, condition("Accepted", "True", "Accepted"), condition("Available", "True", "AddressesAvailable"))
	}
	routed := (services + 3) / 4
	if services < 20 {
		pool("lan", "10.1.0.1-10.1.0.20", 20, services-routed)
		pool("internet", "10.2.0.1-10.2.0.8", 8, routed)
	} else {
		pool("lan", "10.1.0.0/16", 1<<16, services-routed)
		pool("internet", "10.2.0.0/16", 1<<16, routed)
	}
	add("l2advertisements", `{apiVersion: heraldlb.io/v1beta1, kind: L2Advertisement, metadata: {name: lan, generation: 1}, spec: {ipAddressPools: [lan]}}`)
	add("bgpadvertisements", `{apiVersion: heraldlb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: internet, generation: 1}, spec: {ipAddressPools: [internet]}}`)
	peers := []string{"rack-a", "rack-b"}
	for i, p := range peers {
		add("bgppeers", `{apiVersion: heraldlb.io/v1beta1, kind: BGPPeer, metadata: {name: %s, generation: 1}, spec: {peerAddress: 10.0.0.%d, peerASN: 64512, myASN: 64513}}`, p, i+1)
	}
	for i := range nodes {
		name := fmt.Sprint("worker-", i+1)
		add("nodes", `{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {kubernetes.io/hostname: %[1]s}},
status: {addresses: [{type: InternalIP, address: 10.0.1.%d}], conditions: [{type: Ready, status: "True"}]}}`, name, i%250+1)
		var sessions []string
		for j, p := range peers {
			state, lastError := "Established", ""
			if i == 1 && j == 1 {
				state, lastError = "Active", "connection refused"
			}
			sessions = append(sessions, fmt.Sprintf(`{peer: %s, address: 10.0.0.%d, state: %s, since: "2026-01-02T11:48:00Z", lastError: %q, families: [IPv4], prefixesSent: %d}`, p, j+1, state, lastError, routed))
		}
		draining := ""
		if i == 3 {
			draining = "draining: true, connections: 17, "
		}
		add("speakers", `{apiVersion: heraldlb.io/v1beta1, kind: Speaker, metadata: {name: %s}, status: {version: v1.0.0, %s conditions: [%s, %s],
features: {steering: {state: Active}}, leases: [{mac: "02:00:00:00:00:99", state: Bound, domain: lan}],
gossip: {majority: true}, interfaces: [{name: eth0, mac: "02:00:00:00:00:01", arp: true, ndp: true, subnets: [10.0.0.0/8]}], sessions: [%s]}}`,
			name, draining, condition("Ready", "True", "Ready"), condition("ServicePathHealthy", "True", "Healthy"), strings.Join(sessions, ", "))
	}
	announced := make([][]string, nodes)
	var attempts []string
	lan, internet := netip.MustParseAddr("10.1.0.0"), netip.MustParseAddr("10.2.0.0")
	for _, ns := range []string{"shop", "media", "git", "mail", "monitoring", "iot", "dns", "registry", "more"} {
		add("namespaces", `{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`, ns)
	}
	for i := range services {
		namespace, name := "more", fmt.Sprint("service-", i+1)
		if i < len(serviceNames) {
			namespace, name, _ = strings.Cut(serviceNames[i], "/")
		}
		at := now.Add(-time.Duration(i*i+9) * time.Minute).Format(metav1.RFC3339Micro)
		addr, pool := lan.Next(), "lan"
		if i%4 == 0 {
			addr, pool = internet.Next(), "internet"
			internet = addr
			for n := range announced {
				announced[n] = append(announced[n], fmt.Sprintf(`{namespace: %s, name: %s, address: %s, role: Owner, protocol: BGP, peers: [rack-a, rack-b], since: %q}`, namespace, name, addr, at))
			}
		} else {
			lan = addr
			n := i % nodes
			if n == 3 { // this node is drained
				n = 4 % nodes
			}
			announced[n] = append(announced[n], fmt.Sprintf(`{namespace: %s, name: %s, address: %s, role: Owner, protocol: L2, interfaces: [eth0], since: %q}`, namespace, name, addr, at))
		}
		if i < len(serviceNames) {
			attempts = append(attempts, fmt.Sprintf(`{namespace: %s, name: %s, address: %s, result: Reached}`, namespace, name, addr))
		}
		add("services", `{apiVersion: v1, kind: Service, metadata: {namespace: %s, name: %s, annotations: {heraldlb.io/pool: %s, heraldlb.io/allocated-addresses: %s}},
spec: {selector: {app: x}, type: LoadBalancer, ipFamilies: [IPv4], externalTrafficPolicy: Cluster, ports: [{port: %[6]d}]},
status: {loadBalancer: {ingress: [{ip: %[4]s}]}, conditions: [{type: heraldlb.io/Allocated, status: "True", reason: AddressAssigned, message: "Holds %[4]s from pool %[3]s", lastTransitionTime: %[5]q}]}}`,
			namespace, name, pool, addr, since, cmp.Or(ports[name], 443))
		add("endpointslices", `{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: %s, name: %s-1, labels: {kubernetes.io/service-name: %[2]s}}, addressType: IPv4,
endpoints: [{addresses: [10.9.0.1], nodeName: worker-1, conditions: {ready: true}}, {addresses: [10.9.1.1], nodeName: worker-%d, conditions: {ready: true}}]}`, namespace, name, min(2, nodes))
	}
	add("announcementslices", `{apiVersion: heraldlb.io/v1beta1, kind: AnnouncementSlice, metadata: {name: checks}, nodeName: worker-4,
attempts: [%s]}`, strings.Join(attempts, ", "))
	const perSlice = 500
	for i, all := range announced {
		for part := 0; part*perSlice < len(all); part++ {
			add("announcementslices", `{apiVersion: heraldlb.io/v1beta1, kind: AnnouncementSlice, metadata: {name: worker-%d-%d}, nodeName: worker-%[1]d, announcements: [%[3]s]}`,
				i+1, part, strings.Join(all[part*perSlice:min(len(all), (part+1)*perSlice)], ", "))
		}
	}
	for i, e := range []struct{ namespace, name, note string }{
		{"git", "ssh", "10.1.0.3 moved from node worker-4 to worker-5: draining (Draining)"},
		{"registry", "images", "10.1.0.8 moved from node worker-4 to worker-1: draining (Draining)"},
	} {
		add("events", `{apiVersion: events.k8s.io/v1, kind: Event, metadata: {namespace: %s, name: e%d}, eventTime: "2026-01-02T11:5%[2]d:00.000000Z", reportingController: heraldlb.io/speaker,
reportingInstance: speaker, reason: AddressMoved, action: Announce, type: Normal, regarding: {kind: Service, namespace: %[1]s, name: %[3]s}, note: %[4]q}`, e.namespace, i, e.name, e.note)
	}
	return api
}

// creator returns a function that creates an object from a format string with YAML.
func creator(t testing.TB, api *kubetest.API) func(resource, object string, args ...any) {
	return func(resource, object string, args ...any) {
		t.Helper()
		var obj unstructured.Unstructured
		if err := yaml.Unmarshal(fmt.Appendf(nil, object, args...), &obj.Object); err != nil {
			t.Fatal(err)
		}
		api.Create(resource, &obj)
	}
}

// mixedCluster returns a small fakeCluster that also has a pool with DHCP and one with node addresses, each with a Service.
func mixedCluster(t testing.TB) *kubetest.API {
	api := fakeCluster(t, 5, len(serviceNames))
	add := creator(t, api)
	const pool = `{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s}, spec: %s,
status: {conditions: [{type: Available, status: "True"}], %s}}`
	add("ipaddresspools", pool, "nodes", `{nodes: {ports: ["80"]}}`, `ipv4: {total: "2", assigned: 2, available: "2"}`)
	add("ipaddresspools", pool, "dhcp", "{dhcp: {}}", `ipv4: {total: "20", assigned: 1, available: "19"},
leases: [{mac: "02:00:00:00:00:99", hostname: wiki-git, address: 10.0.2.229}]`)
	addService(t, api, "wiki", "Holds 10.0.2.229 from pool dhcp", v1beta1.ResultReached, "10.0.2.229")
	addService(t, api, "pages", "Uses addresses of nodes: 10.0.1.1 and 10.0.1.2 from pool nodes", v1beta1.ResultReached,
		"10.0.1.1", "10.0.1.2")
	return api
}

// addService adds a Service to the namespace git. allocated is the message of its condition, and result that of its checks.
func addService(t testing.TB, api *kubetest.API, name, allocated string, result v1beta1.AttemptResult, addresses ...string) {
	since := metav1.NewMicroTime(now.Add(-time.Hour))
	svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "git", Name: name}}
	svc.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: allocated}}
	slice := &v1beta1.AnnouncementSlice{ObjectMeta: metav1.ObjectMeta{Name: name}, NodeName: "worker-3"}
	for _, addr := range addresses {
		svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: addr})
		slice.Attempts = append(slice.Attempts, v1beta1.Attempt{Namespace: "git", Name: name, Address: addr, Port: 80, Result: result})
	}
	for _, h := range service.AddressesOf(svc).From(service.Virtual) {
		slice.Announcements = append(slice.Announcements, v1beta1.Announcement{
			Namespace: "git", Name: name, Address: h.Addr.String(), Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2, Since: since,
		})
	}
	api.Create("services", svc)
	api.Create("announcementslices", slice)
}
