package cli

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/service"
)

// testers are the nodes n1 and n2. They answer a request until it expires. Each Service is named after its address.
type testers struct {
	addrs  []netip.Addr
	each   time.Duration // that an address takes
	broken netip.Addr
	frozen string // a node that does not answer

	request owner.Move
	began   time.Time
}

func newTesters(n int, each time.Duration) *testers {
	c := &testers{each: each}
	for addr := netip.MustParseAddr("10.0.0.1"); len(c.addrs) < n; addr = addr.Next() {
		c.addrs = append(c.addrs, addr)
	}
	return c
}

func (c *testers) read(context.Context) (*report.Snapshot, error) {
	s := &report.Snapshot{}
	for _, addr := range c.addrs {
		svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: addr.String()}}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: addr.String()}}
		svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue,
			Message: service.Holds + addr.String() + " from pool lan"}}
		s.Services = append(s.Services, svc)
	}
	for _, node := range []string{"n1", "n2"} {
		speaker := v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: node}}
		speaker.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}}
		s.Speakers = append(s.Speakers, speaker)
		if node != c.frozen && time.Now().Before(c.request.Until) {
			slice := v1beta1.AnnouncementSlice{NodeName: node, Attempts: c.attempts()}
			s.AnnouncementSlices = append(s.AnnouncementSlices, slice)
		}
	}
	return s, nil
}

func (c *testers) attempts() (out []v1beta1.Attempt) {
	for _, addr := range c.request.Addrs[:min(len(c.request.Addrs), int(time.Since(c.began)/c.each))] {
		a := v1beta1.Attempt{Namespace: "web", Name: addr.String(), Address: addr.String(), Port: 80,
			Subnet: "10.0.0.0/8",
			Result: v1beta1.ResultReached, Request: c.request.Until.UTC().Format(time.RFC3339)}
		if addr == c.broken {
			a.Result = v1beta1.ResultNoAnswer
		}
		out = append(out, a)
	}
	return out
}

// test returns the lines that heraldctl test prints, with single spaces, and those about its progress.
func (c *testers) test(t *testing.T, timeout time.Duration) (lines, progress []string) {
	var out, errs strings.Builder
	run := testRun{read: c.read, now: time.Now, progress: &errs, timeout: timeout}
	run.request = func(_ context.Context, m owner.Move) error {
		if time.Until(m.Until) > owner.LongestMove {
			t.Errorf("speakers ignore a request that ends in %s", time.Until(m.Until))
		}
		c.request, c.began = m, time.Now()
		return nil
	}
	results, err := run.try(t.Context(), c.addrs)
	if err != nil {
		t.Fatal(err)
	}
	printTrials(&app{}, &out, results, true)
	for line := range strings.Lines(out.String()) {
		if line[0] != '\n' && !strings.Contains(line, "RESULT") && !strings.Contains(line, "-o wide") {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
	}
	return lines, strings.Split(strings.TrimSpace(errs.String()), "\n")
}

func TestManyAddressesAreTested(t *testing.T) {
	long.Computes(t)
	const reached = "reached: answers clients in 10.0.0.0/8"
	const late = "no result in time: see heraldctl speakers"
	for _, c := range []struct {
		name          string
		addresses     int
		each, timeout time.Duration
		frozen        string
		want          []string
	}{
		{name: "more than a request holds, for longer than it lasts", addresses: 2*testBatch + 1, each: time.Second,
			want: []string{fmt.Sprint(2*testBatch, " n1,n2 "+reached)}},
		{name: "a timeout shows what has arrived", addresses: 300, each: time.Second, timeout: 10250 * time.Millisecond,
			want: []string{"290 n1,n2 " + late, "9 n1,n2 " + reached}},
		{name: "a timeout can be longer than the usual patience", addresses: 2, each: time.Minute, timeout: maxMove,
			want: []string{"1 n1,n2 " + reached}},
		{name: "a node that does not answer hides no failure", addresses: 300, each: time.Second / 10, frozen: "n2",
			want: []string{"299 n2 " + late}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, from, began := newTesters(c.addresses, c.each), "n1,n2", time.Now()
				if nodes.broken, nodes.frozen = nodes.addrs[1], c.frozen; c.frozen != "" {
					from = "n1"
				}
				got, progress := nodes.test(t, c.timeout)
				failure := from + " does not answer (checked in 10.0.0.0/8)"
				want := append([]string{"web/10.0.0.2 10.0.0.2:80 " + failure, "1 " + failure}, c.want...)
				if !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
				lines := 1 + int(time.Since(began)/progressEvery)
				if c.addresses > manyAddresses && len(progress) != lines {
					t.Errorf("the progress is %q, want %d lines", progress, lines)
				}
			})
		})
	}
}
