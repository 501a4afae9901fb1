package networks

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// cluster is a cluster with a management network, Herald, and Services with an address of each family.
type cluster struct {
	*view
	*lab.Lab
	kube kubernetes.Interface
}

// TestOnACluster tests several failures on one cluster, one after the other.
func TestOnACluster(t *testing.T) {
	long.Only(t)
	c := newCluster(t, 15)
	for _, s := range []struct {
		story string
		test  func(*cluster)
	}{
		{"all speakers are deleted at once", (*cluster).speakersAreDeleted}, // first, while the addresses are distributed evenly
		{"links and switches fail", (*cluster).linksFail},
		{"kube-proxy and kubelet are replaced", (*cluster).processesAreReplaced},
	} {
		t.Run(s.story, func(t *testing.T) {
			in := *c
			in.view = &view{T: t, hosts: c.Lab, members: nodes, owners: c.owners}
			in.waitForRing()
			in.findOwners()
			s.test(&in)
		})
	}
}

func newCluster(t *testing.T, services int) *cluster {
	t.Helper()
	own := install.Own(t, suite.Root, "networks", lab.Options{Management: true})
	l := own.Lab
	c := &cluster{view: &view{T: t, hosts: l, members: nodes, owners: map[netip.Addr]string{}}, Lab: l, kube: own.Kube}
	if err := own.Everything(t.Context()); err != nil {
		t.Fatal(err)
	}
	var manifest []byte
	for i := range services {
		manifest = append(manifest, app.Service{Name: fmt.Sprintf("s%d", i), Selects: "testapp", Type: "LoadBalancer"}.Manifest()...)
	}
	if err := l.Apply(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
	wait.Within(c, patience, func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Services("default").List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, svc := range list.Items {
			for _, in := range svc.Status.LoadBalancer.Ingress {
				c.owners[netip.MustParseAddr(in.IP)] = ""
			}
		}
		if len(c.owners) != 2*services {
			return fmt.Errorf("%d Services have %d addresses, want %d", services, len(c.owners), 2*services)
		}
		return nil
	})
	return c
}

// dialer returns a function that dials a port of all addresses of some nodes in turn, from the client.
func (c *cluster) dialer(port uint16, at ...string) probe.DialFunc {
	var addrs []netip.Addr
	for a, place := range c.owners {
		if slices.Contains(at, place) {
			addrs = append(addrs, a)
		}
	}
	dial := c.Dialer(lab.Client)
	var turn atomic.Uint64
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, netip.AddrPortFrom(addrs[turn.Add(1)%uint64(len(addrs))], port).String())
	}
}

// connect opens new connections to the addresses of some nodes, until it is stopped or the test ends.
func (c *cluster) connect(at ...string) *probe.Connector {
	news := probe.Connect(c.Context(), probe.ConnectConfig{Dial: c.dialer(80, at...), Address: "any"})
	c.Cleanup(func() { news.Stop() })
	return news
}

func (c *cluster) linksFail() {
	for round := range *rounds {
		for _, f := range failures {
			if !f.carrier {
				continue // for clients, this is the same as a cut link
			}
			c.findOwners()
			node := c.busiestNode()
			at := nodes
			if f.moves {
				at = []string{node}
			}
			c.Logf("round %d: %s: %s", round+1, f.name, node)
			before := c.podsMarked()
			var news *probe.Connector
			f.happens(c.view, c.Lab, node, func() { news = c.connect(at...) })
			r := news.Stop()
			c.Log(r)
			if pods := c.podsMarked(); pods > before && !strings.Contains(f.target, "mgmt0") && f.target != "NODE" {
				c.Errorf("%s: pods were marked as not ready, although nodes can reach them", f.name)
			}
			if most := outage + steps*r.Pause; r.StartGap.Length() > most {
				c.Errorf("%s: no new connection could be opened for %v, want %v at most", f.name, r.StartGap, most)
			}
		}
	}
}

// podsMarked returns how many times pods of a node were marked as not ready.
func (c *cluster) podsMarked() (n int32) {
	c.Helper()
	events, err := c.kube.EventsV1().Events("default").List(c.Context(), metav1.ListOptions{FieldSelector: "reason=PodsMarkedNotReady"})
	if err != nil {
		c.Fatal(err)
	}
	for _, e := range events.Items {
		if n++; e.Series != nil {
			n += e.Series.Count
		}
	}
	return n
}

// hold opens connections to all addresses, which must not break until the returned function is called.
func (c *cluster) hold(n int) (end func()) {
	c.Helper()
	h, err := probe.Hold(c.Context(), probe.HoldConfig{Dial: c.dialer(app.StreamPort, nodes...), Address: "any", Count: n})
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { h.Stop() })
	return func() {
		c.Helper()
		r := h.Stop()
		c.Log(r)
		if len(r.Breaks) > 0 {
			c.Errorf("%d of %d established connections broke, the first with %v", len(r.Breaks), n, r.Breaks[0].Err)
		}
		for _, s := range r.Stalls {
			if s.To.IsZero() {
				c.Errorf("an established connection to %s is silent since %v", s.Remote, s.From)
			}
		}
	}
}

// kube-proxy and kubelet are stopped for as long as it takes to pull their images. Meanwhile, the kernel continues to
// forward packets.
func (c *cluster) processesAreReplaced() {
	on := nodes
	if *rounds == 1 {
		on = []string{c.busiestNode()}
	}
	end, w := c.hold(50), c.watch()
	for _, n := range on {
		processes := []string{n + "/kube-proxy", n + "/kubelet"}
		for _, p := range processes {
			if err := c.Kill(c.Context(), p); err != nil {
				c.Fatal(err)
			}
		}
		<-time.After(away)
		for _, p := range processes {
			if err := c.Start(c.Context(), p); err != nil {
				c.Fatal(err)
			}
		}
		wait.Within(c, patience, func(ctx context.Context) error { return c.reports(ctx, n) })
	}
	w.check(stays)
	end()
}

// reports returns nil if a node is Ready and its kubelet has reported that recently.
func (c *cluster) reports(ctx context.Context, node string) error {
	n, err := c.kube.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return err
	}
	for _, cond := range n.Status.Conditions {
		if cond.Type == corev1.NodeReady && cond.Status == corev1.ConditionTrue && time.Since(cond.LastHeartbeatTime.Time) < away/2 {
			return nil
		}
	}
	return fmt.Errorf("node %s is not Ready", node)
}

func (c *cluster) speakersAreDeleted() {
	pods, speakers := c.kube.CoreV1().Pods(install.Namespace), metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=speaker"}
	old, err := pods.List(c.Context(), speakers)
	if err != nil {
		c.Fatal(err)
	}
	end := c.hold(50)
	if err := pods.DeleteCollection(c.Context(), metav1.DeleteOptions{}, speakers); err != nil {
		c.Fatal(err)
	}
	wait.Within(c, patience, func(ctx context.Context) error {
		for _, p := range old.Items {
			if _, err := pods.Get(ctx, p.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				return fmt.Errorf("speaker %s is still there: %w", p.Name, err)
			}
		}
		return install.Ready(ctx, c.kube, len(nodes))
	})
	c.waitForRing()
	c.findOwners()
	end()
	c.checkBalance()
}
