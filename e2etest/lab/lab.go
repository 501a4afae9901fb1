// Package lab runs a real Kubernetes cluster on one machine, for Herald's tests, benches and demo and for people.
//
// A lab is a control plane, up to 100 nodes, a client and a router on one LAN, and a remote client behind the
// router: each a host with network, mount, process and host name namespaces of its own, in which etcd, the
// Kubernetes programs, containerd and BIRD run as they would on machines. IPv4 and IPv6 work everywhere. There
// is no DNS in the cluster.
//
// One supervisor process per lab owns everything in it. When it ends, by whatever cause, the kernel ends all its
// processes and with them every namespace, mount, interface and rule; what can remain after a crash, files and
// empty control groups, is found and removed through the lab's own records. The package writes below the state
// directory, the cache and the lab's own control groups only. It must never change the machine's network, its
// sysctls, or other programs' files. Package machine installs the programs and loads the kernel modules that a lab needs.
package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// Options describe the lab that Up starts.
type Options struct {
	// Name distinguishes labs on one machine; empty means DefaultName.
	Name string
	// Nodes is the number of nodes, at most MaxNodes; 0 means 3.
	Nodes int
	// Management adds a second network for the control plane and the nodes. Their InternalIPs are on it, so pods,
	// kubelets and the API server use it. The LAN is then only for clients and the addresses of Services.
	Management bool
	// Gateway adds a router to the management network, which Gateway implies, see there.
	Gateway bool
	// Interfaces is the number of additional interfaces of each node, at most MaxInterfaces. They have carrier and
	// subnets of both families.
	Interfaces int
	// Kubernetes is the version, such as 1.36; empty means the lab's default.
	Kubernetes string
	// ProxyMode is the mode of kube-proxy, nftables, iptables or ipvs (with strictARP); empty means nftables.
	ProxyMode string
	// Network connects the pods of different nodes: StaticRoutes, which an empty string means too, or a network plugin.
	Network string
	// Light runs no containers: the API server is in memory, and pods are plain processes (package light). Kubernetes,
	// Network and Images are ignored.
	Light bool
	// Programs maps images to the programs that a light lab runs for their containers.
	Programs map[string]string
	// Liveness names the containers that a light lab restarts when their liveness probe fails. Others stay frozen until they are thawed.
	Liveness []string
	// Kubeadm leaves out the cluster and the control plane's host: the kubelets of all nodes wait for kubeadm. The caller
	// runs it on the nodes, with --patches=KubeadmPatches and --ignore-preflight-errors=all.
	Kubeadm bool
	// Owned ends the lab when this process ends, for whatever reason.
	Owned bool
	// Images are archives with container images, which are loaded into every node when it starts.
	Images []string
	// Out receives progress messages; nil discards them.
	Out io.Writer
	// KeepOnFailure keeps a lab that fails to start, for debugging. Remove it with lab down.
	KeepOnFailure bool
}

// Lab is a running lab.
type Lab struct {
	place place
	rec   record // as it was when the lab was opened
	hosts []Host

	mu    sync.Mutex
	owner int // the file descriptor whose closing ends an owned lab; -1 when there is none
}

// Open returns a lab that is up, whichever process started it.
func Open(name string) (*Lab, error) {
	if err := checkMain(); err != nil {
		return nil, err
	}
	if name == "" {
		name = DefaultName
	}
	p, err := findPlace(name)
	if err != nil {
		return nil, err
	}
	return open(p)
}

func open(p place) (*Lab, error) {
	rec, err := p.read()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("lab %s: there is none; start it with lab up --name %s", p.name, p.name)
	case err != nil:
		return nil, err
	case !rec.Supervisor.alive():
		return nil, fmt.Errorf("lab %s: it has died; remove what is left with lab down --name %s", p.name, p.name)
	case !rec.Ready:
		return nil, fmt.Errorf("lab %s: it is not up yet; wait for lab up to finish, or remove it with lab down --name %s", p.name, p.name)
	}
	return &Lab{place: p, rec: rec, hosts: topology(rec.layout), owner: -1}, nil
}

// Name is the lab's name.
func (l *Lab) Name() string { return l.place.name }

// Kubernetes is the version that the lab runs.
func (l *Lab) Kubernetes() string { return l.rec.Kubernetes }

// Nodes lists the names of the cluster's nodes.
func (l *Lab) Nodes() []string { return nodeNames(l.rec.Nodes) }

// Host returns a node, Client, Router, Remote or CP. It returns the zero Host for an unknown name.
func (l *Lab) Host(name string) Host {
	h, _ := findHost(l.hosts, name)
	return h
}

// Down ends the lab and removes everything that belongs to it.
func (l *Lab) Down(ctx context.Context) error {
	err := down(ctx, l.place)
	l.release()
	return err
}

// release closes the owner's end of the pipe, if this process owns the lab.
func (l *Lab) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.owner >= 0 {
		unix.Close(l.owner)
		l.owner = -1
	}
}

// RESTConfig returns a configuration with an administrator's access. Its connections come from the network namespace of
// the control plane host.
func (l *Lab) RESTConfig() (*rest.Config, error) {
	return restConfig(l.place, l.Host(CP), l.Dialer(CP))
}

// Dialer returns a function like net.Dialer.DialContext whose connections come from a host of the lab. It accepts
// addresses, not names.
func (l *Lab) Dialer(host string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return dialer(l.opener(host))
}

// DialerFrom is Dialer with a fixed source port. Dialer uses none below 20000.
func (l *Lab) DialerFrom(host string, port uint16) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return dialerFrom(l.opener(host), func(socket int) error { return reusePort(socket, int(port)) })
}

func (l *Lab) opener(host string) openFunc {
	return func() (namespace.Handle, func(), error) {
		ns, err := l.netns(host)
		if err != nil {
			return namespace.Handle{}, nil, err
		}
		return ns, func() { ns.File.Close() }, nil
	}
}

// FlushConntrack empties a host's table of connections, as conntrack -F does.
func (l *Lab) FlushConntrack(host string) error { return l.InNet(host, flushConntrack) }

// InNet calls f on a thread in the host's network namespace, and returns its error. Sockets that f opens stay in that
// namespace. f must not end its goroutine, as testing.T.FailNow does. Goroutines that f starts are not in the
// namespace.
func (l *Lab) InNet(host string, f func() error) error {
	ns, err := l.netns(host)
	if err != nil {
		return err
	}
	defer ns.File.Close()
	return namespace.Run([]namespace.Handle{ns}, f)
}

// netns opens the network namespace of a host. A node that is switched off has one too.
func (l *Lab) netns(host string) (namespace.Handle, error) {
	rec, ok := l.rec.Hosts[host]
	if !ok {
		_, err := findHost(l.hosts, host)
		return namespace.Handle{}, fmt.Errorf("lab %s: %w", l.place.name, err)
	}
	ns, err := namespace.Open(namespace.Net, fmt.Sprintf("/proc/%d/fd/%d", l.rec.Supervisor.PID, rec.NetFD))
	if err != nil {
		return namespace.Handle{}, fmt.Errorf("lab %s: host %s: %w; the lab is down", l.place.name, host, err)
	}
	if inode, err := ns.Inode(); err != nil || inode != rec.NetInode {
		ns.File.Close()
		return namespace.Handle{}, fmt.Errorf("lab %s: host %s: its network is gone; the lab is down", l.place.name, host)
	}
	return ns, nil
}

// Command returns a command that runs in the namespaces of a host and is killed when ctx ends. If the host cannot be
// entered, running the command returns the error.
func (l *Lab) Command(ctx context.Context, host, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, self)
	cmd.Args = append([]string{"lab-exec", name}, args...)
	rec, err := l.place.read() // the first process of a node changes with every start
	if err == nil {
		_, err = findHost(l.hosts, host)
	}
	if err == nil {
		err = checkMain()
	}
	if err != nil {
		cmd.Err = fmt.Errorf("lab %s: %w", l.place.name, err)
		return cmd
	}
	spec, err := json.Marshal(execSpec{Host: host, Init: rec.Hosts[host].Init})
	if err != nil {
		cmd.Err = err
		return cmd
	}
	// All labs have the same API address. With one cache, kubectl would look for the CRDs of another lab.
	cmd.Env = append(os.Environ(), "KUBECACHEDIR="+l.place.path("kubectl"), roleEnv+"="+roleExec, specEnv+"="+string(spec))
	return cmd
}

// Kubeconfig is the path of a kubeconfig with an administrator's access, for programs on a host of the lab.
func (l *Lab) Kubeconfig() (path string) { return l.place.path("pki", "admin.kubeconfig") }

// KubectlCommand returns a command that runs kubectl on the control plane host, with an administrator's access.
func (l *Lab) KubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	return l.Command(ctx, CP, l.rec.Programs.Kubectl, append([]string{"--kubeconfig=" + l.Kubeconfig()}, args...)...)
}

// Kubectl runs kubectl and returns its standard output. Errors include its standard error.
func (l *Lab) Kubectl(ctx context.Context, args ...string) (stdout []byte, err error) {
	return run(l.KubectlCommand(ctx, args...), "kubectl "+strings.Join(args, " "))
}

// Apply creates or updates the objects of a manifest.
func (l *Lab) Apply(ctx context.Context, manifest []byte) error {
	cmd := l.KubectlCommand(ctx, "apply", "--server-side", "--force-conflicts", "-f", "-")
	cmd.Stdin = bytes.NewReader(manifest)
	_, err := run(cmd, "kubectl apply")
	return err
}

func run(cmd *exec.Cmd, what string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%s: %w: %s", what, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}

// Status returns the state of the lab's hosts and processes.
func (l *Lab) Status(ctx context.Context) (*Status, error) {
	resp, err := l.place.call(ctx, request{Op: opStatus})
	return resp.Status, err
}

func (l *Lab) call(ctx context.Context, req request) error {
	_, err := l.place.call(ctx, req)
	return err
}

// Cut disconnects a host from the switches: its interfaces lose the carrier. The target can also be one link, such as
// n1/eth0, or a switch, LAN or Management: all its links then lose the carrier, as when it has no power.
func (l *Lab) Cut(ctx context.Context, target string) error {
	return l.call(ctx, request{Op: opCut, Target: target})
}

// Block drops all frames from and to a target in the switch. Targets are those of Cut. The carrier stays, as when a
// trunk lacks a VLAN or the uplink of a switch is dead.
func (l *Lab) Block(ctx context.Context, target string) error {
	return l.call(ctx, request{Op: opBlock, Target: target})
}

// Heal reverts Cut and Block for a target.
func (l *Lab) Heal(ctx context.Context, target string) error {
	return l.call(ctx, request{Op: opHeal, Target: target})
}

// Kill simulates a power failure of a node: its links lose the carrier at once, and all its processes end. A target
// such as n1/kubelet is one process that Status lists, or all containers of a name, as in n1/speaker.
func (l *Lab) Kill(ctx context.Context, target string) error {
	return l.call(ctx, request{Op: opKill, Target: target})
}

// Shutdown stops a node in order: its containers get SIGTERM, and its network works until all processes
// have ended. The kubelet reports nothing of it, as with Kubernetes' default of no graceful node shutdown.
func (l *Lab) Shutdown(ctx context.Context, node string) error {
	return l.call(ctx, request{Op: opShutdown, Target: node})
}

// ShutdownNetworkFirst is like Shutdown, but nothing that the containers send after SIGTERM leaves the node. This is the
// order of systemd with containerd, whose containers outlive all units, including that of the network.
func (l *Lab) ShutdownNetworkFirst(ctx context.Context, node string) error {
	return l.call(ctx, request{Op: opNetworkFirst, Target: node})
}

// Halt is like Shutdown, but the node's kernel goes on answering, as during maintenance.
func (l *Lab) Halt(ctx context.Context, node string) error {
	return l.call(ctx, request{Op: opHalt, Target: node})
}

// Start powers on a node, connects it and returns when it is Ready. Only its disk has survived, with its images
// and the kubelet's state. A killed process is started without waiting for it.
func (l *Lab) Start(ctx context.Context, target string) error {
	return l.call(ctx, request{Op: opStart, Target: target})
}

// Partition drops all frames between hosts of different groups, on every switch. Hosts in no group reach all others. It
// replaces an earlier partition.
func (l *Lab) Partition(ctx context.Context, groups ...[]string) error {
	return l.call(ctx, request{Op: opPartition, Groups: groups})
}

// HealPartition ends the partition.
func (l *Lab) HealPartition(ctx context.Context) error {
	return l.call(ctx, request{Op: opHealPartition})
}

// Freeze stops a process with SIGSTOP: one that Status lists, such as apiserver or n1/kubelet, or all containers of a
// name on a node, such as n1/speaker. A node, such as n1, pauses like a virtual machine: its kubelet and containers stop,
// and its links are blocked.
func (l *Lab) Freeze(ctx context.Context, process string) error {
	return l.call(ctx, request{Op: opFreeze, Target: process})
}

// Thaw resumes a frozen process. For a node, it also heals the links.
func (l *Lab) Thaw(ctx context.Context, process string) error {
	return l.call(ctx, request{Op: opThaw, Target: process})
}

// Busy keeps twice as many processes busy as there are cores, until ctx ends.
func (l *Lab) Busy(ctx context.Context) error {
	for range 2 * runtime.NumCPU() {
		loop := l.Command(ctx, CP, "sh", "-c", "while :; do :; done")
		if err := loop.Start(); err != nil {
			return err
		}
		go loop.Wait() // so that it does not remain as a zombie
	}
	return nil
}

// StopAPIServer kills the API server.
func (l *Lab) StopAPIServer(ctx context.Context) error {
	return l.call(ctx, request{Op: opStopAPI})
}

// StartAPIServer starts the API server again and returns when it is ready.
func (l *Lab) StartAPIServer(ctx context.Context) error {
	return l.call(ctx, request{Op: opStartAPI})
}

// LoadImages loads image archives into every node. Nodes that are off get them when they start.
func (l *Lab) LoadImages(ctx context.Context, paths ...string) error {
	abs, err := absolute(paths)
	if err != nil {
		return err
	}
	return l.call(ctx, request{Op: opLoadImages, Paths: abs})
}

// Logs returns the path of the log of a process that Status lists, or of the supervisor.
func (l *Lab) Logs(process string) (path string) { return l.place.log(process) }

// AuditLog returns the path of the API server's audit log of requests by Herald's service accounts. Each line is an
// event of audit.k8s.io/v1 with the verb and the object, but without contents.
func (l *Lab) AuditLog() (path string) { return l.place.path("audit.log") }
