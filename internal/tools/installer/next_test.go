package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
)

// clusterIn returns a cluster with a node for each address, whose speakers report some subnets.
func clusterIn(subnets, addresses string) *report.Snapshot {
	s := &report.Snapshot{Namespace: defaultNamespace, Speakers: make([]v1beta1.Speaker, 1)}
	s.Speakers[0].Status.Interfaces = []v1beta1.SpeakerInterface{{Subnets: strings.Fields(subnets)}}
	for a := range strings.FieldsSeq(addresses) {
		s.Nodes = append(s.Nodes, node(a, "linux", "amd64", a))
	}
	return s
}

func TestSuggestedRangesAreInTheNodesSubnetAndHaveNoNode(t *testing.T) {
	for _, c := range []struct{ name, subnets, nodes, want string }{
		{"a usual network", "10.244.0.0/24 192.0.2.0/24", "192.0.2.11", "192.0.2.240-192.0.2.249"},
		{"no report", "", "192.0.2.11", "192.0.2.240-192.0.2.249"},
		{"nodes at the end", "192.0.2.0/24", "192.0.2.241 192.0.2.239", "192.0.2.220-192.0.2.229"},
		{"a small subnet", "192.0.2.32/27", "192.0.2.34", "192.0.2.48-192.0.2.57"},
		{"a large one", "172.18.0.0/16", "172.18.7.2", "172.18.7.240-172.18.7.249"},
		{"most nodes decide", "", "198.51.100.5 192.0.2.5 192.0.2.6", "192.0.2.240-192.0.2.249"},
		{"both families", "192.0.2.0/24 2001:db8::/64", "192.0.2.11 2001:db8::11", "192.0.2.240-192.0.2.249 2001:db8::1:0-2001:db8::1:9"},
		{"rented servers", "192.0.2.7/32 2001:db8::/124", "192.0.2.7 2001:db8::1", ""},
	} {
		if got := strings.Join(suggestRanges(clusterIn(c.subnets, c.nodes), nil), " "); got != c.want {
			t.Errorf("%s: suggested %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPoolFileBelongsToTheLastClusterAndLosesNoEdit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dist", "pool.yaml")
	read := func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	suggests := func(nodes, want string) {
		t.Helper()
		var out strings.Builder
		if err := advise(clusterIn("", nodes), "", file, &out); err != nil {
			t.Fatal(err)
		}
		text := read(file)
		if !strings.Contains(text, want) || !strings.Contains(out.String(), indent(text)) {
			t.Errorf("for %s, want %s in the file and in the output:\n%s\n%s", nodes, want, text, out.String())
		}
		if problems := report.Validate(map[string]string{file: text}); len(problems) > 0 {
			t.Errorf("%s\nhas the problems %v", text, problems)
		}
	}
	suggests("192.0.2.11 2001:db8::11", "192.0.2.240-192.0.2.249")
	edited := strings.Replace(read(file), ".240-", ".215-", 1)
	write(edited)
	suggests("192.0.2.10 192.0.2.11", edited) // a node has joined

	suggests("198.51.100.11", "198.51.100.240-")
	suggests("192.0.2.21", "192.0.2.200-192.0.2.209") // a second cluster on the first network
	if kept := read(file + ".1"); kept != edited {
		t.Errorf("the edited file has become\n%s", kept)
	}

	_, unnamed, _ := strings.Cut(edited, "\n") // as earlier builds wrote it
	write(unnamed)
	suggests("192.0.2.11", unnamed)
	suggests("203.0.113.11", "203.0.113.240-")

	write(poolText(&report.Snapshot{FromConfigMap: true, Deployment: &appsv1.Deployment{}}, []string{"203.0.113.240/30"}))
	suggests("203.0.113.11", "\n  - 203.0.113.240-")
}

func TestDHCPIsOfferedWhereItWorks(t *testing.T) {
	sample, err := os.ReadFile(filepath.Join("..", "..", "..", dhcpSample))
	if problems := report.Validate(map[string]string{dhcpSample: string(sample)}); err != nil || len(problems) > 0 {
		t.Fatalf("%s: %v %v", dhcpSample, err, problems)
	}
	for _, configMap := range []bool{false, true} {
		s := clusterIn("", "192.0.2.11")
		s.FromConfigMap, s.Deployment = configMap, &appsv1.Deployment{}
		var out strings.Builder
		err := advise(s, "", filepath.Join(t.TempDir(), "pool.yaml"), &out)
		if err != nil || strings.Contains(out.String(), "kubectl apply -f "+dhcpSample) == configMap {
			t.Errorf("with a ConfigMap: %v; it printed %s%v", configMap, out.String(), err)
		}
	}
}
