package report

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

// This file contains the rules about the size of the cluster.

// clusterSize is what the memory of Herald's programs depends on.
type clusterSize struct {
	services, nodes int
	entries         int // of all AnnouncementSlices. With BGP, each node has one for each address
}

// memoryNeed is how many bytes a container needs at its peak, and for each further thing. docs/operations.md has the measurements.
type memoryNeed struct{ base, perService, perNode, perEntry int }

// memoryNeeds are those of the containers by name.
var memoryNeeds = map[string]memoryNeed{
	"controller": {base: 32 << 20, perService: 9 << 10, perEntry: 60},
}

func (n memoryNeed) at(size clusterSize) int64 {
	return int64(n.base) + int64(n.perService)*int64(size.services) + int64(n.perNode)*int64(size.nodes) + int64(n.perEntry)*int64(size.entries)
}

// lowMemoryLimits finds the containers that need more than four fifths of their limit.
func lowMemoryLimits(s *Snapshot, _ *Status) (out []Finding) {
	size := clusterSize{services: len(s.Services), nodes: len(s.Nodes)}
	for i := range s.AnnouncementSlices {
		size.entries += len(s.AnnouncementSlices[i].Announcements) + len(s.AnnouncementSlices[i].Attempts)
	}
	check := func(workload object, containers []corev1.Container) {
		for _, c := range containers {
			need, limit := memoryNeeds[c.Name].at(size), c.Resources.Limits.Memory().Value()
			if limit == 0 || need <= limit*4/5 {
				continue
			}
			message := fmt.Sprintf("with %s on %d nodes, container %s needs about %d MiB, and its limit is %d MiB",
				services(size.services), size.nodes, c.Name, need>>20, limit>>20)
			out = append(out, found(problem.MemoryLimitLow, workload, message).alone())
		}
	}
	if d := s.Deployment; d != nil {
		check(s.deployment(), d.Spec.Template.Spec.Containers)
	}
	if d := s.DaemonSet; d != nil {
		check(s.daemonSet(), d.Spec.Template.Spec.Containers)
	}
	return out
}

// ignoredReports finds the nodes whose AnnouncementSlices exceed their share of the controller's memory.
func ignoredReports(s *Snapshot, _ *Status) (out []Finding) {
	sizes := map[string]int{}
	for i := range s.AnnouncementSlices {
		slice := &s.AnnouncementSlices[i]
		sizes[slice.NodeName] += reports.SizeOf(slice)
	}
	for _, node := range slices.Sorted(maps.Keys(sizes)) {
		if sizes[node] > reports.NodeShare {
			out = append(out, found(problem.ReportsIgnored, object{kind: "Node", name: node}, reports.ShareExceeded(node)).alone())
		}
	}
	return out
}
