package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// packetsPause is the pause after a reading of the rules' counters, as a multiple of its duration. Changes wait for a reading.
const packetsPause = 500

// leaveTime is how long a server that is stopped waits for its speakers. Its pod has 10 seconds. Tests shorten it.
var leaveTime = 8 * time.Second

// Serve creates a socket and handles the requests of speakers until ctx is done. Speakers that end at the same time still hand over their
// addresses, so Serve waits until they have disconnected. The rules then work until they expire, so that a container that restarts can renew them. A
// container that is removed deletes them, and one whose node shuts down resets connections (see [Client.Leave]).
// A container for which the kernel has refused all rules waits for nobody.
func Serve(ctx context.Context, path string, kernel Kernel, logger log.Logger) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("steering socket: %w", err)
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return fmt.Errorf("steering socket: %w", err)
	}
	// The speaker runs as another user. Only containers of the same pod can access the directory.
	if err := os.Chmod(path, 0o666); err != nil {
		return fmt.Errorf("steering socket: %w", err)
	}
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	s := newServer(kernel, logger)
	s.stopping = ctx.Done()
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	go s.forget(serving)
	go s.probe(serving)
	go s.probePaths(serving)
	go s.testLeaving(serving)
	go s.resetKept(serving)
	go s.updatePortUse(serving)
	go s.updateLingering(serving)
	go s.updateCount(serving)
	var speakers sync.WaitGroup
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return fmt.Errorf("steering socket: %w", err)
		}
		speakers.Go(func() { s.serve(serving, conn) })
	}
	if s.refusedAll() {
		stop()
	}
	defer time.AfterFunc(leaveTime, stop).Stop()
	speakers.Wait()
	return s.leave()
}

// signals wake the server's goroutines.
type signals struct {
	stuck       chan struct{} // connections without an answer may work if they begin again
	egress      chan struct{} // there is a Table with addresses for connections of pods
	stopped     chan struct{} // there may be new lingering connections
	unprobed    chan struct{} // it is time for probes
	pathsDue    chan struct{} // likewise, for the paths to holders
	untested    chan struct{} // an address that would leave this node has no valid finding
	podsChanged chan struct{} // kept connections may have to end
	uncounted   chan struct{} // the count of connections was discarded
}

type server struct {
	signals
	logger      log.Logger
	stopping    <-chan struct{} // closed when this container is asked to end
	everWrote   atomic.Bool     // the kernel has accepted rules
	everRefused atomic.Bool

	mu          sync.Mutex
	kernel      Kernel
	table       steering.Table
	written     steering.Written
	renewed     time.Time // when a speaker last sent or renewed it; zero until the first one
	ranges      int       // how often they have changed the source ports of pods
	portUse     steering.PortUse
	lingering   network.AddressFilter // as last read
	unread      network.AddressFilter // addresses to which connections may linger since then
	fault       steering.Fault        // of the last request
	returnFault steering.Fault
	unapplied   bool  // the kernel lacks the last change; it may have refused it between two requests
	flushed     bool  // kube-proxy had no rules at the last request
	lacks       error // says which option the kernel lacks; it is not asked again before lacksUntil
	lacksUntil  time.Time
	judge       steering.Judge
	paths       steering.Paths
	unknown     bool                   // other nodes may not know of the last change of judge.Works yet
	speakers    map[chan struct{}]bool // each receives a value when the verdict has changed
	ending      steering.Ending        // of the last request
	leaving     steering.Leaving       // likewise, while this node steers
	preflight   steering.Preflight     // for these

	packets     steering.Packets // as last read
	nextPackets time.Time        // no reading before this time
	count       count
}

func newServer(kernel Kernel, logger log.Logger) *server {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	s := &server{
		kernel: kernel, logger: logger, speakers: map[chan struct{}]bool{},
		signals: signals{
			stuck: signal(), egress: signal(), stopped: signal(), unprobed: signal(), pathsDue: signal(),
			untested: signal(), podsChanged: signal(), uncounted: signal(),
		},
	}
	s.judge.Works = kernel.Steers() && kernel.Inherits() // a pause for the first probes would break connections
	return s
}

// memoryLimit returns Go's limit, which follows that of the container.
func memoryLimit() int64 {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return limit
	}
	return steering.Unlimited
}

// refusedAll reports whether the kernel has been asked, and has accepted no rules. It does not wait for a request that hangs.
func (s *server) refusedAll() bool { return s.everRefused.Load() && !s.everWrote.Load() }

func (s *server) serve(ctx context.Context, conn net.Conn) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(ctx, func() { conn.Close() })
	requests, news := make(chan request), make(chan struct{}, 1)
	go receiveRequests(ctx, conn, requests)
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.speakers, news)
	}()
	stopsToo := sync.OnceValue(s.stopsToo) // the speaker waits only for the first answer
	for out := json.NewEncoder(conn); ; {
		message := response{News: true}
		select {
		case <-news:
		case r, open := <-requests:
			if !open {
				return
			}
			if r.Ending == steering.Shutdown && !stopsToo() {
				r.Ending = steering.Restart
			}
			message = s.handle(r, news)
		}
		if out.Encode(message) != nil {
			return
		}
	}
}

// receiveRequests passes on the requests of a connection, and closes the channel when that ends.
func receiveRequests(ctx context.Context, conn net.Conn, requests chan<- request) {
	defer close(requests)
	for in := json.NewDecoder(bufio.NewReader(conn)); ; {
		var r request
		if in.Decode(&r) != nil {
			return
		}
		select {
		case requests <- r:
		case <-ctx.Done():
			return
		}
	}
}

// handle answers a request. From then on, news receives a value when the verdict changes.
func (s *server) handle(r request, news chan struct{}) response {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Ping {
		return response{Memory: memoryLimit()}
	}
	s.ending, s.speakers[news] = r.Ending, true
	s.noteFlush()
	changed := s.follow(r)
	answer, err := s.apply(r, changed)
	answer.Fault, answer.Verdict, answer.NotAsked = faultOf(err), s.verdict(), steering.NotAsked(s.paths.Silent())
	answer.Returned, answer.Flushed = s.applyReturn(changed), s.flushed
	s.noteFaults(answer)
	s.setLeaving(r.Leaving)
	answer.Preflight = s.preflight
	return answer
}

// noteFlush notices that the rules of kube-proxy have gone or returned. It is called with the lock held.
func (s *server) noteFlush() {
	flushed := s.kernel.Flushed()
	if flushed == s.flushed {
		return
	}
	s.flushed, s.unapplied = flushed, true
	if !flushed {
		idle.Notify(s.stuck)
	}
}

// applyReturn is called with the lock held.
func (s *server) applyReturn(changed difference) steering.Returned {
	if !s.kernel.Returns() {
		return steering.Returned{Off: true}
	}
	interfaces, err := s.kernel.Return(changed.markIn(s.table))
	return steering.Returned{Interfaces: interfaces, Fault: faultOf(err)}
}

// noteFaults remembers the faults of an answer, and logs their changes. Speakers repeat their requests.
func (s *server) noteFaults(answer response) {
	switch fault := answer.Fault; {
	case fault == s.fault || fault == disabled:
	case fault.Exists():
		level.Warn(s.logger).Log("msg", "cannot steer: this node serves what reaches it", "reason", fault.Reason, "err", fault)
	default:
		level.Info(s.logger).Log("msg", "the kernel accepts the rules for steering now")
		idle.Notify(s.stopped)
	}
	switch fault := answer.Returned.Fault; {
	case fault == s.returnFault:
	case fault.Exists():
		level.Warn(s.logger).Log("msg", "no return path: replies follow the routes of this node", "reason", fault.Reason, "err", fault)
	case len(answer.Returned.Interfaces) > 0:
		level.Info(s.logger).Log("msg", "the return path is active")
	}
	s.fault, s.returnFault = answer.Fault, answer.Returned.Fault
	if !s.fault.Exists() || len(answer.Returned.Interfaces) > 0 {
		s.everWrote.Store(true)
	} else if s.fault != disabled || s.returnFault.Exists() {
		s.everRefused.Store(true)
	}
}

var disabled = steering.Fault{Reason: v1beta1.ReasonDisabled, Message: "its container runs with --steer-connections=false"}

// faultOf returns the Fault that an error is. One without a known cause gets a general reason.
func faultOf(err error) (f steering.Fault) {
	if err != nil && !errors.As(err, &f) {
		f = steering.Fault{Reason: v1beta1.ReasonPacketFilterNotChanged, Message: err.Error()}
	}
	return f
}

// apply is called with the lock held.
func (s *server) apply(r request, changed difference) (answer response, err error) {
	if !s.kernel.Steers() {
		return answer, disabled
	}
	hasTable, retries := r.Table != nil, s.fault.Exists() || s.unapplied
	renew := !hasTable && (!r.Early || retries)
	if renew {
		idle.Notify(s.unprobed) // it waits for the lock
	}
	if len(s.paths) > 0 {
		idle.Notify(s.pathsDue)
	}
	if s.renewed.IsZero() { // the speaker only says that it leaves
		return answer, nil
	}
	if renew {
		s.renewed = time.Now()
	}
	switch {
	case changed.all || retries || renew && s.renew() != nil:
		err = s.applyTable()
	case r.Change != nil:
		err = s.applyChanged(changed)
	}
	if !hasTable {
		answer.Packets = s.packets
	}
	answer.PortUse = s.portUse
	if wanted := r.Count && err == nil; r.Recount || wanted != s.count.wanted { // without rules, no connections are kept
		s.recount(wanted)
	}
	if err != nil {
		return answer, err
	}
	answer.Connections, answer.Uncounted = s.count.connections, !s.count.known
	answer.Lingering, answer.Unread = s.lingering.Or(s.unread), s.unread != network.AddressFilter{}
	answer.Flows = s.kernel.Flows()
	return answer, nil
}

// renew extends the time for which the rules work, and reads their counters. They are as many as the cluster has nodes.
func (s *server) renew() (err error) {
	if began := time.Now(); !began.Before(s.nextPackets) {
		s.packets, err = s.kernel.Packets()
		s.nextPackets = time.Now().Add(packetsPause * time.Since(began))
	}
	if err != nil {
		return err
	}
	return s.kernel.Renew()
}
