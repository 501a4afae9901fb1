package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab/cgroup"
)

// Up starts a lab and returns when all its nodes are Ready. It first builds the programs that are not in the cache,
// which takes minutes the first time. If Up fails, or ctx ends before it returns, it removes everything.
func Up(ctx context.Context, o Options) (*Lab, error) {
	if err := checkMain(); err != nil {
		return nil, err
	}
	if o.Name == "" {
		o.Name = DefaultName
	}
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Out == nil {
		o.Out = io.Discard
	}
	p, err := findPlace(o.Name)
	if err != nil {
		return nil, err
	}
	if o.Nodes < 1 || o.Nodes > MaxNodes {
		return nil, fmt.Errorf("lab %s: %d nodes; it can have 1 to %d", o.Name, o.Nodes, MaxNodes)
	}
	if o.Interfaces < 0 || o.Interfaces > MaxInterfaces {
		return nil, fmt.Errorf("lab %s: %d further interfaces; a node can have 0 to %d", o.Name, o.Interfaces, MaxInterfaces)
	}
	spec := upSpec{Root: p.root, Name: o.Name, layout: o.layout(), Owned: o.Owned, KeepOnFailure: o.KeepOnFailure, Light: o.Light}
	if err := spec.supply(ctx, o); err != nil {
		return nil, fmt.Errorf("lab %s: %w", o.Name, err)
	}
	l, err := launchLab(ctx, p, spec, o.Out)
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", o.Name, err)
	}
	return l, nil
}

// launchLab starts the supervisor and waits until it reports the lab ready.
func launchLab(ctx context.Context, p place, spec upSpec, out io.Writer) (*Lab, error) {
	lock, err := p.acquire()
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("it is up already; use it, remove it with lab down --name %s, or choose another --name", p.name)
	}
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if err := sweep(p); err != nil { // remains of an earlier lab of that name that crashed
		return nil, err
	}
	if err := os.MkdirAll(p.path("logs"), 0o755); err != nil {
		return nil, err
	}
	s, err := startSupervisor(p, spec, lock)
	if err != nil {
		return nil, errors.Join(err, discard(p))
	}
	l := &Lab{place: p, hosts: topology(spec.layout), owner: s.owner}
	stop := context.AfterFunc(ctx, l.release) // the supervisor then removes everything
	defer stop()
	err = s.printReports(out)
	if err == nil && ctx.Err() == nil {
		l.rec, err = p.read()
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil && spec.KeepOnFailure && ctx.Err() == nil {
		l.disown()
		return nil, fmt.Errorf("%w; kept for debugging, remove it with lab down --name %s", err, p.name)
	}
	if err != nil {
		l.release()
		return nil, errors.Join(err, s.end(), discard(p))
	}
	if !spec.Owned {
		l.disown()
	}
	go s.cmd.Wait() // so that it does not remain as a zombie
	return l, nil
}

// disown tells the supervisor that the lab outlives this process.
func (l *Lab) disown() {
	l.mu.Lock()
	if l.owner >= 0 {
		unix.Write(l.owner, []byte{detach})
	}
	l.mu.Unlock()
	l.release()
}

// started is a supervisor that this process has just started.
type started struct {
	cmd     *exec.Cmd
	owner   int      // this process's end of the owner's pipe. It is no os.File, because garbage collection would close that and end the lab
	reports *os.File // JSON reports, one per line
	log     string
}

func startSupervisor(p place, spec upSpec, lock *os.File) (*started, error) {
	cmd, err := roleCommand(roleSupervisor, spec, daemonEnv())
	if err != nil {
		return nil, err
	}
	log, err := openLog(p.log("supervisor"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	ownerEnd := os.NewFile(uintptr(pipe[0]), "owner")
	defer ownerEnd.Close()
	reports, reportsW, err := os.Pipe()
	if err != nil {
		unix.Close(pipe[1])
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	defer reportsW.Close()
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{lock, ownerEnd, reportsW}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS}
	if err := cmd.Start(); err != nil {
		unix.Close(pipe[1])
		reports.Close()
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	return &started{cmd: cmd, owner: pipe[1], reports: reports, log: p.log("supervisor")}, nil
}

// printReports prints the supervisor's reports until it reports that the lab is ready or has failed.
func (s *started) printReports(out io.Writer) error {
	defer s.reports.Close()
	scan := bufio.NewScanner(s.reports)
	scan.Buffer(nil, 1<<20)
	for scan.Scan() {
		var r report
		if err := json.Unmarshal(scan.Bytes(), &r); err != nil {
			return fmt.Errorf("supervisor: %w", err)
		}
		switch {
		case r.Ready:
			return nil
		case r.Error != "":
			return errors.New(r.Error)
		default:
			fmt.Fprintln(out, strings.TrimRight(r.Progress, "\n"))
		}
	}
	return fmt.Errorf("supervisor died: %s", strings.Join(tail(s.log, 20), "\n"))
}

// end waits until the supervisor has removed the lab, and kills the supervisor after 20 s.
func (s *started) end() error {
	done := make(chan struct{})
	go func() {
		s.cmd.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-time.After(20 * time.Second):
	}
	s.cmd.Process.Kill()
	select {
	case <-done:
		return nil
	case <-time.After(5 * time.Second):
		return fmt.Errorf("supervisor: process %d does not end although it was killed", s.cmd.Process.Pid)
	}
}

// sweep removes the remains of a lab without living processes. The caller holds its lock.
func sweep(p place) error {
	if rec, err := p.read(); err == nil {
		rec.Supervisor.kill()
		for _, h := range rec.Hosts {
			h.Init.kill()
		}
	}
	groups, err := cgroup.Find(cgroup.Root)
	if err != nil {
		return err
	}
	return remove(p, groups)
}

// discard removes the remains of a lab, then its lock file.
func discard(p place) error {
	if err := sweep(p); err != nil {
		return err
	}
	if err := os.Remove(p.lock()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// down ends the lab, whatever state it is in, and removes everything that belongs to it.
func down(ctx context.Context, p place) error {
	requested := false
	deadline := time.Now().Add(20 * time.Second)
	for {
		lock, err := p.acquire()
		if err == nil {
			defer lock.Close()
			err = discard(p)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, errLocked) {
			return fmt.Errorf("lab %s: %w", p.name, err)
		}
		if !requested {
			shortly, cancel := context.WithTimeout(ctx, 3*time.Second)
			_, err := p.call(shortly, request{Op: opDown})
			cancel()
			if rec, readErr := p.read(); err != nil && readErr == nil {
				rec.Supervisor.kill() // it does not answer: it is starting, frozen, or broken
			}
			requested = true
		}
		if time.Now().After(deadline) {
			if rec, err := p.read(); err == nil {
				rec.Supervisor.kill()
			}
			if time.Now().After(deadline.Add(5 * time.Second)) {
				return fmt.Errorf("lab %s: its processes do not end; see who holds %s", p.name, p.lock())
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("lab %s: %w", p.name, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// DownAll ends and removes every lab that has left anything in the state directory, and returns their names.
func DownAll(ctx context.Context) ([]string, error) {
	names, err := labNames()
	if err != nil {
		return nil, err
	}
	var group errgroup.Group
	for _, name := range names {
		group.Go(func() error {
			p, err := findPlace(name)
			if err != nil {
				return err
			}
			return down(ctx, p)
		})
	}
	return names, group.Wait()
}

// Down ends and removes the lab of that name, including one that is starting or has crashed.
func Down(ctx context.Context, name string) error {
	p, err := findPlace(name)
	if err != nil {
		return err
	}
	if _, err := os.Stat(p.dir()); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("lab %s: there is none to remove; the state directory is %s", name, p.root)
	}
	return down(ctx, p)
}
