package speaker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/service"
)

// reads returns the Cluster of n1 after it has read this API server.
func reads(t *testing.T, api *kubetest.API) *Cluster {
	client := api.Client()
	c, err := NewCluster(client, client.ConfigObjects(), "n1", false)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// A kubelet updates its Node's status every few minutes although nothing has changed. In a cluster of 5,000 nodes that is 17 times a second.
func TestChangesInTheClusterAreNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		api.Create("nodes", readyNode("n1", "192.0.2.11"))
		shop := plannertest.Service("shop", corev1.ServiceExternalTrafficPolicyLocal, "192.0.2.100")
		shop.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.100 from pool lan"}}
		api.Create("services", shop)
		caches := reads(t, api)
		local := func(nodes string) string { return "web/shop 192.0.2.100 " + nodes }
		for _, c := range []struct {
			when string
			do   func()
			want string
		}{
			{"at first", func() {}, "configuration, n1, " + local("map[]")},
			{"without a change", func() {}, ""},
			{"with an endpoint", func() {
				api.Create("endpointslices", plannertest.Slice("shop-1", "shop", plannertest.Endpoint("n1", nil, nil)))
			}, local("map[n1:1]")},
			{"after a heartbeat of the kubelet", func() {
				api.EditNode("n1", func(n *corev1.Node) {
					n.Status.Images = []corev1.ContainerImage{{Names: []string{"new"}}}
					n.Status.Conditions[0].LastHeartbeatTime = metav1.Now()
				})
			}, ""},
			{"when the Node is to be drained", func() {
				api.EditNode("n1", func(n *corev1.Node) { n.Annotations = map[string]string{cluster.AnnotationDrain: ""} })
			}, "n1 draining"},
			{"after a change that only matters to others", func() {
				api.EditService("web", "shop", func(s *corev1.Service) { s.Annotations["example.com/owner"] = "me" })
			}, ""},
			{"with a pool", func() { api.Create("ipaddresspools", pool("lan", "192.0.2.0/24")) }, "configuration"},
			{"without the Service", func() { api.Delete("services", "web", "shop") }, "web/shop"},
		} {
			c.do()
			time.Sleep(time.Second)
			synctest.Wait()
			news, got := caches.Take(), []string{}
			if news.Config != nil {
				got = append(got, "configuration")
			}
			for name, n := range news.Nodes {
				got = append(got, name+map[bool]string{true: " draining"}[n.Draining])
			}
			for key, svc := range news.Services {
				text := key.String()
				for _, h := range svc.Held {
					text += fmt.Sprint(" ", h.Addr, " ", svc.IPv4.Nodes)
				}
				got = append(got, text)
			}
			if got := strings.Join(got, ", "); got != c.want {
				t.Errorf("%s, the news are %q, want %q", c.when, got, c.want)
			}
		}
	})
}

// The load of all watches must not grow with the square of the cluster. Therefore speakers use the NodeSummaries as soon as they are complete.
func TestSpeakersStopWatchingNodesOnceAllAreSummarized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		node := func(name string) *corev1.Node {
			api.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
			api.EditNode(name, func(n *corev1.Node) { n.Status = readyNode(name, "192.0.2.11").Status })
			return api.Node(name)
		}
		api.Create("nodesummaries", cluster.Summarize(node("n1")))
		n2 := node("n2")

		caches := reads(t, api)
		// watched are the watches of nodes that are begun anew after all connections have broken.
		watched := func() (all []string) {
			var mu sync.Mutex
			back := api.Vanish()
			time.Sleep(time.Second)
			back()
			api.Fault(func(r *http.Request) int {
				mu.Lock()
				defer mu.Unlock()
				if r.URL.Path == "/api/v1/nodes" {
					all = append(all, r.URL.Query().Get("fieldSelector"))
				}
				return 0
			})
			time.Sleep(2 * time.Minute)
			api.Fault(nil)
			mu.Lock()
			defer mu.Unlock()
			slices.Sort(all)
			return slices.Compact(all)
		}
		if got := watched(); !slices.Equal(got, []string{"", "metadata.name=n1"}) || len(caches.allNodes()) != 2 {
			t.Errorf("with a summary of one Node out of two the speaker watches Nodes %q and knows %d", got, len(caches.allNodes()))
		}
		api.Create("nodesummaries", cluster.Summarize(n2))
		time.Sleep(summariesEvery + time.Second)
		if got := watched(); !slices.Equal(got, []string{"metadata.name=n1"}) || len(caches.allNodes()) != 2 {
			t.Errorf("with a summary of each Node the speaker watches Nodes %q and knows %d", got, len(caches.allNodes()))
		}

		caches.Take()
		n2.Spec.Unschedulable = true
		api.Delete("nodesummaries", "", "n2")
		api.Create("nodesummaries", cluster.Summarize(n2))
		time.Sleep(time.Second)
		if news := caches.Take(); news.Nodes == nil {
			t.Error("nobody notices that another node is cordoned")
		}
		api.EditNode("n1", func(n *corev1.Node) { n.Annotations = map[string]string{cluster.AnnotationDrain: ""} })
		time.Sleep(time.Second)
		if news := caches.Take(); news.Nodes == nil || news.Nodes["n1"].Restarts() {
			t.Error("the speaker hears only from the controller that its own node is to be drained")
		}
	})
}

// There may be no controller to update the NodeSummary when a node is drained.
func TestDrainAnnotationIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.ring.become(nil)
		w.announces("at first", "")
		n := readyNode("n1", "192.0.2.11")
		n.Annotations = map[string]string{cluster.AnnotationDrain: ""}
		w.node(n)
		w.announces("after it is marked", "")
		if members := w.ring.Members(); !members[0].Health.Draining {
			t.Errorf("it says %+v", members[0].Health)
		}
	})
}
