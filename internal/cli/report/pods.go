package report

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// PodSelector selects the pods of controllers and speakers by their labels.
const PodSelector = "app.kubernetes.io/name=herald,app.kubernetes.io/component in (controller,speaker)"

// PodState returns what a pod that is not ready waits for.
func PodState(p *corev1.Pod) string {
	explained := func(reason, message string) string { return strings.TrimSuffix(reason+": "+message, ": ") }
	why := string(p.Status.Phase)
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			why = explained(c.Reason, c.Message)
		}
	}
	for _, c := range p.Status.ContainerStatuses {
		switch {
		case c.State.Waiting != nil:
			why = explained(c.State.Waiting.Reason, c.State.Waiting.Message)
			if cannotPull(c) {
				return why
			}
		case c.State.Terminated != nil:
			why = explained(c.State.Terminated.Reason, c.State.Terminated.Message)
		case c.RestartCount > 0:
			why = fmt.Sprintf("restarted %d times", c.RestartCount)
		}
	}
	return why
}

// runs reports whether a container of a pod is running.
func runs(p *corev1.Pod, container string) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == container && c.State.Running != nil
	})
}

// CannotPull reports whether a pod's node has failed to get one of its images.
func CannotPull(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, cannotPull)
}

func cannotPull(c corev1.ContainerStatus) bool {
	reasons := []string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}
	return c.State.Waiting != nil && slices.Contains(reasons, c.State.Waiting.Reason)
}
