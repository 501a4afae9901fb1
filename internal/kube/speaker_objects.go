package kube

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/metrics"
)

// Resources that speakers write.
const (
	ResourceSpeakers           = "speakers"
	ResourceAnnouncementSlices = "announcementslices"
)

// speakerManager is the field manager of the speakers' writes.
const speakerManager = "herald-speaker"

// Speakers watches all Speakers.
func (c *Client) Speakers() cache.SharedIndexInformer {
	return informer(c.Herald, ResourceSpeakers, "", &v1beta1.Speaker{}, everything)
}

// LastReport is what a speaker needs to know of the one that ran on its node before.
type LastReport struct {
	Owned   []netip.Addr // announced by ARP or NDP
	Avoided []netip.Addr // announced by BGP so that routers prefer other nodes
	Served  bool         // the node could serve Services
}

// LastReportOf reads what the speaker of a node has last reported. It ignores what was the same before earliest.
// It waits for an API server: a speaker that took silence for an empty report would move traffic without a test.
func (c *Client) LastReportOf(ctx context.Context, node string, earliest time.Time) (last LastReport, err error) {
	var speakers v1beta1.SpeakerList
	if err := c.awaitList(ctx, ResourceSpeakers, fields.OneTermEqualSelector("metadata.name", node), &speakers); err != nil {
		return LastReport{}, fmt.Errorf("read the Speaker of node %s: %w", node, err)
	}
	for _, s := range speakers.Items {
		path := meta.FindStatusCondition(s.Status.Conditions, v1beta1.SpeakerServicePathHealthy)
		last.Served = path != nil && path.Reason != v1beta1.ReasonStarting && !path.LastTransitionTime.Time.Before(earliest)
	}
	var list v1beta1.AnnouncementSliceList
	if err := c.awaitList(ctx, ResourceAnnouncementSlices, fields.OneTermEqualSelector("nodeName", node), &list); err != nil {
		return LastReport{}, fmt.Errorf("list the AnnouncementSlices of node %s: %w", node, err)
	}
	for _, s := range list.Items {
		for _, a := range s.Announcements {
			addr, err := netip.ParseAddr(a.Address)
			if err != nil || a.Role != v1beta1.RoleOwner || a.Since.Time.Before(earliest) {
				continue
			}
			last.Served = true // perhaps, the service proxy has no health check
			switch {
			case a.Protocol == v1beta1.ProtocolL2:
				last.Owned = append(last.Owned, addr)
			case a.Stays == v1beta1.StaysAvoided:
				last.Avoided = append(last.Avoided, addr)
			}
		}
	}
	return last, nil
}

// ListSpeakers reads all Speakers once.
func (c *Client) ListSpeakers(ctx context.Context) ([]v1beta1.Speaker, error) {
	var list v1beta1.SpeakerList
	if err := c.awaitList(ctx, ResourceSpeakers, everything, &list); err != nil {
		return nil, fmt.Errorf("list the Speakers: %w", err)
	}
	return list.Items, nil
}

// ownObjects contains the objects that a speaker writes about itself: the cached versions, or its own last writes if the cache
// is stale.
type ownObjects struct {
	client         *Client
	node           string
	writes         *prometheus.CounterVec
	onForeignWrite func() // called after another client has written or deleted one
	speakerCache   cache.SharedIndexInformer
	sliceCache     cache.SharedIndexInformer

	mu      sync.Mutex
	written map[string]ownObject // last writes by resource and name, without deleted objects
}

type ownObject interface {
	metav1.Object
	runtime.Object
}

func newOwnObjects(c *Client, node string, reg prometheus.Registerer, onForeignWrite func()) *ownObjects {
	f := metrics.Factory{Registerer: reg}
	o := &ownObjects{
		client: c, node: node, onForeignWrite: onForeignWrite, written: map[string]ownObject{},
		writes: f.CounterVec("herald_report_writes_total",
			"Writes of this node's Speaker and AnnouncementSlices by resource and result: ok, conflict (retried with the newer object), error (retried later).", "resource", "result"),
		speakerCache: informer(c.Herald, ResourceSpeakers, "", &v1beta1.Speaker{}, fields.OneTermEqualSelector("metadata.name", node)),
		sliceCache:   informer(c.Herald, ResourceAnnouncementSlices, "", &v1beta1.AnnouncementSlice{}, fields.OneTermEqualSelector("nodeName", node)),
	}
	for _, resource := range []string{ResourceSpeakers, ResourceAnnouncementSlices} {
		o.writes.WithLabelValues(resource, "ok")
	}
	return o
}

// run watches the objects until ctx is done. It returns when they have been read once. The only error is that of ctx.
func (o *ownObjects) run(ctx context.Context) error {
	for _, i := range []cache.SharedIndexInformer{o.speakerCache, o.sliceCache} {
		_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: o.onChange,
			UpdateFunc: func(before, obj any) {
				if was, is := before.(ownObject), obj.(ownObject); Newer(was, is) { // the API server's database was restored from a backup
					o.forget(is)
				}
				o.onChange(obj)
			},
			DeleteFunc: o.onDelete,
		})
		must(err)
	}
	return Run(ctx, o.speakerCache, o.sliceCache)
}

func (o *ownObjects) onChange(obj any) {
	if own, ok := obj.(ownObject); ok && o.newer(own) {
		o.onForeignWrite()
	}
}

// newer reports whether an object is newer than the last own write.
func (o *ownObjects) newer(obj ownObject) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	last, ok := o.written[pathOf(obj)]
	if ok && last.GetUID() == obj.GetUID() && last.GetResourceVersion() == obj.GetResourceVersion() {
		o.written[pathOf(obj)] = obj // one copy is enough
	}
	return !ok || Newer(obj, last)
}

func (o *ownObjects) onDelete(obj any) {
	if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = last.Obj
	}
	own, ok := obj.(ownObject)
	if !ok {
		return
	}
	o.mu.Lock()
	if last, ours := o.written[pathOf(own)]; ours && last.GetUID() == own.GetUID() {
		delete(o.written, pathOf(own))
	}
	o.mu.Unlock()
	o.onForeignWrite() // also for one that an earlier process wrote
}

// pathOf returns the resource and name of an object.
func pathOf(obj ownObject) string { return resourceOf(obj) + "/" + obj.GetName() }

func resourceOf(obj ownObject) string {
	if _, ok := obj.(*v1beta1.Speaker); ok {
		return ResourceSpeakers
	}
	return ResourceAnnouncementSlices
}

// speaker returns this node's Speaker, or nil.
func (o *ownObjects) speaker() *v1beta1.Speaker {
	for _, s := range newest[*v1beta1.Speaker](o, o.speakerCache) {
		return s
	}
	return nil
}

// slices returns this node's AnnouncementSlices.
func (o *ownObjects) slices() []*v1beta1.AnnouncementSlice {
	return newest[*v1beta1.AnnouncementSlice](o, o.sliceCache)
}

// newest returns the cached objects, updated by own writes that the cache does not contain yet.
func newest[T ownObject](o *ownObjects, informer cache.SharedIndexInformer) (out []T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	shown := map[string]bool{}
	reached := informer.GetStore().LastStoreSyncResourceVersion() // must be read before the list, which can be newer
	for _, obj := range listed[T](informer) {
		shown[obj.GetName()] = true
		if last, ok := o.written[pathOf(obj)].(T); ok && Newer(last, obj) {
			obj = last
		}
		out = append(out, obj)
	}
	for _, last := range o.written {
		if obj, ok := last.(T); ok && !shown[obj.GetName()] && !includes(reached, obj) {
			out = append(out, obj)
		}
	}
	return out
}

// includes reports whether a cache that has reached this version has seen the creation of an object. If it does not contain the
// object, the object has been deleted.
func includes(reached string, obj ownObject) bool {
	order, err := resourceversion.CompareResourceVersion(reached, obj.GetResourceVersion())
	return err == nil && order >= 0
}

// create returns a function that creates an object, and stores its UID and version in obj for the next write.
func (o *ownObjects) create(obj ownObject) func(context.Context) error {
	return func(ctx context.Context) error {
		into := obj.DeepCopyObject().(ownObject)
		err := o.client.Herald.Post().Resource(resourceOf(obj)).Param("fieldManager", speakerManager).Body(obj).Do(ctx).Into(into)
		if err != nil {
			return o.failed(obj, "create", err)
		}
		o.recordWrite(into)
		obj.SetUID(into.GetUID())
		obj.SetResourceVersion(into.GetResourceVersion())
		return nil
	}
}

// update returns a function that updates an AnnouncementSlice or a Speaker's status.
func (o *ownObjects) update(obj ownObject) func(context.Context) error {
	return func(ctx context.Context) error {
		into := obj.DeepCopyObject().(ownObject)
		req := o.client.Herald.Put().Resource(resourceOf(obj)).Name(obj.GetName()).Param("fieldManager", speakerManager)
		if resourceOf(obj) == ResourceSpeakers {
			req = req.SubResource("status")
		}
		if err := req.Body(obj).Do(ctx).Into(into); err != nil {
			return o.failed(obj, "write", err)
		}
		o.recordWrite(into)
		return nil
	}
}

// delete returns a function that deletes an object. It succeeds if the object does not exist.
func (o *ownObjects) delete(obj ownObject) func(context.Context) error {
	return func(ctx context.Context) error {
		uid := obj.GetUID()
		err := o.client.Herald.Delete().Resource(resourceOf(obj)).Name(obj.GetName()).
			Body(&metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}).Do(ctx).Error()
		if err != nil && !apierrors.IsNotFound(err) {
			return o.failed(obj, "delete", err)
		}
		o.forget(obj)
		o.writes.WithLabelValues(resourceOf(obj), "ok").Inc()
		return nil
	}
}

func (o *ownObjects) recordWrite(obj ownObject) {
	obj.SetManagedFields(nil)
	o.mu.Lock()
	o.written[pathOf(obj)] = obj
	o.mu.Unlock()
	o.writes.WithLabelValues(resourceOf(obj), "ok").Inc()
	if includes(o.cacheOf(obj).GetStore().LastStoreSyncResourceVersion(), obj) {
		o.onForeignWrite() // the watch was faster than the response, and may already have reported the deletion
	}
}

func (o *ownObjects) cacheOf(obj ownObject) cache.SharedIndexInformer {
	if resourceOf(obj) == ResourceSpeakers {
		return o.speakerCache
	}
	return o.sliceCache
}

func (o *ownObjects) forget(obj ownObject) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.written, pathOf(obj))
}

func (o *ownObjects) failed(obj ownObject, what string, err error) error {
	result := "error"
	if outdated(err) {
		result = "conflict"
		o.forget(obj) // the cached version is newer, or will be
	}
	o.writes.WithLabelValues(resourceOf(obj), result).Inc()
	return fmt.Errorf("%s %s: %w", what, pathOf(obj), err)
}

// outdated reports whether a write failed because the object has changed.
func outdated(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
}
