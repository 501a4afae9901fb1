// Package controller assigns addresses to Services of type LoadBalancer, and writes the status of Services and configuration
// objects. It connects the API server with package ipam, which selects the addresses.
//
// Informers update the state, and add the objects that may need a write to a workqueue. A worker takes one of them, locks the
// state, computes the write, unlocks, writes, locks again and records the result.
//
// A Service holds an address from the moment of the decision, even if the write fails, conflicts or is late. The address is
// free again only when the API server no longer shows it on the Service. Therefore no address is lost or assigned twice.
// Nothing is decided before Services, namespaces and configuration have been read.
//
// The core knows no kind of pool. What only some pools or Services need is in parts: see part.
//
// The package announces nothing, and never changes a Service of another class.
package controller

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/watchdog"
)

// Options configure a Controller.
type Options struct {
	Client *kube.Client
	// Config is the source of the configuration.
	Config kube.ConfigSource
	Events *kube.Events
	Logger log.Logger
	// Registry registers the controller's metrics.
	Registry prometheus.Registerer
	// Class is the only load balancer class to serve. Empty means service.Class and Services without a class.
	Class string
	// PerService adds metrics of individual Services.
	PerService bool
	// Observe writes no Service. The status of configuration objects shows which addresses Services would hold.
	Observe bool
}

// Controller assigns addresses. Start runs its caches, also in standby controllers, so that a new leader does not have to read
// everything first. Run starts its workers, in the leader only.
type Controller struct {
	client  *kube.Client
	events  *kube.Events
	logger  log.Logger
	class   string
	observe bool
	metrics *metrics

	services, namespaces, nodes cache.SharedIndexInformer
	source                      kube.ConfigSource
	documents                   *documents // nil unless the configuration is a ConfigMap: its documents have no status of their own
	speakers                    *speakers  // nil if the configuration is a ConfigMap: then speakers have no CRDs for their reports

	needEndpoints chan struct{} // receives a value when a part needs EndpointSlices

	pause time.Duration // reviewPause

	mu        watchdog.Mutex // protects the fields below
	queue     *queue
	state     *state
	config    configuration
	assigning bool // the caches have been read, and addresses are assigned

	apiServers []netip.Addr // read when this controller became the leader
}

func New(o Options) *Controller {
	c := &Controller{
		client:     o.Client,
		events:     o.Events,
		logger:     o.Logger,
		class:      o.Class,
		observe:    o.Observe,
		services:   o.Client.AllServices(),
		namespaces: o.Client.Namespaces(),
		source:     o.Config,
		pause:      reviewPause,
		state:      newState(o.Class),

		needEndpoints: make(chan struct{}, 1),
	}
	if source, ok := o.Config.(*kube.ConfigMapSource); ok {
		c.documents = newDocuments(o.Client, source)
		c.nodes = o.Client.Nodes()
		if err := c.nodes.SetTransform(trimNode); err != nil {
			panic(err) // only after the informer has started
		}
	} else {
		c.speakers = newSpeakers(o.Client)
		c.nodes = c.speakers.nodes
	}
	c.metrics = newMetrics(c, o.Registry, o.PerService)
	return c
}

// Start runs the caches until ctx is done. It returns when each has been read once.
func (c *Controller) Start(ctx context.Context) error {
	var reading errgroup.Group
	reading.Go(func() error { return kube.Run(ctx, c.caches()...) })
	reading.Go(func() error { return c.source.Run(ctx) })
	if c.speakers != nil {
		c.speakers.run(ctx) // Ready does not depend on the speakers' reports
	}
	return reading.Wait()
}

// Watched returns the caches of Speakers and Nodes, which Start runs; nil if speakers have no CRDs for their reports.
func (c *Controller) Watched() (speakers, nodes cache.SharedIndexInformer) {
	if c.speakers == nil {
		return nil, nil
	}
	return c.speakers.speakers, c.speakers.nodes
}

// Ready returns an error that names what has not been read yet, or nil.
func (c *Controller) Ready() error {
	return errors.Join(c.source.Ready(), kube.Unread("", c.caches()...))
}

// Healthy returns an error if a step hangs.
func (c *Controller) Healthy() error { return c.mu.Check() }

// caches returns all caches except those of the configuration.
func (c *Controller) caches() []cache.SharedIndexInformer {
	all := []cache.SharedIndexInformer{c.services, c.namespaces, c.nodes}
	if c.documents != nil {
		all = append(all, c.documents.status)
	}
	return all
}

// Run assigns addresses until ctx is done. Then it waits for running writes, at most until held is done. Start must have
// returned. Package leader ensures that only one process is in Run.
func (c *Controller) Run(ctx, held context.Context) error {
	c.prepare()
	defer c.forget()
	defer c.queue.ShutDown() // also if no worker starts
	stop, err := c.addHandlers()
	if err != nil && ctx.Err() != nil {
		return nil // the caches have stopped too
	}
	if err != nil {
		return err
	}
	defer stop()
	var working sync.WaitGroup
	working.Go(func() { c.queue.run(func(s queueKey) { c.reconcile(held, s) }) })
	// A write that has begun is completed: if it were canceled, its result would be unknown.
	defer working.Wait()
	defer c.queue.ShutDown()
	c.queue.Add(reviewKey) // reports a faulty ConfigMap even while no configuration is valid
	if kube.AwaitConfig(ctx, c.source) != nil {
		return nil // ctx is done
	}
	if c.awaitCaches(ctx); ctx.Err() != nil {
		return nil
	}
	hasEndpoints := make(chan struct{})
	working.Go(func() { c.watchEndpoints(ctx, hasEndpoints) })
	if c.requestEndpoints(c.source.Resources()) {
		select {
		case <-hasEndpoints:
		case <-time.After(endpointsPatience):
		case <-ctx.Done():
			return nil
		}
	}
	services := c.startAssigning()
	level.Info(c.logger).Log("msg", "assigning addresses", "services", services, "observe", c.observe)
	c.metrics.leading.Set(1)
	defer c.metrics.leading.Set(0)
	<-ctx.Done()
	return nil
}

// prepare creates the workqueue, and restores the status that an earlier leader wrote.
func (c *Controller) prepare() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = newQueue(&c.mu, c.logger, c.metrics.queue)
	c.queue.undone, c.queue.refused = c.recordUndone, c.recordRefused
	c.state.hasSpeakers = c.speakers != nil
	if c.documents != nil {
		c.documents.restore()
	}
}

// forget clears the state. From now on, the next leader changes it and reports its metrics.
func (c *Controller) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.config, c.assigning = newState(c.class), configuration{}, false
	c.metrics.queue.depth.Set(0)
}

// addHandlers adds the event handlers that update the state. stop removes them.
func (c *Controller) addHandlers() (stop func(), err error) {
	handlers := map[cache.SharedIndexInformer]cache.ResourceEventHandler{
		c.services:   c.handler(c.updateService),
		c.namespaces: c.handler(c.updateNamespace),
		c.nodes:      c.nodeHandler(),
	}
	if c.documents != nil {
		handlers[c.documents.status] = c.handler(func(types.NamespacedName) { c.reviewSoon() })
	}
	if c.speakers != nil {
		c.speakers.reset(c.queue)
		handlers[c.speakers.summaries] = cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, obj any) { c.summarize(obj) }, DeleteFunc: c.summarize}
		handlers[c.speakers.speakers] = c.handler(func(types.NamespacedName) { c.updateSpeakers() })
	}
	remove, err := kube.Handle(handlers)
	if err != nil {
		return nil, err
	}
	q := c.queue // the next Run has another queue
	end, err := c.source.OnChange(func() { q.Add(configurationKey) })
	if err != nil {
		remove()
		return nil, err
	}
	unfollow := c.followSlices()
	return func() { unfollow(); end(); remove() }, nil
}

// handler returns a handler that calls update for each object that changes.
func (c *Controller) handler(update func(types.NamespacedName)) cache.ResourceEventHandlerFuncs {
	return kube.Handler(func(obj any) {
		if name, err := cache.DeletionHandlingObjectToName(obj); err == nil { // every API object has a name
			c.update(func() { update(name.AsNamespacedName()) })
		}
	})
}

// nodeHandler handles Nodes whose summary, addresses or arguments of k3s change.
func (c *Controller) nodeHandler() cache.ResourceEventHandler {
	handler := c.handler(c.updateNode)
	changed := handler.AddFunc
	recheck := c.handler(func(key types.NamespacedName) { c.speakers.recheckNode(key.Name) }).AddFunc // only reports of existing nodes count
	handler.AddFunc = func(obj any) {
		changed(obj)
		recheck(obj)
		c.summarize(obj)
	}
	handler.DeleteFunc = func(obj any) {
		changed(obj)
		recheck(obj)
	}
	handler.UpdateFunc = func(before, after any) {
		was, is := before.(*corev1.Node), after.(*corev1.Node)
		// Kubelets update their Nodes every five minutes without a change.
		differs := !reflect.DeepEqual(cluster.Summarize(was), cluster.Summarize(is))
		if differs {
			c.summarize(after)
		}
		if differs || !slices.Equal(was.Status.Addresses, is.Status.Addresses) ||
			was.Annotations[service.AnnotationK3sArguments] != is.Annotations[service.AnnotationK3sArguments] {
			changed(after)
		}
	}
	return handler
}

// update changes the state, and queues the writes that result. Before startAssigning it changes nothing, because that reads all
// caches.
func (c *Controller) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.assigning || c.observe {
		c.reviewSoon()
		return
	}
	change()
	c.enqueue()
}

// awaitCaches waits until the caches contain everything that was written before this controller became the leader: the
// addresses that an earlier leader assigned, and the pools and namespaces that it used.
func (c *Controller) awaitCaches(ctx context.Context) {
	for pause := firstRetry; ctx.Err() == nil; pause = min(2*pause, lastRetry) {
		err := errors.Join(kube.Fresh(ctx, c.services, c.namespaces, c.nodes), c.source.Fresh(ctx))
		if err == nil {
			break
		}
		level.Warn(c.logger).Log("msg", "cannot start assigning addresses yet", "err", err)
		idle.Sleep(ctx, pause)
	}
	c.speakers.await(ctx)
	addresses, err := c.client.APIServerAddresses(ctx)
	if err != nil && ctx.Err() == nil {
		level.Warn(c.logger).Log("msg", "a pool that has the API servers' address may give it to a Service", "err", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.apiServers = addresses
}

// startAssigning reads the caches, and returns the number of Services to serve.
func (c *Controller) startAssigning() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.assigning = true
	c.configure()
	c.readCaches()
	c.enqueue() // before review, so that Services are written first
	c.review()
	return len(c.state.services)
}

// readCaches passes the content of the caches to a new state.
func (c *Controller) readCaches() {
	c.state.read(c.facts(), listOf[corev1.Namespace](c.namespaces), c.apiServers)
}

// facts returns what the caches contain now.
func (c *Controller) facts() facts {
	f := facts{
		now: time.Now(), config: c.config.valid, pools: c.config.accepted, objects: c.config.objects,
		nodes:    listOf[corev1.Node](c.nodes),
		services: func() []*corev1.Service { return listOf[corev1.Service](c.services) },
	}
	if ns, exists, _ := c.namespaces.GetStore().GetByKey(metav1.NamespaceSystem); exists {
		f.cluster = string(ns.(metav1.Object).GetUID())
	}
	if c.speakers != nil {
		f.speakers, f.acting = c.speakers.evaluate(), c.assigning && !c.observe && c.speakers.synced()
	}
	return f
}

// listOf returns the objects in a cache.
func listOf[T any](informer cache.SharedIndexInformer) (all []*T) {
	for _, obj := range informer.GetStore().List() {
		all = append(all, obj.(*T))
	}
	return all
}

// recompute computes from scratch what a new controller would assign. With Observe another program assigns the addresses, so
// earlier results must not count.
func (c *Controller) recompute() {
	c.configure()
	c.state = newState(c.class)
	c.state.hasSpeakers = c.speakers != nil
	c.state.setEndpoints(nil)
	c.state.configure(c.facts())
	c.readCaches()
}
