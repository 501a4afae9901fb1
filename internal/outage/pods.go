package outage

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-kit/log/level"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
)

// mark marks the pods of a node as not ready, unless one of them answers.
func (w *Watcher) mark(ctx context.Context, node string, c *outage) {
	if at, ok := w.recovered.Load(node); ok && time.Since(at.(time.Time)) < flapping && !idle.Sleep(ctx, flapDelay) {
		return
	}
	if c.noSpeaker && (!idle.Sleep(ctx, leaseDelay) || c.alive.Load()) {
		return
	}
	if !w.Leading() && !idle.Sleep(ctx, standby) {
		return
	}
	n := w.patchPods(ctx, node, false, func(pods []*corev1.Pod) (bool, error) {
		if !w.anyPodAnswers(pods) {
			return ctx.Err() == nil, nil // if ctx is done, the node has become reachable
		}
		level.Info(w.Logger).Log("msg", "a node is unreachable, but its pods answer: leaving them unchanged", "node", node, "witnesses", strings.Join(c.witnesses, ","))
		c.podsAnswered.Store(true)
		c.alive.Store(true)
		w.notify()
		return false, nil
	})
	if n > 0 {
		w.recordEvent(corev1.EventTypeWarning, node, eventPodsNotReady, fmt.Sprintf(
			"the node is unreachable from %s: marked %d of its pods as not ready, so that Services stop sending traffic to them", strings.Join(c.witnesses, " and "), n))
	}
}

// restore marks those pods of a node as ready that were marked as not ready. If the node has rebooted, its kubelet
// reports their state instead. To detect this, the Node is read from the API server when a pod has answered, or after
// bootDelay.
func (w *Watcher) restore(ctx context.Context, node, boot string) {
	if !w.Leading() && !idle.Sleep(ctx, standby) {
		return
	}
	soon := time.Now().Add(bootDelay)
	n := w.patchPods(ctx, node, true, func(pods []*corev1.Pod) (bool, error) {
		pods = slices.DeleteFunc(pods, func(p *corev1.Pod) bool { return p.Spec.HostNetwork }) // the kernel answers for them
		for time.Now().Before(soon) && !w.anyPodAnswers(pods) && idle.Sleep(ctx, firstRetry) {
		}
		now, err := w.Client.BootID(ctx, node)
		return now == boot, err
	})
	if n > 0 {
		w.recordEvent(corev1.EventTypeNormal, node, eventPodsReady, fmt.Sprintf("the node is reachable again: marked %d of its pods as ready", n))
	}
}

// patchPods sets the condition Ready of a node's pods. It repeats this until no pod needs it, ctx is done, or confirm
// returns false. It returns the number of changed pods.
func (w *Watcher) patchPods(ctx context.Context, node string, ready bool, confirm func([]*corev1.Pod) (bool, error)) (n int) {
	var failure string
	for pause := firstRetry; ; pause = min(2*pause, lastRetry) {
		set, left, err := w.patchRound(ctx, node, ready, confirm)
		if n += set; !left || ctx.Err() != nil {
			return n
		}
		if err != nil && err.Error() != failure && !apierrors.IsConflict(err) {
			failure = err.Error()
			level.Warn(w.Logger).Log("msg", "cannot update the readiness of a node's pods, retrying", "node", node, "ready", ready, "err", err)
		}
		if !idle.Sleep(ctx, pause) {
			return n
		}
	}
}

// patchRound is one round of patchPods. If left is true, another round must check that the newest versions of the pods
// were changed.
func (w *Watcher) patchRound(ctx context.Context, node string, ready bool, confirm func([]*corev1.Pod) (bool, error)) (set int, left bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roundTimeout)
	defer cancel()
	pods, err := w.Client.PodsOn(ctx, node, !ready) // not from a cache that may lack the last changes
	if err != nil {
		return 0, true, err
	}
	patches, now := map[*corev1.Pod][]byte{}, time.Now()
	for i := range pods {
		if patch := kube.ReadinessPatch(&pods[i], ready, now); patch != nil {
			patches[&pods[i]] = patch
		}
	}
	if len(patches) == 0 {
		return 0, false, nil
	}
	if ok, err := confirm(slices.Collect(maps.Keys(patches))); !ok || err != nil {
		return 0, err != nil, err
	}
	var (
		group errgroup.Group
		done  atomic.Int64
	)
	group.SetLimit(writers)
	for pod, patch := range patches {
		group.Go(func() error {
			err := w.Client.PatchPod(ctx, pod, patch)
			if err == nil {
				done.Add(1)
				w.metrics.marked.WithLabelValues(fmt.Sprint(ready)).Inc()
			} else if apierrors.IsNotFound(err) {
				err = nil
			}
			return err
		})
	}
	err = group.Wait()
	return int(done.Load()), true, err
}

// anyPodAnswers connects to some pods at the same time, and reports whether one answers. They must have been Ready until
// their node became unreachable, because the address of a terminated one may belong to a pod on another node.
func (w *Watcher) anyPodAnswers(pods []*corev1.Pod) bool {
	var addrs []netip.AddrPort
	for _, p := range pods {
		addr, err := netip.ParseAddr(p.Status.PodIP)
		if at := netip.AddrPortFrom(addr, askPort); err == nil && len(addrs) < maxAsked && !slices.Contains(addrs, at) { // pods on the host network have the same address
			addrs = append(addrs, at)
		}
	}
	return w.Answers(askTimeout, addrs...)
}
