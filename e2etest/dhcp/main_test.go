// Package dhcp tests pools with DHCP against real servers. Each test has a light lab of its own. They need root and
// `make build`.
package dhcp

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

var kea = flag.Bool("kea", false, "run Kea instead of dnsmasq")

func TestMain(m *testing.M) { install.OwnMain(m) }

// office is a lab with Herald, the test application, a pool with DHCP, and a server that does not run yet.
type office struct {
	*install.Suite
	t      *testing.T
	server *server.Server
}

// newOffice starts an office. dhcp is the pool's spec.dhcp.
func newOffice(t *testing.T, dhcp string, c server.Config) *office {
	t.Parallel()
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	// Gossip has a network of its own, on which nobody must ask for a lease.
	options := lab.Options{Light: true, Management: true, Out: t.Output()}
	o := &office{Suite: install.Own(t, root, "dhcp", options), t: t}
	c.Kea = *kea
	o.server = server.New(o.Lab, t.TempDir(), c)
	t.Cleanup(func() {
		if o.server.Stop(); t.Failed() {
			o.logAll()
		}
	})
	o.check(install.Herald(t.Context(), o.Lab, o.Kube, root, "HERALD_FAILURE_DETECTION=default")) // labs share the machine
	o.check(o.App(t.Context()))
	o.apply("IPAddressPool", "lan", "{dhcp: "+dhcp+"}")
	o.apply("L2Advertisement", "lan", "{distribution: AllNodes}")
	return o
}

func (o *office) logAll() {
	log := o.server.Log()
	o.t.Logf("the server's log:\n%s", log[max(0, len(log)-6000):])
	for _, args := range []string{
		"get ipaddresspools -o jsonpath={.items[*].status}",
		"get speakers -o jsonpath={.items[*].status.leases}",
		"logs --namespace herald-system --selector app.kubernetes.io/name=herald --tail=30 --prefix --ignore-errors",
	} {
		o.LogKubectl(o.t, strings.Fields(args)...)
	}
}

func (o *office) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *office) apply(kind, name, spec string) {
	o.t.Helper()
	const format = "apiVersion: heraldlb.io/v1beta1\nkind: %s\nmetadata: {name: %s}\nspec: %s\n"
	o.check(o.Lab.Apply(o.t.Context(), fmt.Appendf(nil, format, kind, name, spec)))
}

// onRouter runs a command on the router, and returns its output.
func (o *office) onRouter(name string, args ...string) string {
	o.t.Helper()
	out, err := o.Lab.Command(o.t.Context(), lab.Router, name, args...).CombinedOutput()
	if err != nil {
		o.t.Fatalf("%s: %v: %s", name, err, out)
	}
	return string(out)
}

// manifestOf returns a Service with an IPv4 address for the test application.
func manifestOf(name string) []byte {
	return app.Service{
		Name: name, Selects: "testapp", Type: "LoadBalancer",
		IPFamilyPolicy: "SingleStack", IPFamilies: []string{"IPv4"}, ExternalTrafficPolicy: "Local",
	}.Manifest()
}

// create creates Services at once.
func (o *office) create(names ...string) {
	o.t.Helper()
	var all []byte
	for _, name := range names {
		all = append(all, manifestOf(name)...)
	}
	o.check(o.Lab.Apply(o.t.Context(), all))
}

// shown is what a Service shows of its lease.
type shown struct {
	addr            netip.Addr
	mac             string
	reason, message string
}

var macAddress = regexp.MustCompile(`([0-9a-f]{2}:){5}[0-9a-f]{2}`)

func shownBy(svc *corev1.Service) (s shown) {
	for _, in := range svc.Status.LoadBalancer.Ingress {
		s.addr = netip.MustParseAddr(in.IP)
	}
	if c := meta.FindStatusCondition(svc.Status.Conditions, "heraldlb.io/Leased"); c != nil {
		s.mac, s.reason, s.message = macAddress.FindString(c.Message), c.Reason, c.Message
	}
	return s
}

// await waits until the condition Leased of a Service has a reason, and its message contains a part.
func (o *office) await(name string, d time.Duration, reason, part string) (s shown) {
	o.t.Helper()
	wait.Within(o.t, d, func(ctx context.Context) error {
		svc, err := o.Kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if s = shownBy(svc); s.reason != reason || !strings.Contains(s.message, part) {
			return fmt.Errorf("Service %s shows %+v, want the reason %s and %q", name, s, reason, part)
		}
		return nil
	})
	return s
}

// answers waits until the client reaches the test application at an address.
func (o *office) answers(addr netip.Addr) {
	o.t.Helper()
	wait.Within(o.t, 30*time.Second, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := probe.Once(ctx, o.Lab.Dialer(lab.Client), "tcp", netip.AddrPortFrom(addr, 80).String(), probe.HTTP)
		return err
	})
}

// owner waits until exactly one host answers for an address, and returns it.
func (o *office) owner(addr netip.Addr) (host string) {
	o.t.Helper()
	wait.Within(o.t, 30*time.Second, func(ctx context.Context) error {
		hosts, err := o.Lab.Responders(ctx, addr, 5)
		if err == nil && len(hosts) != 1 {
			err = fmt.Errorf("hosts that answer for %v: %v, want one", addr, hosts)
		}
		for host = range hosts {
		}
		return err
	})
	return host
}

// statusSays waits until the output of heraldctl status contains all parts.
func (o *office) statusSays(parts ...string) {
	o.t.Helper()
	wait.Within(o.t, 30*time.Second, func(ctx context.Context) error {
		heraldctl := filepath.Join(o.Root, "bin", "heraldctl")
		cmd := o.Lab.Command(ctx, lab.CP, heraldctl, "--kubeconfig", o.Lab.Kubeconfig(), "status")
		out, _ := cmd.CombinedOutput() // problems have an exit code
		for _, part := range parts {
			if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), part) {
				return fmt.Errorf("heraldctl status does not say %q:\n%s", part, out)
			}
		}
		return nil
	})
}
