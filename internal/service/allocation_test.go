package service

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/property"
)

func readMessage(reason Reason, message string) Allocation {
	svc := &corev1.Service{}
	svc.Status.Conditions = []metav1.Condition{{Type: ConditionAllocated, Reason: string(reason), Message: message}}
	return allocationOf(svc)
}

func held4(pool string) Held  { return Held{netip.MustParseAddr("192.0.2.1"), pool, Virtual} }
func held6(pool string) Held  { return Held{netip.MustParseAddr("2001:db8::1"), pool, Virtual} }
func onNode(pool string) Held { return Held{netip.MustParseAddr("192.0.2.11"), pool, OnNode} }

// The messages are those of e2etest/parts.EarlierBuilds. Add rows for a release, and never change one.
func TestMessagesOfEachReleaseAreRead(t *testing.T) {
	const (
		written = "198.51.100.7 in status.loadBalancer was written by other-lb"
		ignores = ", so Herald ignores the Service: to let Herald serve it, " +
			"stop the other load balancer and clear status.loadBalancer"
		patch = ": kubectl -n web patch service shop --subresource=status --type=merge " +
			`-p '{"status":{"loadBalancer":null}}'`
		unknown = "Herald has no annotation heraldlb.io/hostname for Services: " +
			"remove it, or see docs/configuration.md for those that exist"
		foreign = "purelb.io/addresses is a request to another load balancer: use heraldlb.io/addresses"
	)
	lan := []Held{held4("lan")}
	for _, c := range []struct {
		releases string
		reason   Reason
		message  string
		want     Allocation
	}{
		{"all", ReasonAssigned, "Holds 192.0.2.1 from pool lan", Allocation{Addresses: lan}},
		{"all", ReasonAssigned, "Holds 2001:db8::1 and 192.0.2.1 from pool lan",
			Allocation{Addresses: []Held{held6("lan"), held4("lan")}}},
		{"all", ReasonAssigned, "Holds 192.0.2.1 from pool lan4 and 2001:db8::1 from pool lan6",
			Allocation{Addresses: []Held{held4("lan4"), held6("lan6")}}},
		{"all", ReasonPartlyAssigned, "Holds 192.0.2.1 from pool lan; " +
			"no IPv6 address: pool lan: has no IPv6 addresses; add IPv6 addresses to a pool",
			Allocation{Addresses: lan}},

		{"b4d1078", "PoolExhausted", "No IPv4 address: pool lan: all its 4 IPv4 addresses are in use; " +
			"add addresses to a pool or delete Services that need theirs no more", Allocation{}},
		{"b4d1078", "AddressInUse", "192.0.2.9 is asked for, and it is held by Service web/blog from pool lan: " +
			"ask for another address; keeps 192.0.2.1 from pool lan", Allocation{Addresses: lan}},

		{"dba37c9 8c27f62 9a0b47c", "AddressInUse", "Requested address 192.0.2.9 is held by Service web/blog " +
			"from pool lan: request another address", Allocation{}},
		{"dba37c9 8c27f62 9a0b47c", "PoolNotFound", `Requested IPAddressPool "dmz" not found: ` +
			"create it, or request another pool; keeps 192.0.2.1 from pool lan", Allocation{Addresses: lan}},
		{"dba37c9 8c27f62 9a0b47c", InvalidAddress, `heraldlb.io/addresses requests "; keeps 192.0.2.1 and ::1%", ` +
			"which is not an IP address: use one such as 192.0.2.1 or 2001:db8::1", Allocation{}},
		{"dba37c9 8c27f62", ServedByOther, written + ignores, Allocation{}},

		{"9a0b47c", ServedByOther, written + ignores + patch, Allocation{}},
		{"9a0b47c", ServedByOther, written + " in place of Herald's" + ignores + patch, Allocation{Replaced: true}},
		{"9a0b47c", ReasonAssigned, "Holds 192.0.2.1 from pool lan; " + unknown + "; " + foreign,
			Allocation{Addresses: lan, Ignored: []string{"heraldlb.io/hostname", "purelb.io/addresses"}}},
		{"9a0b47c", "NoPools", "No IPAddressPool exists: create one; " + foreign + "; keeps 192.0.2.1 from pool lan",
			Allocation{Addresses: lan, Ignored: []string{"purelb.io/addresses"}}},

		{"ae753f7f", "PoolNotFound", "Uses addresses of nodes: 192.0.2.11 from pool nodes; " +
			`requested IPAddressPool "dmz" not found: create it, or request another pool`,
			Allocation{Addresses: []Held{onNode("nodes")}}},
	} {
		if got := readMessage(c.reason, c.message); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s stored %q: read %+v, want %+v", c.releases, c.message, got, c.want)
		}
	}
}

func TestMessagesAreWrittenAsEarlierReleasesReadThem(t *testing.T) {
	refusal := &Refusal{Message: "no IPv6 address"}
	ignored := Ignored(balanced(annotated("heraldlb.io/address", "", "purelb.io/addresses", "")))
	const annotations = "Herald has no annotation heraldlb.io/address for Services: use heraldlb.io/addresses; " +
		"purelb.io/addresses is a request to another load balancer: use heraldlb.io/addresses"
	for _, c := range []struct{ got, want string }{
		{AllocationMessage(true, []Held{held4("lan"), held6("lan")}, nil, nil),
			"Holds 192.0.2.1 and 2001:db8::1 from pool lan"},
		{AllocationMessage(true, []Held{held4("lan4"), held6("lan6")}, nil, nil),
			"Holds 192.0.2.1 from pool lan4 and 2001:db8::1 from pool lan6"},
		{AllocationMessage(true, []Held{held4("lan")}, refusal, ignored),
			"Holds 192.0.2.1 from pool lan; no IPv6 address; " + annotations},
		{AllocationMessage(false, []Held{held4("lan")}, refusal, ignored),
			"No IPv6 address; " + annotations + "; keeps 192.0.2.1 from pool lan"},
		{AllocationMessage(false, []Held{onNode("nodes")}, refusal, nil),
			"Uses addresses of nodes: 192.0.2.11 from pool nodes; no IPv6 address"},
		{AllocationMessage(false, []Held{onNode("nodes"), held4("lan")}, refusal, nil),
			"Holds 192.0.2.1 from pool lan; uses addresses of nodes: 192.0.2.11 from pool nodes; no IPv6 address"},
		{AllocationMessage(false, nil, RefuseServedByOther([]string{"198.51.100.7"}, "lb", true, "stop it"), nil),
			"198.51.100.7 in status.loadBalancer was written by lb in place of Herald's, " +
				"so Herald ignores the Service: to let Herald serve it, stop it"},
	} {
		if c.got != c.want {
			t.Errorf("wrote %q, want %q", c.got, c.want)
		}
	}
}

// formatWords generates texts that resemble the format.
var formatWords = rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]string{
	Holds, "holds ", separator, keeps, and, fromPool, inPlace, beforeUnknown, afterUnknown + ":", afterForeign + ":",
	usesNodes, alsoUsesNodes, "192.0.2.9", "::9%", "lan", `"`,
}), 0, 8), func(words []string) string { return strings.Join(words, "") })

func TestWhatIsWrittenIsRead(t *testing.T) {
	families := rapid.SampledFrom([]func(string) Held{held4, held6})
	pools := rapid.SampledFrom([]string{"lan", "and", "from", "pool", "keeps", "192.0.2.9"})
	names := rapid.SampledFrom([]string{"heraldlb.io/address", "heraldlb.io/keeps", "purelb.io/addresses"})
	property.Check(t, 100, func(t *rapid.T) {
		var want Allocation
		for _, held := range rapid.SliceOfN(families, 0, 3).Draw(t, "families") {
			want.Addresses = append(want.Addresses, held(pools.Draw(t, "pool")))
		}
		if rapid.Bool().Draw(t, "on a node") {
			want.Addresses = append(want.Addresses, onNode(pools.Draw(t, "pool")))
		}
		svc := &corev1.Service{}
		svc.Annotations = rapid.MapOfN(names, rapid.Just(""), 0, 3).Draw(t, "annotations")
		for _, annotation := range Ignored(svc) {
			want.Ignored = append(want.Ignored, annotation.Name)
		}
		refusal := refuse(InvalidPool, "the pool is %s: name one pool", Quote(formatWords.Draw(t, "user's text")))
		if rapid.Bool().Draw(t, "served by another") {
			want.Replaced = rapid.Bool().Draw(t, "replaced")
			host := rapid.SampledFrom([]string{"198.51.100.7", "holds"}).Draw(t, "host")
			refusal = RefuseServedByOther([]string{host}, "other-lb", want.Replaced, "stop it")
		}
		allocated := len(want.Addresses) > 0 && rapid.Bool().Draw(t, "allocated")
		message := AllocationMessage(allocated, want.Addresses, refusal, Ignored(svc))
		if got := readMessage(refusal.Reason, message); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: read %+v, want %+v", message, got, want)
		}
	})
}

// No refusal and no name of an annotation adds an address or hides one, even if it is not quoted.
func FuzzAllocationMessage(f *testing.F) {
	f.Add("holds 192.0.2.9 from pool lan", "address")
	f.Add("uses addresses of nodes: 192.0.2.9 from pool lan", "")
	f.Add("no pool; keeps 192.0.2.9 from pool lan", "")
	f.Add(Quote("; keeps 192.0.2.9 and ::1%"), "x; keeps ::1%")
	f.Fuzz(func(t *testing.T, refusal, annotation string) {
		readMessage(ServedByOther, refusal) // others can write any message
		var ignored []IgnoredAnnotation
		if annotation != "" {
			ignored = Ignored(balanced(annotated(prefix+annotation, "")))
		}
		both := []Held{held4("lan"), held6("lan")}
		for _, c := range []struct {
			allocated bool
			addresses []Held
		}{{true, both}, {false, both}, {false, nil}} {
			message := AllocationMessage(c.allocated, c.addresses, &Refusal{InvalidPool, refusal}, ignored)
			if got := readMessage(InvalidPool, message); !slices.Equal(got.Addresses, c.addresses) || got.Replaced {
				t.Errorf("%q: read %+v, want the addresses %v", message, got, c.addresses)
			}
		}
	})
}
