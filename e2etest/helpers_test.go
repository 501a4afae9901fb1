package e2etest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/wait"
)

// within is wait.Within with more time for large clusters, which are slow on a single machine.
func within(t *testing.T, d time.Duration, f func(ctx context.Context) error) {
	t.Helper()
	if nodes > manyNodes {
		d *= 5
	}
	wait.Within(t, d, f)
}

// logHerald logs what explains a failure: what the speakers report, and the log of a component, controller or speaker.
func logHerald(t *testing.T, component string) {
	t.Helper()
	for _, args := range [][]string{
		{"get", "speakers", "-o", `jsonpath={range .items[*]}{.metadata.name} {.status.gossip} {.status.unreachable} {.status.sessions}{range .status.conditions[*]} {.type}={.status}{end}{"\n"}{end}`},
		{"logs", "--namespace", install.Namespace, "--selector", "app.kubernetes.io/component=" + component, "--since=1m", "--tail=-1", "--prefix", "--all-containers", "--ignore-errors"},
	} {
		suite.LogKubectl(t, args...)
	}
}

// apply applies a manifest, and deletes its objects at the end of the test.
func apply(t *testing.T, manifest []byte) {
	t.Helper()
	t.Cleanup(func() { remove(t, manifest) })
	if err := cluster.Apply(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
}

// reapply applies another version of a manifest that apply has applied.
func reapply(t *testing.T, manifest []byte) {
	t.Helper()
	if err := cluster.Apply(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
}

// stopAPIServer stops the API server. The function that it returns, or the end of the test, starts it again. The API server
// denies all requests until it has read the roles.
func stopAPIServer(t *testing.T) (start func()) {
	t.Helper()
	end := allowDenials(allGroups)
	if err := cluster.StopAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	start = sync.OnceFunc(func() {
		if err := cluster.StartAPIServer(context.Background()); err != nil {
			t.Error(err)
		}
		end()
	})
	t.Cleanup(start)
	return start
}

// remove deletes the objects in a manifest and waits until they are gone.
func remove(t *testing.T, manifest []byte) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := install.Delete(ctx, cluster, manifest); err != nil {
		t.Error(err)
	}
}

// hostPort returns address:port, with brackets for IPv6.
func hostPort(a netip.Addr, port uint16) string { return netip.AddrPortFrom(a, port).String() }

// get sends an HTTP request to the test application over a new connection, and returns its answer.
func get(ctx context.Context, from string, addr string) (app.Answer, error) {
	client := &http.Client{Transport: &http.Transport{DialContext: cluster.Dialer(from), DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/", nil)
	if err != nil {
		return app.Answer{}, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return app.Answer{}, err
	}
	defer resp.Body.Close()
	var a app.Answer
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return a, err
	}
	return a, json.Unmarshal(body, &a)
}

// scale changes the replicas of a Deployment.
func scale(t *testing.T, namespace, deployment string, replicas int) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas)
	if _, err := kube.AppsV1().Deployments(namespace).Patch(context.Background(), deployment, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
}

// reachable waits until the test application answers a host's request to port 80 of an address.
func reachable(t *testing.T, from string, a netip.Addr) app.Answer {
	t.Helper()
	var answer app.Answer
	within(t, 10*time.Second, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		answer, err = get(ctx, from, hostPort(a, 80))
		return err
	})
	return answer
}

// currentOwner returns the only host that answers for an address. It is an error if several hosts answer, or none.
func currentOwner(ctx context.Context, a netip.Addr) (host string, err error) {
	got, err := cluster.Responders(ctx, a, 5)
	if err == nil && len(got) != 1 {
		err = fmt.Errorf("hosts that answer for %s: %v, want one", a, got)
	}
	if err != nil {
		return "", err
	}
	for host = range got {
	}
	return host, nil
}

// owner waits until exactly one host answers for an address, and returns it.
func owner(t *testing.T, a netip.Addr) (host string) {
	t.Helper()
	within(t, 10*time.Second, func(ctx context.Context) (err error) {
		host, err = currentOwner(ctx, a)
		return err
	})
	return host
}

// owners waits until exactly one host answers for each of the addresses, and returns these hosts.
func owners(t *testing.T, addrs []netip.Addr) []string {
	t.Helper()
	out := make([]string, len(addrs))
	errs := make([]error, len(addrs))
	within(t, 15*time.Second, func(ctx context.Context) error {
		var requests sync.WaitGroup
		for i, a := range addrs {
			if out[i] == "" {
				requests.Go(func() { out[i], errs[i] = currentOwner(ctx, a) })
			}
		}
		requests.Wait()
		for _, err := range errs {
			if err != nil {
				return err
			}
		}
		return nil
	})
	return out
}

// notes returns the messages of an object's events with a reason, the oldest first.
func notes(ctx context.Context, kind, name, reason string) (out []string, err error) {
	list, err := kube.EventsV1().Events("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list.Items, func(x, y eventsv1.Event) int { return x.EventTime.Compare(y.EventTime.Time) })
	for _, e := range list.Items {
		if e.Regarding.Kind == kind && e.Regarding.Name == name && e.Reason == reason {
			out = append(out, e.Note)
		}
	}
	return out, nil
}

// waitForEvent waits until an object has an event with a reason, and returns the message of the oldest one.
func waitForEvent(t *testing.T, kind, name, reason string) string {
	t.Helper()
	var got []string
	within(t, 10*time.Second, func(ctx context.Context) (err error) {
		if got, err = notes(ctx, kind, name, reason); err == nil && len(got) == 0 {
			err = fmt.Errorf("%s %s has no event %s", kind, name, reason)
		}
		return err
	})
	return got[0]
}

// waitForEvents waits until a Service has n events with a reason, and returns their messages, the oldest first. More events
// fail the test. Each address of a Service has its own events.
func waitForEvents(t *testing.T, name, reason string, n int) []string {
	t.Helper()
	var got []string
	within(t, 10*time.Second, func(ctx context.Context) (err error) {
		if got, err = notes(ctx, "Service", name, reason); err == nil && len(got) < n {
			err = fmt.Errorf("service %s has %d events %s, want %d: %q", name, len(got), reason, n, got)
		}
		return err
	})
	if len(got) > n {
		t.Errorf("service %s has %d events %s, want %d: %q", name, len(got), reason, n, got)
	}
	return got
}

// waitForMetrics waits until each of these regular expressions matches a line of a speaker's metrics.
func waitForMetrics(t *testing.T, node string, lines ...string) {
	t.Helper()
	within(t, time.Minute, func(ctx context.Context) error {
		_, metrics, err := fetch(ctx, node, "/metrics")
		if err != nil {
			return err
		}
		for _, line := range lines {
			if !regexp.MustCompile("(?m)^" + line + "$").MatchString(metrics) {
				name := regexp.MustCompile("^[a-z0-9_]+").FindString(line)
				return fmt.Errorf("metrics of %s: %q, want %s", node, regexp.MustCompile("(?m)^"+name+".*$").FindAllString(metrics, -1), line)
			}
		}
		return nil
	})
}

// waitForIncrease waits until a speaker's counter without labels has grown by n.
func waitForIncrease(t *testing.T, node, counter string, n int) {
	t.Helper()
	first := -1
	within(t, time.Minute, func(ctx context.Context) error {
		_, metrics, err := fetch(ctx, node, "/metrics")
		if err != nil {
			return err
		}
		var count int
		_, rest, _ := strings.Cut(metrics, "\n"+counter+" ")
		if _, err := fmt.Sscan(rest, &count); err != nil {
			return fmt.Errorf("%s of %s: %w", counter, node, err)
		}
		if first < 0 {
			first = count
		}
		if count < first+n {
			return fmt.Errorf("%s of %s has grown by %d, want %d", counter, node, count-first, n)
		}
		return nil
	})
}

// waitForGossip waits until every speaker sees all others, and none of them is absent.
func waitForGossip(t *testing.T) {
	t.Helper()
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, fmt.Sprintf("herald_gossip_members %d", nodes), "herald_gossip_absences 0", "herald_gossip_ready 1")
	}
}

// patchNode changes a Node with a merge patch.
func patchNode(t *testing.T, node, patch string) {
	t.Helper()
	if _, err := kube.CoreV1().Nodes().Patch(context.Background(), node, types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
}

// speakerPod returns the pod of the ready speaker on a node.
func speakerPod(ctx context.Context, node string) (*corev1.Pod, error) {
	pods, err := kube.CoreV1().Pods(install.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: "app.kubernetes.io/component=speaker", FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return nil, err
	}
	for i := range pods.Items {
		p := &pods.Items[i]
		for _, c := range p.Status.Conditions {
			if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue && p.DeletionTimestamp == nil {
				return p, nil
			}
		}
	}
	return nil, fmt.Errorf("no ready speaker on %s", node)
}
