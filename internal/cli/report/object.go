package report

import (
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// Object is a node, a pool or a router: its state, its problems, and the addresses that it is responsible for.
type Object struct {
	Object        string         `json:"object"` // kind/name
	State         any            `json:"state"`  // a Speaker, a Pool, or Sessions
	Findings      []Finding      `json:"findings"`
	Announcements []Announcement `json:"announcements"`

	Table  Table   `json:"-"` // shows State
	Causes []Cause `json:"-"` // of the findings, which others can share
}

// The kinds of an Object.
const (
	KindNode   = "Node"
	KindPool   = config.KindIPAddressPool
	KindRouter = config.KindBGPPeer
)

// Names returns the names of the objects of a kind.
func Names(s *Snapshot, kind string) (names []string) {
	switch kind {
	case KindNode:
		for _, sp := range Speakers(s) {
			names = append(names, sp.Node)
		}
	case KindPool:
		for _, p := range s.Resources.Pools {
			names = append(names, p.Name)
		}
	case KindRouter:
		for _, p := range s.Resources.BGPPeers {
			names = append(names, p.Name)
		}
	}
	return names
}

// ObjectOf returns an object that exists.
func ObjectOf(s *Snapshot, kind, name string) Object {
	o := Object{Object: kind + "/" + name}
	var concerns func(Announcement) bool
	switch kind {
	case KindNode:
		state := keep(Speakers(s), func(sp Speaker) bool { return sp.Node == name })
		o.State, o.Table = state[0], SpeakerTable(state)
		concerns = func(a Announcement) bool { return a.Node == name && a.Role != v1beta1.RoleNone }
	case KindPool:
		state := keep(Pools(s), func(p Pool) bool { return p.Name == name })
		o.State, o.Table = state[0], PoolTable(state)
		of := map[holding]bool{}
		for i := range s.Services {
			svc := &s.Services[i]
			for _, held := range service.AddressesOf(svc) {
				of[holding{svc.Namespace + "/" + svc.Name, held.Addr}] = held.Pool == name
			}
		}
		concerns = func(a Announcement) bool { return of[holding{a.Service, a.source.Addr}] }
	case KindRouter:
		state := keep(Peers(s), func(p Session) bool { return p.Peer == name })
		o.State, o.Table = state, PeerTable(s.Now, state)
		concerns = func(a Announcement) bool { return a.Protocol == v1beta1.ProtocolBGP && slices.Contains(a.Via, name) }
	}
	o.Announcements = keep(WithNodes(s, Filter{}), concerns)
	st := StatusOf(s)
	about := func(f Finding) bool {
		return f.Object == o.Object || kind == KindNode && f.node == name
	}
	o.Findings = keep(st.Findings, about)
	o.Causes = keep(st.Causes, func(c Cause) bool { return slices.ContainsFunc(c.First, about) })
	return o
}
