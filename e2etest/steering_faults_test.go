package e2etest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/probe"
	herald "heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/steering"
)

// reportLimit is the maximum time until a Speaker names a fault of steering.
const reportLimit = 15 * time.Second

// steeredLab is a light lab with two networks, on which all nodes serve one address. n1 owns it.
type steeredLab struct {
	*install.Suite
	objects *herald.Client
	addr    netip.Addr
}

const steeredManifest = "herald-with-return-path.yaml"

func newSteeredLab(t *testing.T) steeredLab {
	return steeredLabWith(t, manifest(t, steeredManifest), nil)
}

// steeredLabWith installs a manifest, whose images can have other programs than those of this checkout.
func steeredLabWith(t *testing.T, installed []byte, programs map[string]string) steeredLab {
	l := steeredLab{Suite: install.Own(t, root, "e2e-faults", lab.Options{Light: true, Gateway: true, Nodes: 3, Programs: programs})}
	l.addr = netip.MustParseAddr("192.0.2.200")
	config, err := l.Lab.RESTConfig()
	if err == nil {
		l.objects, err = herald.NewClient(config, testUserAgent)
	}
	svc := app.Service{Name: "steered", Selects: "testapp", Type: "LoadBalancer", ExternalTrafficPolicy: string(local),
		Annotations: map[string]string{"heraldlb.io/address-pool": "steered"}}
	advertisement := l2Advertisement("steered", preferNode("n1")+", rebalance: OnPreference, distribution: AllNodes")
	err = errors.Join(err,
		install.Manifest(t.Context(), l.Lab, l.Kube, installed),
		l.Lab.Apply(t.Context(), append(poolManifest("steered", `addresses: [192.0.2.200/32, "2001:db8:1::200/128"]`), advertisement...)),
		l.App(t.Context()),
		l.Lab.Apply(t.Context(), svc.Manifest()))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// run runs a script on a host, and returns its output.
func (l steeredLab) run(t *testing.T, host, script, input string) string {
	t.Helper()
	cmd := l.Lab.Command(t.Context(), host, "sh", "-ec", script)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s on %s: %v: %s", script, host, err, out)
	}
	return string(out)
}

// waitForServers waits until all new connections of a client behind a router work, and exactly these nodes serve them.
func (l steeredLab) waitForServers(t *testing.T, d time.Duration, nodes ...string) {
	t.Helper()
	within(t, d, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		h, err := probe.Hold(ctx, probe.HoldConfig{Dial: l.Lab.Dialer(lab.Remote), Address: hostPort(l.addr, app.EchoPort), Count: 40})
		if err != nil {
			return err
		}
		serving := map[string]bool{}
		for _, c := range h.Stop().Connections {
			serving[c.Node] = true
		}
		if got := slices.Sorted(maps.Keys(serving)); !slices.Equal(got, nodes) {
			return fmt.Errorf("%v serve new connections, want %v", got, nodes)
		}
		return nil
	})
}

// waitForCondition waits until the Speaker of a node has a condition with a reason.
func (l steeredLab) waitForCondition(t *testing.T, d time.Duration, node, condition, reason string) {
	t.Helper()
	began := time.Now()
	within(t, d, func(ctx context.Context) error { return l.hasCondition(ctx, node, condition, reason) })
	t.Logf("%s reports %s %s after %v", node, condition, reason, time.Since(began).Round(100*time.Millisecond))
}

func (l steeredLab) hasCondition(ctx context.Context, node, condition, reason string) error {
	sp, err := speaker(ctx, l.objects, node)
	if c := meta.FindStatusCondition(sp.Status.Conditions, condition); err == nil && (c == nil || c.Reason != reason) {
		err = fmt.Errorf("the condition %s of %s is %+v, want the reason %s", condition, node, c, reason)
	}
	return err
}

// waitForSteering waits until all Speakers report that steering and the return path are active.
func (l steeredLab) waitForSteering(t *testing.T) {
	t.Helper()
	within(t, reportLimit, func(ctx context.Context) error {
		for _, node := range l.Lab.Nodes() {
			sp, err := speaker(ctx, l.objects, node)
			if err != nil {
				return err
			}
			f := sp.Status.Features
			if f == nil || f.Steering.State != v1beta1.FeatureActive || f.ReturnPath.State != v1beta1.FeatureActive {
				return fmt.Errorf("the features of %s are %+v", node, f)
			}
		}
		return nil
	})
}

// waitForReachable waits until the condition Reachable of the Service has a status.
func (l steeredLab) waitForReachable(t *testing.T, status metav1.ConditionStatus) {
	t.Helper()
	within(t, time.Minute, func(ctx context.Context) error {
		svc, err := l.Kube.CoreV1().Services("default").Get(ctx, "steered", metav1.GetOptions{})
		if err == nil && !meta.IsStatusConditionPresentAndEqual(svc.Status.Conditions, "heraldlb.io/Reachable", status) {
			err = fmt.Errorf("the conditions are %+v, want Reachable=%s", svc.Status.Conditions, status)
		}
		return err
	})
}

// skipWrites makes the tables of steering on a node behave as if its kernel skipped some writes, until the node reports that. The
// container can write the tables again at any time, so once is not enough.
func (l steeredLab) skipWrites(t *testing.T, node string, writes *regexp.Regexp) {
	t.Helper()
	within(t, reportLimit, func(ctx context.Context) error {
		listing := l.run(t, node, "for family in netdev ip ip6; do nft --handle list table $family herald; done", "")
		replace := l.Lab.Command(ctx, node, "nft", "-f", "-")
		replace.Stdin = strings.NewReader(nettest.Skipping(listing, writes, true))
		if out, err := replace.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return l.hasCondition(ctx, node, v1beta1.SpeakerNotSteering, v1beta1.ReasonKernelSkipsWrites)
	})
}

// One fault follows the other. After each, the Speaker names it, and the nodes without it serve all clients.
func TestSteeringStepsBack(t *testing.T) {
	belongsTo(t, timersPart)
	t.Parallel()
	if !*light {
		t.Skip("makes a light lab of its own: run it with -light")
	}
	l := newSteeredLab(t)
	step := func(name string, run func(t *testing.T)) {
		mended := func(t *testing.T) {
			run(t)
			l.waitForServers(t, time.Minute, "n1", "n2", "n3")
			l.waitForSteering(t)
		}
		if !t.Run(name, mended) {
			t.FailNow()
		}
	}
	step("all is well", func(t *testing.T) { l.waitForReachable(t, metav1.ConditionTrue) })
	step("a serving node drops connections that the owner would serve", func(t *testing.T) {
		l.run(t, "n3", "nft -f -", `table ip deaf { chain in { type filter hook prerouting priority -300;
			ip daddr 192.0.2.200 tcp dport 80 drop; }; }`)
		l.waitForReachable(t, metav1.ConditionFalse)
		l.run(t, "n3", "nft delete table ip deaf", "")
	})
	for name, writes := range map[string]*regexp.Regexp{"the TTL": nettest.TTLWrites, "MAC addresses": nettest.MACWrites} {
		step("a kernel does not write "+name, func(t *testing.T) {
			l.skipWrites(t, "n2", writes)
			l.waitForServers(t, reportLimit, "n1", "n3")
			l.run(t, "n2", "nft delete table netdev herald", "") // the container writes all tables again
		})
	}
	step("the switch binds addresses to the owner's port", func(t *testing.T) {
		l.run(t, lab.Switch, "nft -f -", `table bridge ports { chain sources { type filter hook prerouting priority 0;
			iifname n1 ip saddr != { 192.0.2.11, 192.0.2.200, 10.244.0.0/16 } drop; }; }`)
		l.waitForCondition(t, reportLimit+steering.Patience, "n1", v1beta1.SpeakerNotSteering, v1beta1.ReasonSourceFiltered)
		l.waitForServers(t, reportLimit, "n1")
		l.run(t, lab.Switch, "nft delete table bridge ports", "")
	})
	step("a node that owns nothing loses its default route", func(t *testing.T) {
		route := l.run(t, "n3", "ip route show default; ip route delete default", "")
		l.waitForCondition(t, reportLimit, "n3", v1beta1.SpeakerNoReturnRoute, "NoDefaultRoute")
		l.waitForServers(t, reportLimit, "n1", "n2")
		l.run(t, "n3", "ip route add "+route, "")
	})
	step("the owner's container hangs", func(t *testing.T) {
		if err := l.Lab.Freeze(t.Context(), "n1/steering"); err != nil {
			t.Fatal(err)
		}
		l.waitForCondition(t, reportLimit, "n1", v1beta1.SpeakerNotSteering, v1beta1.ReasonContainerNotAnswering)
		l.waitForServers(t, 45*time.Second, "n2", "n3") // before its rules expire
		if err := l.Lab.Thaw(t.Context(), "n1/steering"); err != nil {
			t.Fatal(err)
		}
	})
	l.waitForReachable(t, metav1.ConditionTrue)
}
