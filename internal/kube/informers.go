package kube

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

var everything = fields.Everything()

// Services watches the Services of type LoadBalancer in all namespaces. If a Service changes to another type, the informer
// reports its deletion.
func (c *Client) Services() cache.SharedIndexInformer {
	return informer(c.Core, "services", "", &corev1.Service{},
		fields.OneTermEqualSelector("spec.type", string(corev1.ServiceTypeLoadBalancer)))
}

// AllServices watches all Services. The cache contains little more than the names of those that are not load balancers.
func (c *Client) AllServices() cache.SharedIndexInformer {
	inf := informer(c.Core, "services", "", &corev1.Service{}, everything)
	must(inf.SetTransform(func(obj any) (any, error) {
		if svc, ok := obj.(*corev1.Service); ok {
			return trimService(svc), nil
		}
		return obj, nil
	}))
	return inf
}

// EndpointSlices watches all EndpointSlices.
func (c *Client) EndpointSlices() cache.SharedIndexInformer {
	return informer(c.Discovery, "endpointslices", "", &discoveryv1.EndpointSlice{}, everything)
}

// Nodes watches all Nodes.
func (c *Client) Nodes() cache.SharedIndexInformer {
	return informer(c.Core, "nodes", "", &corev1.Node{}, everything)
}

// Node watches one Node.
func (c *Client) Node(name string) cache.SharedIndexInformer {
	return informer(c.Core, "nodes", "", &corev1.Node{}, fields.OneTermEqualSelector("metadata.name", name))
}

// Namespaces watches all namespaces. The cache contains only their labels.
func (c *Client) Namespaces() cache.SharedIndexInformer {
	inf := informer(c.Core, "namespaces", "", &corev1.Namespace{}, everything)
	must(inf.SetTransform(func(obj any) (any, error) {
		if ns, ok := obj.(*corev1.Namespace); ok {
			return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: ns.Name, UID: ns.UID, ResourceVersion: ns.ResourceVersion, Labels: ns.Labels}}, nil
		}
		return obj, nil
	}))
	return inf
}

// Secret watches one Secret.
func (c *Client) Secret(namespace, name string) cache.SharedIndexInformer {
	return informer(c.Core, "secrets", namespace, &corev1.Secret{}, fields.OneTermEqualSelector("metadata.name", name))
}

// informer watches a resource in one namespace, or in all if namespace is empty. It never resyncs, so handlers are called only
// for changes.
func informer(client rest.Interface, resource, namespace string, example runtime.Object, selector fields.Selector) cache.SharedIndexInformer {
	return informerOf(cache.NewListWatchFromClient(client, resource, namespace, selector), client, resource, example)
}

func informerOf(lw *cache.ListWatch, client rest.Interface, resource string, example runtime.Object) cache.SharedIndexInformer {
	inf := cache.NewSharedIndexInformer(
		cache.ToListWatcherWithWatchListSemantics(reconnecting(lw, resource), client),
		example, 0,
		cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	must(inf.SetTransform(dropManagedFields))
	return &listing{inf, resource, lw.ListWithContextFunc}
}

// Handler returns an event handler that calls changed with each object that is added, updated or deleted.
func Handler(changed func(obj any)) cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{AddFunc: changed, UpdateFunc: func(_, obj any) { changed(obj) }, DeleteFunc: changed}
}

// Handle adds event handlers to informers until stop is called. It fails only if an informer has stopped.
func Handle(handlers map[cache.SharedIndexInformer]cache.ResourceEventHandler) (stop func(), err error) {
	var undo []func() error
	stop = func() {
		for _, f := range undo {
			_ = f() // fails only for a registration of another informer
		}
	}
	for inf, handler := range handlers {
		registration, err := inf.AddEventHandler(handler)
		if err != nil {
			stop()
			return nil, fmt.Errorf("watch the API server: %w", err)
		}
		undo = append(undo, func() error { return inf.RemoveEventHandler(registration) })
	}
	return stop, nil
}

// Unread returns an error for each informer of this package that has not read its resource yet, or nil. hint ends the messages.
func Unread(hint string, informers ...cache.SharedIndexInformer) error {
	var errs []error
	for _, inf := range informers {
		if !inf.HasSynced() {
			errs = append(errs, fmt.Errorf("%s have not been read from the API server yet%s", inf.(*listing).resource, hint))
		}
	}
	return errors.Join(errs...)
}

// must panics on errors that are only possible after an informer has started.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// dropManagedFields removes the managed fields, which use most of an object's memory.
func dropManagedFields(obj any) (any, error) {
	if m, err := meta.Accessor(obj); err == nil {
		m.SetManagedFields(nil)
	}
	return obj, nil
}

// Run starts informers, which stop when ctx is done. It returns when each has read its resource once. The only error is that of
// ctx.
func Run(ctx context.Context, informers ...cache.SharedIndexInformer) error {
	synced := make([]cache.InformerSynced, 0, len(informers))
	for _, inf := range informers {
		go inf.Run(ctx.Done())
		synced = append(synced, inf.HasSynced)
	}
	if !cache.WaitForCacheSync(ctx.Done(), synced...) {
		return fmt.Errorf("read the cluster's state: %w", context.Cause(ctx))
	}
	return nil
}
