package report

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/problem"
)

// findingsOf returns the findings about objects, of which each line has the kind, the name and the spec.
func findingsOf(t *testing.T, objects string) []Finding {
	t.Helper()
	var text strings.Builder
	for line := range strings.Lines(objects) {
		words := strings.SplitN(line, " ", 3)
		fmt.Fprintf(&text, "---\napiVersion: heraldlb.io/v1beta1\nkind: %s\nmetadata: {name: %s}\nspec: %s\n", words[0], words[1], words[2])
	}
	r, problems := config.ParseFiles(map[string]string{"objects": text.String()})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	return invalidConfiguration(&Snapshot{Resources: r}, nil)
}

func TestConfigurationIsAcceptedWhenUsersFollowTheAdvice(t *testing.T) {
	const (
		pool  = "IPAddressPool lan {addresses: [192.0.2.16/28]}\n"
		dhcp  = "IPAddressPool lan {dhcp: {}}\n"
		l2    = "L2Advertisement all {}\n"
		peer  = "BGPPeer tor {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}\n"
		named = "Community all {communities: [{name: gold, value: '64512:1'}]}\n"
	)
	type edit struct{ clause, old, new string } // without old, new is added
	for name, c := range map[string]struct {
		objects string
		edits   []edit
	}{
		"InvalidAddresses": {"IPAddressPool lan {addresses: [192.0.2.10-20]}", []edit{{"192.0.2.10-192.0.2.20", "-20", "-192.0.2.20"}}},
		"InvalidSelector": {"L2Advertisement a {nodeSelectors: [{matchExpressions: [{key: k, operator: Has}]}]}", []edit{
			{"In or NotIn with values", "Has", "In, values: [v]"}, {"Exists or DoesNotExist without", "Has", "Exists"},
		}},
		"InvalidValue": {"IPAddressPool lan {dhcp: {maxLeases: 999}}", []edit{
			{"a valid value", "999", "250"}, {"or remove it", "maxLeases: 999", ""},
		}},
		"ConflictingFields": {"IPAddressPool lan {dhcp: {}, addresses: [192.0.2.1]}", []edit{{"remove", "dhcp: {}, ", ""}}},
		"DuplicateName":     {strings.Replace(named, "}]", "}, {name: gold, value: '64512:2'}]", 1), []edit{{"rename", "gold", "silver"}}},
		"Overlap": {pool + "IPAddressPool new {addresses: [192.0.2.0/27]}", []edit{
			{"remove the addresses", "/27", "/28"}, {"spec.exclude", "/27]", "/27], exclude: [192.0.2.16/28]"},
		}},
		"Conflict": {peer + strings.Replace(peer, "tor", "two", 1), []edit{
			{"delete one", peer, ""}, {"differ in nodes, peers", "192.0.2.1", "192.0.2.2"},
		}},
		"DHCPUnsupported with only BGP": {dhcp + "BGPAdvertisement all {}", []edit{
			{"create an L2Advertisement", "", l2}, {"list its addresses", dhcp, pool},
		}},
		"DHCPUnsupported with both": {dhcp + l2 + "BGPAdvertisement a {ipAddressPools: [lan]}", []edit{
			{"only in an L2Advertisement", "ipAddressPools: [lan]", ""},
		}},
		"PoolNotFound": {"L2Advertisement a {ipAddressPools: [lan]}", []edit{{"create the pool", "", pool}}},
		"PeerNotFound": {"BGPAdvertisement a {peers: [tor]}", []edit{{"create the BGPPeer", "", peer}}},
		"BFDProfileNotFound": {strings.Replace(peer, "}", ", bfdProfile: fast}", 1), []edit{
			{"create the BFDProfile", "", "BFDProfile fast {}\n"}, {"remove spec.bfdProfile", ", bfdProfile: fast", ""},
		}},
		"CommunityNotFound": {"BGPAdvertisement a {communities: [gold]}", []edit{
			{"define the name", "", named}, {"64512:100", "gold", "'64512:100'"},
		}},
		"AggregateBeyondPool": {pool + "BGPAdvertisement a {aggregationLength: 24}", []edit{
			{"a longer aggregation length", "24", "28"}, {"the whole prefix", "16/28", "0/24"},
		}},
	} {
		reason, _, _ := strings.Cut(name, " ")
		before := findingsOf(t, c.objects)
		for _, e := range c.edits {
			if len(before) == 0 || before[0].Reason != reason || !strings.Contains(before[0].Remedy, e.clause) {
				t.Errorf("%s: the findings do not advise %q: %+v", name, e.clause, before)
			}
			if after := findingsOf(t, strings.Replace(c.objects, e.old, e.new, 1)); len(after) > 0 {
				t.Errorf("%s: after the advice %q: %s", name, e.clause, after[0].Message)
			}
		}
	}
}

// make lifecycle runs these commands.
func TestAdviceNamesTheCommandThatInstalledHerald(t *testing.T) {
	const makeInstall = "make install REGISTRY=registry.example.com:5000/me"
	for _, c := range []struct{ annotation, resource, want string }{
		{AnnotationManifest, "nodes", makeInstall},
		{AnnotationManifest, "secrets", makeInstall},
		{AnnotationRelease, "nodes", "helm upgrade value --namespace lb CHART"},
		{AnnotationRelease, "secrets", "bgp.passwordSecrets"},
		{"other", "nodes", problem.Reinstall},
		{"other", "secrets", "resourceNames"},
	} {
		d := &appsv1.Deployment{}
		d.Annotations = map[string]string{c.annotation: "value"}
		d.Spec.Template.Spec.Containers = []corev1.Container{{Image: "registry.example.com:5000/me/herald-controller:v1@sha256:00"}}
		s := &Snapshot{Namespace: "lb", Deployment: d, Rights: []Right{{Resource: c.resource, Name: "router", Reviewed: true}}}
		got := keep(findings(s, &Status{}), func(f Finding) bool { return f.Reason == problem.NotAllowed.ID })
		if len(got) != 1 || !strings.Contains(got[0].Remedy, c.want) {
			t.Errorf("with %s and no permission for %s, want %q in %+v", c.annotation, c.resource, c.want, got)
		}
	}
}
