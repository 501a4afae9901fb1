package networks

import (
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/service"
)

// nodes are the nodes of every scene.
var nodes = []string{"n1", "n2", "n3"}

// scene is a set of hosts with two networks. All nodes can always reach the API server, even if the networks fail.
type scene struct {
	*view
	*lab.Hosts
	api      *kubetest.API
	dir      string
	flags    []string // of the speakers
	steering bool     // see setting
	speakers map[string]*process
	agents   map[string]*process  // second processes of the speakers, by node
	proxies  map[string]io.Closer // simulated kube-proxies, by node

	poolNamespace string // empty for Herald, whose pools belong to no namespace
}

type process struct {
	*os.Process
	ended <-chan error
}

// setting contains options of a scene.
type setting struct {
	nodes      int                                 // 0: as many as in nodes
	interfaces int                                 // the number of additional ones per node
	internal   func(h lab.Host) (ips []netip.Addr) // a Node's InternalIPs; nil: IPv4, then IPv6
	flags      []string                            // of the speakers
	steering   bool                                // start a second process for each speaker, which distributes connections
}

// names returns the names of the nodes.
func (in setting) names() []string {
	names := slices.Clone(nodes)
	for i := len(nodes); i < in.nodes; i++ {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	return names
}

// newScene creates the hosts, the Nodes and simulated kube-proxies that are healthy. It starts no speakers.
func newScene(t *testing.T, in setting) *scene {
	t.Helper()
	nettest.NeedNamespaces(t)
	hosts, err := lab.NewHosts(t.Context(), lab.Options{Nodes: len(in.names()), Management: true, Interfaces: in.interfaces})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hosts.Close)
	dir, err := os.MkdirTemp(suite.Dir, "") // not t.TempDir, which remains if the tests are interrupted
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{
		view:  &view{T: t, hosts: hosts, owners: map[netip.Addr]string{}},
		Hosts: hosts, api: kubetest.OnSocket(t), dir: dir, flags: in.flags, steering: in.steering,
		speakers: map[string]*process{}, agents: map[string]*process{}, proxies: map[string]io.Closer{},
	}
	const api = "127.0.0.1:6443"
	s.write("kubeconfig", `{"apiVersion": "v1", "kind": "Config", "current-context": "api", "contexts": [{"name": "api", "context": {"cluster": "api"}}],
		"clusters": [{"name": "api", "cluster": {"server": "http://`+api+`"}}]}`)
	s.write("key", rand.Text())
	for _, n := range in.names() {
		s.api.Serve(s.listen(n, api))
		s.startProxy(n)
		h := s.Host(n)
		ips := []netip.Addr{h.Internal4, h.Internal6}
		if in.internal != nil {
			ips = in.internal(h)
		}
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n, Labels: map[string]string{corev1.LabelHostname: n}}}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		for _, ip := range ips {
			node.Status.Addresses = append(node.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip.String()})
		}
		s.api.Create("nodes", node)
	}
	return s
}

func (s *scene) write(name, text string) {
	s.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.Fatal(err)
	}
}

// startProxy simulates a healthy kube-proxy on a node, until the test ends or it is closed.
func (s *scene) startProxy(node string) {
	s.Helper()
	l := s.listen(node, "127.0.0.1:10256")
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go server.Serve(l)
	s.Cleanup(func() { server.Close() })
	s.proxies[node] = server
}

// start starts the speakers of some nodes.
func (s *scene) start(names ...string) {
	s.Helper()
	program, err := program()
	if err != nil {
		s.Fatal(err)
	}
	for _, n := range names {
		flags := append([]string{"--node-name=" + n, "--kubeconfig=" + filepath.Join(s.dir, "kubeconfig"),
			"--gossip-key-file=" + filepath.Join(s.dir, "key"), "--namespace=herald-system", "--bgp=false", "--metrics-bind=127.0.0.1:7481"}, s.flags...)
		if s.steering {
			socket := "--steering-socket=" + filepath.Join(s.dir, n+".sock")
			flags = append(flags, socket)
			s.agents[n] = s.run(n, "steering", program, "steer", socket)
		}
		s.speakers[n] = s.run(n, "speaker", program, flags...)
		if !slices.Contains(s.members, n) {
			s.members = append(s.members, n)
		}
	}
}

// speaker returns the speaker of a node.
func (s *scene) speaker(node string) *process {
	s.Helper()
	return s.started("speaker", s.speakers, node)
}

// agent returns the second process of a node's speaker.
func (s *scene) agent(node string) *process {
	s.Helper()
	return s.started("steering process", s.agents, node)
}

// started returns a node's process. If there is none, the test fails. A panic would end all other tests too.
func (s *scene) started(what string, all map[string]*process, node string) *process {
	s.Helper()
	p := all[node]
	if p == nil {
		s.Fatalf("host %q has no %s: only %v have one", node, what, slices.Sorted(maps.Keys(all)))
	}
	return p
}

// run starts a program on a node, and kills it at the end of the test. If the test fails, the end of its output is shown.
func (s *scene) run(node, name, program string, args ...string) *process {
	s.Helper()
	path := filepath.Join(s.dir, node+"-"+name+".log")
	if _, err := os.Stat(path); err != nil { // otherwise, it is started again
		s.Cleanup(func() {
			if text, err := os.ReadFile(path); err == nil && s.Failed() {
				lines := strings.SplitAfter(string(text), "\n")
				s.Logf("the end of the log of %s on %s:\n%s", name, node, strings.Join(lines[max(0, len(lines)-20):], ""))
			}
		})
	}
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Env = []string{}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Linux gives each session its share of the processors, as if each node had its own
	cmd.Stdout, cmd.Stderr = log, log
	ended, err := s.Start(node, cmd)
	if err != nil {
		s.Fatalf("%s on %s: %v", name, node, err)
	}
	p := &process{cmd.Process, ended}
	s.Cleanup(func() { p.end(syscall.SIGKILL) })
	if err := p.inheritPriority(); err != nil {
		s.Logf("%s on %s keeps the default priority: %v", name, node, err)
	}
	return p
}

// inheritPriority gives the session of a process the priority of this test's session, which .ci/test raises.
// With a lower one, a speaker on a busy machine can wait for a core for longer than its peers wait for its reports.
func (p *process) inheritPriority() error {
	own, err := os.ReadFile("/proc/self/autogroup") // such as "/autogroup-7 nice -10"
	if err != nil {
		return err
	}
	_, nice, _ := strings.Cut(string(own), " nice ")
	return os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", p.Pid), []byte(nice), 0)
}

// end sends a signal that ends the process, and waits for its end.
func (p *process) end(by os.Signal) {
	if p.Signal(by) == nil {
		<-p.ended
	}
}

// pool creates a pool and an L2Advertisement for it.
func (s *scene) pool(name string, addresses ...string) {
	s.Helper()
	meta := metav1.ObjectMeta{Namespace: s.poolNamespace, Name: name}
	pool := &v1beta1.IPAddressPool{ObjectMeta: meta}
	pool.Spec.Addresses = addresses
	s.api.Create("ipaddresspools", pool)
	adv := &v1beta1.L2Advertisement{ObjectMeta: meta}
	adv.Spec.IPAddressPools = []string{name}
	s.api.Create("l2advertisements", adv)
}

// createEndpoints gives a Service a ready endpoint of each family, on a node or on none. The names of the slices begin with prefix.
func (s *scene) createEndpoints(service, prefix string, node *string) {
	s.Helper()
	host := 2
	if node != nil {
		host += 1 + slices.Index(nodes, *node)
	}
	for family, format := range map[discoveryv1.AddressType]string{discoveryv1.AddressTypeIPv4: "10.244.1.%d", discoveryv1.AddressTypeIPv6: "fd00:10:244:1::%d"} {
		s.api.Create("endpointslices", &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "web", Name: prefix + "-" + strings.ToLower(string(family)), Labels: map[string]string{discoveryv1.LabelServiceName: service},
			},
			AddressType: family,
			Endpoints: []discoveryv1.Endpoint{{
				Addresses: []string{fmt.Sprintf(format, host)}, NodeName: node, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			}},
		})
	}
}

// createService creates a Service with addresses of a pool. Its endpoint is on no node, so all nodes are equally good owners.
func (s *scene) createService(name, pool string, addrs ...netip.Addr) {
	s.Helper()
	s.createEndpoints(name, name, nil)
	svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: name}}
	svc.Spec.Type, svc.Spec.IPFamilyPolicy = corev1.ServiceTypeLoadBalancer, new(corev1.IPFamilyPolicyPreferDualStack)
	var given []string
	for _, a := range addrs {
		svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: a.String()})
		given = append(given, a.String())
		svc.Spec.IPFamilies = append(svc.Spec.IPFamilies, map[bool]corev1.IPFamily{true: corev1.IPv4Protocol, false: corev1.IPv6Protocol}[a.Is4()])
		s.owners[a] = ""
	}
	svc.Status.Conditions = []metav1.Condition{{
		Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Reason: service.ReasonAssigned, Message: service.Holds + strings.Join(given, " and ") + " from pool " + pool,
	}}
	s.api.Create("services", svc)
}

// services creates a pool and n Services with an address of each family.
func (s *scene) services(n int) {
	s.Helper()
	s.pool("lan", "192.0.2.120-192.0.2.199", "2001:db8:1::1:0/120")
	for i := range n {
		s.createService(fmt.Sprintf("s%d", i), "lan", netip.AddrFrom4([4]byte{192, 0, 2, byte(120 + i)}), netip.MustParseAddr(fmt.Sprintf("2001:db8:1::1:%x", i)))
	}
}

// startScene returns a scene in which all speakers run and announce the addresses of twelve Services.
func startScene(t *testing.T, in setting) *scene {
	t.Helper()
	s := newScene(t, in)
	s.start(in.names()...)
	s.waitForRing()
	s.services(12)
	s.findOwners()
	return s
}
