package report

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about speakers, nodes and routers.

// causeDeadNodes is the cause of everything that nodes take with them when their speakers disappear.
const causeDeadNodes = "SpeakerUnseen"

func unreadySpeakers(s *Snapshot, st *Status) (out []Finding) {
	if len(st.Speakers) == 0 && len(s.Nodes) > 0 && s.DaemonSet != nil {
		out = append(out, failure("DaemonSet/"+s.DaemonSet.Namespace+"/"+s.DaemonSet.Name, "NoSpeakers", "it selects no node, so no address is announced",
			"correct its nodeSelector, affinity and tolerations"))
	}
	unseen := map[string]bool{}
	for _, sp := range st.Speakers {
		unseen[sp.Node] = sp.State == SpeakerUnseen
	}
	for _, sp := range st.Speakers {
		object := "Speaker/" + sp.Node
		switch sp.State {
		case SpeakerAbsent:
			out = append(out, warning(object, "SpeakerAbsent", sp.Message, "check whether the DaemonSet herald-speaker has a pod on this node, and its log"))
		case SpeakerUnseen:
			f := failure(object, "SpeakerUnseen", sp.Message,
				"if the node is up, check that TCP and UDP port 7947 are open between nodes and that all speakers have the same gossip key").since(sp.since)
			f.cause, f.summary = causeDeadNodes, "most other speakers cannot reach it"
			if len(sp.Unreachable) > 0 || sp.nodeDown {
				f.Remedy, f.summary = "check whether the node is running, and its network", "its node is down"
			}
			out = append(out, f)
		case SpeakerNotReady:
			out = append(out, failure(object, "SpeakerNotReady", sp.Message, "check the log of the node's speaker").since(sp.since))
		}
		if len(sp.Missing) > 0 && sp.State != SpeakerUnseen {
			f := warning(object, "MembersMissing", "it cannot reach the speakers on "+list(sp.Missing),
				"if these nodes are up, check that TCP and UDP port 7947 are open between nodes")
			if !slices.ContainsFunc(sp.Missing, func(node string) bool { return !unseen[node] }) {
				f.cause = causeDeadNodes
			}
			out = append(out, f)
		}
	}
	return out
}

// causeServicePath is the cause of a broken service proxy, and of everything that it breaks.
const causeServicePath = "ServicePathDown"

const (
	silentServicePath = "the node's service proxy does not answer, so new Services may not work there"
	checkServiceProxy = "check kube-proxy (or its replacement) on the node"
)

func brokenServicePaths(_ *Snapshot, st *Status) (out []Finding) {
	for _, sp := range st.Speakers {
		object, since := "Speaker/"+sp.Node, sp.began[v1beta1.SpeakerServicePathHealthy]
		switch {
		case sp.silent:
			out = append(out, warning(object, "ServicePathSilent", silentServicePath, checkServiceProxy).since(since))
		case sp.ServicePath == metav1.ConditionFalse:
			f := failure(object, causeServicePath, "the node's service proxy does not forward traffic to pods", checkServiceProxy).since(since)
			f.cause = causeServicePath
			out = append(out, f)
		}
	}
	return out
}

// speakerConditions are the conditions that a Speaker has only while it has a problem.
var speakerConditions = []struct {
	name    string
	finding func(object, reason, message, remedy string) Finding
	remedy  string
}{
	{v1beta1.SpeakerReversePathFiltered, failure, "set rp_filter of this interface to 2 (loose) on the node, or route the replies through it"},
	{v1beta1.SpeakerConntrackFull, failure, "raise conntrack.maxPerCore in kube-proxy's configuration, or net.netfilter.nf_conntrack_max on the node"},
	{v1beta1.SpeakerNoReturnRoute, failure, "restore the node's default route"},
	{v1beta1.SpeakerGossipTruncated, failure, "list only the required interfaces in the L2Advertisements, or announce some pools by BGP"},
	{v1beta1.SpeakerUDPBlocked, warning, "open this port for UDP in the nodes' firewalls"},
	{v1beta1.SpeakerDetectionTooFast, warning, "set a slower --failure-detection for all speakers, such as default (chart value failureDetection), see docs/gossip.md"},
	{v1beta1.SpeakerPrefixLimitNear, warning, "configure an outbound filter for the nodes on the routers, or raise --bgp-prefix-limit and the memory of the speakers"},
	{v1beta1.SpeakerLinkSilent, warning, "check the cable, the switch port and its VLAN"},
	{v1beta1.SpeakerEgressPortsFull, failure, "spread these pods over more nodes, or have them reuse connections, see docs/egress.md"},
	{v1beta1.SpeakerNotSteering, warning, readSteeringLog},
	{v1beta1.SpeakerReturnPathLost, warning, readSteeringLog},
}

const readSteeringLog = "look at the log of the container steering in the speaker's pod on this node"

// steeringRemedies are the remedies for the reasons of the steering container's conditions.
var steeringRemedies = map[string]string{
	v1beta1.ReasonNoContainer:           "install Herald with the steering container (chart value steering.enabled)",
	v1beta1.ReasonDisabled:              "remove --steer-connections=false (chart value steering.enabled), or use distribution EntryNode",
	v1beta1.ReasonContainerNotAnswering: "Kubernetes restarts the container; if that does not help, " + readSteeringLog,
	v1beta1.ReasonNoKubeProxy:           "run kube-proxy on the node, or use distribution EntryNode",
	v1beta1.ReasonKernelOptionMissing:   "install the kernel module on the node, or use a kernel with this option",
	v1beta1.ReasonKernelSkipsWrites:     "upgrade Herald or use the earlier kernel, and report the kernel's version to Herald's developers",
	v1beta1.ReasonLoopbackBlocked:       "let the node's firewall accept all packets on the loopback interface",
	v1beta1.ReasonSourceFiltered:        "let the nodes' ports on the switch or hypervisor send from any address, or remove the container",
}

// conditions finds speakers with one of these conditions.
func conditions(names ...string) func(*Snapshot, *Status) []Finding {
	return func(_ *Snapshot, st *Status) (out []Finding) {
		for _, sp := range st.Speakers {
			for _, c := range speakerConditions {
				if message, ok := sp.Problems[c.name]; ok && slices.Contains(names, c.name) {
					f := c.finding("Speaker/"+sp.Node, c.name, message, c.remedy).since(sp.began[c.name])
					f.cause = c.name // the messages differ, for example in the names of interfaces
					if remedy, known := steeringRemedies[sp.reasons[c.name]]; known {
						f.Remedy, f.cause = remedy, c.name+" "+sp.reasons[c.name]
					}
					out = append(out, f)
				}
			}
		}
		return out
	}
}

// addressConflicts finds other hosts that answer for addresses of Services.
func addressConflicts(s *Snapshot, _ *Status) (out []Finding) {
	cfg, _ := config.New(s.Resources)
	for _, sp := range s.Speakers {
		for _, c := range sp.Status.Conflicts {
			effect := "both answer"
			if c.Held {
				effect = "the speaker does not announce it until that host is gone"
			}
			remedy := "change the address of that host"
			if addr, err := netip.ParseAddr(c.Address); err == nil {
				if pool, ok := cfg.PoolOf(addr); ok {
					remedy += ", or " + config.Vacate(pool.Name)
				} else if holder := poolOfHolder(s, addr); cfg.HasPool(holder) { // it is already excluded
					remedy += ", or " + config.Renumber(holder)
				}
			}
			f := failure("Speaker/"+sp.Name, "AddressConflict", fmt.Sprintf("%s is also used by %s on the link of %s: %s", c.Address, c.MAC, c.Interface, effect),
				remedy)
			f.address, f.cause = c.Address, "AddressConflict "+c.Address
			out = append(out, f)
		}
	}
	return out
}

// poolOfHolder returns the pool from which a Service has an address, or an empty text.
func poolOfHolder(s *Snapshot, addr netip.Addr) string {
	for i := range s.Services {
		for _, h := range service.HeldBy(&s.Services[i]) {
			if h.Addr == addr {
				return h.Pool
			}
		}
	}
	return ""
}

// kernelAnswers finds nodes whose kernel answers for addresses of Services.
func kernelAnswers(s *Snapshot, _ *Status) (out []Finding) {
	for _, sp := range s.Speakers {
		for _, k := range sp.Status.KernelAddresses {
			f := warning("Speaker/"+sp.Name, "KernelAnswers", fmt.Sprintf("the node's kernel answers for %s on %s, because the address is bound to %s", k.Address, k.Interface, k.Bound),
				"with kube-proxy in IPVS mode set strictARP: true; else remove the address from the interface")
			f.address = k.Address
			out = append(out, f)
		}
	}
	return out
}

func brokenSessions(s *Snapshot, st *Status) (out []Finding) {
	total, broken := map[string]int{}, map[string][]string{} // sessions by peer, and nodes by cause
	for _, p := range st.peers {
		if p.State != "Disabled" && !p.dead {
			total[p.Peer]++
			broken[p.cause()] = append(broken[p.cause()], p.Node)
		}
	}
	for _, p := range st.peers {
		object, router := "BGPPeer/"+p.Peer, cmp.Or(p.Address, p.Peer)
		var f Finding
		var why string
		switch {
		case p.State == "Disabled", p.cause() == "":
			continue
		case p.Up():
			f = warning(object, "BFDDown", fmt.Sprintf("the BFD session of node %s with %s is down, so only BGP's hold timer detects a broken path", p.Node, router),
				"enable BFD for this node on the router, and check that UDP port 3784 (4784 over several hops) is open; or remove bfdProfile")
			why = "only BGP's hold timer detects a broken path"
		default:
			state := "has no session with " + router
			if age := Age(s.Now, p.Since.Time); age != "" {
				state = fmt.Sprintf("has had no session with %s for %s", router, age)
			}
			why = cmp.Or(p.LastError, "no error was reported")
			f = failure(object, "SessionNotEstablished", fmt.Sprintf("node %s %s, and is %s: %s", p.Node, state, cmp.Or(p.Reason, p.State), why),
				sessionRemedy(why)).since(p.Since.Time)
		}
		f.cause = p.cause()
		where := Count(total[p.Peer], "node")
		switch nodes := broken[f.cause]; {
		case len(nodes) == total[p.Peer]:
		case len(nodes) <= maxAffected:
			where = list(nodes)
		default:
			where = fmt.Sprintf("%d of %s", len(nodes), where)
		}
		f.summary = "on " + where + ": " + why
		out = append(out, f)
	}
	return out
}

// sessionRemedy returns what a user can do about the last error of a session.
func sessionRemedy(why string) string {
	switch {
	case strings.Contains(why, "connection refused"):
		return "start BGP on the router, and add the nodes as neighbors"
	case strings.Contains(strings.ToLower(why), "maximum number of prefixes"):
		return "raise the router's prefix limit for the nodes, or announce fewer routes: share addresses, or set aggregationLength in the BGPAdvertisement"
	}
	return "check that the router is running and reachable, and its address, AS number and password"
}
