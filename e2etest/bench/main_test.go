// Package bench measures the figures on the pages in docs that need a cluster: how long connections fail when nodes die and
// speakers restart, what steering and many Services cost, and how soon Services have addresses. Other programs and lower limits
// are measured in the same run, because results depend on the machine and its load.
//
// It contains only benchmarks: make bench, and the other targets in .ci/bench.mk. Each runs all its rounds at once, with -benchtime 1x.
package bench

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

var (
	rounds = flag.Int("rounds", 20, "how often each fault happens, or each installation has its turn")
	nodes  = flag.String("nodes", "3", "how many nodes there are when one of them fails at layer 2: `numbers`, separated by commas")
	busy   = flag.Duration("busy", 2*time.Minute, "how long every core is kept busy twice over")
	many   = flag.Int("services", 2000, "how many Services there are, to measure their cost")
)

func TestMain(m *testing.M) {
	lab.Main()
	os.Exit(m.Run())
}

// cluster is a lab with Herald.
type cluster struct {
	*lab.Lab
	kube kubernetes.Interface
	root string // of the checkout

	// The median gaps by the names of fault and subject: of this cluster, and of one with a single network to compare them with.
	medians, oneNetwork map[string]time.Duration
}

// up starts a lab with Herald, until the benchmark ends.
func up(b *testing.B, o lab.Options) *cluster {
	b.Helper()
	return upWith(b, o, "herald.yaml")
}

// upWith is up with one of the rendered manifests.
func upWith(b *testing.B, o lab.Options, name string) *cluster {
	b.Helper()
	root, err := install.Root()
	check(b, err)
	manifest := read(b, filepath.Join(root, "manifests", name))
	own := install.Own(b, root, "bench", o)
	check(b, install.Manifest(b.Context(), own.Lab, own.Kube, manifest))
	return &cluster{Lab: own.Lab, kube: own.Kube, root: root, medians: map[string]time.Duration{}}
}

// startApp runs the test application on the control plane's host. When a node dies, the path to the application breaks, but
// not its endpoints.
func (c *cluster) startApp(b *testing.B) {
	b.Helper()
	app := c.Command(b.Context(), lab.CP, filepath.Join(c.root, "bin", "testapp"))
	app.Env = append(app.Env, "NODE_NAME="+lab.CP, "POD_NAME="+lab.CP)
	check(b, app.Start())
	go app.Wait()
}

// metric returns the sum of a metric over all its labels and the pods of a component, except for those on one node.
func (c *cluster) metric(ctx context.Context, component, name, except string) (sum float64, err error) {
	pods, err := c.kube.CoreV1().Pods(install.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: "app.kubernetes.io/component=" + component, FieldSelector: "spec.nodeName!=" + except})
	if err != nil {
		return 0, err
	}
	from := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n string) bool { return n == except })[0]
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: c.Dialer(from), DisableKeepAlives: true}}
	for _, p := range pods.Items {
		port := map[string]string{"controller": "7480", "speaker": "7481"}[component]
		resp, err := client.Get("http://" + net.JoinHostPort(p.Status.PodIP, port) + "/metrics")
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			series, value, _ := strings.Cut(lines.Text(), " ")
			if base, _, _ := strings.Cut(series, "{"); base != name {
				continue
			}
			var v float64
			if _, err := fmt.Sscan(value, &v); err != nil {
				return 0, fmt.Errorf("metric %s of %s: %w", name, p.Name, err)
			}
			sum += v
		}
	}
	return sum, nil
}

// report reports the shortest, the median and the longest time.
func report(b *testing.B, times []time.Duration) {
	b.ReportMetric(0, "ns/op") // the time of all rounds means nothing
	b.ReportMetric(slices.Min(times).Seconds(), "min-s")
	b.ReportMetric(probe.Median(times).Seconds(), "median-s")
	b.ReportMetric(slices.Max(times).Seconds(), "max-s")
}

// patience limits each wait.
const patience = 3 * time.Minute

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
