package config

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

func TestPoolWithAddressesOfNodes(t *testing.T) {
	for spec, want := range map[string]string{
		`{nodes: {ports: ["80", "8000-8999"]}}`:                "",
		`{nodes: {ports: [80, 8000-8099], addressType: Both}}`: "",
		`{nodes: {ports: [80, 0, 1.5]}}`:                       "spec.nodes.ports[1] InvalidValue, spec.nodes.ports[2] InvalidValue",
		`{nodes: {ports: [[80]]}}`:                             "spec.nodes.ports[0] InvalidValue",
		`{nodes: {}}`:                                          "spec.nodes.ports InvalidValue",
		`{nodes: {ports: ["80", "443-80"]}}`:                   "spec.nodes.ports[1] InvalidValue",
		`{nodes: {ports: ["65536"]}}`:                          "spec.nodes.ports[0] InvalidValue",
		`{nodes: {ports: ["80"], addressType: Hostname}}`:      "spec.nodes.addressType InvalidValue",
		`{nodes: {ports: ["80"]}, addresses: [192.0.2.1]}`:     "spec.nodes ConflictingFields",
	} {
		r, problems := ParseFiles(documentsOf("IPAddressPool " + spec))
		_, more := New(r)
		var got []string
		for _, p := range append(problems, more...) {
			got = append(got, p.Field+" "+p.Reason)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: the problems are %q, want %q", spec, got, want)
		}
	}
}

func TestMistakesWithinNodesAreReportedWithTheirPath(t *testing.T) {
	for nodes, want := range map[string]string{
		`{ports: [80], adressType: Both}`: "did you mean spec.nodes.addressType?",
		`{Ports: [80]}`:                   "did you mean spec.nodes.ports?",
		`{ports: [80], selectors: [{matchLabels: {a: b}}, {matchLabel: {}}]}`: "has no field spec.nodes.selectors[1].matchLabel:",
		`{ports: [80], addressType: [Both]}`:                                  "spec.nodes.addressType is a list",
		`{ports: 80}`:                                                         "spec.nodes.ports is a number and should be a list",
		`true`:                                                                "spec.nodes is a bool",
	} {
		r, problems := ParseFiles(documentsOf("IPAddressPool {nodes: " + nodes + "}"))
		if len(r.Pools) > 0 || len(problems) != 1 || !strings.Contains(problems[0].Text(), want) {
			t.Errorf("%s: %d pools and the problems %v, want only %q", nodes, len(r.Pools), problems, want)
		}
	}
}

// An entry is accepted only in its usual spelling.
func FuzzParsePorts(f *testing.F) {
	for _, entry := range []string{"80", "1-65535", "", "-", "80-", "0", "080", "+80", "1-2-3", " 80"} {
		f.Add(entry)
	}
	f.Fuzz(func(t *testing.T, entry string) {
		r, ok := parsePorts(entry)
		usual := entry == fmt.Sprintf("%d-%d", r.first, r.last) || r.first == r.last && entry == strconv.Itoa(int(r.first))
		if valid := usual && 1 <= r.first && r.first <= r.last && r.last <= 65535; ok != valid {
			t.Errorf("%q is %v, %t", entry, r, ok)
		}
	})
}

func TestAdmissionPolicyHasTheReservedPorts(t *testing.T) {
	const file = "../../config/rbac/reserved-ports.yaml"
	policy, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var ports []string
	for _, r := range reservedPorts {
		for port := r.first; port <= r.last; port++ {
			ports = append(ports, fmt.Sprint(port, ": true"))
		}
	}
	want := "{" + strings.Join(ports, ", ") + "}"
	if !strings.Contains(strings.Join(strings.Fields(string(policy)), " "), want) {
		t.Errorf("%s does not have the list %s", file, want)
	}
}
