package speaker

import (
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/layer2"
	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/problem"
)

const (
	// dropsInterval is how often the loop checks whether the kernel drops packets of clients, or answers for addresses of Services.
	// The kernel sends no notification when the sysctls for that change.
	dropsInterval = 10 * time.Second
	// steeredDropsInterval is the same on a node that steers, where the result moves connections. It is less than
	// cluster.CommonFault, so that a fault of all nodes moves no address.
	steeredDropsInterval = 2 * time.Second
	// emptyingTime is how long a node gets no new connections after its table was full. They would fill it again at once.
	emptyingTime = 30 * time.Second
)

// kernelPart finds out what the node's kernel does with packets of clients.
type kernelPart struct {
	basePart
	gauge prometheus.Gauge // the length of kernel

	checked  time.Time              // when updateDrops last ran
	kernel   []layer2.KernelAddress // addresses of Services for which the kernel answers by itself
	filtered []layer2.Filtered      // interfaces on which the kernel drops packets of clients
	full     int                    // the size of the kernel's connection tracking table if it is full, else 0
	wasFull  time.Time              // when it was last found full
	bridged  string                 // see filteredGuests
	v4, v6   routing
}

func newKernel(base basePart, reg prometheus.Registerer) *kernelPart {
	gauge := registry.Factory{Registerer: reg}.Gauge("herald_layer2_kernel_addresses",
		"Addresses of Services for which this node's kernel itself answers, because they are bound to an interface.")
	return &kernelPart{basePart: base, gauge: gauge}
}

func (k *kernelPart) update(c *changes) time.Time {
	for addr := range c.addresses {
		k.v4.used, k.v6.used = k.v4.used || addr.Is4(), k.v6.used || addr.Is6()
	}
	if !c.joined {
		return time.Time{}
	}
	due := c.now.Sub(k.checked) >= k.dropsInterval()
	if due || c.links || len(c.Services) > 0 {
		k.updateKernelAddresses()
	}
	if due {
		k.checked = c.now
		k.updateDrops()
		k.published.dropped = k.dropped()
	}
	return k.checked.Add(k.dropsInterval())
}

// addStatus adds for which addresses the kernel answers, and which packets it drops.
func (k *kernelPart) addStatus(s *v1beta1.SpeakerStatus) {
	for _, a := range k.kernel[:min(len(k.kernel), mostListed)] {
		one := v1beta1.KernelAddress{Address: a.Addr.String(), Bound: a.Bound, Interface: a.Interface}
		s.KernelAddresses = append(s.KernelAddresses, one)
	}
	addProblems(s,
		problem.ReversePathFiltered.Report(filteredPackets(k.filtered)),
		problem.ConntrackFull.Report(fullTable(k.full)),
		problem.BridgeFiltered.Report(k.bridged),
		problem.NoReturnRoute.Report(missingRoutes(k.node, k.v4, k.v6)),
	)
}

func (k *kernelPart) dropsInterval() time.Duration {
	if k.published.steering.Steers() && len(k.state.Holders) > 0 {
		return steeredDropsInterval
	}
	return dropsInterval
}

// dropped returns the families of which the kernel drops packets of some clients, or their replies.
func (k *kernelPart) dropped() network.Families {
	full := k.checked.Sub(k.wasFull) < emptyingTime && !k.wasFull.IsZero()
	return network.Families{
		IPv4: full || k.v4.lacks.IsValid() || len(k.filtered) > 0,
		IPv6: full || k.v6.lacks.IsValid(),
	}
}

// updateDrops checks whether the kernel drops packets of clients, because of its reverse path filters or because its connection tracking
// table is full.
func (k *kernelPart) updateDrops() {
	k.full = 0
	if limit, full := k.system.TableFull(); full {
		k.full, k.wasFull = limit, k.checked
	}
	k.updateRoutes()
	k.bridged = filteredGuests(k.system.Files, k.entries())
	filtered, err := k.announcer.FilteredInterfaces(k.bringsClients)
	if err != nil {
		level.Warn(k.logger).Log("msg", "cannot check whether reverse path filters drop clients' packets",
			"node", k.node, "err", err)
		return
	}
	k.filtered = filtered
}

// routing is what this node knows of its routes to distant hosts of an address family.
type routing struct {
	had bool
	// used means that a Service has had an address of the family.
	used bool
	// lacks is an address that this node announces or serves although distant clients get no replies, or the zero Addr.
	lacks netip.Addr
}

// updateRoutes looks for addresses whose distant clients get no replies. Networks without a way out have none, so it only counts if this node had a
// route before or has one for the other family. Private addresses count only if a node that steers has lost its route: it then leaves
// them to others, which breaks nothing.
func (k *kernelPart) updateRoutes() {
	uplinks4, uplinks6 := k.system.Uplinks(true), k.system.Uplinks(false)
	four, six := len(uplinks4) > 0, len(uplinks6) > 0
	k.published.exits = union(uplinks4, uplinks6)
	k.published.ways = union(k.published.exits, k.entries())
	for _, f := range []struct {
		*routing
		v4, has, other bool
	}{{&k.v4, true, four, six}, {&k.v6, false, six, four}} {
		before := f.lacks
		f.had, f.lacks = f.had || f.has, netip.Addr{}
		if f.has || !f.used || !f.had && !f.other {
			continue
		}
		steers := k.published.steering.Verdict.Works
		addresses := slices.Collect(maps.Keys(k.leadToPods()))
		if steers {
			addresses = slices.AppendSeq(addresses, maps.Keys(k.published.served))
			if len(k.state.Holders[before]) > 0 { // it has left this one to others, and must not take it back
				addresses = append(addresses, before)
			}
		}
		for _, addr := range addresses {
			counts := addr.Is4() == f.v4 && (!addr.IsPrivate() || steers && f.had)
			if counts && (!f.lacks.IsValid() || addr.Less(f.lacks)) {
				f.lacks = addr
			}
		}
	}
}

// union returns the names of two lists, sorted and each once.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// missingRoutes says which clients get no replies; "" if all do.
func missingRoutes(node string, four, six routing) string {
	var parts []string
	if four.lacks.IsValid() {
		parts = append(parts, fmt.Sprintf("node %s has no default route for IPv4, so clients beyond its subnets get no replies from addresses such as %s", node, four.lacks))
	}
	if six.lacks.IsValid() {
		parts = append(parts, fmt.Sprintf("node %s has no default route for IPv6, so clients beyond its subnets get no replies from addresses such as %s. "+
			"Where nodes forward packets, the kernel ignores router advertisements unless net.ipv6.conf.INTERFACE.accept_ra is 2", node, six.lacks))
	}
	return strings.Join(parts, "; ")
}

// bringsClients reports whether IPv4 packets for Services can arrive on an interface: this node may announce addresses there by ARP, or has
// a BGP session with a router there.
func (k *kernelPart) bringsClients(i layer2.Interface) bool {
	for _, s := range k.published.sessions {
		if peerOnLink(s, i) && slices.Contains(s.Families, v1beta1.IPv4) {
			return true
		}
	}
	i.Subnets = slices.DeleteFunc(slices.Clone(i.Subnets), func(p netip.Prefix) bool { return p.Addr().Is6() })
	return k.announcesOn(i)
}

// filteredPackets says which packets the reverse path filters drop; "" if there are none.
func filteredPackets(filtered []layer2.Filtered) string {
	var parts []string
	for _, f := range filtered {
		parts = append(parts, fmt.Sprintf("the kernel drops packets from clients outside the subnets of %s, because rp_filter of this interface is 1 (strict) "+
			"and replies leave by %s", f.Interface, f.Default))
	}
	return strings.Join(parts, "; ")
}

// filteredGuests says on which of these interfaces virtual machines or containers lose packets; "" if there is none.
// A bridge passes even packets for other nodes to the firewall, where kube-proxy drops those for which it has no pod.
func filteredGuests(files fs.FS, interfaces []string) string {
	for _, name := range interfaces {
		ports, _ := fs.ReadDir(files, "sys/class/net/"+name+"/brif") // only a bridge has ports
		for _, firewall := range []string{"iptables", "ip6tables"} {
			if len(ports) > 1 && filtersBridge(files, name, firewall) { // one port is the uplink
				return fmt.Sprintf("guests on the bridge %s do not reach Services with externalTrafficPolicy Local "+
					"that have no pod on this node, because net.bridge.bridge-nf-call-%s is 1", name, firewall)
			}
		}
	}
	return ""
}

// fullTable says that the kernel's connection tracking table is full; "" if limit is 0.
func fullTable(limit int) string {
	if limit == 0 {
		return ""
	}
	return fmt.Sprintf("The kernel drops new connections, because its connection tracking table is full (net.netfilter.nf_conntrack_max is %d)", limit)
}

// eventKernelAnswers is the reason of an event on a Node.
const eventKernelAnswers = "KernelAnswers"

// updateKernelAddresses looks for addresses of Services for which this node's kernel answers by itself, whichever node owns them. It records an event
// when there are first some.
func (k *kernelPart) updateKernelAddresses() {
	before := len(k.kernel)
	ours := func(addr netip.Addr) bool { return len(k.state.Holders[addr]) > 0 }
	// Advertisements for other nodes count too: this kernel would take their clients.
	clients := func(i layer2.Interface) bool {
		return isUsed(k.state.Config.L2Advertisements, k.state.Config, i) || k.routerOn(i)
	}
	k.kernel = k.announcer.KernelAddresses(ours, clients)
	k.gauge.Set(float64(len(k.kernel)))
	n, known := k.state.Nodes[k.node]
	if before > 0 || len(k.kernel) == 0 || !known {
		return
	}
	k.events.Record(kube.Event{
		Regarding: nodeReference(n),
		Type:      corev1.EventTypeWarning, Reason: eventKernelAnswers, Action: "Announce",
		Note: kernelNote(k.node, k.kernel),
	})
}

func kernelNote(node string, found []layer2.KernelAddress) string {
	return fmt.Sprintf("the kernel of node %s itself answers for addresses of Services (%d), such as %s on %s, because they are bound to %s: "+
		"set strictARP: true in kube-proxy's IPVS configuration, or net.ipv4.conf.all.arp_ignore=1 and arp_announce=2 on the node, or remove the addresses",
		node, len(found), found[0].Addr, found[0].Interface, found[0].Bound)
}

func nodeReference(n cluster.Node) corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: n.Name, UID: n.UID}
}
