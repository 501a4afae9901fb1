package speaker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// entries returns the interfaces on which requests arrive.
func (s *shared) entries() (names []string) {
	for _, i := range s.state.Links {
		if s.announcesOn(i) || s.routerOn(i) {
			names = append(names, i.Name)
		}
	}
	return names
}

// likelyEntries is like entries. If no router is on a link, requests come by the default route.
func (s *shared) likelyEntries() []string {
	if known := s.entries(); len(known) > 0 {
		return known
	}
	return s.published.exits
}

// returnFault returns why answers follow the routes of this node although it has several ways.
func (s *steeringPart) returnFault() steering.Fault {
	status := s.status()
	works := status.Phase != steering.Silent && len(status.Returned.Interfaces) > 0
	switch {
	case status.Returned.Fault.Exists():
		return status.Returned.Fault
	case works || len(s.published.ways) < 2:
		return steering.Fault{}
	case status.Returned.Off && status.Phase != steering.Refusing:
		message := fmt.Sprintf("the return path is off: requests arrive on %s, and the default route uses %s",
			strings.Join(s.entries(), ", "), cmp.Or(strings.Join(s.published.exits, ", "), "no interface"))
		return steering.Fault{Reason: v1beta1.ReasonDisabled, Message: message}
	case status.Fault.Reason == v1beta1.ReasonDisabled: // only steering is off
		return steering.Fault{}
	}
	return status.Fault
}

// returnStatus returns by which way answers leave; nil if there is only one.
func (s *steeringPart) returnStatus() *v1beta1.ReturnPathStatus {
	if fault := s.returnFault(); fault.Exists() {
		return &v1beta1.ReturnPathStatus{Problem: cut("the node has several networks, but " + fault.Message)}
	}
	if interfaces := s.status().Returned.Interfaces; len(interfaces) > 0 {
		return &v1beta1.ReturnPathStatus{Interfaces: interfaces[:min(len(interfaces), mostInterfaces)]}
	}
	return nil
}

// announcesOn reports whether this node may announce addresses on an interface by ARP or NDP.
func (s *shared) announcesOn(i network.Interface) bool {
	n, known := s.state.Nodes[s.node]
	c := s.state.Config
	forOthers := func(a config.L2Advertisement) bool { return !a.SelectsNode(n.Labels) }
	return known && isUsed(slices.DeleteFunc(slices.Clone(c.L2Advertisements), forOthers), c, i)
}

// routerOn reports whether this node has a BGP peer on the link of an interface.
func (s *shared) routerOn(i network.Interface) bool {
	for _, session := range s.published.sessions { // with peerAddressFrom, the configuration has no address
		if peerOnLink(session, i) {
			return true
		}
	}
	n, known := s.state.Nodes[s.node]
	return known && slices.ContainsFunc(s.state.Config.BGPPeers, func(p config.BGPPeer) bool {
		onLink := p.Interface == i.Name || i.HasSubnetOf(p.Address)
		return onLink && !p.Disabled && p.SelectsNode(n.Labels)
	})
}
