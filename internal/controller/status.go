package controller

import (
	"context"
	"slices"
	"time"

	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/kube"
)

// reviewPause is how long the status of configuration objects may lag behind assignments. In this time an object is written
// once, however many Services get addresses.
const reviewPause = time.Second

// reviewSoon queues a review after the pause. Further calls during the pause have no effect.
func (c *Controller) reviewSoon() { c.queue.AddAfter(reviewKey, c.pause) }

// review computes the status of all configuration objects, and queues those that need a write.
func (c *Controller) review() {
	f := c.facts()
	c.state.readSubnets(f)
	if again := c.state.updateParts(f); again > 0 {
		c.queue.AddAfter(reviewKey, again)
	}
	reported := map[queueKey][]config.Problem{}
	for _, p := range f.speakers.PeerProblems() {
		s := configKey(p.Kind, p.Name)
		reported[s] = append(reported[s], p)
	}
	counts := map[string][]ipam.Count{}
	for _, n := range c.state.alloc.Counts() {
		counts[n.Pool] = append(counts[n.Pool], n)
	}
	c.config.want = make(map[queueKey]v1beta1.IPAddressPoolStatus, len(c.config.objects))
	reserved := c.state.alloc.Reserved()
	for s, o := range c.config.objects {
		problems := slices.Concat(c.config.problems[s], reported[s])
		status := statusOf(o.kind, problems, counts[o.GetName()], reserved[o.GetName()])
		if pool, ok := o.Object.(*v1beta1.IPAddressPool); ok {
			for _, p := range c.state.parts {
				p.addStatus(pool, &status)
			}
		}
		c.config.want[s] = status
	}
	if c.documents != nil {
		c.queue.Add(queueKey{resourceConfigMaps, c.documents.source.AcceptedKey()})
		c.queue.Add(queueKey{resourceConfigMaps, c.documents.source.StatusKey()})
		return
	}
	for s := range c.config.objects {
		if c.objectPatch(s) != nil {
			c.queue.Add(s)
		}
	}
}

// objectPatch returns the patch for an object's status, or nil if it is up to date.
func (c *Controller) objectPatch(s queueKey) []byte {
	o, exists := c.config.objects[s]
	want, known := c.config.want[s]
	if !exists || !known {
		return nil
	}
	patch, err := kube.StatusPatch(o, o.shown, want, time.Now())
	if err != nil {
		level.Error(c.logger).Log("msg", "cannot compute the status", "resource", s.resource, "name", s.key.Name, "err", err)
	}
	return patch
}

// reconcileObject writes an object's status if it differs from the desired one.
func (c *Controller) reconcileObject(ctx context.Context, s queueKey) {
	patch := c.objectPatch(s)
	if patch == nil {
		c.queue.forget(s)
		return
	}
	before, want := c.config.objects[s], c.config.want[s]
	into, err := kube.Scheme.New(v1beta1.GroupVersion.WithKind(before.kind))
	if err != nil {
		return // all kinds of configObject are registered
	}
	deleted := false // the source will report the deletion
	if c.queue.write(ctx, s, before.GetUID(), kube.Fields(patch, before.shown.Conditions...), func(ctx context.Context) error {
		err := c.client.PatchStatus(ctx, s.resource, s.key.Name, patch, into)
		if deleted = apierrors.IsNotFound(err); deleted {
			return nil
		}
		return err
	}) && !deleted {
		c.recordObject(s, into)
		c.recordConfigEvent(before, before.shown.Conditions, want.Conditions)
	}
}

// recordObject stores the version of an object that a write returned.
func (c *Controller) recordObject(s queueKey, obj runtime.Object) {
	m, err := meta.Accessor(obj)
	if err != nil {
		return // only API objects are written
	}
	after, before := known(m), c.config.objects[s]
	if before.same(after) && kube.Newer(after, before) {
		c.config.objects[s] = after
	}
}

// recordConfigEvent records an event if an object was rejected, or accepted again.
func (c *Controller) recordConfigEvent(o configObject, before, after []metav1.Condition) {
	event := kube.Event{Regarding: objectReference(o)}
	about := ""
	if c.documents != nil {
		event.Regarding = configMapReference(c.documents.source.Key(), c.documents.source.State().Object)
		about = o.kind + " " + o.GetName() + ": "
	}
	c.recordAccepted(event, about, before, after)
}

// objectReference returns the configuration object that an event is about.
func objectReference(o configObject) corev1.ObjectReference {
	return corev1.ObjectReference{
		APIVersion: v1beta1.GroupVersion.String(), Kind: o.kind, Name: o.GetName(), UID: o.GetUID(), ResourceVersion: o.GetResourceVersion(),
	}
}

// recordDocumentsEvent records an event if the documents as a whole were rejected, or accepted again.
func (c *Controller) recordDocumentsEvent(state kube.ConfigMapState, before, after []metav1.Condition) {
	c.recordAccepted(kube.Event{Regarding: configMapReference(c.documents.source.Key(), state.Object)}, "", before, after)
}

// recordAccepted records an event and a log line if the condition Accepted has changed.
func (c *Controller) recordAccepted(event kube.Event, about string, before, after []metav1.Condition) {
	was := meta.FindStatusCondition(before, config.ConditionAccepted)
	is := meta.FindStatusCondition(after, config.ConditionAccepted)
	event.Action, event.Note = "Configure", about+is.Message
	logger := level.Info(c.logger)
	switch {
	case is.Status == metav1.ConditionFalse && (was == nil || was.Status != is.Status || was.Message != is.Message):
		event.Type, event.Reason = corev1.EventTypeWarning, eventConfigurationRejected
		logger = level.Warn(c.logger)
	case is.Status == metav1.ConditionTrue && was != nil && was.Status == metav1.ConditionFalse:
		event.Type, event.Reason = corev1.EventTypeNormal, eventConfigurationAccepted
	default:
		return
	}
	logger.Log("msg", event.Note, "reason", event.Reason, "kind", event.Regarding.Kind, "name", event.Regarding.Name)
	c.events.Record(event)
}

// configMapReference returns the ConfigMap that an event is about. cm is nil if it does not exist.
func configMapReference(key types.NamespacedName, cm *corev1.ConfigMap) corev1.ObjectReference {
	ref := corev1.ObjectReference{APIVersion: "v1", Kind: config.KindConfigMap, Namespace: key.Namespace, Name: key.Name}
	if cm != nil {
		ref.UID, ref.ResourceVersion = cm.UID, cm.ResourceVersion
	}
	return ref
}
