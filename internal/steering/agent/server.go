package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

const (
	// Readings of the kernel can take long. The pause after one is a multiple of what it took: the rules' counters use at most 0.2 % of a core, and the
	// number of connections 1 %.
	packetsPause, connectionsPause = 500, 100
)

// leaveTime is how long a server that is stopped waits for its speakers. Its pod has 10 seconds. Tests shorten it.
var leaveTime = 8 * time.Second

// Serve creates a socket and handles the requests of speakers until ctx is done. Speakers that end at the same time still hand over their
// addresses, so Serve waits until they have disconnected. The rules then work until they expire, so that a container that restarts can renew them. A
// container that is removed deletes them (see [Client.Remove]).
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
	s := &server{kernel: kernel, logger: logger, lost: make(chan struct{}, 1), egress: make(chan struct{}, 1), stopped: make(chan struct{}, 1)}
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	go s.forget(serving)
	go s.updatePortUse(serving)
	go s.updateLingering(serving)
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
	defer time.AfterFunc(leaveTime, stop).Stop()
	speakers.Wait()
	return s.leave()
}

type server struct {
	logger  log.Logger
	lost    chan struct{} // receives a value when a node is gone
	egress  chan struct{} // receives a value when there is a Table with addresses for connections of pods
	stopped chan struct{} // receives a value when there may be new lingering connections

	mu        sync.Mutex
	kernel    Kernel
	table     steering.Table
	tables    int // their number
	portUse   steering.PortUse
	lingering network.AddressFilter // as last read
	unread    network.AddressFilter // addresses to which connections may linger since then
	failure   string                // of the last request
	last      bool                  // no other server follows this one, as the last request said

	packets     steering.Packets // as last read, like connections
	connections int
	counters    reading // of packets
	count       reading // of connections
}

func (s *server) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in, out := json.NewDecoder(bufio.NewReader(conn)), json.NewEncoder(conn)
	for {
		var r request
		if in.Decode(&r) != nil {
			return
		}
		if out.Encode(s.handle(r)) != nil {
			return
		}
	}
}

func (s *server) handle(r request) response {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = r.Last
	answer, err := s.apply(r)
	interfaces, problem := s.kernel.Return(s.table)
	answer.Returned.Interfaces = interfaces
	if problem != nil {
		answer.Returned.Problem = problem.Error()
	}
	answer.Flushed = s.kernel.Flushed()
	if err != nil {
		answer.Error = err.Error()
	}
	if answer.Error != "" && answer.Error != s.failure { // speakers repeat their requests
		level.Warn(s.logger).Log("msg", "cannot distribute connections: this node serves what reaches it", "err", err)
	}
	if answer.Error == "" && s.failure != "" {
		level.Info(s.logger).Log("msg", "this node distributes connections now")
		idle.Notify(s.stopped)
	}
	s.failure = answer.Error
	return answer
}

// leave removes the rules unless another server needs them.
func (s *server) leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.last {
		return nil
	}
	level.Info(s.logger).Log("msg", "this container is removed from the node: removing its nftables tables")
	return s.kernel.Remove()
}

// apply is called with the lock held.
func (s *server) apply(r request) (answer response, err error) {
	if !s.kernel.Steers() {
		if r.Table != nil {
			s.table = *r.Table
		}
		return response{Off: true}, nil
	}
	renew := r.Table == nil
	if !renew {
		if r.Table.Lacks(s.table) {
			idle.Notify(s.lost)
		}
		if may := r.Table.MayLinger(s.table); may != (network.AddressFilter{}) {
			s.unread = s.unread.Or(may)
			idle.Notify(s.stopped)
		}
		s.table, s.portUse.Elsewhere = *r.Table, nil
		s.tables++
		if len(s.table.Egress.Addresses) > 0 {
			idle.Notify(s.egress)
		}
	}
	if renew && s.tables == 0 { // the speaker only says that it leaves
		return answer, nil
	}
	if !renew || s.failure != "" || s.renew() != nil {
		err = s.kernel.Apply(s.table)
	}
	if renew {
		answer.Packets = s.packets
	}
	answer.PortUse = s.portUse
	if err == nil {
		answer.Lingering, answer.Unread = s.lingering.Or(s.unread), s.unread != network.AddressFilter{}
	}
	if !r.Count {
		s.count = reading{}
	} else if err == nil {
		err = s.count.read(connectionsPause, func() (err error) {
			s.connections, err = s.kernel.Connections(s.table)
			return err
		})
		answer.Connections = s.connections
	}
	return answer, err
}

// renew extends the time for which the rules work, and reads their counters. They are as many as the cluster has nodes.
func (s *server) renew() error {
	err := s.counters.read(packetsPause, func() (err error) {
		s.packets, err = s.kernel.Packets()
		return err
	})
	if err != nil {
		return err
	}
	return s.kernel.Renew()
}

// reading is something that is read from the kernel again and again.
type reading struct {
	again time.Time // not before
}

// read calls a function unless the last call was too recent: the pause after a call is a multiple of the time that it took.
func (r *reading) read(pause time.Duration, from func() error) error {
	began := time.Now()
	if began.Before(r.again) {
		return nil
	}
	err := from()
	r.again = time.Now().Add(time.Since(began) * pause)
	return err
}
