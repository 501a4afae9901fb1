package nft

import (
	"errors"
	"fmt"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

var bothSubnets = []steering.Subnet{{Interface: "eth0", IPv4: true}, {Interface: "eth0"}}

func (c *cluster) probe(node string) (o steering.Outcome) {
	c.Helper()
	c.in(node, func() (err error) {
		o, err = c.drivers[node].Probe(c.table(node))
		return err
	})
	return o
}

// probesReturn fails the test unless the probes of a node come back.
func (c *cluster) probesReturn(when, node string) {
	c.Helper()
	if got := c.probe(node); !reflect.DeepEqual(got, steering.Outcome{Returned: bothSubnets}) {
		c.Errorf("%s, the probes of %s show %+v", when, node, got)
	}
}

// skipWrites changes the rules of this namespace, so that they behave as on a kernel that skips some writes.
func skipWrites(writes *regexp.Regexp, endsRule bool) error {
	listing, err := exec.Command("nft", "--handle", "list", "ruleset").Output()
	if err != nil {
		return err
	}
	replace := exec.Command("nft", "-f", "-")
	replace.Stdin = strings.NewReader(nettest.Skipping(string(listing), writes, endsRule))
	if out, err := replace.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func TestProbesComeBackFromANeighbor(t *testing.T) {
	for name, tee := range map[string]bool{"with dup": false, "with TEE and without fwd": true} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			for _, d := range c.drivers {
				d.kernel.TEE, d.kernel.NoForward = tee, tee
			}
			c.bridged("n3")
			c.steers("n1", "n2", "n3")
			c.in("n1", func() error { return (&Driver{Table: "herald-api", Lasting: wholeTest}).Apply(c.table("n1")) })
			c.probesReturn("beside the tables of the control plane", "n1")
			c.probesReturn("with a bridge as the first neighbor", "n2")
			for path, packets := range c.passedOn() {
				if packets > 0 {
					t.Errorf("%s: %d probes count as packets of clients", path, packets)
				}
			}
			if err := c.hosts.Cut(t.Context(), "n2"); err != nil {
				t.Fatal(err)
			}
			c.probesReturn("without the first neighbor", "n1")
		})
	}
}

// Calico's policies for hosts do this if they cover all interfaces.
func TestFirewallOnTheLoopbackInterfaceIsFound(t *testing.T) {
	c := newCluster(t)
	c.steers("n1", "n2", "n3")
	for addr, match := range map[string]string{vips[0].String(): "ip daddr", vips[1].String(): "ip6 daddr"} {
		c.nft("n1", "table inet strict { chain output { type filter hook output priority 0; oif lo "+match+" "+addr+" drop; }; }")
		if got := c.probe("n1").Fault; got.Reason != v1beta1.ReasonLoopbackBlocked || !strings.Contains(got.Message, addr) {
			t.Errorf("packets to %s are dropped, and the probes show %+v", addr, got)
		}
		c.nft("n1", "insert rule inet strict output meta l4proto tcp accept") // as docs/security.md says
		c.probesReturn("with an exception for TCP", "n1")
		c.nft("n1", "delete table inet strict")
	}
}

func TestKernelThatSkipsAWriteIsFound(t *testing.T) {
	var cases sync.WaitGroup // each has its own hosts, and waits for probes that are lost
	defer cases.Wait()
	for name, writes := range map[string]*regexp.Regexp{
		"TTL":             nettest.TTLWrites,
		"hop limit":       regexp.MustCompile(`ip6 hoplimit set \d+`),
		"source MAC":      regexp.MustCompile(`@ll,48,48 set \S+`),
		"destination MAC": regexp.MustCompile(`@ll,0,48 set \S+`),
	} {
		cases.Go(func() {
			for _, endsRule := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, the rule ends there: %t", name, endsRule), func(t *testing.T) {
					c := newCluster(t)
					c.steers()
					c.in("n2", func() error { return skipWrites(writes, endsRule) })
					if got := c.probe("n2").Fault; got.Reason != v1beta1.ReasonKernelSkipsWrites {
						t.Errorf("the probes show %+v", got)
					}
					c.probesReturn("with this node as the first neighbor", "n1")
				})
			}
		})
	}
}

// A hypervisor lets each node send from its own address and from those of the pool.
func TestNetworkThatFiltersSourcesIsFound(t *testing.T) {
	c := newCluster(t)
	c.steers()
	c.nft(lab.Switch, `table bridge ports { chain sources { type filter hook prerouting priority 0;
		iifname n2 ip saddr != { 192.0.2.12, 192.0.2.100 } drop; }; }`)
	if got := c.probe("n2"); got.Fault.Exists() || got.Lost == nil || got.Lost.Subnet != bothSubnets[0] {
		t.Errorf("the probes of the filtered node show %+v", got)
	}
	c.probesReturn("with the filtered node as the first neighbor", "n1")
}

func TestNodeThatWithholdsPassesOnOnlyProbes(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	c.steers("n1", "n2", "n3")
	old := c.connect(12)
	for _, n := range c.nodes {
		c.in(n, func() error {
			d := c.drivers[n]
			steered := d.Inherits()
			err := d.Apply(c.table(n).Withhold())
			if !steered || d.Inherits() {
				t.Errorf("the next container on %s would steer at once: %t before, %t now", n, steered, d.Inherits())
			}
			return err
		})
	}
	c.probesReturn("when all nodes withhold", "n1")
	if got := spread(c.connect(12)); got["n2"] != 12 {
		t.Errorf("new connections are served by %v, want the owner", got)
	}
	for _, one := range old {
		err := one.exchange()
		if isReset := err != nil && strings.Contains(err.Error(), "reset"); isReset == (one.node == "n2") {
			t.Errorf("a connection of %s: %v", one.node, err)
		}
	}
}

func TestMissingKernelOptionIsNamed(t *testing.T) {
	nettest.NewHost(t).In(func() error {
		refused := errors.New("refused")
		all := append(rules.SteeringRequirements(rules.Kernel{}), rules.ReturnRequirements()...)
		all = append(all, rules.EgressRequirement())
		if got := explain(refused, all); got != refused {
			t.Errorf("this kernel has all options, but: %v", got)
		}
		// No kernel has this hook in this family, as one before Linux 5.16 has no egress hook.
		chain := ruleset.Chain{Name: "trial", Hook: ruleset.Hook{Type: ruleset.NAT, At: ruleset.Egress, Device: ruleset.Loopback}}
		trial := ruleset.Table{Family: ruleset.Netdev, Name: "try", Chains: []ruleset.Chain{chain}}
		for module, message := range map[string]string{
			"":       "the kernel lacks the option FUTURE",
			"future": "the kernel module future is not loaded (option FUTURE)",
		} {
			missing := rules.Requirement{Option: "FUTURE", Module: module, Trial: trial}
			want := steering.Fault{Reason: v1beta1.ReasonKernelOptionMissing, Message: message}
			if got := explain(refused, append(all, missing)); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		return nil
	})
}
