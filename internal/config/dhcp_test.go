package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

// documentsOf returns a file with objects named lan, each given as its kind and its spec.
func documentsOf(objects ...string) map[string]string {
	var b strings.Builder
	for _, o := range objects {
		kind, spec, _ := strings.Cut(o, " ")
		fmt.Fprintf(&b, "---\n{apiVersion: heraldlb.io/v1beta1, kind: %s, metadata: {name: lan}, spec: %s}\n", kind, spec)
	}
	return map[string]string{"file": b.String()}
}

func TestPoolWithDHCP(t *testing.T) {
	const leased = "IPAddressPool {dhcp: {}}"
	for _, c := range []struct {
		name    string
		objects []string
		want    string // the problems
	}{
		{"an empty dhcp is a whole pool", []string{leased}, ""},
		{"ARP announces it", []string{leased, "L2Advertisement {}"}, ""},
		{"BGP for all pools skips it", []string{leased, "L2Advertisement {}", "BGPAdvertisement {}"}, ""},
		{"BGP for this pool is reported", []string{leased, "L2Advertisement {}", "BGPAdvertisement {ipAddressPools: [lan]}"},
			"BGPAdvertisement ResolvedRefs DHCPUnsupported"},
		{"with BGP alone it is rejected", []string{leased, "BGPAdvertisement {}"}, "IPAddressPool Accepted DHCPUnsupported"},
		{"it has no addresses", []string{"IPAddressPool {dhcp: {}, addresses: [192.0.2.1]}"},
			"IPAddressPool Accepted ConflictingFields"},
		{"it needs a lease", []string{"IPAddressPool {dhcp: {maxLeases: 0}}"}, "IPAddressPool Accepted InvalidValue"},
		{"host names can have a prefix", []string{"IPAddressPool {dhcp: {hostname: 'k8s-{name}'}}"}, ""},
		{"but no dots", []string{"IPAddressPool {dhcp: {hostname: '{name}.{namespace}'}}"},
			"IPAddressPool Accepted InvalidValue"},
	} {
		r, problems := ParseFiles(documentsOf(c.objects...))
		cfg, more := New(r)
		var got []string
		for _, p := range append(problems, more...) {
			got = append(got, p.Kind+" "+p.Condition+" "+p.Reason)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: the problems are %v, want %q", c.name, more, c.want)
		}
		for _, a := range cfg.BGPAdvertisements {
			if a.SelectsPool("lan") {
				t.Errorf("%s: the pool is announced by BGP", c.name)
			}
		}
	}
}

func TestConfigMapRejectsOnlyThePoolWithDHCP(t *testing.T) {
	data := documentsOf("IPAddressPool {dhcp: {}}", "L2Advertisement {}")
	manifest := fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {file: %q}}", data["file"])
	inCluster, _ := Parse("c", data)
	inFile, _ := ParseFiles(map[string]string{"manifest": manifest})
	for _, r := range []Resources{inCluster, inFile} {
		cfg, problems := New(r)
		if len(problems) != 1 || problems[0].Reason != ReasonDHCPUnsupported || len(cfg.L2Advertisements) != 1 {
			t.Errorf("the problems are %v, and the advertisements %v", problems, cfg.L2Advertisements)
		}
	}
}

func TestLeasesAreThoseOfTheNewestVersion(t *testing.T) {
	var m Memory
	p := pool("lan", 0)
	p.Spec.DHCP = &v1beta1.PoolDHCP{}
	m.New(Resources{Pools: []*v1beta1.IPAddressPool{p}})
	p = p.DeepCopy()
	p.Spec.DHCP.Hostname = "not valid"
	p.Status.Leases = []v1beta1.PoolLease{{MAC: "02:00:00:00:00:01", Address: "192.0.2.50"}}
	cfg, _ := m.New(Resources{Pools: []*v1beta1.IPAddressPool{p}})
	inForce, _ := cfg.Pool("lan")
	for subnet, want := range map[string]bool{"192.0.2.0/24": true, "172.17.0.0/16": false} {
		if got := cfg.Overlaps(inForce, netip.MustParsePrefix(subnet)); got != want {
			t.Errorf("the pool has addresses in %s: %v, want %v", subnet, got, want)
		}
	}
}
