package controller

import (
	"context"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
)

// This file reads the endpoints of Services that have addresses of nodes. For all others, the speakers do that.

// withEndpoints returns a Service with the nodes that can serve it. There are none while they are not known.
func (p *nodePools) withEndpoints(e *serviceState) (svc cluster.Service, known bool) {
	if p.endpoints == nil {
		return svc, false
	}
	return cluster.ServiceOf(e.svc, false).With(p.endpoints(e.key)), true
}

// updateEndpoints decides again about a Service whose endpoints have changed, if it has addresses of nodes.
func (b *state) updateEndpoints(key types.NamespacedName) {
	if e := b.services[key]; e != nil && e.nodePool != "" {
		b.allocate(e)
	}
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

// watchEndpoints passes endpoints to the state until ctx is done. It waits until they are needed, so that other clusters
// do not pay for the watch. No assignment waits for the endpoints.
func watchEndpoints(ctx context.Context, client *kube.Client, needed <-chan struct{}, update func(func(*state))) {
	select {
	case <-needed:
	case <-ctx.Done():
		return
	}
	// These methods fail only after the informer has started.
	informer := client.EndpointSlices()
	_ = informer.SetTransform(trimEndpointSlice)
	_ = informer.AddIndexers(cache.Indexers{indexService: func(obj any) ([]string, error) {
		return []string{obj.(*cachedEndpoints).Service.String()}, nil
	}})
	_, _ = informer.AddEventHandler(kube.Handler(func(obj any) {
		if gone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = gone.Obj
		}
		if slice, ok := obj.(*cachedEndpoints); ok {
			update(func(b *state) { b.updateEndpoints(slice.Service) })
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
	update(func(b *state) {
		b.nodePools.endpoints, b.nodePools.changed = read, true
		b.allocateWaiting()
	})
}
