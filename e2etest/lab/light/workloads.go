package light

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// finalizer keeps a deleted pod in the API until its kubelet has ended it.
const finalizer = "lab.heraldlb.io/kubelet"

// templateHash is the label of pods with the hash of their template.
const templateHash = "pod-template-hash"

// workload is what Deployments and DaemonSets have in common.
type workload struct {
	resource, kind string
	metav1.ObjectMeta
	template corev1.PodTemplateSpec
	current  []*corev1.Pod // with the current template
	outdated []*corev1.Pod
	ending   []*corev1.Pod
}

// runWorkloads reconciles the pods and the status of Deployments and DaemonSets.
func (c controllers) runWorkloads() {
	pods, nodes := list[corev1.Pod](c.Server, "pods"), list[corev1.Node](c.Server, "nodes")
	for _, d := range list[appsv1.Deployment](c.Server, "deployments") {
		c.runDeployment(d, podsOf(workload{resource: "deployments", kind: "Deployment", ObjectMeta: d.ObjectMeta, template: d.Spec.Template}, pods), nodes)
	}
	for _, d := range list[appsv1.DaemonSet](c.Server, "daemonsets") {
		c.runDaemonSet(d, podsOf(workload{resource: "daemonsets", kind: "DaemonSet", ObjectMeta: d.ObjectMeta, template: d.Spec.Template}, pods), nodes)
	}
}

func podsOf(w workload, all []*corev1.Pod) workload {
	for _, p := range all {
		switch {
		case len(p.OwnerReferences) == 0 || p.OwnerReferences[0].UID != w.UID:
		case p.DeletionTimestamp != nil:
			w.ending = append(w.ending, p)
		case p.Labels[templateHash] == w.hash():
			w.current = append(w.current, p)
		default:
			w.outdated = append(w.outdated, p)
		}
	}
	return w
}

func (w workload) hash() string {
	text, err := json.Marshal(w.template)
	if err != nil {
		panic(err) // it was JSON
	}
	h := fnv.New32a()
	h.Write(text)
	return fmt.Sprintf("%08x", h.Sum32())
}

// runDeployment starts all new pods before it deletes an outdated one.
func (c controllers) runDeployment(d *appsv1.Deployment, w workload, nodes []*corev1.Node) {
	wanted := 1
	if d.Spec.Replicas != nil {
		wanted = int(*d.Spec.Replicas)
	}
	ready := countReady(w.current)
	for i := len(w.current); i < wanted; i++ {
		node := place(w, nodes)
		if node == "" {
			break // until a node fits
		}
		w.current = append(w.current, c.createPod(w, node))
	}
	for _, p := range w.current[min(wanted, len(w.current)):] {
		c.deletePod(p)
	}
	for _, p := range w.outdated[min(max(wanted-ready, 0), len(w.outdated)):] {
		c.deletePod(p)
	}
	edit(c.Server, w.status(), func(d *appsv1.Deployment) {
		d.Status = appsv1.DeploymentStatus{
			ObservedGeneration: w.Generation,
			Replicas:           int32(len(w.current) + len(w.outdated)),
			UpdatedReplicas:    int32(min(wanted, len(w.current))),
			ReadyReplicas:      int32(ready),
			AvailableReplicas:  int32(ready),
			Conditions:         d.Status.Conditions,
		}
	})
}

// runDaemonSet runs one pod on each node that its template selects, and replaces as many at a time as the DaemonSet allows.
func (c controllers) runDaemonSet(d *appsv1.DaemonSet, w workload, nodes []*corev1.Node) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *corev1.Node) bool { return !fits(w, n) })
	for _, p := range slices.Concat(w.current, w.outdated) {
		if !slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return p.Spec.NodeName == n.Name }) {
			c.deletePod(p)
		}
	}
	spare := 1
	if u := d.Spec.UpdateStrategy.RollingUpdate; u != nil && u.MaxUnavailable != nil {
		spare, _ = intstr.GetScaledValueFromIntOrPercent(u.MaxUnavailable, len(nodes), true)
	}
	available := countReady(w.current) + countReady(w.outdated)
	spare -= len(nodes) - available
	updated := len(w.current)
	for _, n := range nodes {
		on := func(p *corev1.Pod) bool { return p.Spec.NodeName == n.Name }
		if i := slices.IndexFunc(w.outdated, on); i >= 0 && (spare > 0 || !podReady(w.outdated[i])) {
			c.deletePod(w.outdated[i])
			spare--
		} else if i < 0 && !slices.ContainsFunc(w.current, on) && !slices.ContainsFunc(w.ending, on) { // a pod that is ending may still use its ports
			c.createPod(w, n.Name)
			updated++
		}
	}
	edit(c.Server, w.status(), func(d *appsv1.DaemonSet) {
		all := int32(len(nodes))
		d.Status = appsv1.DaemonSetStatus{
			ObservedGeneration:     w.Generation,
			DesiredNumberScheduled: all,
			CurrentNumberScheduled: all,
			UpdatedNumberScheduled: int32(updated),
			NumberReady:            int32(available),
			NumberAvailable:        int32(available),
		}
	})
}

func countReady(pods []*corev1.Pod) (n int) {
	for _, p := range pods {
		if podReady(p) {
			n++
		}
	}
	return n
}

func (w workload) status() apiserver.Ref {
	return apiserver.Ref{Resource: w.resource, Namespace: w.Namespace, Name: w.Name, Subresource: "status"}
}

// fits reports whether a node matches the node selector of the pods.
func fits(w workload, n *corev1.Node) bool {
	return labels.SelectorFromSet(w.template.Spec.NodeSelector).Matches(labels.Set(n.Labels))
}

// place returns the node with the fewest current pods of the workload, and among these with the fewest outdated ones.
func place(w workload, nodes []*corev1.Node) (best string) {
	count := map[string]int{}
	for _, p := range w.current {
		count[p.Spec.NodeName] += len(w.outdated) + 1
	}
	for _, p := range w.outdated {
		count[p.Spec.NodeName]++
	}
	for _, n := range nodes {
		if nodeReady(n) && !n.Spec.Unschedulable && fits(w, n) && (best == "" || count[n.Name] < count[best]) {
			best = n.Name
		}
	}
	return best
}

func (c controllers) createPod(w workload, node string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: *w.template.ObjectMeta.DeepCopy(), Spec: *w.template.Spec.DeepCopy()}
	p.GenerateName, p.Namespace = w.Name+"-", w.Namespace
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: w.kind, Name: w.Name, UID: w.UID}}
	p.Finalizers = []string{finalizer}
	metav1.SetMetaDataLabel(&p.ObjectMeta, templateHash, w.hash())
	p.Spec.NodeName = node
	p.Status.Phase = corev1.PodPending
	_ = c.Create("pods", p) // retried with the next change
	return p
}

func (c controllers) deletePod(p *corev1.Pod) {
	if p.DeletionTimestamp == nil {
		_ = c.Delete(apiserver.Ref{Resource: "pods", Namespace: p.Namespace, Name: p.Name})
	}
}
