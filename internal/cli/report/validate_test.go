package report

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/long"
)

func TestValidateIgnoresObjectsOfOtherProjects(t *testing.T) {
	const (
		pool      = "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec: {addresses: [192.0.2.0/24]}\n"
		faulty    = "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec:\n  addresses: [lan]\n"
		namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
		metalLB   = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: old}\n"
	)
	for _, c := range []struct {
		name  string
		files map[string]string
		want  []string // line, severity and part of the message
	}{
		{"a note beside Herald's objects", map[string]string{"a": namespace + "---\n" + pool}, []string{"1 note Namespace shop is not configuration of Herald"}},
		{"a note in another file", map[string]string{"a": namespace, "b": pool}, []string{"1 note Namespace shop"}},
		{"an error if there are no objects of Herald", map[string]string{"a": "# ours\n---\n" + namespace}, []string{"3 error Namespace shop"}},
		{"a hint if heraldctl migrate converts it", map[string]string{"a": pool + "---\n" + metalLB}, []string{"6 note IPAddressPool old is configuration of MetalLB: heraldctl migrate metallb converts it"}},
		{"a hint for lists", map[string]string{"a": "apiVersion: v1\nkind: List\nitems:\n- apiVersion: cilium.io/v2\n  kind: CiliumLoadBalancerIPPool\n"}, []string{"1 error List is configuration of Cilium: heraldctl migrate cilium"}},
		{"no hint for other objects of a product's API group", map[string]string{"a": "apiVersion: cilium.io/v2\nkind: CiliumNetworkPolicy\nmetadata: {name: web}\n"}, []string{"1 error CiliumNetworkPolicy web is not configuration of Herald"}},
		{"a note about files without objects", map[string]string{"a": pool, "values": "image:\n  tag: v1\n", "patch": "- op: remove\n"}, []string{"1 note this is not an object", "1 note this is not an object"}},
		{"anchors in them are allowed", map[string]string{"a": namespace + "x: &x 1\ny: *x\n---\n" + pool}, []string{"1 note Namespace"}},
		{"line numbers after them are correct", map[string]string{"a": namespace + "--- # the pool\r\n" + faulty}, []string{"1 note Namespace", `9 error IPAddressPool lan: spec.addresses[0]: "lan"`}},
		{"Herald's objects in a list are checked", map[string]string{"a": pool + "---\napiVersion: v1\nkind: List\nitems:\n- apiVersion: heraldlb.io/v1beta1\n  kind: BGPPeer\n"}, []string{`9 error metadata.name of BGPPeer is ""`}},
		{"Herald's objects in a ConfigMap are checked", map[string]string{"a": pool + "---\napiVersion: v1\nkind: ConfigMap\ndata:\n  lan.yaml: |\n    apiVersion: heraldlb.io/v1beta1\n"}, []string{"10 error the document has no kind"}},
		{"objects without apiVersion are checked", map[string]string{"a": pool + "---\nkind: BGPPeer\n"}, []string{"6 error the document has no apiVersion"}},
		{"invalid YAML is an error", map[string]string{"a": pool + "---\nkind: [\n"}, []string{"error the document is not valid YAML"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, f := range Validate(c.files) {
				got = append(got, fmt.Sprintf("%d %s %s", f.Line, f.Severity, f.Message))
			}
			ok := len(got) == len(c.want)
			for i := range min(len(got), len(c.want)) {
				ok = ok && strings.Contains(got[i], c.want[i])
			}
			if !ok {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}

func TestValidFilesResultInAnEmptyList(t *testing.T) {
	got, err := json.Marshal(Validate(map[string]string{"a": "apiVersion: heraldlb.io/v1beta1\nkind: BFDProfile\nmetadata: {name: fast}\n"}))
	if err != nil || string(got) != "[]" {
		t.Errorf("%s, %v", got, err)
	}
}

// Herald never assigns the first and last address of the nodes' subnet.
func TestPoolMayContainAWholeSubnet(t *testing.T) {
	const l2 = "---\napiVersion: heraldlb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: all}\nspec: {ipAddressPools: [lan]}\n"
	if faults := Validate(map[string]string{"a": "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec: {addresses: [192.0.2.0/24]}\n" + l2}); len(faults) > 0 {
		t.Errorf("%+v", faults)
	}
}

func TestFilesThatAreTooLargeAreNotParsed(t *testing.T) {
	long.Computes(t)
	pools := strings.Repeat("---\napiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\n# "+strings.Repeat("x", 1<<20)+"\n", 5)
	faults := Validate(map[string]string{"pools.yaml": pools + "---\n{this is no YAML", "web.yaml": "apiVersion: v1\nkind: Service\nmetadata: {name: web}\n"})
	if len(faults) != 1 || faults[0].File != "pools.yaml" || !strings.Contains(faults[0].Message, "the limit is 4194304") {
		t.Errorf("%+v", faults)
	}
}

func TestEmptyTextsThatTheAPIServerRejectsAreErrors(t *testing.T) {
	faults := Validate(map[string]string{"a": `apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec:
  peerAddress: 192.0.2.1
  peerASN: 64513
  myASN: 64512
  bfdProfile: ""
  sourceInterface: ""
`})
	if len(faults) != 1 || faults[0].Severity != SeverityError || faults[0].Line != 9 || !strings.Contains(faults[0].Message, "spec.sourceInterface: is empty: omit the field") {
		t.Errorf("%+v", faults)
	}
}

func TestValidateChecksLimitsOfTheAPIServer(t *testing.T) {
	faults := Validate(map[string]string{"a": "apiVersion: heraldlb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: all}\nspec:\n  nodeSelectors: [" + strings.Repeat("{matchLabels: {a: b}},", 65) + "]\n"})
	if len(faults) != 1 || faults[0].Severity != SeverityError || faults[0].Line != 5 || !strings.Contains(faults[0].Message, "has 65 entries, and the API server accepts 64 at most") {
		t.Errorf("%+v", faults)
	}
}
