package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/service"
)

// The verdicts of an Observation.
const (
	ObservedSame    = "same"    // the Service would keep its addresses
	ObservedNew     = "new"     // it has no address, and would get one
	ObservedChanged = "changed" // it would get other addresses
	ObservedNone    = "none"    // it would get no address
)

// Observation compares the addresses that a Service has with those that Herald would assign.
type Observation struct {
	Service string   `json:"service"`
	Has     []string `json:"has"`
	Herald  []string `json:"herald"` // the addresses that Herald would assign
	Pools   []string `json:"pools"`  // of these addresses
	Verdict string   `json:"verdict"`
	Why     string   `json:"why,omitempty"` // it would not get all requested addresses
	// Announced describes how speakers announce the addresses that it has, or would do so without --observe.
	Announced []string `json:"announced"`
}

// Observations returns an Observation of each Service, sorted by name. It runs the controller's code, so no controller has to run in the
// cluster.
func Observations(s *Snapshot) []Observation {
	cfg, _ := config.New(s.Resources)
	survey := controller.NewSurvey(s.Class, cfg, s.Resources, s.cluster())
	byService := announcementsByService(s)
	out := []Observation{}
	for i := range s.Services {
		svc := &s.Services[i]
		if !service.OfClass(svc, s.Class) || svc.DeletionTimestamp != nil {
			continue
		}
		key := types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
		leases, refusal := survey.Holding(key)
		o := Observation{Service: key.String(), Has: []string{}, Herald: []string{}, Pools: []string{}, Announced: describeAnnouncements(byService[key.String()])}
		for _, h := range service.AddressesOf(svc) {
			o.Has = append(o.Has, h.Addr.String())
		}
		for _, l := range leases {
			o.Herald, o.Pools = append(o.Herald, l.Addr.String()), append(o.Pools, l.Pool)
		}
		o.Pools = slices.Compact(o.Pools)
		if refusal != nil {
			o.Why = refusal.Message
		}
		switch {
		case len(o.Herald) == 0:
			o.Verdict = ObservedNone
		case len(o.Has) == 0:
			o.Verdict = ObservedNew
		case len(difference(o.Has, o.Herald))+len(difference(o.Herald, o.Has)) > 0:
			o.Verdict = ObservedChanged
		default:
			o.Verdict = ObservedSame
		}
		out = append(out, o)
	}
	slices.SortFunc(out, func(x, y Observation) int { return cmp.Compare(x.Service, y.Service) })
	return out
}

// describeAnnouncements returns the nodes that announce a Service by each protocol, and the addresses that are not announced.
func describeAnnouncements(all []Announcement) []string {
	out := []string{}
	for _, protocol := range []v1beta1.AnnouncementProtocol{v1beta1.ProtocolL2, v1beta1.ProtocolBGP} {
		var nodes []string
		for _, a := range all {
			if a.Protocol == protocol && a.Role != v1beta1.RoleNone {
				nodes = append(nodes, a.Node)
			}
		}
		slices.Sort(nodes)
		if nodes = slices.Compact(nodes); len(nodes) > 0 {
			out = append(out, string(protocol)+" "+list(nodes))
		}
	}
	for _, a := range all {
		if a.Role == v1beta1.RoleNone {
			out = append(out, fmt.Sprintf("%s not announced: %s", a.Address, a.Reason))
		}
	}
	return out
}

// Keeps reports whether the Service would keep its addresses and get all that it requests.
func (o Observation) Keeps() bool {
	return (o.Verdict == ObservedSame || o.Verdict == ObservedNew) && o.Why == ""
}

func ObservationTable(all []Observation) Table {
	t := Table{Head: []string{"SERVICE", "HAS", "HERALD", "POOL", "VERDICT", "ANNOUNCED BY"}}
	for _, o := range all {
		verdict := Cell{o.Verdict, Good}
		if !o.Keeps() {
			verdict.Tone = Bad
		}
		t.add(o.Service, strings.Join(o.Has, ","), strings.Join(o.Herald, ","), strings.Join(o.Pools, ","), verdict, strings.Join(o.Announced, "; "))
	}
	return t
}
