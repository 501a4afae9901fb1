package report

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/problem"
)

// Pool is an IPAddressPool and its usage.
type Pool struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
	DHCP      bool     `json:"dhcp,omitempty"` // a DHCP server supplies the addresses
	// PortsOnNodes are the ports that Services may have, if they use the addresses of nodes.
	PortsOnNodes []string `json:"portsOnNodes,omitempty"`
	// State is Available, or the reason why the pool has no address for a new Service.
	State    string   `json:"state"`
	Message  string   `json:"message,omitempty"`
	Families []Family `json:"families"`

	accepted bool
	tone     Tone
	since    time.Time // when it ran out of addresses
}

// Family contains the numbers of addresses of one IP family. As in the pool's status, those that can exceed the range of JSON's
// numbers are strings.
type Family struct {
	Family    corev1.IPFamily `json:"family"`
	Total     string          `json:"total"`
	Assigned  int64           `json:"assigned"`
	Available string          `json:"available"`
	Outside   int64           `json:"outside"`
	// Percent is the part of the total that is not available. 0 and 100 are exact: values between them are rounded to 1 to 99.
	Percent int `json:"percent"`
}

// StateAvailable is the State of a pool with addresses for new Services.
const StateAvailable = "Available"

// Pools returns all pools, sorted by name.
func Pools(s *Snapshot) []Pool {
	out := []Pool{}
	for _, p := range s.Resources.Pools {
		row := Pool{Name: p.Name, Addresses: p.Spec.Addresses, Families: []Family{}}
		if p.Spec.DHCP != nil {
			row.DHCP, row.Addresses = true, []string{}
		}
		if p.Spec.Nodes != nil {
			row.PortsOnNodes, row.Addresses = p.Spec.Nodes.Ports, []string{}
		}
		row.accepted = !meta.IsStatusConditionFalse(p.Status.Conditions, config.ConditionAccepted)
		row.State, row.Message, row.tone = stateOf(p.Status.Conditions)
		row.since = condition(p.Status.Conditions, "Available").LastTransitionTime.Time
		if c := p.Status.IPv4; c != nil {
			row.Families = append(row.Families, family(corev1.IPv4Protocol, c))
		}
		if c := p.Status.IPv6; c != nil {
			row.Families = append(row.Families, family(corev1.IPv6Protocol, c))
		}
		out = append(out, row)
	}
	slices.SortFunc(out, func(x, y Pool) int { return cmp.Compare(x.Name, y.Name) })
	return out
}

func stateOf(conditions []metav1.Condition) (state, message string, tone Tone) {
	accepted, available := condition(conditions, config.ConditionAccepted), condition(conditions, "Available")
	switch {
	case accepted.Status == metav1.ConditionFalse:
		return accepted.Reason, accepted.Message, Bad
	case available.Status == metav1.ConditionTrue:
		return StateAvailable, "", Good
	case available.Status == metav1.ConditionFalse:
		return available.Reason, available.Message, Warn
	}
	return problem.PoolNotConsidered.ID, problem.PoolNotConsidered.Meaning, Warn
}

func family(name corev1.IPFamily, c *v1beta1.AddressCounts) Family {
	f := Family{Family: name, Total: c.Total, Assigned: c.Assigned, Available: c.Available, Outside: c.Outside}
	total, ok := new(big.Int).SetString(c.Total, 10)
	free, isFree := new(big.Int).SetString(c.Available, 10)
	if !ok || !isFree || total.Sign() <= 0 {
		return f
	}
	used := new(big.Int).Sub(total, free)
	used.Mul(used, big.NewInt(100)).Add(used, new(big.Int).Sub(total, big.NewInt(1))).Div(used, total)
	f.Percent = int(used.Int64()) // 0 to 100
	if free.Sign() > 0 {
		f.Percent = min(f.Percent, 99)
	}
	return f
}

// bar returns a percentage as a picture.
func bar(percent int) string {
	const length = 10
	full := min(max((percent*length+99)/100, 0), length)
	return strings.Repeat("#", full) + strings.Repeat(".", length-full)
}

// Source says which addresses the pool has, with a separator between the entries of lists.
func (p Pool) Source(separator string) string {
	switch {
	case p.DHCP:
		return "DHCP"
	case p.PortsOnNodes != nil:
		return "those of nodes, ports " + strings.Join(p.PortsOnNodes, separator)
	}
	return strings.Join(p.Addresses, separator)
}

// PoolTable returns a table with a row for each family of each pool.
func PoolTable(pools []Pool) Table {
	t := Table{Head: []string{"POOL", "FAMILY", "USE", "ASSIGNED", "AVAILABLE", "TOTAL", "OUTSIDE", "STATE", "ADDRESSES", "MESSAGE"}, Wide: 2}
	for _, p := range pools {
		state, ranges := Cell{p.State, p.tone}, p.Source(",")
		if len(p.Families) == 0 {
			t.add(p.Name, "", "", "", "", "", "", state, ranges, p.Message)
		}
		for _, f := range p.Families {
			use := Cell{Text: fmt.Sprintf("%s %d%%", bar(f.Percent), f.Percent)}
			switch {
			case f.Percent >= 100:
				use.Tone = Bad
			case f.Percent >= 80:
				use.Tone = Warn
			}
			t.add(p.Name, f.Family, use, f.Assigned, f.Available, f.Total, f.Outside, state, ranges, p.Message)
		}
	}
	return t
}
