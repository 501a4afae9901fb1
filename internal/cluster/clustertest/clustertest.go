// Package clustertest makes the facts from which tests of decisions begin.
package clustertest

import (
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/service"
)

// Nodes returns the facts about Nodes, by name.
func Nodes(nodes ...*corev1.Node) map[string]cluster.Node {
	out := map[string]cluster.Node{}
	for _, n := range nodes {
		out[n.Name] = cluster.NodeOf(n)
	}
	return out
}

// Anywhere is a Service with these addresses that all nodes can serve.
func Anywhere(addrs ...string) cluster.Service {
	return Holds(cluster.Backends{Anywhere: true}, addrs...)
}

// Local is a Service with these addresses that only one node can serve.
func Local(node string, addrs ...string) cluster.Service {
	return Holds(cluster.Backends{Nodes: map[string]int{node: 1}}, addrs...)
}

// WithPods is a Service with pods such as "a@n1", which is ready on node n1. "a@n1?" is not ready, and "a@n1!" terminates.
// "a@n1?!" terminates, and no longer serves.
func WithPods(svc *corev1.Service, pods ...string) cluster.Service {
	slice := plannertest.Slice(svc.Name, svc.Name)
	for _, pod := range pods {
		unready, terminating := strings.Contains(pod, "?"), strings.HasSuffix(pod, "!")
		name, node, _ := strings.Cut(strings.TrimRight(pod, "?!"), "@")
		e := plannertest.Endpoint(node, new(!unready && !terminating), new(!unready))
		e.Conditions.Terminating, e.Addresses = &terminating, []string{PodAddress(name).String()}
		e.TargetRef = &corev1.ObjectReference{Name: name}
		slice.Endpoints = append(slice.Endpoints, e)
	}
	return cluster.ServiceOf(svc, true).With([]cluster.Endpoints{cluster.EndpointsOf(slice, "")})
}

// PodAddress is the address of a pod of WithPods, by the last letter of its name.
func PodAddress(name string) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 244, 0, name[len(name)-1]})
}

// Holds is a Service with these addresses from pool "lan".
func Holds(b cluster.Backends, addrs ...string) cluster.Service {
	c := cluster.Service{IPv4: b, IPv6: b}
	for _, a := range addrs {
		c.Held = append(c.Held, service.Held{Addr: netip.MustParseAddr(a), Pool: "lan"})
	}
	return c
}

// States are those of several nodes, by name, with the same information.
type States map[string]*cluster.State

// NewStates returns the States of nodes that know nothing yet.
func NewStates(names ...string) States {
	all := States{}
	for _, name := range names {
		all[name] = cluster.New(name)
	}
	return all
}

// SetConfig sets the configuration.
func (all States) SetConfig(c *config.Config) {
	for _, s := range all {
		s.SetConfig(c)
	}
}

// SetNodes sets all Nodes.
func (all States) SetNodes(nodes map[string]cluster.Node) {
	for _, s := range all {
		s.SetNodes(nodes)
	}
}

// SetMembers sets the members of the gossip ring.
func (all States) SetMembers(members ...network.Member) {
	for _, s := range all {
		s.SetMembers(members)
	}
}

// SetService sets a Service.
func (all States) SetService(name string, c cluster.Service) {
	for _, s := range all {
		s.SetService(plannertest.Key(name), c)
	}
}
