package lab

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

func findHost(hosts []Host, name string) (Host, error) {
	i := slices.IndexFunc(hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		var names []string
		for _, h := range hosts {
			names = append(names, h.Name)
		}
		return Host{}, fmt.Errorf("host %q: not in this lab; it has %s", name, strings.Join(names, ", "))
	}
	return hosts[i], nil
}

func findNode(hosts []Host, name string) (Host, error) {
	h, err := findHost(hosts, name)
	if err == nil && !h.isNode() {
		return Host{}, fmt.Errorf("host %s: is not a node of the cluster; name one, such as n1", name)
	}
	return h, err
}

// kill powers off a node, or kills a process or containers.
func (s *supervisor) kill(ctx context.Context, target string) error {
	if s.daemon(target) != nil {
		return s.stopProcess(target)
	}
	if strings.Contains(target, "/") {
		return s.signalContainers(ctx, target, "KILL")
	}
	return s.killNode(ctx, target)
}

// start restarts a node or process that was killed.
func (s *supervisor) start(ctx context.Context, target string) error {
	if s.daemon(target) != nil {
		return s.startProcess(target)
	}
	return s.restartNode(ctx, target)
}

// setFrozen stops or continues a process of the process table, or all processes of the running containers of that name
// on a node, or a whole node.
func (s *supervisor) setFrozen(ctx context.Context, name string, frozen bool) error {
	if d := s.daemon(name); d != nil {
		return d.freeze(frozen)
	}
	if _, err := findNode(s.hosts, name); err == nil {
		return s.setPaused(ctx, name, frozen)
	}
	if frozen {
		return s.signalContainers(ctx, name, "STOP")
	}
	return s.signalContainers(ctx, name, "CONT")
}

// signalContainers sends a signal to all processes of the running containers of a name on a node.
func (s *supervisor) signalContainers(ctx context.Context, name, signal string) error {
	host, container := splitProcess(name)
	if _, err := findNode(s.hosts, host); err != nil {
		return fmt.Errorf("process %q: not known; name a process of lab status, or a container as in n1/speaker", name)
	}
	ns, err := s.inHost(host)
	if err != nil {
		return err
	}
	defer namespace.Close(ns)
	pids, err := s.containerProcesses(ctx, ns, container)
	if err != nil {
		return fmt.Errorf("process %s: %w", name, err)
	}
	if len(pids) == 0 {
		return fmt.Errorf("process %s: node %s runs no container %q; see lab kubectl get pods -A -o wide", name, host, container)
	}
	if err := signalProcesses(ctx, ns, signal, pids); err != nil {
		return fmt.Errorf("process %s: %w", name, err)
	}
	return nil
}

// signalProcesses sends a signal, such as TERM, to processes. It ignores those that have ended since they were listed.
func signalProcesses(ctx context.Context, ns []namespace.Handle, signal string, pids []string) error {
	return forEachProcess(ctx, ns, pids, "kill -s "+signal+" $pid || [ ! -e /proc/$pid ]")
}

// forEachProcess runs a shell command with each $pid, until one fails.
func forEachProcess(ctx context.Context, ns []namespace.Handle, pids []string, command string) error {
	shell := []string{"/bin/sh", "-ec", "for pid; do " + command + "; done", "sh"}
	_, err := runIn(ctx, ns, "", append(shell, pids...)...)
	return err
}

// containerProcesses lists the PIDs, inside the node, of all running containers whose whole name matches a regular expression.
func (s *supervisor) containerProcesses(ctx context.Context, ns []namespace.Handle, names string) ([]string, error) {
	if s.Light {
		return lightProcesses(ctx, ns, names)
	}
	ctr := func(args ...string) ([]string, error) {
		out, err := runIn(ctx, ns, "", append([]string{filepath.Join(s.Programs.Containerd, "ctr"),
			"--address=" + containerdSocket, "--namespace=k8s.io"}, args...)...)
		return strings.Split(strings.TrimSpace(string(out)), "\n"), err
	}
	ids, err := ctr("containers", "list", "--quiet", fmt.Sprintf(`labels."io.kubernetes.container.name"~=%q`, "^"+names+"$"))
	if err != nil {
		return nil, err
	}
	tasks, err := ctr("tasks", "list")
	if err != nil {
		return nil, err
	}
	var pids []string
	for _, line := range tasks {
		f := strings.Fields(line) // TASK PID STATUS
		if len(f) < 3 || f[2] != "RUNNING" || !slices.Contains(ids, f[0]) {
			continue
		}
		lines, err := ctr("tasks", "ps", f[0])
		if err != nil {
			return nil, err
		}
		for _, l := range lines[1:] { // PID INFO
			if f := strings.Fields(l); len(f) > 0 {
				pids = append(pids, f[0])
			}
		}
	}
	return pids, nil
}

func (s *supervisor) stopProcess(name string) error {
	d := s.daemon(name)
	if d.ended() {
		return fmt.Errorf("process %s: is stopped already; start it first", name)
	}
	return d.kill()
}

// startProcess starts a process again with the same arguments.
func (s *supervisor) startProcess(name string) error {
	d := s.daemon(name)
	if !d.ended() {
		return fmt.Errorf("process %s: is running already; stop it first", name)
	}
	_, err := s.run(d.spec)
	return err
}

func (s *supervisor) startAPIServer(ctx context.Context) error {
	if err := s.startProcess(procAPIServer); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, upTimeout)
	defer cancel()
	return s.waitForAPI(ctx)
}

// loadImages imports image files into all nodes that are on, and keeps them for the others.
func (s *supervisor) loadImages(ctx context.Context, paths []string) error {
	if err := s.keepImages(paths); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, h := range s.hosts {
		s.mu.Lock()
		on := h.isNode() && s.rec.Hosts[h.Name].Init.alive()
		s.mu.Unlock()
		if on {
			group.Go(func() error { return s.importAll(ctx, h) })
		}
	}
	return group.Wait()
}
