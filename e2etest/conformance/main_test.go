// Package conformance runs Kubernetes' own end-to-end tests for Services of type LoadBalancer against Herald, with ARP and with
// BGP. They are written for clouds.
package conformance

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/conformance/agnhost"
	"heraldlb.io/herald/e2etest/conformance/dns"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
)

var (
	suite   *install.Suite
	cluster *lab.Lab
	program string // path of Kubernetes' tests
	kubectl string // path of kubectl, which the tests use
)

func TestMain(m *testing.M) {
	install.Main(m, install.SuiteOptions{
		Name:    "conformance",
		Timeout: time.Hour, // the first run builds the tests
		Images: func(ctx context.Context, s *install.Suite) ([]string, error) {
			image, err := buildImage(ctx, s.Dir)
			return []string{image}, err
		},
		Prepare: func(ctx context.Context, s *install.Suite) error {
			suite, cluster = s, s.Lab
			return serveDNS(ctx, s)
		},
	})
}

// buildImage builds the programs, and an archive with the image for the tests' pods.
func buildImage(ctx context.Context, dir string) (archive string, err error) {
	progress := func(line string) { fmt.Println(line) }
	cache := parts.Cache{Progress: progress}
	tests := parts.Conformance()
	kubernetes, err := cache.Build(ctx, parts.Kubernetes(tests.Version))
	if err != nil {
		return "", err
	}
	built, err := cache.Build(ctx, tests)
	if err != nil {
		return "", err
	}
	kubectl, program = filepath.Join(kubernetes, "kubectl"), filepath.Join(built, "conformance")
	version, err := os.ReadFile(filepath.Join(built, "agnhost.version"))
	if err != nil {
		return "", err
	}
	archive = filepath.Join(dir, "agnhost.tar")
	reference := "registry.k8s.io/e2e-test-images/agnhost:" + strings.TrimSpace(string(version))
	return archive, agnhost.Write(ctx, archive, reference, filepath.Join(built, "agnhost"), progress)
}

// clusterObjects contains what the tests expect in a cluster. The DNS server behind the Service runs outside the cluster.
const clusterObjects = `apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec:
  clusterIP: 10.96.0.10
  ports: [{name: dns, port: 53, protocol: UDP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: kube-dns, namespace: kube-system, labels: {kubernetes.io/service-name: kube-dns}}
addressType: IPv4
endpoints: [{addresses: [%s]}]
ports: [{name: dns, port: 53, protocol: UDP}]
---
# "should only target nodes with endpoints" uses the health check port with all addresses of a node, but kube-proxy opens it only
# for the IP families of the Service. So its Services become dual-stack, like the nodes.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: conformance-dual-stack}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [services]}]
  matchConditions: [{name: load-balancer, expression: "object.spec.type == 'LoadBalancer' && !has(object.spec.ipFamilyPolicy)"}]
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration: {expression: "Object{spec: Object.spec{ipFamilyPolicy: 'PreferDualStack'}}"}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: conformance-dual-stack}
spec:
  policyName: conformance-dual-stack
  matchResources: {namespaceSelector: {matchLabels: {e2e-framework: esipp}}}
`

// serveDNS answers DNS queries of pods for the addresses of Services, on the control plane's host, until this process ends.
func serveDNS(ctx context.Context, s *install.Suite) error {
	address := s.Lab.Host(lab.CP).IPv4
	var conn net.PacketConn
	err := s.Lab.InNet(lab.CP, func() (err error) {
		conn, err = net.ListenPacket("udp4", netip.AddrPortFrom(address, 53).String())
		return err
	})
	if err != nil {
		return err
	}
	go dns.Serve(conn, func(namespace, name string) (addresses []netip.Addr) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		svc, err := s.Kube.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil
		}
		for _, ip := range svc.Spec.ClusterIPs {
			if a, err := netip.ParseAddr(ip); err == nil { // headless Services have the value None
				addresses = append(addresses, a)
			}
		}
		return addresses
	})
	return s.Lab.Apply(ctx, fmt.Appendf(nil, clusterObjects, address))
}

// Values of fib_multipath_hash_policy: how a Linux router chooses a next hop.
const (
	hashAddresses = 0 // by the addresses of a packet
	hashPorts     = 3 // by the fields that the lab has selected: addresses, protocol and ports
)

// setHashPolicy sets the router's fib_multipath_hash_policy.
func setHashPolicy(ctx context.Context, policy int) error {
	out, err := cluster.Command(ctx, lab.Router, "sh", "-c", fmt.Sprintf("echo %d > /proc/sys/net/ipv4/fib_multipath_hash_policy", policy)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("router: set fib_multipath_hash_policy: %w: %s", err, out)
	}
	return nil
}
