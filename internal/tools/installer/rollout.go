package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/kube"
)

// rollout is the state of Herald's workloads.
type rollout struct {
	controller appsv1.Deployment
	speaker    appsv1.DaemonSet
	pods       []corev1.Pod
	nodes      []corev1.Node
}

// awaitRollout waits until the new pods are ready on all nodes that are ready.
func awaitRollout(ctx context.Context, c *cluster, p *plan, refs references, out io.Writer) error {
	namespace := p.manifest.namespace()
	return await(ctx, "pods that are ready", out, func() (progress, error) {
		var r rollout
		// The pods come after the workloads, so that they include all that these have counted.
		err := c.apps.Get().Namespace(namespace).Resource("deployments").Name(controllerName).Do(ctx).Into(&r.controller)
		if err == nil {
			err = c.apps.Get().Namespace(namespace).Resource("daemonsets").Name(speakerName).Do(ctx).Into(&r.speaker)
		}
		if err == nil {
			r.pods, err = c.pods(ctx, namespace, report.PodSelector)
		}
		if err == nil {
			r.nodes, err = c.nodes(ctx)
		}
		if err != nil {
			return progress{}, err
		}
		return r.progress(refs, p.unconfigured), nil
	})
}

// progress returns how far the rollout of some images has come. If pods are unconfigured, they only have to run.
func (r rollout) progress(refs references, unconfigured bool) progress {
	d, ds := r.controller, r.speaker
	p := progress{
		total:  int(*d.Spec.Replicas + ds.Status.DesiredNumberScheduled),
		remedy: "Kubernetes continues the rollout when the cause is gone. For more, run bin/heraldctl doctor",
	}
	down := map[string]bool{}
	for _, n := range r.nodes {
		down[n.Name] = !nodeReady(n)
	}
	for _, pod := range r.pods {
		isNew := slices.Contains(slices.Collect(maps.Values(refs)), pod.Spec.Containers[0].Image)
		state := "pod " + pod.Name + ": " + report.PodState(&pod)
		if pod.Spec.NodeName != "" {
			state = "node " + pod.Spec.NodeName + ", " + state
		}
		switch {
		case down[pod.Spec.NodeName] && !isNew && pod.Labels[labelComponent] == "speaker":
			const blocks = "node %s is not ready, so its speaker cannot be replaced, and the others wait for it: start the node, or delete it"
			p.failures = append(p.failures, fmt.Sprintf(blocks, pod.Spec.NodeName))
		case down[pod.Spec.NodeName], !isNew, pod.DeletionTimestamp != nil:
		case kube.PodReady(&pod), unconfigured && pod.Status.Phase == corev1.PodRunning:
			p.done++
		case report.CannotPull(&pod), crashes(&pod):
			p.failures = append(p.failures, state)
		default:
			p.waits = append(p.waits, state)
		}
	}
	// Pods can have the new images and old settings, so only the workloads know how many are up to date.
	var controllers, speakers int32
	if d.Status.ObservedGeneration >= d.Generation && ds.Status.ObservedGeneration >= ds.Generation {
		controllers, speakers = d.Status.UpdatedReplicas, ds.Status.UpdatedNumberScheduled
	}
	p.done = min(p.done, int(controllers+speakers))
	if controllers != *d.Spec.Replicas || controllers != d.Status.Replicas {
		p.waits = append(p.waits, outdated("deployment", d.Namespace, d.Name))
	}
	if speakers != ds.Status.DesiredNumberScheduled {
		p.waits = append(p.waits, outdated("daemonset", ds.Namespace, ds.Name))
	}
	p.finished = len(p.waits) == 0 && len(p.failures) == 0
	return p
}

func outdated(kind, namespace, name string) string {
	return fmt.Sprintf("%s has not created all new pods yet: see kubectl -n %s describe %s %[1]s", name, namespace, kind)
}

// crashes reports whether a container of a pod that is not ready has ended several times.
func crashes(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 1 })
}
