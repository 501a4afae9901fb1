package report

import (
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
)

// Right is a permission that one of Herald's service accounts needs.
type Right struct {
	Account  string // name of the service account
	Verb     string
	Group    string // of the API
	Resource string // RESOURCE or RESOURCE/SUBRESOURCE
	Name     string // of the only object; empty for all objects
	Own      bool   // only in Herald's namespace

	Reviewed, Allowed bool // the result of a SubjectAccessReview
}

// RequiredRights returns the permissions that Herald's programs need with their current flags, if the configuration consists of API
// objects.
func (s *Snapshot) RequiredRights() []Right {
	var all []Right
	add := func(account, group string, own bool, name string, verbs []string, resources ...string) {
		for _, resource := range resources {
			for _, verb := range verbs {
				all = append(all, Right{Account: account, Verb: verb, Group: group, Resource: resource, Name: name, Own: own})
			}
		}
	}
	const herald, controller, speaker = "heraldlb.io", "herald-controller", "herald-speaker"
	kinds := []string{"ipaddresspools", "l2advertisements", "bgpadvertisements", "bgppeers", "bfdprofiles", "communities"}
	follow, patch := []string{"list", "watch"}, []string{"patch"}
	add(controller, "", false, "", append([]string{"get"}, follow...), "services")
	add(controller, "", false, "", patch, "services/status")
	add(controller, "", false, "", follow, "namespaces")
	add(controller, herald, false, "", follow, kinds...)
	for _, kind := range kinds {
		add(controller, herald, false, "", patch, kind+"/status")
	}
	add(controller, herald, false, "", follow, "speakers", "announcementslices")
	add(controller, herald, false, "", []string{"list", "watch", "create", "update"}, "nodesummaries")
	add(controller, "", false, "", follow, "nodes")
	if slices.ContainsFunc(s.Resources.Pools, func(p *v1beta1.IPAddressPool) bool { return p.Spec.Nodes != nil }) {
		add(controller, "discovery.k8s.io", false, "", follow, "endpointslices")
	}
	if s.deadNodesPercent() > 0 {
		add(controller, "", false, "", []string{"list"}, "pods")
		add(controller, "", false, "", patch, "pods/status")
		add(controller, "coordination.k8s.io", false, "", follow, "leases")
	}
	add(controller, "events.k8s.io", false, "", []string{"create"}, "events")
	add(controller, "coordination.k8s.io", true, "", []string{"create"}, "leases")
	add(controller, "coordination.k8s.io", true, "herald-controller", []string{"get", "update"}, "leases")
	add(controller, "", true, "", []string{"create"}, "secrets")
	add(controller, "", true, kube.GossipSecret, []string{"get"}, "secrets")
	add(speaker, "", false, "", follow, "services", "nodes")
	add(speaker, "discovery.k8s.io", false, "", follow, "endpointslices")
	add(speaker, herald, false, "", follow, append(kinds, "nodesummaries")...)
	add(speaker, herald, false, "", []string{"list", "watch", "create", "delete"}, "speakers", "announcementslices")
	add(speaker, herald, false, "", []string{"update"}, "speakers/status", "announcementslices")
	add(speaker, "events.k8s.io", false, "", []string{"create"}, "events")
	for _, name := range s.SpeakerSecrets() {
		add(speaker, "", true, name, follow, "secrets")
	}
	add(speaker, "apps", true, "", []string{"list"}, "daemonsets")
	return all
}

// SpeakerSecrets returns the names of the Secrets that speakers read: the gossip key, and the passwords of BGP peers.
func (s *Snapshot) SpeakerSecrets() []string {
	names := []string{kube.GossipSecret}
	for _, p := range s.Resources.BGPPeers {
		ref := p.Spec.PasswordSecret
		if ref == nil || ref.Name == "" { // in a Role, an empty name permits listing all
			continue
		}
		if s.usesBGP() && !slices.Contains(names, ref.Name) {
			names = append(names, ref.Name)
		}
	}
	return names
}
