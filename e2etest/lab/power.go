package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// shutdownGrace is how long containers have to end when their node shuts down. It is the default grace period of pods.
const shutdownGrace = 30 * time.Second

// killNode simulates a power failure: all processes of the node end at once, and nothing that they send then leaves the
// node.
func (s *supervisor) killNode(ctx context.Context, name string) error {
	if err := s.checkRunning(name); err != nil {
		return err
	}
	// The links lose the carrier first: the kernel closes the connections of a dying process, which clients must not
	// see.
	if err := s.net.power(ctx, name, false); err != nil {
		return err
	}
	return s.killProcesses(name)
}

// shutDown stops a node in order. Its links lose the carrier last.
func (s *supervisor) shutDown(ctx context.Context, name string) error {
	if err := s.halt(ctx, name); err != nil {
		return err
	}
	return s.net.power(context.WithoutCancel(ctx), name, false)
}

// shutDownNetworkFirst stops a node in order. Its links lose the carrier before its containers get SIGTERM.
func (s *supervisor) shutDownNetworkFirst(ctx context.Context, name string) error {
	if err := s.checkRunning(name); err != nil {
		return err
	}
	if err := s.net.power(ctx, name, false); err != nil {
		return err
	}
	return s.halt(ctx, name)
}

// halt ends all processes of a node in order. Its kernel goes on answering.
func (s *supervisor) halt(ctx context.Context, name string) error {
	if err := s.checkRunning(name); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // a node does not stop halfway
	// The kubelet must restart nothing. It is frozen and not killed, because the pods of a light lab end with it.
	if kubelet := s.daemon(onNode(name, procKubelet)); !kubelet.ended() {
		if err := kubelet.freeze(true); err != nil {
			return err
		}
	}
	return errors.Join(s.terminateContainers(ctx, name), s.killProcesses(name))
}

// setPaused pauses or resumes a node, as a hypervisor does. Its kernel cannot stop, so the switches drop its frames.
// The container runtime goes on, because it has to list the containers.
func (s *supervisor) setPaused(ctx context.Context, node string, paused bool) error {
	if err := s.checkRunning(node); err != nil {
		return err
	}
	ns, pids, err := s.allContainers(ctx, node)
	if err != nil {
		return err
	}
	defer namespace.Close(ns)
	kubelet := s.daemon(onNode(node, procKubelet))
	if paused {
		return errors.Join(kubelet.freeze(true), signalProcesses(ctx, ns, "STOP", pids), s.net.block(ctx, node))
	}
	return errors.Join(s.net.heal(ctx, node), signalProcesses(ctx, ns, "CONT", pids), kubelet.freeze(false))
}

// allContainers returns the namespaces of a node, which the caller closes, and the processes of its containers.
func (s *supervisor) allContainers(ctx context.Context, node string) (ns []namespace.Handle, pids []string, err error) {
	if ns, err = s.inHost(node); err != nil {
		return nil, nil, err
	}
	if pids, err = s.containerProcesses(ctx, ns, ".+"); err != nil {
		namespace.Close(ns)
		return nil, nil, fmt.Errorf("node %s: %w", node, err)
	}
	return ns, pids, nil
}

// checkRunning returns an error unless the host is a node that is switched on.
func (s *supervisor) checkRunning(name string) error {
	if _, err := findNode(s.hosts, name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.rec.Hosts[name].Init.alive() {
		return fmt.Errorf("node %s: is switched off already; start it first", name)
	}
	return nil
}

// terminateContainers sends SIGTERM to all containers of a node, and waits for their end for at most shutdownGrace.
func (s *supervisor) terminateContainers(ctx context.Context, node string) error {
	ns, pids, err := s.allContainers(ctx, node)
	if err != nil {
		return err
	}
	defer namespace.Close(ns)
	for _, signal := range []string{"TERM", "CONT"} { // CONT is for frozen processes
		if err := signalProcesses(ctx, ns, signal, pids); err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}
	}
	// A process that has ended has no executable, even before its parent has noticed.
	const waitForEnd = "while [ -e /proc/$pid/exe ]; do sleep 0.05; done"
	ctx, cancel := context.WithTimeout(ctx, shutdownGrace)
	defer cancel()
	if err := forEachProcess(ctx, ns, pids, waitForEnd); err != nil && ctx.Err() == nil {
		return fmt.Errorf("node %s: %w", node, err)
	}
	return nil
}

// killProcesses ends all processes of a node.
func (s *supervisor) killProcesses(node string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.inits[node].kill(); err != nil {
		return err
	}
	for process, d := range s.daemons {
		if host, _ := splitProcess(process); host == node {
			if err := d.kill(); err != nil {
				return err
			}
		}
	}
	rec := s.rec.Hosts[node]
	rec.Init = process{}
	s.rec.Hosts[node] = rec
	return s.place.write(s.rec)
}

// restartNode powers on a node, connects it and returns when it is Ready.
func (s *supervisor) restartNode(ctx context.Context, name string) error {
	h, err := findNode(s.hosts, name)
	if err != nil {
		return err
	}
	s.mu.Lock()
	alive := s.rec.Hosts[name].Init.alive()
	s.mu.Unlock()
	if alive {
		return fmt.Errorf("node %s: is running already; kill it first", name)
	}
	if err := s.boot(h); err != nil {
		return err
	}
	if err := s.cleanNetwork(ctx, h); err != nil {
		return err
	}
	s.mu.Lock()
	err = errors.Join(s.place.write(s.rec), s.net.power(ctx, name, true))
	s.mu.Unlock()
	if err != nil {
		return err
	}
	ready := make(chan struct{})
	close(ready)
	ctx, cancel := context.WithTimeout(ctx, upTimeout)
	defer cancel()
	return s.startNode(ctx, h, ready)
}

// cleanNetwork removes what remains of the node's previous run in its network namespace: the pods' interfaces, the
// service proxy's rules, and the table of connections.
func (s *supervisor) cleanNetwork(ctx context.Context, h Host) error {
	if err := s.net.removePodLinks(h); err != nil {
		return err
	}
	ns, err := s.inHost(h.Name)
	if err != nil {
		return err
	}
	defer namespace.Close(ns)
	if _, err := runIn(ctx, ns, "", "nft", "flush", "ruleset"); err != nil {
		return fmt.Errorf("node %s: %w", h.Name, err)
	}
	if err := s.net.inside(h.Name, flushConntrack); err != nil {
		return fmt.Errorf("node %s: %w", h.Name, err)
	}
	return nil
}

// flushConntrack empties the table of connections in the network namespace of the calling thread.
func flushConntrack() error {
	if err := netlink.ConntrackTableFlush(netlink.ConntrackTable); err != nil {
		return fmt.Errorf("empty the table of connections: %w", err)
	}
	return nil
}
