package histories

import (
	"bytes"
	"fmt"
	"net/netip"
	"os/exec"
	"time"

	"heraldlb.io/herald/e2etest/histories/plan"
)

const (
	// glance is how long frames are counted after each event.
	glance = 2 * time.Second
	// round is longer than the interval in which speakers try the addresses, which causes bursts.
	round = 11 * time.Second
	// louder is how many times as many frames as before the history an idle cluster may send. Speakers ask for members that are
	// gone, and the ends of broken connections repeat their packets.
	louder = 2
	// burst is how many frames per second it may send in addition. Speakers try addresses more often after a change, and one
	// attempt from three nodes to six addresses takes about as many.
	burst = 400
)

// frameRate returns how many frames enter the switches per second, while the clients send nothing.
//
// Resets count only with the steering container. Without it, as with any load balancer, kube-proxy does not translate the reset of
// a connection that the node does not know. It then circulates between the node and the router until its TTL ends.
func (p *player) frameRate(state plan.State, d time.Duration) float64 {
	count := func() uint64 {
		all, resets := p.switches.frames()
		if state.Container {
			return all
		}
		return all - resets
	}
	before, began := count(), time.Now()
	time.Sleep(d)
	return (float64(count()) - float64(before)) / time.Since(began).Seconds()
}

// judgeQuiet finds packets that circulate or multiply. It counts frames for some time, and for a whole round if they are many.
func (p *player) judgeQuiet(state plan.State, d time.Duration) {
	if p.hasFound(noisy) {
		return
	}
	rate, limit := p.frameRate(state, d), louder*p.quiet+burst
	if rate > limit && d < round {
		rate = p.frameRate(state, round)
	}
	switch {
	case rate <= limit:
	case state.Has(plan.FlushRuleset) && !state.Container: // the node sends packets for Services back to the router
		p.excuse(plan.UnnoticedFlush, netip.IPv4Unspecified(), 0) // the switches do not count frames by address
	default:
		p.report(violation{symptom: noisy, details: fmt.Sprintf("%.0f frames per second, and %.0f before the history", rate, p.quiet)})
	}
}

// judgeNeighbors does on each node what other users of nftables do. An administrator saves the firewall with nft list ruleset,
// and the node loads that file when it boots.
func (p *player) judgeNeighbors(state plan.State) {
	for _, node := range p.Nodes {
		if state.Off(node) || p.hasFound(notListed, notLoaded) {
			continue
		}
		saved, err := p.outputOn(node, "nft", "list", "ruleset")
		if err != nil {
			p.report(violation{symptom: notListed, details: fmt.Sprintf("on %s: %v", node, err)})
			continue
		}
		boot := exec.CommandContext(p.Context(), "unshare", "--net", "sh", "-ec", "ip link add eth0 type veth peer name mgmt0; nft -f -")
		boot.Stdin = bytes.NewReader(saved)
		if _, err := output(boot); err != nil {
			p.report(violation{symptom: notLoaded, details: fmt.Sprintf("the rules of %s, in a new namespace: %v", node, err)})
		}
	}
}
