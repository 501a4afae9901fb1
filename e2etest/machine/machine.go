// Package machine provides what labs and tests need of the machine on which they run: privileges, programs and kernel
// modules. Its errors name what is missing, and the remedy.
//
// It imports little, so that it answers before Herald is compiled. It must never change how the machine's own network
// behaves.
package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/parts"
)

// Needs is what must be on the machine.
type Needs struct {
	Programs []parts.SystemProgram
	Modules  []Module
}

var (
	// Hosts is for network namespaces with switches, without a cluster.
	Hosts = Needs{
		Programs: []parts.SystemProgram{parts.NFT, parts.IP, {Name: "sysctl", Package: "procps"}},
		Modules:  []Module{veth, bridge, conntrack, nftables},
	}
	// Lab is for every lab, and enough for a light one.
	Lab = Hosts.And(Needs{Modules: []Module{overlay, bridgeFilter}})
	// Containers is for a lab with containers.
	Containers = Lab.And(Needs{Programs: []parts.SystemProgram{{Name: "runc", Package: "runc"}, {Name: "mount", Package: "mount"}}})
	// Steering is for nodes that steer. Kernels that have this module usually have the others of docs/kernels.md too.
	Steering = Needs{Modules: []Module{nftDup}}
	// IPTables and IPVS are for these modes of kube-proxy.
	IPTables = Needs{Programs: []parts.SystemProgram{parts.IPTables}}
	IPVS     = IPTables.And(Needs{[]parts.SystemProgram{parts.IPSet}, []Module{ipvs, dummy}})
	// Bonds is for nodes with bonds and VLANs.
	Bonds = Needs{[]parts.SystemProgram{parts.IP}, []Module{bonding, vlan}}
)

// And returns the needs of both.
func (n Needs) And(more Needs) Needs {
	return Needs{slices.Concat(n.Programs, more.Programs), slices.Concat(n.Modules, more.Modules)}
}

// Provide installs the programs and loads the modules.
func (n Needs) Provide(ctx context.Context, progress parts.Progress) error {
	if err := Privileged(); err != nil {
		return err
	}
	if err := parts.Install(ctx, progress, n.Programs); err != nil {
		return err
	}
	var missing []error
	for _, m := range n.Modules {
		missing = append(missing, m.load(ctx))
	}
	return errors.Join(missing...)
}

// Privileged returns an error unless this process can create network namespaces. Root can, but not in an ordinary
// container.
func Privileged() error {
	if os.Geteuid() != 0 {
		return errors.New(`making network namespaces needs root: repeat the command after sudo env "PATH=$PATH"`)
	}
	ns, err := namespace.NewNet()
	if err != nil {
		return fmt.Errorf("making network namespaces needs root with all privileges (%w): start the container with --privileged", err)
	}
	return ns.File.Close()
}
