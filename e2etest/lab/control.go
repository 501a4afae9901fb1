package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

// request is what clients send to the supervisor.
type request struct {
	Op     string
	Target string     `json:",omitempty"` // a host, a link, a switch or a process
	Groups [][]string `json:",omitempty"`
	Paths  []string   `json:",omitempty"`
}

// The operations of a request.
const (
	opStatus        = "status"
	opDown          = "down"
	opCut           = "cut"
	opBlock         = "block"
	opHeal          = "heal"
	opKill          = "kill"
	opShutdown      = "shutdown"
	opNetworkFirst  = "shutdown-network-first"
	opHalt          = "halt"
	opStart         = "start"
	opPartition     = "partition"
	opHealPartition = "heal-partition"
	opFreeze        = "freeze"
	opThaw          = "thaw"
	opStopAPI       = "stop-apiserver"
	opStartAPI      = "start-apiserver"
	opLoadImages    = "load-images"
)

type response struct {
	Error  string  `json:",omitempty"`
	Status *Status `json:",omitempty"`
}

// Status is the state of a lab.
type Status struct {
	Name       string
	Kubernetes string
	Created    time.Time
	Owned      bool
	Hosts      []HostStatus
	Processes  []ProcessStatus
	Partition  [][]string
}

// HostStatus is the state of a host.
type HostStatus struct {
	Host
	On     bool     // its first process runs
	Faults []string // "cut" or "blocked"; "mgmt0 cut" if that concerns only some of its links
}

// ProcessStatus is the state of one of the lab's long-running programs.
type ProcessStatus struct {
	Name    string
	PID     int // as the machine sees it
	State   string
	Started time.Time
}

// serve handles requests on the lab's socket until the supervisor ends. Operations that change the lab run one at a
// time. After the response to opDown, serve sends to down.
func (s *supervisor) serve(down chan<- struct{}) error {
	listener, err := net.Listen("unix", s.place.socket())
	if err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	if err := os.Chmod(s.place.socket(), 0o600); err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	busy := make(chan struct{}, 1)
	accept(listener, func(conn net.Conn) {
		var req request
		if json.NewDecoder(conn).Decode(&req) != nil {
			return
		}
		// An operation is cancelled when the client disconnects.
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() {
			conn.Read(make([]byte, 1))
			cancel()
		}()
		if req.Op != opStatus && req.Op != opDown {
			busy <- struct{}{}
			defer func() { <-busy }()
		}
		json.NewEncoder(conn).Encode(s.handle(ctx, req))
		if req.Op == opDown {
			select {
			case down <- struct{}{}:
			default: // requested before
			}
		}
	})
	return nil
}

// accept calls serve for each connection, in a goroutine of its own, until the listener is closed. It returns at once.
func accept(l net.Listener, serve func(net.Conn)) {
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
}

func (s *supervisor) handle(ctx context.Context, req request) response {
	var err error
	switch req.Op {
	case opStatus:
		return response{Status: s.status()}
	case opDown: // serve ends the lab after the response
	case opCut:
		err = s.net.cutLinks(ctx, req.Target)
	case opBlock:
		err = s.net.block(ctx, req.Target)
	case opHeal:
		err = s.net.heal(ctx, req.Target)
	case opKill:
		err = s.kill(ctx, req.Target)
	case opShutdown:
		err = s.shutDown(ctx, req.Target)
	case opNetworkFirst:
		err = s.shutDownNetworkFirst(ctx, req.Target)
	case opHalt:
		err = s.halt(ctx, req.Target)
	case opStart:
		err = s.start(ctx, req.Target)
	case opPartition:
		if err = checkGroups(req.Groups, s.hosts); err == nil {
			err = s.net.setPartition(ctx, req.Groups)
		}
	case opHealPartition:
		err = s.net.setPartition(ctx, nil)
	case opFreeze:
		err = s.setFrozen(ctx, req.Target, true)
	case opThaw:
		err = s.setFrozen(ctx, req.Target, false)
	case opStopAPI:
		err = s.stopProcess(procAPIServer)
	case opStartAPI:
		err = s.startAPIServer(ctx)
	case opLoadImages:
		err = s.loadImages(ctx, req.Paths)
	default:
		err = fmt.Errorf("operation %q: not known to this lab; it was started by another version of the command", req.Op)
	}
	if err != nil {
		return response{Error: err.Error()}
	}
	return response{}
}

func (s *supervisor) status() *Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &Status{Name: s.Name, Kubernetes: s.Kubernetes, Created: s.started, Owned: s.Owned, Partition: s.net.groups()}
	for _, h := range s.hosts {
		if h.Name != Switch {
			st.Hosts = append(st.Hosts, HostStatus{Host: h, On: s.rec.Hosts[h.Name].Init.alive(), Faults: s.net.faults(h)})
		}
	}
	for _, d := range s.daemons {
		st.Processes = append(st.Processes, ProcessStatus{d.name, d.process.PID, d.state(), d.started})
	}
	slices.SortFunc(st.Processes, func(a, b ProcessStatus) int { return strings.Compare(a.Name, b.Name) })
	return st
}

// call sends a request to the supervisor and returns the response.
func (p place) call(ctx context.Context, req request) (response, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", p.socket())
	if err != nil {
		return response{}, fmt.Errorf("lab %s does not answer: %w; see lab status, or remove it with lab down", p.name, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var resp response
	if err = json.NewEncoder(conn).Encode(req); err == nil {
		err = json.NewDecoder(conn).Decode(&resp)
	}
	switch {
	case ctx.Err() != nil:
		return response{}, fmt.Errorf("lab %s: %s: %w", p.name, req.Op, ctx.Err())
	case err != nil:
		return response{}, fmt.Errorf("lab %s: %s: no answer: %w; it has died meanwhile, or is going down", p.name, req.Op, err)
	case resp.Error != "":
		return resp, fmt.Errorf("lab %s: %w", p.name, errors.New(resp.Error))
	}
	return resp, nil
}
