// Package outage removes the pods of a dead node from Services, by setting their condition Ready to false. Kubernetes
// does the same after 40 to 50 seconds. Until then, every kube-proxy would continue to send connections to them.
//
// The package relies on the speakers that monitor each node, the witnesses. It acts only without a sign of life: no
// heartbeat of the kubelet arrives, and none of the node's pods answers. It must never change a pod except for the
// condition Ready, and reverts only its own changes. Every controller runs it, not only the leader, which may have been
// on the dead node.
package outage

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/reports"
)

const (
	// standby is how long the controllers that do not lead wait for the leader to act.
	standby = 300 * time.Millisecond
	// writers is the number of pods that are updated at the same time.
	writers = 16
	// firstRetry is the pause after a failed write. It doubles up to lastRetry.
	firstRetry = 50 * time.Millisecond
	lastRetry  = 5 * time.Second
	// roundTimeout limits one round of writes. A round is not canceled for other reasons, because the result of a
	// canceled write is unknown.
	roundTimeout = 5 * time.Second

	// A node that was restored less than flapping ago must be unreachable for flapDelay before its pods are marked
	// again. Otherwise, a loose cable would cause writes for all its pods every other second.
	flapping  = time.Minute
	flapDelay = 10 * time.Second

	// leaseDelay is how long a node without a speaker must be unreachable. Its firewall may drop all connections, so
	// that only the kubelet's heartbeats, every ten seconds, show that it is alive.
	leaseDelay = 12 * time.Second

	// bootDelay is how long a kubelet that has started may need to report that its node has rebooted. It renews the
	// node's Lease before that.
	bootDelay = 3 * time.Second

	// askTimeout is how long a node's pods have to answer, and maxAsked is how many are asked at the same time.
	askTimeout = 70 * time.Millisecond
	maxAsked   = 8
	// askPort is the port for these connections. It can be closed, because the kernel's refusal is also an answer. The
	// NetworkPolicies of a secure installation let controllers reach it.
	askPort = 443
)

const (
	eventPodsNotReady = "PodsMarkedNotReady"
	eventPodsReady    = "PodsMarkedReady"
)

type Options struct {
	Client *kube.Client
	// Speakers and Nodes are informers that the caller runs.
	Speakers, Nodes cache.SharedIndexInformer
	Events          *kube.Events
	Logger          log.Logger
	Registry        prometheus.Registerer
	// Percent is the maximum share of dead nodes. One dead node is always allowed. If there are more, their pods are
	// not changed.
	Percent int
	// Leading reports whether this process is the leader.
	Leading func() bool
	// Answers reports whether a pod answers at one of these ports; see probe.Answers.
	Answers func(within time.Duration, ports ...netip.AddrPort) bool
}

type Watcher struct {
	Options
	changed chan struct{} // receives a value when the state of a node may have changed
	metrics metrics

	// Used by Run only.
	policy  policy
	outages map[string]*outage // by node, while it is unreachable
	jobs    map[string]*job
	tooMany bool // more nodes are unreachable than Percent allows
	running sync.WaitGroup

	recovered sync.Map // time.Time by node: when its pods were last to be restored, by this or another controller
}

type metrics struct {
	unreachable prometheus.Gauge
	marked      *prometheus.CounterVec
}

func New(o Options) *Watcher {
	f := registry.Factory{Registerer: o.Registry}
	w := &Watcher{
		Options: o, changed: make(chan struct{}, 1),
		policy: policy{percent: o.Percent, marked: map[string]string{}}, outages: map[string]*outage{}, jobs: map[string]*job{},
		metrics: metrics{
			unreachable: f.Gauge("herald_unreachable_nodes", "Unreachable nodes, as reported by the speakers that monitor them."),
			marked: f.CounterVec("herald_pods_marked_total",
				"Pods whose condition Ready this controller has set: to false because their node did not answer, and back to true.", "ready"),
		},
	}
	w.metrics.marked.WithLabelValues("false")
	w.metrics.marked.WithLabelValues("true")
	return w
}

// Run watches the nodes until ctx is done.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	handler := kube.Handler(func(any) { w.notify() })
	nodeHandler := handler
	nodeHandler.UpdateFunc = func(before, after any) {
		if before.(*corev1.Node).Status.NodeInfo.BootID != after.(*corev1.Node).Status.NodeInfo.BootID { // ignore the kubelets' updates every five minutes
			w.notify()
		}
	}
	stop, err := kube.Handle(map[cache.SharedIndexInformer]cache.ResourceEventHandler{w.Speakers: handler, w.Nodes: nodeHandler})
	if err != nil && ctx.Err() != nil {
		return nil // the informers have stopped too
	}
	if err != nil {
		return err
	}
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.changed:
			w.reconcile(ctx)
		}
	}
}

func (w *Watcher) notify() {
	idle.Notify(w.changed)
}

// reconcile updates the states of all nodes from the caches, and starts the resulting changes of pods.
func (w *Watcher) reconcile(ctx context.Context) {
	if !w.Speakers.HasSynced() || !w.Nodes.HasSynced() {
		return
	}
	speakers := map[string]*v1beta1.Speaker{}
	for _, obj := range w.Speakers.GetStore().List() {
		s := obj.(*v1beta1.Speaker)
		speakers[s.Name] = s
	}
	reported := reports.SpeakersOf(slices.Collect(maps.Values(speakers)), func(string) bool { return true })
	nodes := map[string]nodeState{}
	for _, obj := range w.Nodes.GetStore().List() {
		n := obj.(*corev1.Node)
		own, by := speakers[n.Name], reported.Unreachable[n.Name]
		s := nodeState{unreachable: by != nil, member: own != nil && !reported.Unseen[n.Name], boot: n.Status.NodeInfo.BootID}
		if s.unreachable {
			s.alive = w.updateOutage(ctx, n, own, by).alive.Load()
		}
		nodes[n.Name] = s
	}
	for name, c := range w.outages {
		if !nodes[name].unreachable {
			c.cancel()
			delete(w.outages, name)
		}
	}
	w.metrics.unreachable.Set(float64(len(w.outages)))
	w.warnIfTooMany(nodes)
	for name, v := range w.policy.decide(nodes) {
		c := w.outages[name]
		switch {
		case v == ready:
			if c == nil || !c.podsAnswered.Load() {
				w.recovered.Store(name, time.Now())
			}
			w.startJob(ctx, name, func(ctx context.Context) { w.restore(ctx, name, nodes[name].boot) })
		case !c.handled:
			c.handled = true
			w.startJob(c.ctx, name, func(ctx context.Context) { w.mark(ctx, name, c) })
		}
	}
}

// warnIfTooMany logs once when more nodes are unreachable than Percent allows.
func (w *Watcher) warnIfTooMany(nodes map[string]nodeState) {
	was := w.tooMany
	w.tooMany = !w.policy.plausible(nodes)
	if w.tooMany && !was {
		level.Warn(w.Logger).Log("msg", "too many nodes are unreachable, so Herald leaves their pods to Kubernetes: check the network, or raise --max-dead-nodes-percent",
			"unreachable", len(w.outages), "nodes", len(nodes), "percent", w.Percent)
	}
}

// outage is the time in which a node is unreachable.
type outage struct {
	witnesses   []string // nodes whose speakers report it
	noSpeaker   bool     // the node has no speaker, so it may have been like this before
	lastWritten string   // resource versions of the last objects that the node wrote
	ctx         context.Context
	cancel      context.CancelFunc
	alive       atomic.Bool // there was a sign of life during the outage
	handled     bool        // its pods were marked, or this was started

	podsAnswered atomic.Bool // its pods answered and were not marked
}

// updateOutage returns the outage of a node, and creates it if necessary. It looks for signs of life in the caches. own
// is the report of the node's own speaker, or nil.
func (w *Watcher) updateOutage(ctx context.Context, n *corev1.Node, own *v1beta1.Speaker, by []string) *outage {
	last := n.Status.NodeInfo.BootID
	if own != nil {
		last += own.ResourceVersion
	}
	c := w.outages[n.Name]
	if c == nil {
		c = &outage{witnesses: by, noSpeaker: own == nil, lastWritten: last}
		c.ctx, c.cancel = context.WithCancel(ctx)
		w.outages[n.Name] = c
		_, marked := w.policy.marked[n.Name]
		c.alive.Store(!marked && own != nil && cutOff(own.Status.Gossip, by))
		w.watchLease(n.Name, c)
	}
	if c.lastWritten != last {
		c.alive.Store(true)
	}
	return c
}

// cutOff reports whether a node misses its witnesses or most other members. A node that dies has not reported that before. This
// only holds when its outage begins: a node that it missed then can return, and become a witness.
func cutOff(own v1beta1.GossipStatus, witnesses []string) bool {
	return !own.Majority || slices.ContainsFunc(own.Missing, func(n string) bool { return slices.Contains(witnesses, n) })
}

// watchLease records a sign of life when the kubelet renews the node's Lease.
func (w *Watcher) watchLease(node string, c *outage) {
	heartbeat := func() {
		c.alive.Store(true)
		w.notify()
	}
	lease := w.Client.NodeLease(node)
	_, err := lease.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(_ any, before bool) {
			if !before {
				heartbeat()
			}
		},
		UpdateFunc: func(before, after any) {
			if versionOf(before) != versionOf(after) {
				heartbeat()
			}
		},
	})
	if err == nil { // otherwise the informer has ended
		w.running.Go(func() { lease.RunWithContext(c.ctx) })
	}
}

func versionOf(obj any) string {
	m, ok := obj.(interface{ GetResourceVersion() string })
	if !ok {
		return ""
	}
	return m.GetResourceVersion()
}

// job changes the pods of a node.
type job struct {
	stop context.CancelFunc
	done chan struct{}
}

func (j *job) ended() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// startJob starts a change of a node's pods. It cancels and replaces a running one.
func (w *Watcher) startJob(ctx context.Context, node string, do func(context.Context)) {
	maps.DeleteFunc(w.jobs, func(_ string, other *job) bool { return other.ended() })
	last, next := w.jobs[node], &job{done: make(chan struct{})}
	ctx, next.stop = context.WithCancel(ctx)
	w.jobs[node] = next
	w.running.Go(func() {
		defer close(next.done)
		defer next.stop()
		if last != nil {
			last.stop()
			<-last.done
		}
		do(ctx)
	})
}

// recordEvent records an event for a node and logs it.
func (w *Watcher) recordEvent(kind, node, reason, what string) {
	level.Info(w.Logger).Log("msg", what, "reason", reason, "node", node)
	about := corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node}
	if obj, exists, _ := w.Nodes.GetStore().GetByKey(node); exists {
		about.UID = obj.(*corev1.Node).UID
	}
	w.Events.Record(kube.Event{Regarding: about, Type: kind, Reason: reason, Action: "MarkPods", Note: what})
}
