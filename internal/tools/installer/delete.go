package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"heraldlb.io/herald/internal/service"
)

// selection is some objects of one resource.
type selection struct {
	resource schema.GroupVersionResource
	which    metav1.ListOptions
}

func selected(which metav1.ListOptions, group string, resources ...string) (all []selection) {
	for _, r := range resources {
		all = append(all, selection{schema.GroupVersionResource{Group: group, Version: "v1", Resource: r}, which})
	}
	return all
}

const labelPartOf = "app.kubernetes.io/part-of"

// All objects of Herald.
var (
	ofManifest = metav1.ListOptions{LabelSelector: labelPartOf + "=herald"}
	ofPrograms = metav1.ListOptions{LabelSelector: labelManagedBy + " in (" + service.FieldManager + "," + managedByInstaller + ")"}

	definitions = selected(ofManifest, "apiextensions.k8s.io", "customresourcedefinitions")
	workloads   = selected(ofManifest, "apps", "deployments", "daemonsets")
	inNamespace = slices.Concat(
		selected(ofManifest, "", "serviceaccounts", "configmaps"),
		selected(ofManifest, "rbac.authorization.k8s.io", "roles", "rolebindings"),
		selected(ofManifest, "policy", "poddisruptionbudgets"),
		selected(ofManifest, "networking.k8s.io", "networkpolicies"),
		selected(ofManifest, "monitoring.coreos.com", "podmonitors", "prometheusrules"),
		selected(ofPrograms, "", "secrets", "configmaps"),
		selected(metav1.ListOptions{FieldSelector: "metadata.name=" + controllerName}, "coordination.k8s.io", "leases"),
	)
	inCluster = slices.Concat(
		selected(ofManifest, "admissionregistration.k8s.io", "validatingadmissionpolicybindings", "validatingadmissionpolicies"),
		selected(ofManifest, "security.openshift.io", "securitycontextconstraints"),
		selected(ofManifest, "rbac.authorization.k8s.io", "clusterroles", "clusterrolebindings"),
	)
)

// deleteAll deletes objects, and returns a line for each. It ignores resources that the API server does not serve.
//
// It deletes them one by one. If CustomResourceDefinitions are deleted as a collection, their objects stay in etcd, and
// return with the next installation.
func (c *cluster) deleteAll(ctx context.Context, namespace string, all []selection) (found []string, err error) {
	for _, s := range all {
		resource := c.anyKind.Resource(s.resource).Namespace(namespace)
		list, err := resource.List(ctx, s.which)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read Herald's %s: %w", s.resource.Resource, err)
		}
		for _, o := range list.Items {
			if err := resource.Delete(ctx, o.GetName(), metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				return nil, fmt.Errorf("delete %s %s: %w", o.GetKind(), o.GetName(), err)
			}
			found = append(found, o.GetKind()+" "+o.GetName()+" is being deleted")
		}
	}
	return found, nil
}

func (c *cluster) deleteNamespace(ctx context.Context, name string) error {
	if err := c.core.Delete().Resource("namespaces").Name(name).Do(ctx).Error(); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete namespace %s: %w", name, err)
	}
	return nil
}

// deletePod deletes a pod. With a grace period of 0, it is gone without its kubelet's confirmation.
func (c *cluster) deletePod(ctx context.Context, pod *corev1.Pod, graceSeconds int) error {
	request := c.core.Delete().Namespace(pod.Namespace).Resource("pods").Name(pod.Name)
	err := request.Param("gracePeriodSeconds", strconv.Itoa(graceSeconds)).Do(ctx).Error()
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}

// awaitRemoval waits until nothing is left.
func awaitRemoval(ctx context.Context, what string, out io.Writer, left func() ([]string, error)) error {
	total := 0
	return await(ctx, what, out, func() (progress, error) {
		waits, err := left()
		total = max(total, len(waits))
		const remedy = "Run make uninstall again when the cause is gone"
		return progress{done: total - len(waits), total: total, finished: len(waits) == 0, waits: waits, remedy: remedy}, err
	})
}

// endingPods returns a line for each pod that is left. It deletes those on nodes that are not ready by force, because
// only a kubelet would confirm their end.
func (c *cluster) endingPods(ctx context.Context, namespace, selector string) (left []string, err error) {
	pods, err := c.pods(ctx, namespace, selector)
	if err != nil {
		return nil, err
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, pod := range pods {
		left = append(left, fmt.Sprintf("pod %s/%s on node %s has not ended yet", namespace, pod.Name, pod.Spec.NodeName))
		if pod.DeletionTimestamp != nil && !isOnReadyNode(&pod, nodes) {
			err = errors.Join(err, c.deletePod(ctx, &pod, 0))
		}
	}
	return left, err
}

func isOnReadyNode(pod *corev1.Pod, nodes []corev1.Node) bool {
	return slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName && nodeReady(n) })
}

// endingNamespaces returns a line for each namespace that is left.
func (c *cluster) endingNamespaces(ctx context.Context, names []string) (left []string, err error) {
	for _, name := range names {
		var n corev1.Namespace
		if err := readIfExists(ctx, c.core, "", "namespaces", name, &n); err != nil {
			return nil, err
		}
		if n.Name == "" {
			continue
		}
		if _, err := c.endingPods(ctx, name, ""); err != nil {
			return nil, err
		}
		line := "namespace " + name + " is being deleted"
		for _, condition := range n.Status.Conditions {
			if condition.Status == corev1.ConditionTrue {
				line += ". " + condition.Message
			}
		}
		left = append(left, line)
	}
	return left, nil
}
