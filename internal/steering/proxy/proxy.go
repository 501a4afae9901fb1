// Package proxy finds out whether the kernel has the rules of kube-proxy. It only reads them, and needs CAP_NET_ADMIN.
package proxy

import (
	"errors"
	"net"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

var errNoProxy = steering.Fault{
	Reason:  v1beta1.ReasonNoKubeProxy,
	Message: "the packet filter has no rules of kube-proxy: if eBPF replaces it, as with Cilium or Calico, packets do not get that far",
}

// rewriteInterval is the maximum time between two complete writes of kube-proxy's rules. Rules that are missing for
// longer were removed on purpose.
const rewriteInterval = time.Hour + time.Minute

// Rules checks whether the kernel has the rules of kube-proxy. It is not safe for concurrent use.
type Rules struct {
	Look func() error // Find, except in tests

	seen   time.Time // when the rules were last found
	looked time.Time
	err    error // the last result of Look
}

// Check returns why the node does not forward Services' traffic to pods, or nil. It may notice that after a minute.
func (p *Rules) Check(now time.Time) error {
	if now.Sub(p.seen) <= time.Minute {
		return nil
	}
	return p.look(now)
}

// Flushed reports whether the rules have been removed, for example by the reload of a firewall. Traffic for Services
// then reaches no pod. kube-proxy still reports that it is healthy, because it writes only what has changed.
func (p *Rules) Flushed(now time.Time) bool {
	return errors.Is(p.look(now), errNoProxy) && now.Sub(p.seen) < rewriteInterval
}

// look calls Look at most once per second, because Look may read thousands of rules.
func (p *Rules) look(now time.Time) error {
	if now.Sub(p.looked) >= time.Second {
		p.looked, p.err = now, p.Look()
		if p.err == nil {
			p.seen = now
		}
	}
	return p.err
}

// Find returns an error if the packet filter does not forward Services' traffic to pods.
func Find() error {
	for _, family := range []ruleset.Family{ruleset.IPv4, ruleset.IPv6} {
		if has, err := netfilter.HasTable(ruleset.Table{Family: family, Name: "kube-proxy"}); has || err != nil {
			return err
		}
		// Mode iptables, with nftables.
		if has, err := netfilter.HasChain(ruleset.Table{Family: family, Name: "nat"}, "KUBE-SERVICES"); has || err != nil {
			return err
		}
	}
	if _, err := net.InterfaceByName("kube-ipvs0"); err == nil {
		return nil
	}
	for _, l := range legacies { // mode iptables, with iptables-legacy
		if has, err := l.has("nat", "KUBE-SERVICES"); has || err != nil {
			return err
		}
	}
	return errNoProxy
}
