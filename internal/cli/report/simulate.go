package report

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/service"
)

type Change struct {
	Without []string          // nodes that are removed with their pods
	Drain   []string          // nodes that are drained
	Undrain []string          // nodes whose drain ends
	Apply   *config.Resources // objects that are applied
}

type Simulation struct {
	Kept        int            `json:"kept"`        // addresses that would still be announced as now
	Moves       []Move         `json:"moves"`       // addresses that another node would announce by ARP and NDP
	Lost        []Loss         `json:"lost"`        // addresses that would no longer be announced
	Gained      []Move         `json:"gained"`      // addresses that are not announced now
	Routers     []Rerouting    `json:"routers"`     // addresses that other nodes would announce to routers
	Connections []Rerouting    `json:"connections"` // addresses with distribution AllNodes whose new connections other nodes would serve
	Services    []Readdressing `json:"services"`    // Services whose addresses would change
	// Disruptions are UDP sessions, SCTP associations and session affinity that would break at addresses that stay announced.
	Disruptions []Disruption `json:"disruptions,omitempty"`

	Endpoints     int `json:"endpoints"`     // ready endpoints of all Services
	GoneEndpoints int `json:"goneEndpoints"` // endpoints on removed nodes
	// Egress are pods on removed nodes that use addresses of Services for connections to the outside. These connections end.
	Egress  []NodeEgress `json:"egress"`
	Refused []Finding    `json:"refused"` // objects that would not be accepted completely
	// Serving are those of the drained and removed nodes that report connections, because they are cordoned or drained already.
	Serving []NodeConnections `json:"serving,omitempty"`
}

// Move is an address that moves between nodes. From or To is empty if no node announces it.
type Move struct {
	Address  string   `json:"address"`
	Services []string `json:"services"`
	From     string   `json:"from,omitempty"`
	To       string   `json:"to,omitempty"`
}

type Loss struct {
	Address  string   `json:"address"`
	Services []string `json:"services"`
	Why      []string `json:"why"` // for each node
}

// Rerouting contains the nodes that would start or stop announcing an address to routers, or serving its connections.
type Rerouting struct {
	Address string   `json:"address"`
	Added   []string `json:"added,omitempty"`
	Removed []string `json:"removed,omitempty"`
	Nodes   int      `json:"nodes"` // number of nodes after the change
}

// Readdressing contains the addresses that a Service would lose and gain.
type Readdressing struct {
	Service string   `json:"service"`
	Lost    []string `json:"lost,omitempty"`
	Gained  []string `json:"gained,omitempty"`
	Why     string   `json:"why,omitempty"`
}

// Harmful reports whether addresses would be lost or objects rejected.
func (s Simulation) Harmful() bool {
	return len(s.Lost) > 0 || len(s.Refused) > 0 || slices.ContainsFunc(s.Services, func(r Readdressing) bool { return len(r.Lost) > 0 })
}

// Unpredictable returns why a Snapshot has too little data for a Simulation, or an empty string.
func Unpredictable(s *Snapshot) string {
	return s.unknown(append([]Input{InputConfiguration}, sceneInputs...))
}

// Simulate predicts the effect of a change with the code of the controller and the speakers.
func Simulate(s *Snapshot, c Change) Simulation {
	out := Simulation{Moves: []Move{}, Lost: []Loss{}, Gained: []Move{}, Routers: []Rerouting{}, Connections: []Rerouting{}, Services: []Readdressing{}, Egress: []NodeEgress{}, Refused: []Finding{}}
	var memory config.Memory
	cfg, problems := memory.New(s.Resources)
	scene := s.scene(cfg)
	before, speakers := planner.Survey(scene), Speakers(s)
	f := newForecast(scene, speakers)
	f.removed = c.Without
	endpoints := withoutNodes(s.EndpointSlices, c.Without)
	scene.Services = s.served(endpoints)
	applied := s.Resources
	if c.Apply != nil {
		applied = s.applied(*c.Apply)
		next, faults := memory.New(applied)
		for _, p := range faults {
			if !slices.Contains(problems, p) {
				out.Refused = append(out.Refused, invalidObject(p))
			}
		}
		scene.Config = next
	}
	if c.Apply != nil || slices.ContainsFunc(cfg.Pools, config.Pool.OnNodes) {
		changed := s.cluster()
		changed.EndpointSlices, changed.Removed, changed.Drained = endpoints, c.Without, c.Drain
		now := controller.NewSurvey(s.Class, cfg, s.Resources, s.cluster())
		then := controller.NewSurvey(s.Class, scene.Config, applied, changed)
		out.compareOnNodes(now, then)
		if c.Apply != nil {
			out.Services = readdress(scene.Services, now, then)
		}
	}
	scene.Members = slices.DeleteFunc(scene.Members, func(m network.Member) bool { return slices.Contains(c.Without, m.Node) })
	out.Endpoints = readyEndpoints(s.EndpointSlices)
	out.GoneEndpoints = out.Endpoints - readyEndpoints(endpoints)
	for _, e := range Egress(s) {
		if e.Pods > 0 && slices.Contains(c.Without, e.Node) {
			out.Egress = append(out.Egress, e)
		}
	}
	stops := func(sp Speaker) bool { return slices.Contains(c.Drain, sp.Node) || slices.Contains(c.Without, sp.Node) }
	out.Serving = stillServing(keep(speakers, stops))
	for name, n := range scene.Nodes {
		n.Draining = n.Draining && !slices.Contains(c.Undrain, name) || slices.Contains(c.Drain, name)
		scene.Nodes[name] = n
	}
	for i, m := range scene.Members {
		scene.Members[i].Health.Draining = m.Health.Draining && !slices.Contains(c.Undrain, m.Node)
	}
	out.compare(f, s.withSessions(before), s.withSessions(planner.Survey(scene)))
	return out
}

// withSessions removes peers from predictions whose session with a node is down. New peers are assumed to get a session.
func (s *Snapshot) withSessions(outlooks []planner.Outlook) []planner.Outlook {
	down := map[string]bool{}
	for _, p := range Peers(s) {
		down[p.Node+"/"+p.Peer] = !p.Up() && !p.observed
	}
	for _, o := range outlooks {
		for i := range o.Routes {
			r := &o.Routes[i]
			r.Peers = slices.DeleteFunc(r.Peers, func(peer string) bool { return down[r.Node+"/"+peer] })
		}
	}
	return outlooks
}

// compare records the differences between two predictions.
func (out *Simulation) compare(f forecast, before, after []planner.Outlook) {
	outlooks := map[netip.Addr][2]planner.Outlook{} // before and after
	for i, all := range [][]planner.Outlook{before, after} {
		for _, o := range all {
			both := outlooks[o.Addr]
			both[i] = o
			outlooks[o.Addr] = both
		}
	}
	for _, addr := range slices.SortedFunc(maps.Keys(outlooks), netip.Addr.Compare) {
		b, a := outlooks[addr][0], outlooks[addr][1]
		fromBefore, fromAfter := announcingToRouters(b), announcingToRouters(a)
		was, is := b.Owner != "" || len(fromBefore) > 0, a.Owner != "" || len(fromAfter) > 0
		m := Move{addr.String(), servicesOf(b, a), b.Owner, a.Owner}
		switch {
		case was && !is:
			out.Lost = append(out.Lost, Loss{m.Address, m.Services, whyNotAnnounced(a)})
		case !was && is:
			out.Gained = append(out.Gained, m)
		case b.Owner != a.Owner:
			out.Moves = append(out.Moves, m)
		case is:
			out.Kept++
		}
		reroute(&out.Routers, m.Address, fromBefore, fromAfter)
		reroute(&out.Connections, m.Address, f.distributedTo(b), f.distributedTo(a))
		out.Disruptions = append(out.Disruptions, f.disruptions(b, a)...)
	}
}

// reroute adds an address if its nodes change.
func reroute(out *[]Rerouting, address string, before, after []string) {
	if added, removed := difference(after, before), difference(before, after); len(added)+len(removed) > 0 {
		*out = append(*out, Rerouting{address, added, removed, len(after)})
	}
}

// distributedTo returns the nodes that serve connections to the address together, with any protocol of its Services.
func (f forecast) distributedTo(o planner.Outlook) []string {
	if slices.ContainsFunc(o.Services, func(key types.NamespacedName) bool { return len(f.hashed(f.scene.Services[key])) > 0 }) {
		return namesOf(o.Hashed)
	}
	return namesOf(o.Serving)
}

// announcingToRouters returns the nodes that announce the address to at least one router.
func announcingToRouters(o planner.Outlook) (nodes []string) {
	for _, r := range o.Routes {
		if len(r.Peers) > 0 {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// whyNotAnnounced returns why no node would announce an address.
func whyNotAnnounced(o planner.Outlook) []string {
	switch {
	case len(o.Services) == 0:
		return []string{"no Service holds it anymore"}
	case o.Pool == "":
		return []string{"no pool contains it anymore"}
	case len(o.L2)+len(o.BGP) == 0:
		return []string{"no advertisement selects it anymore"}
	}
	out := []string{}
	if o.Mismatch != "" {
		out = append(out, o.Mismatch)
	}
	for _, v := range o.Verdicts {
		out = append(out, fmt.Sprintf("%s: %s (%s)", v.Node, owner.Because(v.Reason), v.Reason))
	}
	return out
}

func servicesOf(outlooks ...planner.Outlook) []string {
	out := []string{}
	for _, o := range outlooks {
		for _, k := range o.Services {
			if !slices.Contains(out, k.String()) {
				out = append(out, k.String())
			}
		}
	}
	return out
}

func difference(x, y []string) []string {
	return slices.DeleteFunc(slices.Clone(x), func(s string) bool { return slices.Contains(y, s) })
}

// readyEndpoints returns the number of ready endpoints. A pod with addresses of both families counts once.
func readyEndpoints(all []discoveryv1.EndpointSlice) int {
	found := map[[3]string]bool{}
	for _, slice := range all {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready || len(e.Addresses) == 0 {
				continue
			}
			name := e.Addresses[0]
			if e.TargetRef != nil {
				name = e.TargetRef.Name
			}
			found[[3]string{slice.Namespace, slice.Labels[discoveryv1.LabelServiceName], name}] = true
		}
	}
	return len(found)
}

func withoutNodes(all []discoveryv1.EndpointSlice, nodes []string) []discoveryv1.EndpointSlice {
	out := slices.Clone(all)
	for i := range out {
		out[i].Endpoints = slices.DeleteFunc(slices.Clone(out[i].Endpoints), func(e discoveryv1.Endpoint) bool {
			return e.NodeName != nil && slices.Contains(nodes, *e.NodeName)
		})
	}
	return out
}

// applied returns the Snapshot's resources after others were applied. These replace resources with the same name.
func (s *Snapshot) applied(r config.Resources) config.Resources {
	old := s.Resources
	return config.Resources{
		Pools: merge(s, old.Pools, r.Pools), L2Advertisements: merge(s, old.L2Advertisements, r.L2Advertisements),
		BGPAdvertisements: merge(s, old.BGPAdvertisements, r.BGPAdvertisements), BGPPeers: merge(s, old.BGPPeers, r.BGPPeers),
		BFDProfiles: merge(s, old.BFDProfiles, r.BFDProfiles), Communities: merge(s, old.Communities, r.Communities),
		FromConfigMap: old.FromConfigMap,
	}
}

func merge[T metav1.Object](s *Snapshot, old, changed []T) []T {
	out := slices.Clone(old)
	for _, o := range changed {
		i := slices.IndexFunc(out, func(x T) bool { return x.GetName() == o.GetName() })
		if i < 0 {
			o.SetUID(types.UID("new " + o.GetName()))
			o.SetCreationTimestamp(metav1.NewTime(s.Now))
			out = append(out, o)
			continue
		}
		o.SetUID(out[i].GetUID())
		o.SetCreationTimestamp(out[i].GetCreationTimestamp())
		out[i] = o
	}
	return out
}

// readdress gives Services the addresses that they would have with another configuration, and returns the changes.
func readdress(services map[types.NamespacedName]cluster.Service, now, then controller.Survey) []Readdressing {
	changes := []Readdressing{}
	for key, svc := range services {
		was, _ := now.Holding(key)
		is, refusal := then.Holding(key)
		had, has := addresses(was), addresses(is)
		r := Readdressing{Service: key.String(), Lost: difference(had, has), Gained: difference(has, had)}
		if len(r.Lost)+len(r.Gained) == 0 {
			continue
		}
		if refusal != nil {
			r.Why = refusal.Message
		}
		changes = append(changes, r)
		svc.Held = is.From(service.Virtual)
		services[key] = svc
	}
	slices.SortFunc(changes, func(x, y Readdressing) int { return cmp.Compare(x.Service, y.Service) })
	return changes
}

func addresses(all service.Addresses) (out []string) {
	for _, h := range all {
		out = append(out, h.Addr.String())
	}
	return out
}

func MoveTable(all []Move) Table {
	t := Table{Head: []string{"ADDRESS", "SERVICES", "FROM", "TO"}}
	for _, m := range all {
		t.add(m.Address, strings.Join(m.Services, ","), m.From, m.To)
	}
	return t
}
