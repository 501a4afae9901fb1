package histories

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/service"
)

// reportsFollow limits the time until Herald's reports are true. Speakers try each address every 10 s and need 5 s for a
// verdict, and another controller may have to take the lead first.
const reportsFollow = 35 * time.Second

// judgeTruth finds reports that disagree with what the clients see. Without the API server, there are none to read.
func (p *player) judgeTruth(state plan.State) {
	if state.Frozen(plan.APIServer) || p.hasFound(falseAlarm, unreported) {
		return
	}
	limit, cancel := context.WithTimeout(p.Context(), reportsFollow)
	defer cancel()
	err := wait.Until(limit, func() error {
		ctx, cancel := context.WithTimeout(p.Context(), time.Minute) // the limit does not interrupt the last comparison
		defer cancel()
		return p.compareReports(ctx, state)
	})
	var v violation
	if errors.As(err, &v) {
		p.report(v)
		return
	}
	p.check(err)
}

// compareReports returns a violation if heraldctl status, heraldctl doctor or the condition Reachable of a Service disagrees with
// the clients.
func (p *player) compareReports(ctx context.Context, state plan.State) error {
	p.clients.forgetNeighbors(state)
	failed := p.clients.try(ctx)
	var status report.Status
	if err := p.readJSON(ctx, "status", &status); err != nil {
		return err
	}
	for _, s := range p.services {
		if err := p.compare(s, claimOfStatus(status, s), failed); err != nil {
			return err
		}
		if err := p.compareCondition(ctx, state, s, failed); err != nil {
			return err
		}
	}
	return p.compareDoctor(ctx, state, status, len(failed) > 0)
}

func (p *player) compareCondition(ctx context.Context, state plan.State, s loadBalancer, failed failures) error {
	svc, err := p.kube.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, s.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	c := claimOfCondition(svc)
	if isUnknown := !c.fine && !c.alarm; isUnknown && state.Running(plan.Speaker, p.Nodes) == 1 {
		p.excuse(plan.LoneSpeaker, s.addrs[0], 0)
		return nil
	}
	err = p.compare(s, c, failed)
	if limits := state.OldConditions(p.Cluster); err != nil && len(limits) > 0 {
		p.excuse(limits[0], s.addrs[0], 0)
		return nil
	}
	return err
}

// claim is what one of Herald's reports says of a Service. If it does not know, it is neither fine nor an alarm.
type claim struct {
	fine, alarm bool
	text        string
}

func claimOfStatus(status report.Status, s loadBalancer) claim {
	text := fmt.Sprintf("heraldctl status says %q", status.Verdict.Text)
	for _, c := range status.Causes {
		if c.Services > 0 && slices.Contains(c.Affected, "default/"+s.Name) {
			return claim{alarm: true, text: fmt.Sprintf("%s, %s: %s", text, c.Reason, c.Message)}
		}
	}
	return claim{fine: true, text: text}
}

func claimOfCondition(svc *corev1.Service) claim {
	c := meta.FindStatusCondition(svc.Status.Conditions, service.ConditionReachable)
	if c == nil {
		return claim{text: "it has no condition Reachable"}
	}
	text := fmt.Sprintf("its condition Reachable is %s, %s: %s", c.Status, c.Reason, c.Message)
	return claim{fine: c.Status == metav1.ConditionTrue, alarm: c.Status == metav1.ConditionFalse, text: text}
}

// compare returns a violation if a claim about a Service is false. Herald need not know of addresses that it cannot try.
func (p *player) compare(s loadBalancer, c claim, failed failures) error {
	if failed.of(s.addrs) == nil && !c.fine && (c.alarm || !p.excuseUnknown(s)) {
		details := fmt.Sprintf("all clients reach %s, but %s", s.Name, c.text)
		return violation{symptom: falseAlarm, service: s.Service, details: details}
	}
	for _, addr := range s.addrs {
		switch err := failed[addr]; {
		case err == nil || !c.fine:
		case p.lacksSession(addr):
			p.excuse(plan.NoRouter, addr, 0)
		default:
			details := fmt.Sprintf("%s: %v, but %s", s.Name, err, c.text)
			return violation{symptom: unreported, service: s.Service, details: details}
		}
	}
	return nil
}

// lacksSession reports whether only BGP announces an address, by a session of the other family. The lab's sessions use IPv4.
func (p *player) lacksSession(addr netip.Addr) bool { return p.BGP && addr.Is6() }

// excuseUnknown reports whether Herald has an excuse not to know if a Service is reachable.
func (p *player) excuseUnknown(s loadBalancer) bool {
	for _, addr := range s.addrs {
		switch {
		case p.lacksSession(addr) || len(p.SecondRack) > 0: // the peer of a second rack is in the subnet of the first
			p.excuse(plan.NoRouter, addr, 0)
			return true
		case p.BGP && s.AllNodes && s.Affinity:
			p.excuse(plan.ChecksReturn, addr, 0)
			return true
		}
	}
	return false
}

// compareDoctor checks that heraldctl doctor prints the verdict of status and that its exit code follows it, and that
// none of its checks fails while the cluster has no fault.
func (p *player) compareDoctor(ctx context.Context, state plan.State, status report.Status, failing bool) error {
	if failing {
		verdict := status.Verdict.Text
		out, err := p.heraldctl(ctx, "doctor")
		if err != nil && !errors.Is(err, errAttention) {
			return err
		}
		if err == nil && status.Services.Unreachable > 0 {
			return violation{symptom: unreported, details: fmt.Sprintf("heraldctl status says %q, but doctor exits with 0", verdict)}
		}
		if headline, _, _ := bytes.Cut(out, []byte("\n")); !bytes.Contains(headline, []byte(verdict)) {
			return violation{symptom: unreported, details: fmt.Sprintf("heraldctl status says %q, but doctor %q", verdict, headline)}
		}
	}
	if failing || state.Disturbed() {
		return nil
	}
	var checks []report.Check
	if err := p.readJSON(ctx, "doctor", &checks); err != nil {
		return err
	}
	for _, c := range checks {
		if c.Verdict == report.VerdictFailed {
			return violation{symptom: falseAlarm, details: fmt.Sprintf("nothing is broken, but the check %s of heraldctl doctor fails: %+v", c.ID, c.Findings)}
		}
	}
	return nil
}

// readJSON reads the output of a command of heraldctl.
func (c *cluster) readJSON(ctx context.Context, command string, into any) error {
	out, err := c.heraldctl(ctx, command, "--output", "json")
	if err != nil && !errors.Is(err, errAttention) {
		return err
	}
	return json.Unmarshal(out, into)
}
