package plan

// recorded are histories that have found a fault, by the seed that had them. They stay as they are when the generator changes.
var recorded = map[uint64]History{
	// The frozen speakers go on to report that n4 is down, and the others are no majority.
	77101: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3", "n4"}, TwoNetworks: true, Services: []Service{
			{Name: "cluster-entrynode", IPv4: true, IPv6: true, Owner: "n4"},
			{Name: "local-entrynode", Local: true, IPv6: true, Owner: "n4"},
			{Name: "local-allnodes", Local: true, AllNodes: true, IPv4: true, Owner: "n1"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n4"}},
		Events: []Event{
			{Kind: PowerFailure, Nodes: []string{"n4"}},
			{Kind: MovePod, Nodes: []string{"n1"}, To: "n3"},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1", "n2"}},
			{Kind: PowerFailure, Nodes: []string{"n4"}, Ends: true},
			{Kind: Isolate, Nodes: []string{"n4"}},
			{Kind: Isolate, Nodes: []string{"n4"}, Ends: true},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1", "n2"}, Ends: true},
		},
	},
}
