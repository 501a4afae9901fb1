package scale

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
)

// The real programs, as indices.
const (
	speaker = iota
	steering
	controller
	programs // their number
)

// programNames are the names of their containers.
var programNames = [programs]string{"speaker", "steering", "controller"}

// process is a program that runs until it is stopped or the benchmark ends.
type process struct {
	*exec.Cmd
	ended chan struct{}
}

// start starts a process on a host, or beside this one if that is nil. If the benchmark fails, the end of its log is shown.
func (c *cluster) start(host *nettest.Host, name string, cmd *exec.Cmd) *process {
	path := filepath.Join(c.logs, name+".log")
	log, err := os.Create(path)
	check(c.B, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if host != nil {
		host.In(cmd.Start)
	} else {
		check(c.B, cmd.Start())
	}
	p := &process{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // a program that ends early fails the next measurement
		close(p.ended)
	}()
	c.Cleanup(func() {
		p.stop(syscall.SIGKILL)
		if text, err := os.ReadFile(path); err == nil && c.Failed() {
			lines := strings.SplitAfter(string(text), "\n")
			fmt.Printf("The end of the log of %s:\n%s", name, strings.Join(lines[max(0, len(lines)-10):], ""))
		}
	})
	return p
}

func (p *process) stop(by syscall.Signal) {
	_ = p.Process.Signal(by) // it may have ended
	<-p.ended
}

// container returns the container of a program in the manifests.
func container(b *testing.B, program int) corev1.Container {
	for _, file := range []string{"speaker/daemonset.yaml", "controller/deployment.yaml"} {
		text, err := os.ReadFile(filepath.Join("../../config", file))
		check(b, err)
		var workload appsv1.Deployment // a DaemonSet has its template at the same place
		check(b, yaml.Unmarshal(text, &workload))
		for _, c := range workload.Spec.Template.Spec.Containers {
			if c.Name == programNames[program] {
				return c
			}
		}
	}
	b.Fatalf("the manifests have no container %s", programNames[program])
	return corev1.Container{}
}

// startProgram starts a program as its container would. Go gets the limit that the program derives from that of the container.
func (c *cluster) startProgram(program int, host *nettest.Host, file string, args ...string) {
	spec := container(c.B, program)
	c.limits[program] = spec.Resources.Limits.Memory().Value()
	cmd := exec.Command(filepath.Join(*binaries, file), append(spec.Args, args...)...)
	cmd.Env = []string{fmt.Sprint("GOMEMLIMIT=", c.limits[program]/10*9)}
	for _, v := range spec.Env {
		if v.ValueFrom == nil {
			cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
		}
	}
	c.programs[program] = c.start(host, spec.Name, cmd)
}

// cpuTime returns the CPU time of a process since its start, also in the kernel. 0 is this process.
func cpuTime(pid int) (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED, see clock_getcpuclockid(3)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &t); err != nil {
		return 0, fmt.Errorf("a program has ended: %w", err)
	}
	return time.Duration(t.Nano()), nil
}

// peakMemory returns the most resident memory that a process has had, in bytes.
func (p *process) peakMemory() (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	_, err = fmt.Sscan(value, &kib)
	return kib << 10, err
}

// profile records a profile of the programs with -perf, until stop is called.
func (c *cluster) profile(name string) (stop func()) {
	if !*profiles {
		return func() {}
	}
	var pids []string
	for _, p := range c.programs {
		pids = append(pids, fmt.Sprint(p.Process.Pid))
	}
	file := filepath.Join(c.logs, strings.ReplaceAll(name, " ", "-")+".perf")
	perf := c.start(nil, "perf", exec.Command("perf", "record", "--no-buildid-cache", "-g", "-o", file, "-p", strings.Join(pids, ",")))
	time.Sleep(time.Second) // perf does not say when it has begun
	return func() { perf.stop(syscall.SIGINT) }
}

const (
	routerASN = 64512
	nodeASN   = 64513
)

// startRouter starts BIRD. Only the real node has a session.
func (c *cluster) startRouter() {
	dir, err := parts.CacheDir()
	check(c.B, err)
	bird, err := parts.Cache{Dir: dir}.Router(c.Context())
	check(c.B, err)
	const format = `log stderr all; router id %s; protocol device {}
		protocol bgp { local as %d; neighbor %s as %d; passive; ipv4 { import all; export none; }; }`
	c.write("bird.conf", fmt.Sprintf(format, routerAddr, routerASN, realNode.addr(), nodeASN))
	args := bird.Command(c.dir, "-f", "-c", "bird.conf", "-s", "bird.ctl")
	c.router = c.start(nil, "router", exec.Command(args[0], args[1:]...))
}

// routerHas returns nil if the router has this many routes that match a filter.
func (c *cluster) routerHas(routes int, filter string) error {
	answer, err := parts.AskBIRD(filepath.Join(c.dir, "bird.ctl"), "show route where "+filter+" count")
	if err == nil && !strings.Contains(answer, fmt.Sprintf("%d of %d routes", routes, len(c.apps))) {
		return fmt.Errorf("want %d routes where %s, but the router says: %s", routes, filter, answer)
	}
	return err
}
