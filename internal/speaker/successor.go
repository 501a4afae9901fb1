package speaker

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// Timing of Ending. A speaker that stops waits for it, and its pod has 10 seconds.
const (
	answerTimeout = 2 * time.Second // for all requests together
	deniedPause   = 500 * time.Millisecond
	deniedTries   = 3
	kubeletPause  = 300 * time.Millisecond // between two requests to the kubelet
)

// Ending returns why this speaker is stopped. pod is the name of its pod, or empty if that is unknown. kubeletRuns is
// [KubeletRuns] outside of tests.
func (c *Cluster) Ending(ctx context.Context, namespace, pod string, kubeletRuns func() bool) steering.Ending {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	stays := make(chan bool, 1)
	go func() { stays <- pod != "" && c.podStays(ctx, namespace, pod) }()
	switch {
	case c.steeringEnds(ctx, namespace):
		return steering.Removal
	case <-stays && c.nodeStops(ctx, kubeletRuns):
		return steering.Shutdown
	}
	return steering.Restart
}

// nodeStops reports whether the kubelet ends or reports a shutdown before ctx is done. It does neither when only the container
// runtime restarts.
func (c *Cluster) nodeStops(ctx context.Context, kubeletRuns func() bool) bool {
	for {
		if c.allNodes()[c.node].ShutsDown() || !kubeletRuns() {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(kubeletPause):
		}
	}
}

// KubeletRuns reports whether the kubelet of this node answers at its default health endpoint, healthy or not.
func KubeletRuns() bool {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://127.0.0.1:10248/healthz")
	if err == nil {
		response.Body.Close()
	}
	return err == nil
}

// podStays reports whether nobody has deleted a pod. An API server that refuses connections has not just done so. It may be
// shutting down with this node.
func (c *Cluster) podStays(ctx context.Context, namespace, name string) bool {
	ends, err := c.client.PodEnds(ctx, namespace, name)
	return err == nil && !ends || errors.Is(err, syscall.ECONNREFUSED)
}

// steeringEnds reports whether the steering container beside this speaker is the last one on this node: Herald is being deleted, or its DaemonSet
// no longer has the container or the node. Otherwise, the container only restarts, which is also assumed if nobody knows.
func (c *Cluster) steeringEnds(ctx context.Context, namespace string) bool {
	if !c.steered { // this speaker could not read a DaemonSet with the container
		return false
	}
	for try := 1; ; try++ {
		pods, err := c.client.SpeakerPods(ctx, namespace)
		if err == nil {
			// When a namespace is deleted, its pods can go first. A role of an earlier version does not allow to read the namespace.
			ends, _ := c.client.NamespaceEnds(ctx, namespace)
			return ends || !steersOn(pods, c.allNodes()[c.node])
		}
		// This speaker has read the DaemonSets before (see Place). Its account or role is deleted together with Herald, in any order. An API server that starts
		// denies requests too, but not for long.
		if !apierrors.IsForbidden(err) && !apierrors.IsUnauthorized(err) {
			return false
		}
		if try == deniedTries {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(deniedPause):
		}
	}
}

// steersOn reports whether one of the DaemonSets with these pod templates has a steering container on a node. The zero Node has been deleted.
func steersOn(pods []corev1.PodSpec, n cluster.Node) bool {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod corev1.PodSpec) bool {
		return !slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return slices.Contains(slices.Concat(c.Command, c.Args), "steer") })
	})
	return n.Name != "" && len(pods) > 0 && cluster.PlacementOf(pods).Includes(n)
}
