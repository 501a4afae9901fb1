package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Module is a part of the kernel, which can be built in or loadable.
type Module struct {
	name string
	// parameters keep the module from adding an interface to the machine.
	parameters []string
	// enables is a pattern for sysctls that appear with the value 1, which changes the machine's own network.
	enables string
	// trial is a shell command that succeeds in a new network namespace if the kernel has the module. Most modules that
	// are built in cannot be found in another way.
	trial string
}

var (
	veth         = Module{name: "veth", trial: "ip link add type veth"}
	bridge       = Module{name: "bridge", trial: "ip link add type bridge"}
	bridgeFilter = Module{name: "br_netfilter", enables: "/proc/sys/net/bridge/bridge-nf-call-*", trial: "test -d /proc/sys/net/bridge"}
	overlay      = Module{name: "overlay", trial: "grep -qw overlay /proc/filesystems"}
	conntrack    = Module{name: "nf_conntrack", trial: "test -e /proc/sys/net/netfilter/nf_conntrack_count"}
	nftables     = Module{name: "nf_tables", trial: "nft list tables"}
	nftDup       = Module{name: "nft_dup_netdev", trial: "nft --check 'add table netdev t; add chain netdev t c; add rule netdev t c dup to lo'"}
	ipvs         = Module{name: "ip_vs", trial: "test -e /proc/net/ip_vs"}
	dummy        = Module{name: "dummy", parameters: []string{"numdummies=0"}, trial: "ip link add type dummy"}
	bonding      = Module{name: "bonding", parameters: []string{"max_bonds=0"}, trial: "ip link add type bond"}
	vlan         = Module{name: "8021q", trial: "test -d /proc/net/vlan"}
)

// load loads the module unless the kernel has it. The caller must be in the machine's own network namespace.
func (m Module) load(ctx context.Context) error {
	if state, _ := os.ReadFile("/sys/module/" + m.name + "/initstate"); string(state) == "live\n" {
		return nil
	}
	before, _ := filepath.Glob(m.enables) // the pattern is valid
	modprobe := exec.Command("modprobe", append([]string{m.name}, m.parameters...)...)
	out, err := modprobe.CombinedOutput()
	if err == nil {
		return m.disableNewSysctls(before)
	}
	trial := exec.CommandContext(ctx, "sh", "-c", m.trial)
	trial.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if trial.Run() == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("kernel module %s is not loaded, and there is no modprobe: install the package kmod. %s", m.name, inContainer)
	}
	return fmt.Errorf("kernel module %s cannot be loaded (%s): install the modules of the running kernel, or reboot if it was upgraded. %s",
		m.name, strings.TrimSpace(string(out)), inContainer)
}

const inContainer = "In a container, load the module on the host"

// disableNewSysctls makes the machine's network behave as it did before the module was loaded.
func (m Module) disableNewSysctls(before []string) error {
	now, _ := filepath.Glob(m.enables)
	for _, file := range now {
		if slices.Contains(before, file) {
			continue
		}
		if err := os.WriteFile(file, []byte("0"), 0); err != nil {
			return fmt.Errorf("kernel module %s has changed this machine's network: %w; write 0 to this file", m.name, err)
		}
	}
	return nil
}
