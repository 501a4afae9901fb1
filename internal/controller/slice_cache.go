package controller

import (
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
)

// sliceCache has the AnnouncementSlices of all nodes as packedSlices, and finds them by Service. An index of client-go would need
// ten times as much memory for that. It runs in standby controllers too.
type sliceCache struct {
	cache.SharedIndexInformer
	indexed cache.ResourceEventHandlerRegistration
	shares  nodeShares

	mu        sync.Mutex
	byNode    map[string]map[string]*indexedSlice // by node and name
	byService map[types.NamespacedName][]*indexedSlice
	listener  sliceListener // nil unless this controller leads
}

// indexedSlice is the current version of a slice. A new version changes the index only for Services that have come or gone.
type indexedSlice struct{ *packedSlice }

// sliceListener is called with the Services about which a slice says something else. ignored is its node if that has begun to exceed
// its share.
type sliceListener func(changed []types.NamespacedName, ignored string)

func newSliceCache(client *kube.Client) *sliceCache {
	c := &sliceCache{byNode: map[string]map[string]*indexedSlice{}, byService: map[types.NamespacedName][]*indexedSlice{}}
	c.shares.ofNode = map[string]*nodeShare{}
	c.SharedIndexInformer = client.AnnouncementSlices(c.shares.admit)
	var err error
	c.indexed, err = c.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { c.put(obj.(*packedSlice)) },
		UpdateFunc: func(before, after any) { c.replace(before.(*packedSlice), after.(*packedSlice)) },
		DeleteFunc: func(obj any) {
			if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = last.Obj
			}
			if p, ok := obj.(*packedSlice); ok {
				c.remove(p)
			}
		},
	})
	if err != nil {
		panic(err) // only after the informer has stopped
	}
	return c
}

// HasSynced reports whether the index has the first state of all slices.
func (c *sliceCache) HasSynced() bool { return c.indexed.HasSynced() }

// listen sets the listener, which may be nil. It returns the nodes that exceed their shares already.
func (c *sliceCache) listen(l sliceListener) (ignored []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listener = l
	for node := range c.byNode {
		if c.exceeds(node) {
			ignored = append(ignored, node)
		}
	}
	return ignored
}

// exceeds reports whether a slice of a node is ignored. Called with the lock held.
func (c *sliceCache) exceeds(node string) bool {
	for _, s := range c.byNode[node] {
		if s.ignored {
			return true
		}
	}
	return false
}

func (c *sliceCache) replace(before, after *packedSlice) {
	if before.NodeName != after.NodeName {
		c.remove(before)
	}
	c.put(after)
}

func (c *sliceCache) put(p *packedSlice) { c.set(p.NodeName, p.Name, p) }

func (c *sliceCache) remove(p *packedSlice) {
	c.shares.release(p)
	c.set(p.NodeName, p.Name, nil)
}

// set updates the index, and then calls the listener. next is nil for a slice that was deleted.
func (c *sliceCache) set(node, name string, next *packedSlice) {
	c.mu.Lock()
	var ignored string
	if next != nil && next.ignored && !c.exceeds(node) {
		ignored = node
	}
	if c.byNode[node] == nil {
		c.byNode[node] = map[string]*indexedSlice{}
	}
	s := c.byNode[node][name]
	if s == nil {
		s = &indexedSlice{&packedSlice{}}
		c.byNode[node][name] = s
	}
	if next == nil {
		next = &packedSlice{}
		if delete(c.byNode[node], name); len(c.byNode[node]) == 0 {
			delete(c.byNode, node)
		}
	}
	changed, listener := c.reindex(s, next), c.listener
	c.mu.Unlock()
	if listener != nil {
		listener(changed, ignored)
	}
}

// reindex gives a slice its next version, and returns the Services about which that says something else. Called with the lock held.
func (c *sliceCache) reindex(s *indexedSlice, next *packedSlice) (changed []types.NamespacedName) {
	before := s.packedSlice
	s.packedSlice = next
	for _, key := range before.services() {
		now := next.about(key)
		if !sameContent(before.about(key), now) {
			changed = append(changed, key)
		}
		if len(now) > 0 {
			continue
		}
		c.byService[key] = slices.DeleteFunc(c.byService[key], func(other *indexedSlice) bool { return other == s })
		if len(c.byService[key]) == 0 {
			delete(c.byService, key)
		}
	}
	for _, key := range next.services() {
		if len(before.about(key)) == 0 {
			changed = append(changed, key)
			c.byService[key] = append(c.byService[key], s)
		}
	}
	return changed
}

// about returns the slices that have entries about a Service.
func (c *sliceCache) about(key types.NamespacedName) []*packedSlice {
	c.mu.Lock()
	defer c.mu.Unlock()
	return currentVersions(c.byService[key])
}

// ofNode returns the slices of a node.
func (c *sliceCache) ofNode(node string) []*packedSlice {
	c.mu.Lock()
	defer c.mu.Unlock()
	return currentVersions(slices.Collect(maps.Values(c.byNode[node])))
}

func currentVersions(all []*indexedSlice) []*packedSlice {
	out := make([]*packedSlice, len(all))
	for i, s := range all {
		out[i] = s.packedSlice
	}
	return out
}

// nodeShares limits the slices of each node to reports.NodeShare. It decides before the informer stores or queues a slice.
type nodeShares struct {
	mu     sync.Mutex
	ofNode map[string]*nodeShare
}

type nodeShare struct {
	used   int
	slices map[string]admitted // by name
}

type admitted struct {
	uid  types.UID
	size int
}

// admit is trimSlice for a slice that fits into the share of its node. Of any other, only the name stays.
func (n *nodeShares) admit(obj any) (any, error) {
	s, ok := obj.(*v1beta1.AnnouncementSlice)
	if !ok || n.reserve(s) {
		return trimSlice(obj)
	}
	p := withoutEntries(s)
	p.ignored = true
	return p, nil
}

// reserve replaces the size of a slice's former version, and reports whether the new one fits.
func (n *nodeShares) reserve(s *v1beta1.AnnouncementSlice) bool {
	size := reports.SizeOf(s)
	n.mu.Lock()
	defer n.mu.Unlock()
	share := n.ofNode[s.NodeName]
	if share == nil {
		share = &nodeShare{slices: map[string]admitted{}}
		n.ofNode[s.NodeName] = share
	}
	share.used -= share.slices[s.Name].size
	fits := share.used+size <= reports.NodeShare
	if !fits {
		size = 0
	}
	share.used += size
	share.slices[s.Name] = admitted{s.UID, size}
	return fits
}

// release frees the room of a slice that was deleted, unless a new one has its name already.
func (n *nodeShares) release(p *packedSlice) {
	n.mu.Lock()
	defer n.mu.Unlock()
	share := n.ofNode[p.NodeName]
	if share == nil || share.slices[p.Name].uid != p.UID {
		return
	}
	share.used -= share.slices[p.Name].size
	if delete(share.slices, p.Name); len(share.slices) == 0 {
		delete(n.ofNode, p.NodeName)
	}
}
