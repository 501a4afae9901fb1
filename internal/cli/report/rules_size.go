package report

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/steering"
)

// This file contains the rules about the size of the cluster.

// clusterSize is what the memory of Herald's programs depends on.
type clusterSize struct {
	services int
	entries  int // of all AnnouncementSlices. With BGP, each node has one for each address
	serving.Load
}

// memoryNeed is how many bytes a container needs at its peak, and for each further thing. docs/operations.md has the measurements.
type memoryNeed struct{ base, perService, perEntry, perBucket, perSearch int64 }

// memoryNeeds are those of the containers by name.
var memoryNeeds = map[string]memoryNeed{
	"controller": {base: 32 << 20, perService: 9 << 10, perEntry: 60},
	"speaker":    {base: 32 << 20, perService: 26 << 10}, // with BGP and ten routers
	steeringContainer: {
		base: steering.BaseMemory, perService: steering.MemoryPerAddress,
		perBucket: steering.MemoryPerBucket, perSearch: steering.MemoryPerSearch,
	},
}

const steeringContainer = "steering"

func (n memoryNeed) at(size clusterSize) int64 {
	return n.base + n.perService*int64(size.services) + n.perEntry*int64(size.entries) +
		n.perBucket*int64(size.Buckets) + n.perSearch*int64(size.Searches)
}

// needsMore reports whether a container needs more than four fifths of its memory limit.
func needsMore(c corev1.Container, size clusterSize) bool {
	limit := c.Resources.Limits.Memory().Value()
	return limit > 0 && memoryNeeds[c.Name].at(size) > limit*4/5
}

// SizeDependsOnPods reports whether the Services could outgrow the steering container, depending on where their pods are.
// Diagnose needs the EndpointSlices only then.
func (s *Snapshot) SizeDependsOnPods() bool {
	const addresses, buckets, searches = 2, 1536, 2 // the most of one Service, and of one address
	most := clusterSize{services: len(s.Services)}
	most.Buckets, most.Searches = most.services*addresses*buckets, most.services*addresses*searches
	return s.DaemonSet != nil && slices.ContainsFunc(s.DaemonSet.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
		return c.Name == steeringContainer && needsMore(c, most)
	})
}

func (s *Snapshot) size() clusterSize {
	size := clusterSize{services: len(s.Services)}
	for i := range s.AnnouncementSlices {
		size.entries += len(s.AnnouncementSlices[i].Announcements) + len(s.AnnouncementSlices[i].Attempts)
	}
	if len(s.EndpointSlices) > 0 && s.SizeDependsOnPods() {
		cfg, _ := config.New(s.Resources)
		size.Load = s.scene(cfg).Load()
	}
	return size
}

func lowMemoryLimits(s *Snapshot, _ *Status) (out []Finding) {
	size := s.size()
	check := func(workload object, containers []corev1.Container) {
		for _, c := range containers {
			if needsMore(c, size) {
				out = append(out, lowMemoryLimit(workload, c, size, len(s.Nodes)))
			}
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

func lowMemoryLimit(workload object, c corev1.Container, size clusterSize, nodes int) Finding {
	need, kind := memoryNeeds[c.Name], problem.MemoryLimitLow
	message := fmt.Sprintf("with %s on %d nodes, container %s needs about %d MiB, and its limit is %d MiB",
		services(size.services), nodes, c.Name, need.at(size)>>20, c.Resources.Limits.Memory().Value()>>20)
	if size.Namespace != "" && 2*need.perBucket*int64(size.Buckets) > need.at(size) {
		kind = problem.ManyBuckets
		message += ". Most is for distribution AllNodes, above all in namespace " + size.Namespace
	}
	return found(kind, workload, message).alone()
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
