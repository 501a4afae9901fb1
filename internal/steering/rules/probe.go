package rules

import . "heraldlb.io/herald/internal/ruleset"

// ProbeCounter counts the probes that arrive on the loopback interface.
const ProbeCounter = "arrived"

// ProbePriority returns the priority that identifies the probes for the tables of a name.
func ProbePriority(name string) uint32 { return firstPriority(name) }

// Probe returns tables that copy probes to the loopback interface, like the packets of a search, and count and drop them there.
// The first one has the counter.
func Probe(name string, k Kernel) []Table {
	const beforeOthers, beforeConntrack = beforeTracking - 10, -310
	isProbe := NewRule(Is(Priority, Class(ProbePriority(name))))
	tables := []Table{{Family: Netdev, Name: name, Counters: []string{ProbeCounter}, Chains: []Chain{{
		Name:  "probe",
		Hook:  Hook{Type: Filter, At: Ingress, Device: Loopback, Priority: beforeOthers},
		Rules: []Rule{isProbe.Then(Count{Counter: ProbeCounter}, Drop)},
	}}}}
	for _, v := range versions {
		tables = append(tables, Table{Family: v.family, Name: name, Chains: []Chain{{
			Name:  "probe",
			Hook:  Hook{Type: Filter, At: Output, Priority: beforeConntrack},
			Rules: []Rule{isProbe.Then(IsNot(OutputInterface, Loopback.Value()), v.toLoopback(k), Drop)},
		}}})
	}
	return tables
}

// TryCopy returns a table that the kernel accepts only if it can copy packets in this way.
func TryCopy(k Kernel) Table { return trial(four.toLoopback(k)) }

// TryRandom returns a table that the kernel accepts only if rules can use random numbers.
func TryRandom() Table { return trial(Is(Random{Modulus: 2}, Number(0))) }

func trial(s Statement) Table {
	return Table{Family: IPv4, Name: "herald-try", Chains: []Chain{{Name: "trial", Rules: []Rule{NewRule(s)}}}}
}
