package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/api/v1beta1"
)

// BGPPeer is a router with which nodes have BGP sessions. PeersOn sets the fields that depend on the node.
type BGPPeer struct {
	Name string
	UID  types.UID // "" if it is not an API object
	Rank int       // by age, 0 is the oldest

	// Address is the router's address. It is invalid for an unnumbered peer and for a default gateway, which package
	// bgp finds, and until PeersOn has read it from the Node.
	Address     netip.Addr
	AddressFrom v1beta1.PeerAddressSource
	// OnNode reports whether Address is a loopback address or one of the Node's internal ones. PeersOn sets it.
	OnNode bool
	// Interface is the node's interface to an unnumbered peer or to a link-local Address.
	Interface string
	Port      uint16

	// ASN is the router's AS number; 0 means any that DynamicASN permits.
	ASN        uint32
	DynamicASN v1beta1.DynamicASN
	// MyASN is the node's AS number; 0 until PeersOn has read it from MyASNFrom.
	MyASN     uint32
	MyASNFrom v1beta1.NodeValueSource
	// LocalASN is sent to the router instead of MyASN; 0 means MyASN.
	LocalASN uint32

	SourceAddress   netip.Addr // invalid means that the kernel chooses it
	SourceInterface string
	RouterID        netip.Addr // invalid means that the node derives it

	HoldTime      time.Duration // 0 means no limit
	KeepaliveTime time.Duration
	ConnectTime   time.Duration

	PasswordSecret  string // name of the Secret, or empty
	EBGPMultiHop    bool
	MinimumTTL      int              // 0 means no GTSM
	GracefulRestart *GracefulRestart // nil means off
	BFD             *BFDProfile      // nil means off, or a profile that is not in force
	BFDStrictMode   bool             // no session while BFD is down

	// Families are sorted. Nil means the family of the address; PeersOn sets it.
	Families []v1beta1.IPFamily
	Passive  bool
	Disabled bool

	nodes selectors // nil means every node
}

// GracefulRestart defines how long the router keeps the routes of a restarting speaker.
type GracefulRestart struct {
	RestartTime        time.Duration
	LongLivedStaleTime time.Duration // 0 means none
}

// Limits and defaults.
const (
	defaultHoldTime    = 90 * time.Second
	defaultConnectTime = 10 * time.Second
	defaultRestartTime = 120 * time.Second
	maxASN             = 1<<32 - 2
)

// SelectsNode reports whether a node with these labels has a session with the peer.
func (p BGPPeer) SelectsNode(node labels.Set) bool { return p.nodes == nil || p.nodes.match(node) }

// bgpPeer validates a peer and adds it.
func (b *builder) bgpPeer(p *v1beta1.BGPPeer, rank int) {
	v := b.validator(KindBGPPeer, p)
	s := p.Spec
	out := BGPPeer{
		Name:            p.Name,
		UID:             p.UID,
		Rank:            rank,
		Interface:       s.Interface,
		Port:            uint16(v.number("spec.peerPort", s.PeerPort, 179, 1, 65535)),
		DynamicASN:      s.DynamicASN,
		SourceInterface: s.SourceInterface,
		EBGPMultiHop:    s.EBGPMultiHop,
		BFDStrictMode:   s.BFDStrictMode,
		Passive:         s.Passive,
		Disabled:        s.Disabled,
		nodes:           v.selectors("spec.nodeSelectors", s.NodeSelectors, everyNode),
	}
	v.peerAddress(s, &out)
	v.asns(s, &out)
	v.source(s, &out)
	v.times(s, &out)
	v.families(s.Families, &out)
	if s.PasswordSecret != nil {
		out.PasswordSecret = s.PasswordSecret.Name
		if out.PasswordSecret == "" {
			v.refuse("spec.passwordSecret.name", ReasonInvalidValue, "the name is empty: name the Secret in Herald's namespace")
		}
		v.limit("spec.passwordSecret.name", len(out.PasswordSecret), validation.DNS1123SubdomainMaxLength, "characters")
	}
	if s.TTLSecurity != nil {
		out.MinimumTTL = v.number("spec.ttlSecurity.minimumTtl", s.TTLSecurity.MinimumTTL, 255, 1, 255)
		if s.EBGPMultiHop {
			v.refuse("spec.ttlSecurity", ReasonConflictingFields, "ttlSecurity and ebgpMultiHop are mutually exclusive: for a distant peer use ttlSecurity alone with a lower minimumTtl")
		}
	}
	if s.BFDStrictMode && s.BFDProfile == "" {
		v.refuse("spec.bfdStrictMode", ReasonConflictingFields, "bfdStrictMode needs a bfdProfile: name one, or remove bfdStrictMode")
	}
	if s.Interface != "" && s.EBGPMultiHop {
		v.refuse("spec.ebgpMultiHop", ReasonConflictingFields, "a peer on an interface is one hop away: remove ebgpMultiHop")
	}
	if v.refused {
		return
	}
	for _, other := range b.config.BGPPeers {
		if !meet(other.nodes, out.nodes) {
			continue
		}
		if field, what := other.clash(out); what != "" {
			v.refuse(field, ReasonConflict, "%s, on the same nodes: remove one of the two, or let them select different nodes", what)
			return
		}
	}
	v.limit("spec.bfdProfile", len(s.BFDProfile), validation.DNS1123SubdomainMaxLength, "characters")
	if s.BFDProfile != "" {
		i, found := find(b.config.BFDProfiles, s.BFDProfile, func(p BFDProfile) string { return p.Name })
		if found {
			profile := b.config.BFDProfiles[i]
			out.BFD = &profile
		} else {
			without := "BFD is off"
			if s.BFDStrictMode {
				without = "there is no session"
			}
			v.unresolved("spec.bfdProfile", ReasonBFDProfileNotFound, "BFDProfile %s not found or not accepted, so %s: create it, or see its condition Accepted", s.BFDProfile, without)
		}
	}
	b.config.BGPPeers = append(b.config.BGPPeers, out)
}

// clash returns the reason why a node cannot have sessions with both peers, and the field of newcomer that causes it.
func (p BGPPeer) clash(newcomer BGPPeer) (field, what string) {
	switch {
	case p.Disabled || newcomer.Disabled:
	case p.Address.IsValid() && p.Address == newcomer.Address && p.Interface == newcomer.Interface:
		return "spec.peerAddress", fmt.Sprintf("BGPPeer %s also has the address %v", p.Name, p.Address)
	case p.origin() != "" && p.origin() == newcomer.origin() && !p.Address.IsValid() && !newcomer.Address.IsValid():
		return "spec.peerAddressFrom", fmt.Sprintf("BGPPeer %s also takes its address from %s", p.Name, p.origin())
	case p.Unnumbered() && newcomer.Unnumbered() && p.Interface == newcomer.Interface:
		return "spec.interface", fmt.Sprintf("BGPPeer %s is also the peer on interface %s", p.Name, p.Interface)
	case p.RouterID.IsValid() && newcomer.RouterID.IsValid() && p.RouterID != newcomer.RouterID:
		return "spec.routerID", fmt.Sprintf("a node has one router ID, and BGPPeer %s gives it %v", p.Name, p.RouterID)
	}
	return "", ""
}

// Unnumbered reports whether the peer is the router on an interface, whatever its address is.
func (p BGPPeer) Unnumbered() bool {
	return !p.Address.IsValid() && p.AddressFrom == v1beta1.PeerAddressSource{}
}

// origin describes AddressFrom, or is empty without it. Peers with the same origin have the same address on a node.
func (p BGPPeer) origin() string {
	switch from := p.AddressFrom; {
	case from.NodeAnnotation != "":
		return "the annotation " + from.NodeAnnotation
	case from.NodeAddress != "":
		return fmt.Sprintf("the node's %s address", from.NodeAddress)
	case from.DefaultGateway != "" && p.SourceInterface != "":
		return fmt.Sprintf("the %s default route through %s", from.DefaultGateway, p.SourceInterface)
	case from.DefaultGateway != "":
		return fmt.Sprintf("the %s default route", from.DefaultGateway)
	}
	return ""
}

// addressFamily returns the IP family of the peer's address, or an empty one if that is not known yet.
func (p BGPPeer) addressFamily() v1beta1.IPFamily {
	if p.Address.IsValid() {
		return v1beta1.FamilyOf(p.Address)
	}
	return cmp.Or(p.AddressFrom.NodeAddress, p.AddressFrom.DefaultGateway)
}

// peerAddress validates the router's address or interface.
func (v *validator) peerAddress(s v1beta1.BGPPeerSpec, out *BGPPeer) {
	ways := 0
	for _, way := range []bool{s.PeerAddress != "", s.PeerAddressFrom != nil, s.Interface != "" && s.PeerAddress == ""} {
		if way {
			ways++
		}
	}
	if ways != 1 {
		v.refuse("spec", ReasonConflictingFields, "name the peer by one of peerAddress, peerAddressFrom and interface (unnumbered)")
	}
	if s.Interface != "" {
		v.interfaceName("spec.interface", s.Interface)
	}
	if s.PeerAddressFrom != nil {
		out.AddressFrom = *s.PeerAddressFrom
		v.peerAddressFrom(out.AddressFrom)
	}
	if s.PeerAddress == "" {
		return
	}
	a, err := parsePeerAddress(s.PeerAddress)
	if err != nil {
		v.refuse("spec.peerAddress", ReasonInvalidValue, "%v", err)
		return
	}
	out.Address = a
	if linkLocal := a.Is6() && a.IsLinkLocalUnicast(); linkLocal != (s.Interface != "") {
		v.refuse("spec.interface", ReasonConflictingFields, "interface goes with a peerAddress exactly when that is an IPv6 link-local one: add or remove it")
	}
}

// peerAddressFrom validates where nodes find the peer's address.
func (v *validator) peerAddressFrom(from v1beta1.PeerAddressSource) {
	const field = "spec.peerAddressFrom"
	ways := 0
	if from.NodeAnnotation != "" {
		ways++
		v.key(field+".nodeAnnotation", from.NodeAnnotation)
	}
	if from.NodeAddress != "" {
		ways++
		v.ipFamily(field+".nodeAddress", from.NodeAddress)
	}
	if from.DefaultGateway != "" {
		ways++
		v.ipFamily(field+".defaultGateway", from.DefaultGateway)
	}
	if ways != 1 {
		v.refuse(field, ReasonConflictingFields, "set one of nodeAnnotation, nodeAddress and defaultGateway")
	}
}

// parsePeerAddress parses the address of a single router.
func parsePeerAddress(s string) (netip.Addr, error) {
	a, err := parseAddr(s)
	if err == nil && !(a.IsGlobalUnicast() || a.IsLinkLocalUnicast() || a.IsLoopback()) {
		err = fmt.Errorf("%v is multicast, broadcast or unspecified: use the address of one router", a)
	}
	return a, err
}

// asns validates the AS numbers of both sides.
func (v *validator) asns(s v1beta1.BGPPeerSpec, out *BGPPeer) {
	number := func(field string, n *int64) uint32 {
		if n == nil {
			return 0
		}
		v.within(field, *n, 1, maxASN)
		return uint32(*n)
	}
	out.ASN, out.MyASN, out.LocalASN = number("spec.peerASN", s.PeerASN), number("spec.myASN", s.MyASN), number("spec.localASN", s.LocalASN)
	if (s.PeerASN != nil) == (s.DynamicASN != "") {
		v.refuse("spec", ReasonConflictingFields, "set either peerASN or dynamicASN")
	}
	if d := s.DynamicASN; d != "" && d != v1beta1.DynamicASNInternal && d != v1beta1.DynamicASNExternal {
		v.refuse("spec.dynamicASN", ReasonInvalidValue, "%q: must be internal or external", d)
	}
	if (s.MyASN != nil) == (s.MyASNFrom != nil) {
		v.refuse("spec", ReasonConflictingFields, "set either myASN or myASNFrom")
	}
	if from := s.MyASNFrom; from != nil {
		out.MyASNFrom = *from
		if (from.NodeAnnotation != "") == (from.NodeLabel != "") {
			v.refuse("spec.myASNFrom", ReasonConflictingFields, "set either nodeAnnotation or nodeLabel")
		}
		if from.NodeAnnotation != "" {
			v.key("spec.myASNFrom.nodeAnnotation", from.NodeAnnotation)
		}
		if from.NodeLabel != "" {
			v.key("spec.myASNFrom.nodeLabel", from.NodeLabel)
		}
	}
	if s.LocalASN != nil && s.MyASN != nil && *s.LocalASN == *s.MyASN {
		v.refuse("spec.localASN", ReasonConflictingFields, "localASN is the same as myASN: remove it")
	}
}

// source validates the local address, the local interface and the router ID.
func (v *validator) source(s v1beta1.BGPPeerSpec, out *BGPPeer) {
	if s.SourceAddress != "" && s.SourceInterface != "" {
		v.refuse("spec.sourceInterface", ReasonConflictingFields, "set either sourceAddress or sourceInterface")
	}
	if s.SourceInterface != "" {
		v.interfaceName("spec.sourceInterface", s.SourceInterface)
	}
	if s.SourceAddress != "" {
		a, err := parsePeerAddress(s.SourceAddress)
		if err != nil {
			v.refuse("spec.sourceAddress", ReasonInvalidValue, "must be an IP address of the node: %v", err)
		} else if out.Address.IsValid() && a.Is4() != out.Address.Is4() {
			v.refuse("spec.sourceAddress", ReasonConflictingFields, "sourceAddress and peerAddress must have the same IP family")
		} else if family := out.addressFamily(); family != "" && family != v1beta1.FamilyOf(a) {
			v.refuse("spec.sourceAddress", ReasonConflictingFields,
				"sourceAddress and peerAddressFrom must have the same IP family")
		}
		out.SourceAddress = a
	}
	if s.RouterID != "" {
		a, err := netip.ParseAddr(s.RouterID)
		if err != nil || !a.Is4() || a.IsUnspecified() {
			v.refuse("spec.routerID", ReasonInvalidValue, "%q: must be an IPv4 address other than 0.0.0.0", s.RouterID)
		}
		out.RouterID = a
	}
}

// families validates the address families of the session.
func (v *validator) families(in []v1beta1.IPFamily, out *BGPPeer) {
	checkList(v, "spec.families", in, 2, "to mean the family of the peer's address")
	for i, f := range in {
		v.ipFamily(fmt.Sprintf("spec.families[%d]", i), f)
	}
	if len(in) > 0 {
		out.Families = slices.Compact(slices.Sorted(slices.Values(in)))
	}
}

func (v *validator) ipFamily(field string, f v1beta1.IPFamily) {
	if f != v1beta1.IPv4 && f != v1beta1.IPv6 {
		v.refuse(field, ReasonInvalidValue, "%q: must be IPv4 or IPv6", f)
	}
}

func (v *validator) interfaceName(field, name string) {
	if !interfaceName.MatchString(name) {
		v.refuse(field, ReasonInvalidValue, "%q: must be the name of an interface, 15 bytes at most, without spaces and slashes", name)
	}
}

func (v *validator) key(field, key string) {
	if faults := validation.IsQualifiedName(key); len(faults) > 0 {
		v.refuse(field, ReasonInvalidValue, "%q: must be the key of a label or annotation, such as example.com/rack-router: %s", key, faults[0])
	}
}
