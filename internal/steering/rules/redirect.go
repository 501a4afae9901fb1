package rules

import (
	"maps"
	"net/netip"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
)

// beforeKubeProxy is the priority of the redirection. Its address may also belong to a Service.
const beforeKubeProxy = -110

// Redirect returns tables that redirect new TCP connections from one address to another: those that arrive from the network and,
// with local, those of this node's own processes and pods. They have no deadline.
func Redirect(name string, addresses map[netip.Addr]netip.Addr, local bool) (tables []Table) {
	points, clients := []Point{Prerouting, Output}, Rule{}
	if !local {
		points, clients = points[:1], NewRule(IsNot(RouteBack, Number(0))).Because("from the address's network, and not from a pod")
	}
	for _, v := range versions {
		rules := []Rule{
			NewRule(AnyFlag{Field: State, Flags: Established}).Because("connections are translated only while a rule uses their state"),
		}
		for _, from := range v.sorted(maps.Keys(addresses)) {
			rules = append(rules, clients.Then(Is(Transport, TCP), Is(v.destination, Address(from)), DestNAT{Address: addresses[from]}))
		}
		b := newBuilder(v.family, name, time.Time{})
		for _, at := range points {
			b.hook(string(at), Hook{Type: NAT, At: at, Priority: beforeKubeProxy}, func() []Rule { return rules })
		}
		tables = append(tables, b.Table)
	}
	return tables
}
