package report

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// Trial is what nodes found when they tried an address for heraldctl test.
type Trial struct {
	Service string                `json:"service"`
	Address string                `json:"address"`
	Port    int32                 `json:"port,omitempty"`
	Subnet  string                `json:"subnet,omitempty"`
	Router  string                `json:"router,omitempty"`
	Result  v1beta1.AttemptResult `json:"result"`
	Reason  v1beta1.AttemptReason `json:"reason,omitempty"`
	Nodes   []string              `json:"nodes"` // with this result
}

// Failed reports whether a client on the nodes' network would not reach the address.
func (t Trial) Failed() bool {
	if t.Reason == v1beta1.AttemptNotAnnounced {
		return true
	}
	return !slices.Contains([]v1beta1.AttemptResult{v1beta1.ResultReached, v1beta1.ResultFound, v1beta1.ResultSkipped}, t.Result)
}

// AddressesOf returns the addresses of a Service that Herald assigned; with an empty name, those of all Services.
// Herald's Services without an address cannot be tried, so it returns their result.
func AddressesOf(s *Snapshot, name string) (addrs []netip.Addr, waiting []Trial) {
	for i := range s.Services {
		svc := &s.Services[i]
		key, given := serviceObject(svc).key(), service.AddressesOf(svc).Assigned()
		if name != "" && name != key {
			continue
		}
		addrs = append(addrs, given.Addrs()...)
		if len(given) == 0 && service.OfClass(svc, s.Class) {
			waiting = append(waiting, Trial{Service: key, Result: noAddress, Nodes: []string{}})
		}
	}
	return addrs, waiting
}

// Testers returns the nodes that can try addresses.
func Testers(s *Snapshot) (nodes []string) {
	for node, state := range s.speakers().States {
		if state == reports.Current {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// The results that no node reports.
const (
	noAnswerYet v1beta1.AttemptResult = "Unknown" // of nodes that have not answered the request
	noAddress   v1beta1.AttemptResult = "NoAddress"
)

// Trials returns the answers to a request that ends at this time. It includes the nodes that have not answered.
func Trials(s *Snapshot, until time.Time, addrs []netip.Addr) (out []Trial) {
	id, testers := until.UTC().Format(time.RFC3339), Testers(s)
	answers := map[holding]map[string]v1beta1.Attempt{} // by node
	for i := range s.Services {
		svc := &s.Services[i]
		for _, given := range service.AddressesOf(svc).Assigned() {
			if !slices.Contains(addrs, given.Addr) {
				continue
			}
			byNode := map[string]v1beta1.Attempt{}
			for _, node := range testers {
				byNode[node] = v1beta1.Attempt{Result: noAnswerYet}
			}
			answers[holding{svc.Namespace + "/" + svc.Name, given.Addr}] = byNode
		}
	}
	for _, slice := range s.AnnouncementSlices {
		for _, a := range slice.Attempts {
			addr, _ := netip.ParseAddr(a.Address) // no Service holds the zero Addr
			if byNode := answers[holding{a.Namespace + "/" + a.Name, addr}]; byNode != nil && a.Request == id {
				byNode[slice.NodeName] = a
			}
		}
	}
	for h, byNode := range answers {
		out = append(out, trialsOf(h, byNode)...)
	}
	return out
}

// trialsOf returns a Trial for each different answer about an address.
func trialsOf(h holding, byNode map[string]v1beta1.Attempt) (out []Trial) {
	index := map[v1beta1.Attempt]int{}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		a := byNode[node]
		a.Since = metav1.MicroTime{}
		if _, known := index[a]; !known {
			index[a] = len(out)
			out = append(out, Trial{Service: h.service, Address: h.addr.String(), Port: a.Port,
				Subnet: a.Subnet, Router: a.Router, Result: a.Result, Reason: a.Reason})
		}
		out[index[a]].Nodes = append(out[index[a]].Nodes, node)
	}
	return out
}

// Pending returns the number of addresses about which some node has not answered, and the number of missing answers.
func Pending(all []Trial) (addresses, answers int) {
	pending := map[string]bool{}
	for _, t := range all {
		if t.Result == noAnswerYet {
			pending[t.Address] = true
			answers += len(t.Nodes)
		}
	}
	return len(pending), answers
}

// SortTrials sorts by Service and address, failures first.
func SortTrials(all []Trial) {
	slices.SortStableFunc(all, func(x, y Trial) int {
		first := map[bool]int{true: -1}
		return cmp.Or(cmp.Compare(first[x.Failed()], first[y.Failed()]), cmp.Compare(x.Service, y.Service),
			cmp.Compare(x.Address, y.Address), cmp.Compare(x.Result, y.Result))
	})
}

// trialTexts describe the results for people.
var trialTexts = map[v1beta1.AttemptResult]string{
	v1beta1.ResultReached:  "reached",
	v1beta1.ResultPartly:   "answers only some connections",
	v1beta1.ResultNoAnswer: "does not answer",
	v1beta1.ResultRefused:  "refuses connections: no pod listens at the target port",
	v1beta1.ResultNotFound: "nobody answers ARP or NDP requests",
	v1beta1.ResultFound:    "found; it has no TCP port to which a node may connect",
	v1beta1.ResultSkipped:  "not checked",
	noAddress:              "has no address: see heraldctl status",
	noAnswerYet:            "no result in time: see heraldctl speakers",
}

// reasonTexts replace trialTexts if a result has a reason.
var reasonTexts = map[v1beta1.AttemptReason]string{
	v1beta1.AttemptOwner:        "not checked: announced from here",
	v1beta1.AttemptNotAnnounced: "not announced: see heraldctl status",
	v1beta1.AttemptOtherNetwork: "not checked: no subnet in common with the owner on the network where it is announced",
	v1beta1.AttemptNoRouter:     "not checked: no BGP session of this IP family with a router on the node's network",
	v1beta1.AttemptNoPort:       "not checked: it has no TCP port that a node may check",
	v1beta1.AttemptReturned:     "not checked: the router sends the connections back to this node",
	v1beta1.AttemptPortsLeft:    "not known: refuses connections, but may work at ports that nodes do not check",
	v1beta1.AttemptRouterDrops:  "answers, but the router's firewall drops packets of clients in the nodes' subnet",
}

// cell describes the result for people.
func (t Trial) cell() Cell {
	cell := Cell{cmp.Or(reasonTexts[t.Reason], trialTexts[t.Result], string(t.Result)), Good}
	switch way := reports.WayOf(&v1beta1.Attempt{Subnet: t.Subnet, Router: t.Router}); {
	case t.Result == v1beta1.ResultSkipped || t.Reason != "":
	case t.Result == v1beta1.ResultReached:
		cell.Text += ": " + way.Answers()
	case way.String() != "":
		cell.Text += " (checked " + way.String() + ")"
	}
	switch {
	case t.Failed():
		cell.Tone = Bad
	case t.Result == v1beta1.ResultSkipped:
		cell.Tone = Plain
	case t.Reason != "":
		cell.Tone = Warn
	}
	return cell
}

// TrialTable lists results.
func TrialTable(all []Trial) Table {
	t := Table{Head: []string{"SERVICE", "ADDRESS", "FROM", "RESULT"}}
	for _, r := range all {
		address := r.Address
		if r.Port != 0 {
			address = netip.AddrPortFrom(netip.MustParseAddr(r.Address), uint16(r.Port)).String()
		}
		t.add(r.Service, address, nodesInTable(r.Nodes), r.cell())
	}
	return t
}

// TrialFailures returns the failures that nodes have seen. It omits missing answers, because one node that does not
// answer would bury the rest.
func TrialFailures(all []Trial) []Trial {
	return slices.DeleteFunc(slices.Clone(all), func(t Trial) bool { return !t.Failed() || t.Result == noAnswerYet })
}

// rank orders the results of different nodes for one address. The lowest one describes the address.
func (t Trial) rank() int {
	switch {
	case t.Result == noAnswerYet:
		return 1
	case t.Failed():
		return 0
	case t.Result != v1beta1.ResultSkipped:
		return 2
	case t.Reason != v1beta1.AttemptOwner:
		return 3
	}
	return 4
}

// TrialSummary counts the addresses of Services by their result, failures first.
func TrialSummary(all []Trial) Table {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(x, y Trial) int { return cmp.Compare(x.rank(), y.rank()) })
	var results []Cell
	counted, addresses, nodes := map[[2]string]bool{}, map[Cell]int{}, map[Cell][]string{}
	for _, t := range all {
		subject, result := [2]string{t.Service, t.Address}, t.cell()
		if counted[subject] {
			continue
		}
		counted[subject] = true
		if addresses[result]++; addresses[result] == 1 {
			results = append(results, result)
		}
		nodes[result] = append(nodes[result], t.Nodes...)
	}
	table := Table{Head: []string{"ADDRESSES", "FROM", "RESULT"}}
	for _, result := range results {
		slices.Sort(nodes[result])
		table.add(addresses[result], nodesInTable(slices.Compact(nodes[result])), result)
	}
	return table
}

// nodesInTable lists a few nodes, or counts them.
func nodesInTable(nodes []string) string {
	if len(nodes) <= 5 {
		return strings.Join(nodes, ",")
	}
	return fmt.Sprintf("%d nodes", len(nodes))
}
