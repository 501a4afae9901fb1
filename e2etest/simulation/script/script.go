// Package script describes histories for the simulation of speakers: as text that people read and write, generated from
// seeds, and shrunk after a failure. It knows nothing of speakers. docs/simulation.md describes the text.
package script

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Script is a cluster and what happens to it. All speakers start at time zero.
type Script struct {
	Nodes    int    // named n1, n2 and so on
	Networks int    // with 2, gossip, pods and the API server use Management
	Option   Option // empty for the defaults
	Stranger string // a Service whose address another host has from the start, or empty
	Fails    string // the rules of which Herald is known to break one here, separated by commas; or empty
	Plays    int    // how often to play it, if its outcome depends on a race; 0 for once
	Steps    []Step // sorted by time
}

// MaxNodes is the size of the largest cluster.
const MaxNodes = 7

// Option is a way to install or configure Herald.
type Option string

const (
	NoSteering Option = "no-steering"
	AllNodes   Option = "all-nodes" // distribution: AllNodes
	Rebalance  Option = "rebalance" // rebalance: OnPreference
)

var options = []Option{NoSteering, AllNodes, Rebalance}

type Network string

const (
	LAN        Network = "lan" // has the clients
	Management Network = "mgmt"
)

var networks = []Network{LAN, Management}

// Step is an event, or a state that lasts for some time. Its Action decides which fields it has, see forms.
type Step struct {
	At      time.Duration
	Action  Action
	Service string // a letter
	Nodes   []string
	Network Network
	For     time.Duration
}

// End returns when the step is over.
func (s Step) End() time.Duration { return s.At + s.For }

type Action string

const (
	Block   Action = "block"   // the nodes' ports forward nothing, but have carrier
	Unplug  Action = "unplug"  // they have no carrier
	Isolate Action = "isolate" // the nodes share a switch, whose uplink forwards nothing
	Lose    Action = "lose"    // their ports lose some frames
	Delay   Action = "delay"   // their frames are late

	Restart  Action = "restart"   // the speaker gets SIGTERM
	Crash    Action = "crash"     // SIGKILL
	Hang     Action = "hang"      // SIGSTOP
	Pause    Action = "pause"     // the kernel stops too, as in a virtual machine
	PowerOff Action = "power-off" // and the node boots afterwards
	Halt     Action = "halt"      // all containers and the kubelet stop; the kernel answers until the node boots again
	NoAPI    Action = "no-api"    // the speaker does not reach the API server

	Cordon  Action = "cordon"
	Drain   Action = "drain" // as by heraldctl
	Unready Action = "unready"
	Prefer  Action = "prefer" // the Node has the label that the advertisement prefers

	Create      Action = "create"       // a Service with policy Cluster, and a pod on each of the nodes
	CreateLocal Action = "create-local" // the same with policy Local
	Rollout     Action = "rollout"      // pods on these nodes replace the old ones, which go on serving for a while
	Delete      Action = "delete"       // and created again afterwards
	Move        Action = "move"         // as by heraldctl
	Expect      Action = "expect"       // clients are sent to one of these nodes
)

// form says which fields the steps of an Action have.
type form struct{ service, nodes, network, lasts bool }

var (
	onNetwork = form{nodes: true, network: true, lasts: true}
	onNodes   = form{nodes: true, lasts: true}
	onService = form{service: true, nodes: true}

	forms = map[Action]form{
		Block: onNetwork, Unplug: onNetwork, Isolate: onNetwork, Lose: onNetwork, Delay: onNetwork,
		Restart: onNodes, Crash: onNodes, Hang: onNodes, Pause: onNodes, PowerOff: onNodes, Halt: onNodes, NoAPI: onNodes,
		Cordon: onNodes, Drain: onNodes, Unready: onNodes, Prefer: onNodes,
		Create: onService, CreateLocal: onService, Expect: onService,
		Rollout: {service: true, nodes: true, lasts: true},
		Move:    {service: true, nodes: true, lasts: true},
		Delete:  {service: true, lasts: true},
	}
)

func (a Action) creates() bool { return a == Create || a == CreateLocal }

// NodeNames returns the names of all nodes.
func (s Script) NodeNames() (names []string) {
	for i := range s.Nodes {
		names = append(names, fmt.Sprint("n", i+1))
	}
	return names
}

// NetworkNames returns the networks of each node. Gossip uses the last one.
func (s Script) NetworkNames() []Network { return networks[:s.Networks] }

// End returns when all steps are over.
func (s Script) End() (end time.Duration) {
	for _, step := range s.Steps {
		end = max(end, step.End())
	}
	return end
}

// validate returns an error if the script cannot be played.
func (s Script) validate() error {
	switch {
	case s.Nodes < 2 || s.Nodes > MaxNodes:
		return fmt.Errorf("nodes %d: must be from 2 to %d", s.Nodes, MaxNodes)
	case s.Networks != 1 && s.Networks != 2:
		return fmt.Errorf("networks %d: must be 1 or 2", s.Networks)
	case s.Option != "" && !slices.Contains(options, s.Option):
		return fmt.Errorf("option %s: must be one of %v", s.Option, options)
	}
	var last time.Duration
	created := map[string]bool{}
	for _, step := range s.Steps {
		if problem := s.problemOf(step, last, created[step.Service]); problem != "" {
			return fmt.Errorf("%q: %s", step, problem)
		}
		last, created[step.Service] = step.At, true
	}
	if s.Stranger != "" && !created[s.Stranger] {
		return fmt.Errorf("stranger %s: no step creates this Service", s.Stranger)
	}
	return nil
}

// problemOf says what is wrong with a step that follows one at the time last; "" if nothing is.
func (s Script) problemOf(step Step, last time.Duration, serviceExists bool) string {
	isUnknown := func(node string) bool { return !slices.Contains(s.NodeNames(), node) }
	switch f := forms[step.Action]; {
	case step.At < last:
		return "steps must be in the order of their times"
	case f.lasts && step.For <= 0:
		return "the duration must be greater than 0"
	case f.nodes && len(step.Nodes) == 0, slices.ContainsFunc(step.Nodes, isUnknown):
		return "the nodes must be some of " + strings.Join(s.NodeNames(), ",")
	case f.network && !slices.Contains(s.NetworkNames(), step.Network):
		return fmt.Sprint("the network must be one of ", s.NetworkNames())
	case f.service && (len(step.Service) != 1 || step.Service < "a" || step.Service > "z"):
		return "the name of a Service must be a letter from a to z"
	case f.service && step.Action.creates() == serviceExists:
		return "a Service must be created once, before its other steps"
	}
	return ""
}
