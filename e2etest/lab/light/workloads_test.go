package light

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// Otherwise a rollout looks complete before it has begun.
func TestStatusHasTheGenerationThatWasReconciled(t *testing.T) {
	c := controllers{apiserver.New()}
	defer c.Close()
	name := metav1.ObjectMeta{Namespace: "default", Name: "web"}
	err := errors.Join(
		c.Create("daemonsets", &appsv1.DaemonSet{ObjectMeta: name}),
		c.Create("deployments", &appsv1.Deployment{ObjectMeta: name}))
	if err != nil {
		t.Fatal(err)
	}
	read := func() (*appsv1.DaemonSet, *appsv1.Deployment) {
		return list[appsv1.DaemonSet](c.Server, "daemonsets")[0], list[appsv1.Deployment](c.Server, "deployments")[0]
	}
	ref := func(resource string) apiserver.Ref {
		return apiserver.Ref{Resource: resource, Namespace: name.Namespace, Name: name.Name}
	}

	set, deployment := read()
	edit(c.Server, ref("daemonsets"), func(d *appsv1.DaemonSet) { d.Spec.Template.Name = "new" })
	edit(c.Server, ref("deployments"), func(d *appsv1.Deployment) { d.Spec.Template.Name = "new" })
	c.runDaemonSet(set, workload{resource: "daemonsets", ObjectMeta: set.ObjectMeta}, nil)
	c.runDeployment(deployment, workload{resource: "deployments", ObjectMeta: deployment.ObjectMeta}, nil)

	set, deployment = read()
	if x, y := set.Status.ObservedGeneration, deployment.Status.ObservedGeneration; x != 1 || y != 1 {
		t.Errorf("the observed generations are %d and %d, want 1", x, y)
	}
}
