package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
)

// Node contains what the configuration reads from a node.
type Node struct {
	Name        string
	Labels      labels.Set
	Annotations map[string]string
	Addresses   []netip.Addr // the internal ones, in the Node's order

	// Before are the current peers of the node by name. If the Node no longer has a value that a peer refers to, that peer does
	// not change.
	Before map[string]BGPPeer
}

// PeersOn returns the peers of a node, sorted by name, with all fields that depend on the node. A peer is omitted if the Node
// lacks a value, or if it conflicts with an older peer on this node, unless it was there before. The problems contain the
// reasons.
func (c *Config) PeersOn(n Node) ([]BGPPeer, []Problem) {
	var chosen []BGPPeer
	var problems []Problem
	byAge := slices.SortedFunc(slices.Values(c.BGPPeers), func(x, y BGPPeer) int { return cmp.Compare(x.Rank, y.Rank) })
next:
	for _, p := range byAge {
		if p.Disabled || !p.SelectsNode(n.Labels) {
			continue
		}
		v := &validator{kind: KindBGPPeer, name: p.Name, problems: &problems}
		peer, field, err := p.on(n)
		if err != nil {
			v.unresolved(field, ReasonNodeValueInvalid, "node %s: %v", n.Name, err)
			var there bool
			if peer, there = n.Before[p.Name]; !there {
				continue
			}
		}
		for _, older := range chosen {
			if field, what := older.clash(peer); what != "" {
				v.unresolved(field, ReasonConflict, "node %s: %s: remove one of the two, or let them select different nodes", n.Name, what)
				continue next
			}
		}
		chosen = append(chosen, peer)
	}
	sortByName(chosen, func(p BGPPeer) string { return p.Name })
	sortProblems(problems)
	return chosen, problems
}

// NamesNode reports whether a reason is one of PeersOn, whose messages name the node.
func NamesNode(reason string) bool {
	return reason == ReasonNodeValueInvalid || reason == ReasonConflict
}

// on sets the fields that depend on the node. If the Node lacks a value, it returns an error, and the field that refers to the
// value.
func (p BGPPeer) on(n Node) (filled BGPPeer, field string, err error) {
	switch {
	case p.AddressFrom.NodeAnnotation != "":
		p.Address, err = p.annotatedAddress(n)
	case p.AddressFrom.NodeAddress != "":
		p.Address, err = n.address(p.AddressFrom.NodeAddress)
		if !p.SourceAddress.IsValid() && p.SourceInterface == "" {
			// FRR accepts no neighbor with the node's address. This one is also the same on all nodes.
			p.SourceAddress = loopback[p.AddressFrom.NodeAddress]
		}
	}
	if err != nil {
		return p, "spec.peerAddressFrom", err
	}
	p.OnNode = p.Address.IsLoopback() || slices.Contains(n.Addresses, p.Address)
	if p.MyASN == 0 {
		field := "spec.myASNFrom"
		from, what, key := labels.Set(n.Annotations), "annotation", p.MyASNFrom.NodeAnnotation
		if p.MyASNFrom.NodeLabel != "" {
			from, what, key = n.Labels, "label", p.MyASNFrom.NodeLabel
		}
		text, err := value(from, what, key)
		if err != nil {
			return p, field, err
		}
		asn, err := strconv.ParseUint(text, 10, 32)
		if err != nil || asn < 1 || asn > maxASN {
			return p, field, fmt.Errorf("the %s %s: %q is not an AS number: use one from 1 to %d", what, key, text, maxASN)
		}
		p.MyASN = uint32(asn)
		if p.LocalASN == p.MyASN {
			return p, field, errors.New("the node's AS number is the peer's localASN: give the node another, or remove localASN")
		}
	}
	if p.Families == nil {
		p.Families = []v1beta1.IPFamily{p.addressFamily()}
		if p.Unnumbered() {
			p.Families = []v1beta1.IPFamily{v1beta1.IPv4, v1beta1.IPv6}
		}
	}
	return p, "", nil
}

var loopback = map[v1beta1.IPFamily]netip.Addr{
	v1beta1.IPv4: netip.AddrFrom4([4]byte{127, 0, 0, 1}),
	v1beta1.IPv6: netip.IPv6Loopback(),
}

// annotatedAddress returns the peer's address in the annotation of a Node.
func (p BGPPeer) annotatedAddress(n Node) (netip.Addr, error) {
	text, err := value(n.Annotations, "annotation", p.AddressFrom.NodeAnnotation)
	if err != nil {
		return netip.Addr{}, err
	}
	a, err := parsePeerAddress(text)
	switch {
	case err != nil:
	case a.Is6() && a.IsLinkLocalUnicast():
		err = fmt.Errorf("%v is link-local, which needs an interface: use a global address", a)
	case p.SourceAddress.IsValid() && p.SourceAddress.Is4() != a.Is4():
		err = fmt.Errorf("%v and the sourceAddress %v must have the same IP family", a, p.SourceAddress)
	default:
		return a, nil
	}
	return netip.Addr{}, fmt.Errorf("%s: %w", p.origin(), err)
}

// address returns the node's first internal address of a family.
func (n Node) address(family v1beta1.IPFamily) (netip.Addr, error) {
	for _, a := range n.Addresses {
		if v1beta1.FamilyOf(a) == family {
			return a, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("the Node has no %s address of type InternalIP: add one to the kubelet's "+
		"--node-ip, change the family in nodeAddress, or exclude the node with nodeSelectors", family)
}

func value(from map[string]string, what, key string) (string, error) {
	if v := from[key]; v != "" {
		return v, nil
	}
	return "", fmt.Errorf("the Node has no %s %s: add it, or exclude the node with nodeSelectors", what, key)
}
