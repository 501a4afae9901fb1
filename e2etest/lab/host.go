package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/uuid"

	"heraldlb.io/herald/e2etest/lab/cgroup"
)

// daemonPath is the PATH of the lab's processes.
const daemonPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// initSpec is the configuration of a host's first process.
type initSpec struct {
	Name string
	IPv4 netip.Addr
	// Dir is the lab's directory, HostDir the host's subdirectory.
	Dir, HostDir string
	Node         bool
}

// nodeDirs are fixed paths that a node's programs use, and the subdirectories of HostDir that are mounted there. The
// machine's own directories do not change.
var nodeDirs = []struct{ path, own string }{
	{"/var/lib/kubelet", "kubelet"},
	{"/var/log/pods", "log/pods"},
	{"/var/log/containers", "log/containers"},
	// Where kubeadm keeps a control plane.
	{"/etc/kubernetes", "kubernetes"},
	{"/var/lib/etcd", "etcd"},
}

// machineSysctls are kernel settings that the kubelet and Cilium would change for the whole machine. They change nothing if
// the values are right, so a node sees files with these.
var machineSysctls = map[string]string{
	"vm/overcommit_memory":      "1",
	"vm/panic_on_oom":           "0",
	"kernel/panic":              "10",
	"kernel/panic_on_oops":      "1",
	"kernel/keys/root_maxkeys":  "1000000",
	"kernel/keys/root_maxbytes": "25000000",

	"kernel/unprivileged_bpf_disabled": "1",
	"kernel/timer_migration":           "0",
}

// initHost is process 1 of a host. It mounts the host's file systems, reports that on file descriptor 3, and then only
// keeps the namespaces alive and reaps orphans.
func initHost(spec []byte) error {
	var s initSpec
	if err := json.Unmarshal(spec, &s); err != nil {
		return err
	}
	// These signals must not end the first process of a PID namespace.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)

	if err := unix.Sethostname([]byte(s.Name)); err != nil {
		return fmt.Errorf("set host name: %w", err)
	}
	if err := mountHost(s); err != nil {
		return err
	}
	ready := os.NewFile(3, "ready")
	if _, err := ready.WriteString("ready"); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	ready.Close()
	for range children {
		for {
			pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
			if pid <= 0 || (err != nil && err != syscall.EINTR) {
				break
			}
		}
	}
	return nil
}

// mounts performs mounts until the first error, which it keeps.
type mounts struct{ err error }

func (m *mounts) mount(source, target, fstype string, flags uintptr, data string) {
	if m.err == nil {
		if err := unix.Mount(source, target, fstype, flags, data); err != nil {
			m.err = fmt.Errorf("mount %s on %s: %w", source, target, err)
		}
	}
}

func (m *mounts) bind(source, target string) { m.mount(source, target, "", unix.MS_BIND, "") }
func (m *mounts) bindAll(source, target string) {
	m.mount(source, target, "", unix.MS_BIND|unix.MS_REC, "")
}
func (m *mounts) mkdir(elem ...string) (p string) {
	p = filepath.Join(elem...)
	if m.err == nil {
		m.err = os.MkdirAll(p, 0o755)
	}
	return p
}

func (m *mounts) write(file, content string) {
	if m.err == nil {
		m.err = os.WriteFile(file, []byte(content), 0o644)
	}
}

func (m *mounts) remove(file string) {
	if m.err == nil {
		m.err = os.RemoveAll(file)
	}
}

func mountHost(s initSpec) error {
	var m mounts
	m.mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	m.mount("proc", "/proc", "proc", 0, "")
	m.mount("tmpfs", "/run", "tmpfs", 0, "mode=755")
	if !s.Node {
		m.mount("sysfs", "/sys", "sysfs", 0, "")
		return m.err
	}
	mountSys(&m, s)
	mountVar(&m, s)
	mountOverlay(&m, s, "/etc")
	// A kubelet resolves its own name, for each pod until the API server knows the node. The lab has no DNS: an answer from
	// this host's closed port is faster than none. In a container, the machine's files are mounts below /etc.
	m.write("/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n::1 localhost\n%s %s\n", s.IPv4, s.Name))
	m.remove("/etc/resolv.conf") // it can be a link to a file of the machine
	m.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
	for _, dir := range []string{"containerd", "netns", "lock"} {
		m.mkdir("/run", dir)
	}
	for _, d := range nodeDirs {
		m.bind(m.mkdir(s.HostDir, d.own), m.mkdir(d.path))
	}
	// CNI results and IP address reservations must not survive a power failure of the node.
	m.mount("tmpfs", m.mkdir("/var/lib/cni"), "tmpfs", 0, "mode=755")
	protectSysctls(&m, s)
	return m.err
}

// mountSys mounts a /sys that shows the devices of this network namespace, and keeps the cgroups there.
func mountSys(m *mounts, s initSpec) {
	keep := m.mkdir(s.HostDir, "cgroup")
	m.bindAll(cgroup.Root, keep)
	m.mount("sysfs", "/sys", "sysfs", 0, "")
	m.bindAll(keep, cgroup.Root)
	if m.err == nil {
		m.err = unix.Unmount(keep, unix.MNT_DETACH)
	}
}

// mountOverlay mounts an overlay over a directory, which holds the node's changes until the node is switched off.
func mountOverlay(m *mounts, s initSpec, dir string) {
	layer := m.mkdir(s.HostDir, "overlay", dir)
	m.mount("tmpfs", layer, "tmpfs", 0, "mode=755")
	upper, work := m.mkdir(layer, "upper"), m.mkdir(layer, "work")
	m.mount("overlay", dir, "overlay", 0, "lowerdir="+dir+",upperdir="+upper+",workdir="+work)
}

// mountVar mounts an overlay over /var, but not over the lab's own directory.
func mountVar(m *mounts, s initSpec) {
	lab, err := os.Open(s.Dir)
	if err != nil {
		m.err = errors.Join(m.err, err)
		return
	}
	defer lab.Close()
	mountOverlay(m, s, "/var")
	if resolved, err := filepath.EvalSymlinks(s.Dir); err == nil && strings.HasPrefix(resolved, "/var/") {
		m.bindAll(fmt.Sprintf("/proc/self/fd/%d", lab.Fd()), s.Dir) // what the lab writes must not end up in the overlay
	}
}

// protectSysctls lets a node change the settings of its own network namespace, but no other kernel settings. Each start of the node has a boot ID of
// its own: from this, others know that its pods have ended.
func protectSysctls(m *mounts, s initSpec) {
	fake := m.mkdir(s.HostDir, "sysctl")
	values := maps.Clone(machineSysctls)
	values["kernel/random/boot_id"] = string(uuid.NewUUID())
	for name, value := range values {
		if _, err := os.Stat(filepath.Join("/proc/sys", name)); errors.Is(err, fs.ErrNotExist) {
			continue // this kernel has no such setting
		}
		file := filepath.Join(fake, strings.ReplaceAll(name, "/", "."))
		m.write(file, value+"\n")
		m.bind(file, filepath.Join("/proc/sys", name))
	}
	m.bind("/proc/sys/net", "/proc/sys/net")
	m.bindAll("/proc/sys", "/proc/sys")
	m.mount("", "/proc/sys", "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "")
}
