package controller

import (
	"context"
	"reflect"
	"time"

	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/kube"
)

// reconcile handles one key of the workqueue. Workers call it.
func (c *Controller) reconcile(ctx context.Context, s queueKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case s == configurationKey:
		c.updateConfiguration()
	case s == reviewKey:
		if c.assigning && c.observe {
			c.recompute()
		}
		c.review()
	case s == announcedKey:
		c.updateAnnounced()
	case s.resource == resourceServices:
		c.reconcileService(ctx, s)
	case s.resource == resourceConfigMaps:
		c.reconcileConfigMap(ctx, s)
	case s.resource == kube.ResourceNodeSummaries:
		c.reconcileNodeSummary(ctx, s)
	case s.resource == kube.ResourceAnnouncementSlices:
		c.speakers.recheck(s.key)
	default:
		c.reconcileObject(ctx, s)
	}
	c.enqueue()
}

func (c *Controller) updateConfiguration() {
	if c.assigning && !c.observe && c.configure() {
		c.review()
	} else {
		c.reviewSoon()
	}
}

func (c *Controller) updateNamespace(key types.NamespacedName) {
	if obj, exists, _ := c.namespaces.GetStore().GetByKey(key.Name); exists {
		c.state.updateNamespace(key.Name, obj.(*corev1.Namespace).Labels)
	} else {
		c.state.deleteNamespace(key.Name)
	}
}

func (c *Controller) updateNode(key types.NamespacedName) {
	if obj, exists, _ := c.nodes.GetStore().GetByKey(key.Name); exists {
		c.state.updateNode(obj.(*corev1.Node))
	} else {
		c.state.updateNode(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: key.Name}})
	}
	c.reviewSoon()
	if c.speakers != nil {
		c.updateSpeakers()
	}
}

// updateSpeakers evaluates the Speakers.
func (c *Controller) updateSpeakers() {
	all := c.speakers.evaluate()
	c.speakers.setStates(all)
	c.state.updateSpeakers(all)
	c.reviewSoon()
}

func (c *Controller) updateService(key types.NamespacedName) {
	obj, exists, _ := c.services.GetStore().GetByKey(key.String())
	e := c.state.services[key]
	switch {
	case !exists:
		if e != nil {
			c.logReleased(e)
		}
		c.state.deleteService(key)
	case e != nil && kube.Newer(e.svc, obj.(*corev1.Service)):
		if e.staleSince.IsZero() {
			e.staleSince = time.Now()
		}
	default:
		svc := obj.(*corev1.Service)
		if e != nil && kube.Newer(svc, e.svc) && !reflect.DeepEqual(e.svc.Spec, svc.Spec) {
			c.queue.written.edited(queueKey{resourceServices, key})
		}
		c.state.update(svc, time.Now())
	}
	c.state.markChanged(key) // retries a write that failed
}

// doubtAfter is how long an informer may show an older version of a Service than a write returned. Then the controller reads
// the Service from the API server: if its database was restored, older versions are valid again.
const doubtAfter = time.Second

// enqueue queues the Services whose status may need a write.
func (c *Controller) enqueue() {
	c.recordReplaced()
	changed := c.state.takeChanged()
	if c.observe || len(changed) == 0 {
		return
	}
	for _, key := range changed {
		c.queue.Add(queueKey{resourceServices, key})
		c.speakers.recheck(key)
	}
	c.reviewSoon() // a pool's counts may have changed
}

// reconcileService writes a Service's status if it differs from the desired one.
func (c *Controller) reconcileService(ctx context.Context, s queueKey) {
	e := c.state.services[s.key]
	if e == nil {
		c.queue.forget(s)
		return
	}
	var svc *corev1.Service
	if left := doubtAfter - time.Since(e.staleSince); !e.staleSince.IsZero() && left > 0 {
		c.queue.AddAfter(s, left)
	} else if !e.staleSince.IsZero() {
		if c.queue.write(ctx, s, "", nil, func(ctx context.Context) (err error) {
			svc, err = c.client.GetService(ctx, s.key)
			return err
		}) && c.state.services[s.key] != nil { // else the Service was deleted during the request
			c.state.restore(svc, time.Now())
		}
		return
	}
	before, want := *e, c.state.desired(e)
	patch, err := kube.ServicePatch(e.svc, want, time.Now())
	if err != nil {
		level.Error(c.logger).Log("msg", "cannot compute the status", "svc", s.key, "err", err)
		return
	}
	if patch == nil {
		e.notes = nil
		return
	}
	if c.queue.write(ctx, s, e.svc.UID, kube.Fields(patch), func(ctx context.Context) (err error) {
		svc, err = c.client.PatchService(ctx, s.key, patch)
		return err
	}) {
		c.recordWrite(before, want, svc)
	}
}

const resourceServices = "services"

// reference returns the Service that an event is about.
func reference(svc *corev1.Service) corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: svc.Namespace, Name: svc.Name, UID: svc.UID, ResourceVersion: svc.ResourceVersion}
}
