package speaker

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/steering"
)

// A steering container that is removed leaves nothing on its node, and one that restarts keeps what the kernel remembers of connections.
func TestSteeringEndsWithItsDaemonSet(t *testing.T) {
	const namespace, unread = "herald-system", "this speaker never had the right to read DaemonSets"
	deny := func(code int, resource string) func(*kubetest.API, *appsv1.DaemonSet) {
		return func(api *kubetest.API, _ *appsv1.DaemonSet) {
			api.Fault(func(r *http.Request) int {
				if strings.HasSuffix(r.URL.Path, resource) {
					return code
				}
				return 0
			})
		}
	}
	for name, tc := range map[string]struct {
		when func(*kubetest.API, *appsv1.DaemonSet)
		ends bool
	}{
		"a rolling update": {func(_ *kubetest.API, d *appsv1.DaemonSet) { d.Spec.Template.Spec.Containers[1].Image = "new" }, false},
		"the template has no container for it": {func(_ *kubetest.API, d *appsv1.DaemonSet) {
			d.Spec.Template.Spec.Containers = d.Spec.Template.Spec.Containers[:1]
		}, true},
		"the DaemonSet leaves the node": {func(_ *kubetest.API, d *appsv1.DaemonSet) {
			d.Spec.Template.Spec.NodeSelector = map[string]string{"edge": ""}
		}, true},
		"there is only another DaemonSet": {func(_ *kubetest.API, d *appsv1.DaemonSet) { d.Labels = nil }, true},
		"the namespace is being deleted": {func(api *kubetest.API, _ *appsv1.DaemonSet) {
			api.EditNamespace(namespace, func(n *corev1.Namespace) { n.Finalizers = []string{"example.com/contents"} })
			api.Delete("namespaces", "", namespace)
		}, true},
		"the Node has been deleted":            {func(api *kubetest.API, _ *appsv1.DaemonSet) { api.Delete("nodes", "", "n1") }, true},
		"the account was deleted first":        {deny(http.StatusUnauthorized, "daemonsets"), true},
		"the role was deleted first":           {deny(http.StatusForbidden, "daemonsets"), true},
		"the role is that of an older version": {deny(http.StatusForbidden, "namespaces/"+namespace), false},
		unread:                                 {deny(http.StatusForbidden, "daemonsets"), false},
		"the API server fails":                 {deny(http.StatusInternalServerError, "daemonsets"), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := kubetest.New(t)
				api.Create("nodes", readyNode("n1", "192.0.2.11"))
				api.Create("namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}})
				c := reads(t, api)
				d := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "herald-speaker",
					Labels: map[string]string{"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}}}
				d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "speaker"}, {Name: "steering", Args: []string{"steer"}}}
				if name != unread {
					c.Place([]corev1.PodSpec{*d.Spec.Template.Spec.DeepCopy()})
				}
				tc.when(api, d)
				api.Create("daemonsets", d)
				synctest.Wait()
				if got := c.Ending(t.Context(), namespace, "", nil) == steering.Removal; got != tc.ends {
					t.Errorf("the steering container is the last one on this node: %t, want %t", got, tc.ends)
				}
			})
		})
	}
}

func TestSpeakerWhosePodStaysExpectsAShutdown(t *testing.T) {
	const namespace, name = "herald-system", "herald-speaker-x"
	answers := func(after time.Duration, code int) func(*kubetest.API) {
		return func(api *kubetest.API) {
			api.Fault(func(*http.Request) int {
				time.Sleep(after)
				return code
			})
		}
	}
	for story, c := range map[string]struct {
		pod  string
		when func(*kubetest.API)
		want steering.Ending
	}{
		"nobody has deleted it":                {name, answers(0, 0), steering.Shutdown},
		"it is replaced":                       {name, func(api *kubetest.API) { api.Delete("pods", namespace, name) }, steering.Restart},
		"it was deleted by force":              {"herald-speaker-y", answers(0, 0), steering.Restart},
		"the manifest does not name it":        {"", answers(0, 0), steering.Restart},
		"the role is that of an older version": {name, answers(0, http.StatusForbidden), steering.Restart},
		"the API server is slow":               {name, answers(2*answerTimeout, 0), steering.Restart},
	} {
		synctest.Test(t, func(t *testing.T) {
			api := kubetest.New(t)
			api.Create("nodes", readyNode("n1", "192.0.2.11"))
			running := metav1.ObjectMeta{Namespace: namespace, Name: name, Finalizers: []string{"example.com/containers"}}
			api.Create("pods", &corev1.Pod{ObjectMeta: running})
			cluster := reads(t, api)
			c.when(api)
			if got := cluster.Ending(t.Context(), namespace, c.pod, func() bool { return false }); got != c.want {
				t.Errorf("%s: the ending is %d, want %d", story, got, c.want)
			}
			time.Sleep(2 * answerTimeout) // until a slow API server has answered
		})
	}
}

func TestRestartOfTheContainerRuntimeIsNoShutdown(t *testing.T) {
	const namespace, name = "herald-system", "herald-speaker-x"
	for story, c := range map[string]struct {
		kubeletEnds, reports bool // half a second after the speaker's signal
		want                 steering.Ending
	}{
		"the kubelet goes on":                     {want: steering.Restart},
		"systemd stops the kubelet":               {kubeletEnds: true, want: steering.Shutdown},
		"the kubelet reports a graceful shutdown": {reports: true, want: steering.Shutdown},
	} {
		synctest.Test(t, func(t *testing.T) {
			api, drained := kubetest.New(t), readyNode("n1", "192.0.2.11")
			drained.Spec.Unschedulable, drained.Annotations = true, map[string]string{cluster.AnnotationDrain: "true"}
			api.Create("nodes", drained)
			api.Create("pods", &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}})
			source, then := reads(t, api), time.Now().Add(time.Second/2)
			ending := make(chan steering.Ending, 1)
			runs := func() bool { return !c.kubeletEnds || time.Now().Before(then) }
			go func() { ending <- source.Ending(t.Context(), namespace, name, runs) }()
			if time.Sleep(time.Until(then)); c.reports {
				stops := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Message: "node is shutting down"}
				api.EditNode("n1", func(n *corev1.Node) { n.Annotations, n.Status.Conditions = nil, []corev1.NodeCondition{stops} })
			}
			if got := <-ending; got != c.want {
				t.Errorf("%s: the ending is %d, want %d", story, got, c.want)
			}
		})
	}
}
