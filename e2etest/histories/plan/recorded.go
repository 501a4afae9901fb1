package plan

import "time"

// recorded are histories that have found a fault, by the seed that had them. They stay as they are when the generator changes.
// Those from 900001 on were written to ask much in few events.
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
	// The owner loses its pod. Only the addresses without affinity may follow, and n1 keeps connections to a pod that then pauses.
	900001: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, Caller: "n1", Services: []Service{
			{Name: "tcp", TCPOnly: true, IPv4: true, Owner: "n1"},
			{Name: "affinity", TCPOnly: true, Affinity: true, IPv4: true, Owner: "n1"},
			{Name: "udp", NoFlow: true, IPv6: true, Owner: "n1"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2"}},
		Events: []Event{
			{Kind: MovePod, Nodes: []string{"n1"}, To: "n3", For: 3 * time.Second},
			{Kind: Pause, Nodes: []string{"n2"}, For: 10 * time.Second},
		},
	},
	// Three times, something only looks gone: a former owner's connections, a node, and pods behind a filter.
	900002: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, TwoNetworks: true, Filters: true, Caller: "n1", Services: []Service{
			{Name: "local", Local: true, TCPOnly: true, IPv4: true, IPv6: true, Owner: "n2"},
		}},
		Start: State{Container: true, Pods: []string{"n2", "n3"}},
		Events: []Event{
			{Kind: Move, To: "n3", Missed: true},
			{Kind: BlockManagement, Nodes: []string{"n3"}, For: 8 * time.Second},
			{Kind: Rollout},
			{Kind: OldPodsEnd},
		},
	},
	// The switch rewrites the packets of one client, so the address stays. A move by hand costs only this client its connections.
	900003: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, Forwards: true, Services: []Service{
			{Name: "tcp", TCPOnly: true, IPv4: true, Owner: "n1"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2"}},
		Events: []Event{
			{Kind: MovePod, Nodes: []string{"n1"}, To: "n3", For: 3 * time.Second},
			{Kind: Move, To: "n2"},
		},
	},
	// With BGP, nodes shut down in both orders.
	900004: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, BGP: true, Services: []Service{
			{Name: "cluster-entrynode", TCPOnly: true, IPv4: true},
			{Name: "local-allnodes", Local: true, AllNodes: true, IPv4: true, IPv6: true, Egress: true},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2"}},
		Events: []Event{
			{Kind: Shutdown, Nodes: []string{"n3"}},
			{Kind: Shutdown, Nodes: []string{"n3"}, Ends: true},
			{Kind: NetworkFirst, Nodes: []string{"n2"}},
			{Kind: NetworkFirst, Nodes: []string{"n2"}, Ends: true},
		},
	},
	// n2 restores the majority before it has rules. The searches for the connections of n5 must not pass it yet.
	900005: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3", "n4", "n5"}, Services: []Service{
			{Name: "local-allnodes", Local: true, AllNodes: true, TCPOnly: true, IPv4: true, IPv6: true, Owner: "n1"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2", "n3", "n5"}},
		Events: []Event{
			{Kind: PowerFailure, Nodes: []string{"n2", "n3", "n4"}},
			{Kind: Drain, Nodes: []string{"n5"}},
			{Kind: PowerFailure, Nodes: []string{"n2", "n3", "n4"}, Ends: true},
			{Kind: Drain, Nodes: []string{"n5"}, Ends: true},
		},
	},
	// n2 has lost the cluster when the owner's speaker hangs. It takes the address before a stand-in begins.
	900006: {
		Cluster: Cluster{
			Nodes: []string{"n1", "n2", "n3", "n4", "n5", "n6"}, TwoNetworks: true, Filters: true, Caller: "n1",
			Services: []Service{{Name: "local-entrynode", Local: true, IPv6: true, Owner: "n5"}},
		},
		Start: State{Container: true, Pods: []string{"n1", "n2", "n5"}},
		Events: []Event{
			{Kind: LosePods, Nodes: []string{"n2"}},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n5"}, Settle: 3 * time.Second},
			{Kind: LosePods, Nodes: []string{"n2"}, Ends: true},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n5"}, Ends: true},
		},
	},
	// n3 reaches no pod, and keeps its session with the router.
	900007: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, TwoNetworks: true, BGP: true, Services: []Service{
			{Name: "cluster-entrynode", TCPOnly: true, IPv4: true},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2"}},
		Events: []Event{
			{Kind: LosePods, Nodes: []string{"n3"}},
			{Kind: LosePods, Nodes: []string{"n3"}, Ends: true},
		},
	},
	// Known fault C: the router loses its last route with n4. Only the speaker of n1 still runs.
	900008: {
		Cluster: Cluster{
			Nodes: []string{"n1", "n2", "n3", "n4"}, TwoNetworks: true, BGP: true, Filters: true, Caller: "n2",
			Services: []Service{{Name: "local-allnodes", Local: true, AllNodes: true, Affinity: true, NoFlow: true, IPv4: true}},
		},
		Start: State{Container: true, Pods: []string{"n2", "n3", "n4"}},
		Events: []Event{
			{Kind: BlockManagement, Nodes: []string{"n3"}, For: time.Second},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n2", "n3"}},
			{Kind: Drain, Nodes: []string{"n4"}},
			{Kind: Drain, Nodes: []string{"n4"}, Ends: true},
			{Kind: PowerFailure, Nodes: []string{"n4"}},
			{Kind: PowerFailure, Nodes: []string{"n4"}, Ends: true},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n2", "n3"}, Ends: true},
		},
	},
	// The container of n1 must find out without its speaker that n2 has died. Its searches would leave the clients of n2 hanging.
	900009: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3", "n4"}, Services: []Service{
			{Name: "local-allnodes", Local: true, AllNodes: true, IPv4: true, IPv6: true, Owner: "n3"},
			{Name: "tcp", Local: true, AllNodes: true, TCPOnly: true, IPv4: true, IPv6: true, Owner: "n3"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2", "n3"}},
		Events: []Event{
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1"}},
			{Kind: PowerFailure, Nodes: []string{"n2"}},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1"}, Ends: true},
			{Kind: PowerFailure, Nodes: []string{"n2"}, Ends: true},
		},
	},
	// Known fault E: the last reports of the speakers go on to count.
	900010: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, Services: []Service{
			{Name: "local-entrynode", Local: true, TCPOnly: true, IPv4: true, Owner: "n3"},
		}},
		Start: State{Container: true, Pods: []string{"n2", "n3"}},
		Events: []Event{
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1", "n2", "n3"}},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1", "n2", "n3"}, Ends: true},
		},
	},
	// Known fault F: n3 serves all clients, and the others take it for dead.
	900011: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, BGP: true, Services: []Service{
			{Name: "local-entrynode", Local: true, TCPOnly: true, IPv4: true},
		}},
		Start: State{Container: true, Pods: []string{"n3"}},
		Events: []Event{
			{Kind: Split, Nodes: []string{"n3"}, Settle: 10 * time.Second},
			{Kind: Split, Nodes: []string{"n3"}, Ends: true},
		},
	},
	// A former owner loses its rules. New connections work all along, so they do not show when that is noticed.
	900012: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, Services: []Service{
			{Name: "local", Local: true, TCPOnly: true, IPv4: true, Owner: "n1"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2"}},
		Events: []Event{
			{Kind: Move, To: "n2"},
			{Kind: FlushRuleset, Nodes: []string{"n1"}},
			{Kind: FlushRuleset, Nodes: []string{"n1"}, Ends: true},
		},
	},
	// On the clients' network, n3 hears only the router, which is not its gateway. The drain sends it connections of n2.
	900013: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3", "n4"}, TwoNetworks: true, BGP: true, Services: []Service{
			{Name: "local-entrynode", Local: true, TCPOnly: true, IPv4: true, IPv6: true},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n2", "n3"}},
		Events: []Event{
			{Kind: Split, Nodes: []string{"n3"}},
			{Kind: Drain, Nodes: []string{"n1"}},
			{Kind: Split, Nodes: []string{"n3"}, Ends: true},
			{Kind: Drain, Nodes: []string{"n1"}, Ends: true},
		},
	},
	// No running speaker remembers n1 when the other two have restarted. n1 still serves connections that enter at n3.
	900014: {
		Cluster: Cluster{Nodes: []string{"n1", "n2", "n3"}, Services: []Service{
			{Name: "cluster-allnodes", AllNodes: true, SameNode: true, IPv4: true, IPv6: true, Owner: "n3"},
		}},
		Start: State{Container: true, Pods: []string{"n1", "n3"}},
		Events: []Event{
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1"}},
			{Kind: Kill, Process: Speaker, Nodes: []string{"n2", "n3"}, Settle: 10 * time.Second},
			{Kind: Freeze, Process: Speaker, Nodes: []string{"n1"}, Ends: true},
		},
	},
}
