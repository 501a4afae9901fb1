package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/cli/report"
)

// The label of the pods that try the images.
const labelComponent, imageCheck = "app.kubernetes.io/component", "image-check"

// trial is a pod on each ready node that pulls some images and prints their version. A speaker that is replaced must be
// back before its addresses move, so it has no time for a slow pull, or for one that fails.
type trial struct {
	plan      *plan
	refs      references
	namespace string
	onlyPull  bool // the images contain no program
}

func (p *plan) trial(refs references) trial {
	return trial{plan: p, refs: refs, namespace: p.manifest.namespace()}
}

func (t trial) run(ctx context.Context, c *cluster, out io.Writer) (err error) {
	namespace, selector := t.namespace, labelComponent+"="+imageCheck
	remove := func() error {
		request := c.core.Delete().Namespace(namespace).Resource("pods").Param("labelSelector", selector)
		if err := request.Param("gracePeriodSeconds", "0").Do(context.WithoutCancel(ctx)).Error(); err != nil {
			return fmt.Errorf("delete the pods with the label %s in namespace %s: %w", selector, namespace, err)
		}
		return nil
	}
	if err := remove(); err != nil { // those of a run that was killed
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()

	what := "nodes that have started the images"
	if t.onlyPull {
		what = "nodes that can pull from the registry"
	}
	return await(ctx, what, out, func() (progress, error) {
		pods, err := c.pods(ctx, namespace, selector)
		if err != nil {
			return progress{}, err
		}
		tried := t.progress(pods)
		for _, n := range t.plan.readyNodes() {
			if slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == n.Name }) {
				continue
			}
			// The API server refuses pods in a new namespace until it has its default ServiceAccount.
			err := c.core.Post().Namespace(namespace).Resource("pods").Body(t.pod(n.Name)).Do(ctx).Error()
			if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
				tried.failures = append(tried.failures, "the API server refuses a pod: "+err.Error())
				tried.remedy = "Allow pods with the host's network in namespace " + namespace
				break
			}
			if err != nil {
				return tried, err
			}
		}
		return tried, nil
	})
}

// pod returns the pod that tries the images on a node. It has fewer permissions than a speaker.
func (t trial) pod(node string) *corev1.Pod {
	speaker := t.plan.manifest.speaker.Spec.Template.Spec
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "herald-" + imageCheck + "-", Labels: map[string]string{labelComponent: imageCheck}},
		Spec: corev1.PodSpec{
			NodeName:                     node,
			RestartPolicy:                corev1.RestartPolicyNever,
			HostNetwork:                  true,
			AutomountServiceAccountToken: new(false),
			Tolerations:                  []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			SecurityContext:              speaker.SecurityContext,
			ImagePullSecrets:             t.pullSecrets(),
		},
	}
	for _, name := range slices.Sorted(maps.Keys(t.refs)) {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
			Name: name, Image: t.refs[name], Args: []string{"--version"},
			ImagePullPolicy: corev1.PullAlways, // which also tries the password if the node has the image
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false),
				ReadOnlyRootFilesystem:   new(true),
				Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		})
	}
	return pod
}

func (t trial) pullSecrets() []corev1.LocalObjectReference {
	if t.plan.pullSecret != "" {
		return []corev1.LocalObjectReference{{Name: t.plan.pullSecret}}
	}
	return t.plan.manifest.speaker.Spec.Template.Spec.ImagePullSecrets
}

// progress returns how far the pods have come.
func (t trial) progress(pods []corev1.Pod) progress {
	nodes, runtimes := t.plan.readyNodes(), map[string]string{}
	for _, n := range nodes {
		runtimes[n.Name] = strings.Replace(n.Status.NodeInfo.ContainerRuntimeVersion, "://", " ", 1)
	}
	p := progress{total: len(nodes), remedy: "Check the logs of the container runtime on these nodes"}
	for _, pod := range pods {
		node, state := fmt.Sprintf("node %s (%s): ", pod.Spec.NodeName, runtimes[pod.Spec.NodeName]), report.PodState(&pod)
		// A full node has room for its speaker all the same.
		rejected := pod.Status.Phase == corev1.PodFailed && pod.Status.Reason == "OutOfpods"
		switch {
		case pod.Status.Phase == corev1.PodSucceeded, rejected, t.onlyPull && hasPulled(&pod):
			p.done++
		case report.CannotPull(&pod):
			failure := pullFailureIn(state)
			p.failures = append(p.failures, node+failure.meaning)
			p.remedy = "Node " + pod.Spec.NodeName + " reports: " + state + "\n\n" + t.remedy(failure)
		case pod.Status.Phase == corev1.PodFailed:
			p.failures = append(p.failures, node+state)
		default:
			p.waits = append(p.waits, node+state)
		}
	}
	p.finished = p.done >= p.total
	return p
}

// hasPulled reports whether a pod has its image, whether or not that has started.
func hasPulled(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.ImageID != "" })
}

func (t trial) remedy(f *pullFailure) string {
	host, _, _ := strings.Cut(t.plan.form.Registry, "/")
	switch secrets := t.pullSecrets(); {
	case f != noLogin:
		return f.remedyFor(host)
	case t.plan.toNodes(): // it has no login, so a mirror has answered
		return unknownFailure.remedyFor(host)
	case len(secrets) > 0:
		return "The Secret " + secrets[0].Name + " must have a password for " + host
	case t.plan.forHelm:
		return "Create a Secret with kubectl -n " + t.namespace + " create secret docker-registry, and name it in PULL_SECRET="
	}
	return "To give nodes your login, add PULL_SECRET=registry-login. This needs no setting of containerd or k3s"
}
