package docs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/wait"
)

// kinds are the resources that pages create, in the order of their deletion: an object in use is deleted after its users.
var kinds = []schema.GroupVersionResource{
	{Version: "v1", Resource: "services"},
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Version: "v1", Resource: "namespaces"},
	{Version: "v1", Resource: "secrets"},
	{Version: "v1", Resource: "configmaps"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterrolebindings"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "l2advertisements"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "bgpadvertisements"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "bgppeers"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "bfdprofiles"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "communities"},
	{Group: "heraldlb.io", Version: "v1beta1", Resource: "ipaddresspools"},
}

// baseline is the state of a cluster with only Herald.
type baseline struct {
	kube       kubernetes.Interface
	objects    dynamic.Interface
	existing   map[string]bool
	nodes      map[string]metav1.ObjectMeta
	speaker    appsv1.DaemonSetSpec
	controller appsv1.DeploymentSpec
}

// reset restores the baseline. The first call installs Herald and records the baseline.
func (d *workspace) reset(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if d.baseline != nil {
		if err := d.baseline.restore(ctx); err != nil {
			t.Fatalf("restore the cluster after the last page: %v", err)
		}
		return
	}
	cfg, err := d.lab.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	b := &baseline{existing: map[string]bool{}, nodes: map[string]metav1.ObjectMeta{}}
	if b.kube, err = kubernetes.NewForConfig(cfg); err != nil {
		t.Fatal(err)
	}
	if b.objects, err = dynamic.NewForConfig(cfg); err != nil {
		t.Fatal(err)
	}
	if err := install.Herald(ctx, d.lab, b.kube, d.root); err != nil {
		t.Fatal(err)
	}
	if err := b.record(ctx); err != nil {
		t.Fatal(err)
	}
	d.baseline = b
}

// record records the baseline: the objects of every cluster and those of Herald, but not those of earlier pages.
func (b *baseline) record(ctx context.Context) error {
	err := b.each(ctx, func(_ schema.GroupVersionResource, key string, _ metav1.Object) error {
		b.existing[key] = strings.HasPrefix(key, "services default/kubernetes") || !strings.Contains(key, " default/") && !strings.Contains(key, ".heraldlb.io ")
		return nil
	})
	if err != nil {
		return err
	}
	nodes, err := b.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range nodes.Items {
		maps.DeleteFunc(n.Annotations, func(name, _ string) bool { return strings.HasPrefix(name, "heraldlb.io/") }) // such as that of a drain
		b.nodes[n.Name] = n.ObjectMeta
	}
	ds, err := b.kube.AppsV1().DaemonSets(install.Namespace).Get(ctx, install.Speaker, metav1.GetOptions{})
	if err != nil {
		return err
	}
	deployment, err := b.kube.AppsV1().Deployments(install.Namespace).Get(ctx, install.Controller, metav1.GetOptions{})
	if err != nil {
		return err
	}
	b.speaker, b.controller = ds.Spec, deployment.Spec
	return b.restore(ctx)
}

// each calls f for every object of the kinds that pages create. Keys have the form "services default/web".
func (b *baseline) each(ctx context.Context, f func(schema.GroupVersionResource, string, metav1.Object) error) error {
	for _, kind := range kinds {
		list, err := b.objects.Resource(kind).List(ctx, metav1.ListOptions{})
		if err != nil {
			return fmt.Errorf("list %s: %w", kind.Resource, err)
		}
		for i := range list.Items {
			o := &list.Items[i]
			if err := f(kind, fmt.Sprintf("%s %s/%s", kind.GroupResource(), o.GetNamespace(), o.GetName()), o); err != nil {
				return err
			}
		}
	}
	return nil
}

// restore deletes the objects of pages, and restores the nodes and Herald's workloads.
func (b *baseline) restore(ctx context.Context) error {
	err := wait.Until(ctx, func() error {
		var left []error
		err := b.each(ctx, func(kind schema.GroupVersionResource, key string, o metav1.Object) error {
			if b.existing[key] || createdByKubernetes(key) {
				return nil
			}
			left = append(left, fmt.Errorf("%s still exists", key))
			if err := b.objects.Resource(kind).Namespace(o.GetNamespace()).Delete(ctx, o.GetName(), metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				left = append(left, err) // for a pool, until its status shows no assigned address
			}
			return nil
		})
		return errors.Join(append(left, err)...)
	})
	if err != nil {
		return err
	}
	if err := b.restoreNodes(ctx); err != nil {
		return err
	}
	return b.restoreWorkloads(ctx)
}

// createdByKubernetes reports whether Kubernetes creates an object in every namespace.
func createdByKubernetes(key string) bool { return strings.HasSuffix(key, "/kube-root-ca.crt") }

func (b *baseline) restoreNodes(ctx context.Context) error {
	return wait.Until(ctx, func() error {
		nodes, err := b.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var failed []error
		for i := range nodes.Items {
			n := &nodes.Items[i]
			before := b.nodes[n.Name]
			if !n.Spec.Unschedulable && equality.Semantic.DeepEqual(n.Labels, before.Labels) && equality.Semantic.DeepEqual(n.Annotations, before.Annotations) {
				continue
			}
			n.Spec.Unschedulable, n.Labels, n.Annotations = false, before.Labels, before.Annotations
			_, err := b.kube.CoreV1().Nodes().Update(ctx, n, metav1.UpdateOptions{})
			failed = append(failed, err)
		}
		return errors.Join(failed...)
	})
}

func (b *baseline) restoreWorkloads(ctx context.Context) error {
	return wait.Until(ctx, func() error {
		ds, err := b.kube.AppsV1().DaemonSets(install.Namespace).Get(ctx, install.Speaker, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if !equality.Semantic.DeepEqual(ds.Spec, b.speaker) {
			ds.Spec = b.speaker
			if _, err := b.kube.AppsV1().DaemonSets(install.Namespace).Update(ctx, ds, metav1.UpdateOptions{}); err != nil {
				return err
			}
		}
		d, err := b.kube.AppsV1().Deployments(install.Namespace).Get(ctx, install.Controller, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if !equality.Semantic.DeepEqual(d.Spec, b.controller) {
			d.Spec = b.controller
			if _, err := b.kube.AppsV1().Deployments(install.Namespace).Update(ctx, d, metav1.UpdateOptions{}); err != nil {
				return err
			}
		}
		return install.Ready(ctx, b.kube, len(b.nodes))
	})
}
