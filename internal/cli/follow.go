package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/cli/report"
)

// rereadInterval is the interval at which objects without a watch are read again.
const rereadInterval = 10 * time.Second

// The API server has to answer a small request every pingInterval, within pingTimeout. Informers do not notice for a long time that it is gone:
// client-go repeats refused watches without reporting them, and the connection to a machine without power stays open. Together, the two are the
// time until the page reports it, at most 2 s.
const (
	pingInterval = 500 * time.Millisecond
	pingTimeout  = 1400 * time.Millisecond
)

// follower keeps a Snapshot up to date. Its Unread lists what cannot be read.
type follower struct {
	now func() time.Time

	mu      sync.Mutex
	base    report.Snapshot // objects without a watch
	watched map[report.Input]*watched
	changed chan struct{}    // closed at the next change
	current *report.Snapshot // nil after a change

	answered time.Time // when the API server last answered
	silent   error     // why it has not answered since
}

// watched is a list that an informer keeps up to date.
type watched struct {
	informer cache.SharedIndexInformer
	put      func(*report.Snapshot)
	failure  error
	failed   time.Time // the first time
	version  string    // of the list at the time of the failure
}

// unread returns the last failure, or nil if the list was read again after it.
func (w *watched) unread() error {
	if w.informer.LastSyncResourceVersion() != w.version {
		return nil
	}
	return w.failure
}

// follow reads parts of the cluster, and watches them until ctx is done.
func (a *app) follow(ctx context.Context, w want) (*follower, error) {
	client, _, err := a.clientWithTimeout(0)
	if err != nil {
		return nil, err
	}
	f := &follower{now: a.Now, watched: map[report.Input]*watched{}, changed: make(chan struct{}), answered: a.Now()}
	if err := f.reread(ctx, a, want{}); err != nil { // determines where the configuration is
		return nil, err
	}
	var rest want
	for _, p := range slices.Concat(w.needed, w.useful) {
		if p.watch == nil || !p.watch(f, client) {
			rest.useful = append(rest.useful, p)
		}
	}
	if err := f.reread(ctx, a, rest); err != nil {
		return nil, err
	}
	for _, w := range f.watched {
		go w.informer.RunWithContext(ctx)
	}
	go func() {
		for tick := time.NewTicker(rereadInterval); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
				_ = f.reread(ctx, a, rest) // ping reports that the API server does not answer
			}
		}
	}()
	f.await(ctx)
	go func() {
		for ctx.Err() == nil {
			f.ping(ctx, client, a.herald, func() error { return f.reread(ctx, a, rest) })
			select {
			case <-ctx.Done():
			case <-time.After(pingInterval):
			}
		}
	}()
	return f, ctx.Err()
}

// ping checks whether the API server answers and accepts the user's login. When it does so again, reread is called first, because the objects
// without a watch are out of date.
func (f *follower) ping(ctx context.Context, client *apiClient, namespace string, reread func() error) {
	request, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_, err := readObject[coordinationv1.Lease](request, client.Coordination, namespace, "leases", controllerName)
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		err = nil // it is an answer
	}
	f.mu.Lock()
	before := f.silent
	f.mu.Unlock()
	if err == nil && before != nil {
		err = reread()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.silent = err; err == nil {
		f.answered = f.now()
	}
	if fmt.Sprint(err) != fmt.Sprint(before) {
		f.notify()
	}
}

// await waits until each list was read or has failed.
func (f *follower) await(ctx context.Context) {
	read := func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, w := range f.watched {
			if !w.informer.HasSynced() && w.failure == nil {
				return false
			}
		}
		return true
	}
	for ctx.Err() == nil && !read() {
		time.Sleep(10 * time.Millisecond)
	}
}

// reread reads the objects without a watch.
func (f *follower) reread(ctx context.Context, a *app, w want) error {
	s, _, err := a.snapshot(ctx, w)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.base = *s
	f.notify()
	return nil
}

// watch creates an informer for a list, which put writes to a Snapshot.
func watch[T any, P object[T]](f *follower, what report.Input, source *cache.ListWatch, put func(*report.Snapshot, []T)) {
	w := &watched{informer: cache.NewSharedIndexInformer(source, P(new(T)), 0, cache.Indexers{})}
	w.put = func(s *report.Snapshot) {
		stored := w.informer.GetStore().List()
		slices.SortFunc(stored, func(x, y any) int {
			return cmp.Or(cmp.Compare(x.(P).GetNamespace(), y.(P).GetNamespace()), cmp.Compare(x.(P).GetName(), y.(P).GetName()))
		})
		all := make([]T, len(stored))
		for i, obj := range stored {
			all[i] = *obj.(P)
		}
		put(s, all)
	}
	f.watched[what] = w
	request := source.WatchFuncWithContext
	source.WatchFuncWithContext = func(ctx context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
		events, err := request(ctx, o)
		if err == nil || utilnet.IsConnectionRefused(err) { // the informer repeats a refused request, and does not call the error handler
			f.fail(w, err)
		}
		return events, err
	}
	changed := func(obj any) {
		if e, ok := obj.(*eventsv1.Event); ok && !report.IsHeralds(e) {
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.notify()
	}
	// Both can fail only after the informer has started.
	_, _ = w.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: changed, UpdateFunc: func(_, obj any) { changed(obj) }, DeleteFunc: changed})
	_ = w.informer.SetWatchErrorHandlerWithContext(func(_ context.Context, _ *cache.Reflector, err error) { f.fail(w, err) })
}

// fail records that a list cannot be read, or that it can be read again if err is nil.
func (f *follower) fail(w *watched, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && w.failure == nil {
		return
	}
	if w.unread() == nil {
		w.failed = f.now()
	}
	w.failure, w.version = err, w.informer.LastSyncResourceVersion()
	f.notify()
}

// notify reports a change. The caller holds mu.
func (f *follower) notify() {
	f.current = nil
	close(f.changed)
	f.changed = make(chan struct{})
}

// Snapshot returns the current state, and a channel that is closed at the next change.
func (f *follower) Snapshot() (*report.Snapshot, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil {
		s := f.base
		s.Unread = slices.Clone(s.Unread)
		for _, what := range slices.Sorted(maps.Keys(f.watched)) {
			w := f.watched[what]
			w.put(&s)
			if err := w.unread(); err != nil {
				s.Unread = append(s.Unread, unreadPart(what, err, w.failed))
			}
		}
		if f.silent != nil { // the only cause
			s.Unread = []report.Unread{unreadPart(report.Everything, f.silent, f.answered)}
		}
		s.Freeze()
		f.current = &s
	}
	s := *f.current
	if s.Now = f.now(); f.silent != nil {
		s.Now = f.answered // what happened since is unknown: a Lease that was valid then is not out of date
	}
	return &s, f.changed
}
