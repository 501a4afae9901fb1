package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

const threeKinds = `---
{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: listed}, spec: {addresses: [192.0.2.100/30]}}
---
{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: leased}, spec: {dhcp: {}}}
---
{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: nodes}, spec: {nodes: {ports: ["7000", "9443"]}}}
---
{apiVersion: heraldlb.io/v1beta1, kind: L2Advertisement, metadata: {name: all}, spec: {}}
`

// kindService is a Service that leads to the echo port of the test application.
type kindService struct {
	name, pools string
	port        int
}

func (k kindService) manifest() []byte {
	return fmt.Appendf(nil, `---
{apiVersion: v1, kind: Service, metadata: {name: %s, labels: {test: kept}, annotations: {heraldlb.io/address-pool: %q}},
 spec: {type: LoadBalancer, selector: {app: testapp}, ports: [{port: %d, targetPort: %d}]}}`, k.name, k.pools, k.port, app.EchoPort)
}

func TestNoAddressOrLeaseChangesBetweenBuilds(t *testing.T) {
	first := slices.IndexFunc(parts.EarlierBuilds, func(commit string) bool { return strings.HasPrefix(commit, "ae753f7f") })
	for _, commit := range parts.EarlierBuilds[first:] { // those with all kinds of pool
		t.Run(commit[:7], func(t *testing.T) { allKindsStay(t, commit) })
	}
}

func allKindsStay(t *testing.T, commit string) {
	earlier := build(t, commit).Manifest
	without(t)
	dhcp := server.New(cluster, t.TempDir(), server.Config{Renewal: 10 * time.Second})
	t.Cleanup(func() {
		s := begin(t)
		s.kubectl("delete", "--wait", "service", "--selector", "test=kept")
		s.kubectl("delete", "--ignore-not-found", "-f", defaultManifest())
		dhcp.Stop()
		without(t)
	})
	if err := dhcp.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := begin(t)
	s.kubectl("apply", "--server-side", "-f", earlier)
	s.running(parts.ImageTag)
	s.apply([]byte(threeKinds))
	services := []kindService{
		{"listed", "listed", 7000}, {"leased", "leased", 7000}, {"two", "leased,listed", 7000},
		{"on-nodes", "nodes", 7000},
	}
	if !strings.HasPrefix(commit, "a8fbc14e") { // which refuses this
		services = append(services, kindService{"port-of-k0s", "nodes", 9443})
	}
	for _, svc := range services {
		s.apply(svc.manifest())
	}
	had := s.announced("")
	held := map[string]*probe.Holder{}
	for _, svc := range services {
		held[svc.name] = s.holdAt("client", fmt.Sprint(strings.Fields(had[svc.name])[0], ":", svc.port))
	}
	leases := s.leases(dhcp)
	change := func(step, manifest, tag string, want map[string]string) {
		s.change(step, manifest, tag, want)
		if now := s.leases(dhcp); now != leases {
			t.Fatalf("after the %s the leases are %s, and were %s", step, now, leases)
		}
	}
	change("upgrade", defaultManifest(), "dev", had)
	change("way back", earlier, parts.ImageTag, had)
	change("second upgrade", defaultManifest(), "dev", had)

	s.apply(kindService{"on-nodes", "nodes,listed", 7000}.manifest())
	had = s.announced("192.0.2.102")
	unread := maps.Clone(had)
	if strings.HasPrefix(commit, "ae753f7f") { // it takes these addresses of nodes for those of a stranger, and leaves them
		unread["on-nodes"] = strings.Replace(had["on-nodes"], " Allocated", "", 1)
	}
	change("way back with two kinds in one Service", earlier, parts.ImageTag, unread)
	change("third upgrade", defaultManifest(), "dev", had)
	for name, h := range held {
		s.unbroken(name, h)
	}
}

// announced returns the result of standing as soon as all Services are announced, and one of them has an address.
func (s *transcript) announced(address string) (all map[string]string) {
	s.t.Helper()
	wait.Within(s.t, patience, func(ctx context.Context) (err error) {
		all, err = standing(ctx)
		if text := fmt.Sprint(all); strings.Count(text, "Allocated Announced") < len(all) || !strings.Contains(text, address) {
			return fmt.Errorf("the Services are %s", text)
		}
		return err
	})
	s.say("the Services are %v", all)
	return all
}

// leases returns the two leases of the pool, as soon as the DHCP server has the same ones.
func (s *transcript) leases(dhcp *server.Server) (all string) {
	s.t.Helper()
	wait.Within(s.t, patience, func(ctx context.Context) error {
		const fields = `jsonpath={range .status.leases[*]}{.mac} {.address} {.hostname}{.unusedSince};{end}`
		out, err := cluster.Kubectl(ctx, "get", "ipaddresspool", "leased", "--output", fields)
		all = string(out)
		common := 0
		for mac, l := range dhcp.Leases() {
			common += strings.Count(all, fmt.Sprint(mac, " ", l.Addr, " "))
		}
		if err == nil && common != 2 {
			return fmt.Errorf("the pool has the leases %s, and the server %v", all, dhcp.Leases())
		}
		return err
	})
	return all
}
