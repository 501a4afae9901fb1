package conformance

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

var all = flag.Bool("all", false, "also run the specs that are skipped by default")

// focus matches the specs that create a Service of type LoadBalancer: those of the feature LoadBalancer, and some general ones
// for Services.
const focus = `\[Feature:LoadBalancer\]|on Type LoadBalancer|fail health check node port|implement NodePort and HealthCheckNodePort|service status lifecycle`

// skipped contains the specs that are not run.
var skipped = []struct {
	spec, reason string // a part of the spec's name, and why it is skipped
	steering     bool   // the spec is run if all nodes serve an address
}{
	{"should handle load balancer cleanup finalizer", "Herald puts no finalizer on Services: docs/decisions/0008-no-finalizer.md", false},
	{"should be able to switch session affinity for LoadBalancer service with Local traffic policy",
		"it expects answers from pods of several nodes without affinity, and from one pod with affinity. With ARP, all traffic reaches one node. " +
			"With BGP, the router would have to change its hash policy in between", true},
	{"should not have connectivity disruption during rolling update", "it takes 16 minutes", false},
}

// objects is Herald's configuration for ARP and BGP. Its first two arguments select the pool for new Services.
const objects = `apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan}
spec: {addresses: [192.0.2.100-192.0.2.199, "2001:db8:1::1:0/112"], autoAssign: %[1]t}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan}
spec: {ipAddressPools: [lan], distribution: %[3]s}
---
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: routed}
spec: {addresses: [203.0.113.0/24, "2001:db8:3::/112"], autoAssign: %[2]t}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: routed}
spec: {ipAddressPools: [routed], distribution: %[3]s}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec: {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, connectTime: 2s}
`

func TestServicesOfTypeLoadBalancer(t *testing.T) {
	names := listSpecs(t)
	if err := install.Herald(t.Context(), cluster, suite.Kube, suite.Root); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		distribution v1beta1.Distribution
		hashPolicy   int // of the router
	}{
		// sessionAffinity requires that all packets of a client reach the same node, because each node knows only its own clients.
		{v1beta1.DistributionEntryNode, hashAddresses},
		{v1beta1.DistributionAllNodes, hashPorts}, // here, steering ensures this
	} {
		t.Run(string(c.distribution), func(t *testing.T) {
			if err := setHashPolicy(t.Context(), c.hashPolicy); err != nil {
				t.Fatal(err)
			}
			for _, protocol := range []string{"ARP", "BGP"} {
				t.Run(protocol, func(t *testing.T) {
					if err := cluster.Apply(t.Context(), fmt.Appendf(nil, objects, protocol == "ARP", protocol == "BGP", c.distribution)); err != nil {
						t.Fatal(err)
					}
					for _, name := range names {
						t.Run(withoutTags(name), func(t *testing.T) { runSpec(t, name, c.distribution) })
					}
				})
			}
		})
	}
}

// withoutTags returns the name of a spec without its tags in brackets, which would have to be escaped for go test -run.
func withoutTags(name string) string {
	return strings.Join(strings.Fields(tag.ReplaceAllString(name, " ")), " ")
}

var tag = regexp.MustCompile(`\[[^\]]*\]`)

// listSpecs returns the names of all specs that match focus, sorted.
func listSpecs(t *testing.T) (names []string) {
	specs, out, err := runSpecs(t, focus, "--ginkgo.dry-run")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, s := range specs {
		if s.LeafNodeType == "It" && s.State == "passed" { // in a dry run, specs that match have this state
			names = append(names, s.name())
		}
	}
	for _, s := range skipped {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, s.spec) }) {
			t.Errorf("the skipped spec %q does not exist: update its name", s.spec)
		}
	}
	slices.Sort(names)
	return names
}

// runSpec runs one spec.
func runSpec(t *testing.T, name string, d v1beta1.Distribution) {
	for _, s := range skipped {
		if strings.Contains(name, s.spec) && !*all && (!s.steering || d != v1beta1.DistributionAllNodes) {
			t.Skip(s.reason)
		}
	}
	specs, out, err := runSpecs(t, regexp.QuoteMeta(name)+"$")
	i := slices.IndexFunc(specs, func(s spec) bool { return s.name() == name })
	switch {
	case err != nil || i < 0:
		t.Fatalf("%v\n%s", err, out)
	case specs[i].State == "skipped":
		t.Skip(specs[i].Failure.Message)
	case specs[i].State != "passed":
		t.Fatalf("%s: %s\n%s", specs[i].State, specs[i].Failure.Message, out)
	}
}

// spec is an entry in Ginkgo's report: a spec, whose type is It, or a setup or teardown node.
type spec struct {
	LeafNodeType            string
	ContainerHierarchyTexts []string
	LeafNodeText            string
	State                   string
	Failure                 struct{ Message string } // also the reason why the spec skipped itself
}

// name returns the full name of the spec.
func (s spec) name() string {
	return strings.Join(append(slices.Clone(s.ContainerHierarchyTexts), s.LeafNodeText), " ")
}

// runSpecs runs the specs that match a pattern. It returns the report of all specs, and the program's output.
//
// The program runs behind the router. A spec that checks the client's address takes every address in 192.0.0.0/16, the nodes'
// network, for the result of SNAT.
func runSpecs(t *testing.T, pattern string, args ...string) (specs []spec, out []byte, err error) {
	report := filepath.Join(t.TempDir(), "report.json")
	out, err = cluster.Command(t.Context(), lab.Remote, program, append([]string{"--kubeconfig=" + cluster.Kubeconfig(), "--kubectl-path=" + kubectl,
		"--provider=skeleton", "--ginkgo.no-color", "--ginkgo.timeout=20m", "--ginkgo.json-report=" + report, "--ginkgo.focus=" + pattern}, args...)...).CombinedOutput()
	if err != nil {
		return nil, out, err
	}
	text, err := os.ReadFile(report)
	if err != nil {
		return nil, out, err
	}
	var suites []struct{ SpecReports []spec }
	if err := json.Unmarshal(text, &suites); err != nil {
		return nil, out, err
	}
	for _, s := range suites {
		specs = append(specs, s.SpecReports...)
	}
	return specs, out, nil
}
