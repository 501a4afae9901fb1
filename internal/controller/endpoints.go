package controller

import (
	"context"
	"slices"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
)

// This file reads the endpoints of Services if a part needs them. In most clusters, only the speakers do that.

// indexService is the index of the EndpointSlices by Service.
const indexService = "service"

// withEndpoints returns a Service with the nodes that can serve it. There are none while they are not known.
func (b *state) withEndpoints(e *serviceState) (svc cluster.Service, known bool) {
	if b.endpoints == nil {
		return svc, false
	}
	return cluster.ServiceOf(e.svc, false).With(b.endpoints(e.key)), true
}

// updateEndpoints calls part.setEndpoints.
func (b *state) updateEndpoints(key types.NamespacedName) {
	b.notify(func(p part) { p.setEndpoints(key) })
}

// setEndpoints sets all endpoints of a state that does not watch them.
func (b *state) setEndpoints(all []discoveryv1.EndpointSlice) {
	byService := cluster.EndpointsByService(all)
	b.endpoints = func(key types.NamespacedName) []cluster.Endpoints { return byService[key] }
	b.updateEndpoints(types.NamespacedName{})
}

// cachedEndpoints is what the cache keeps of an EndpointSlice.
type cachedEndpoints struct {
	metav1.ObjectMeta
	cluster.Endpoints
}

func trimEndpointSlice(obj any) (any, error) {
	s, ok := obj.(*discoveryv1.EndpointSlice)
	if !ok {
		return obj, nil
	}
	name := metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name, ResourceVersion: s.ResourceVersion}
	return &cachedEndpoints{name, cluster.EndpointsOf(s, "")}, nil
}

// endpointsPatience is how long a new leader waits for them before it serves the Services that do not need them.
const endpointsPatience = 5 * time.Second

// requestEndpoints starts the watch if a part needs it with this configuration, and reports whether one does.
func (c *Controller) requestEndpoints(r config.Resources) bool {
	needed := !c.observe && slices.ContainsFunc(c.state.parts, func(p part) bool { return p.needsEndpoints(r) })
	if needed {
		idle.Notify(c.needEndpoints)
	}
	return needed
}

// watchEndpoints passes endpoints to the state until ctx is done, and closes synced when that has all. It waits until
// they are requested, so that other clusters do not pay for the watch.
func (c *Controller) watchEndpoints(ctx context.Context, synced chan<- struct{}) {
	select {
	case <-c.needEndpoints:
	case <-ctx.Done():
		return
	}
	// These methods fail only after the informer has started.
	informer := c.client.EndpointSlices()
	_ = informer.SetTransform(trimEndpointSlice)
	_ = informer.AddIndexers(cache.Indexers{indexService: func(obj any) ([]string, error) {
		return []string{obj.(*cachedEndpoints).Service.String()}, nil
	}})
	_, _ = informer.AddEventHandler(kube.Handler(func(obj any) {
		if gone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = gone.Obj
		}
		if slice, ok := obj.(*cachedEndpoints); ok && slice.Service.Name != "" {
			c.update(func() { c.state.updateEndpoints(slice.Service) })
		}
	}))
	if kube.Run(ctx, informer) != nil {
		return // ctx is done
	}
	read := func(key types.NamespacedName) (all []cluster.Endpoints) {
		objs, _ := informer.GetIndexer().ByIndex(indexService, key.String()) // the index exists
		for _, obj := range objs {
			all = append(all, obj.(*cachedEndpoints).Endpoints)
		}
		return all
	}
	c.mu.Lock()
	c.state.endpoints = read
	c.mu.Unlock()
	c.update(func() { c.state.updateEndpoints(types.NamespacedName{}) })
	close(synced)
}
