package simulation

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/speaker"
)

// watchDelay returns how long a change takes from the API server to one speaker.
func watchDelay() time.Duration { return between(2*time.Millisecond, 100*time.Millisecond) }

func configOf(t *testing.T, option script.Option) *config.Config {
	const preference = "preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {preferred: 'true'}}}]"
	field := map[script.Option]string{script.AllNodes: "distribution: AllNodes", script.Rebalance: "rebalance: OnPreference"}
	return plannertest.ParseConfig(t,
		"IPAddressPool lan {addresses: [192.0.2.100-192.0.2.149]}",
		fmt.Sprintf("L2Advertisement lan {%s, %s}", preference, field[option]))
}

// nodesInAPI returns all Nodes.
func (w *world) nodesInAPI() map[string]cluster.Node {
	all := map[string]cluster.Node{}
	for _, n := range w.nodes {
		object := plannertest.Node(n.name, n.internal.addr.String())
		object.Labels["preferred"] = fmt.Sprint(n.has(script.Prefer))
		object.Spec.Unschedulable = n.has(script.Cordon)
		object.Annotations = map[string]string{}
		if n.has(script.Unready) {
			object.Status.Conditions[0].Status = corev1.ConditionUnknown
		}
		if n.has(script.Drain) {
			object.Annotations[cluster.AnnotationDrain] = "true"
		}
		if step := w.stepOn(n.name, "", script.Move); step != nil {
			move := owner.Move{Addrs: []netip.Addr{addressOf(step.Service)}, Until: w.start.Add(step.End())}
			object.Annotations[owner.AnnotationMove] = move.String()
		}
		all[n.name] = cluster.NodeOf(object)
	}
	return all
}

// apiClient is a speaker's connection to the API server.
type apiClient struct {
	*speaker.Given
	*process
	nodes    map[string]cluster.Node // as last given
	services map[*service]cluster.Service
	owned    map[netip.Addr]bool // as the speaker wants to report it
}

func newAPIClient(p *process) *apiClient {
	c := &apiClient{Given: speaker.NewGiven(), process: p, services: map[*service]cluster.Service{}, owned: map[netip.Addr]bool{}}
	c.Give(cluster.News{Config: p.w.config})
	c.update()
	return c
}

func (c *apiClient) updateSoon() {
	c.w.after(watchDelay(), func() {
		if c.reachesAPI() && !c.paused {
			c.update()
		}
	})
}

// update gives the speaker what has changed.
func (c *apiClient) update() {
	if now := c.w.nodesInAPI(); !reflect.DeepEqual(c.nodes, now) {
		c.nodes = now
		c.Give(cluster.News{Nodes: maps.Clone(now)})
	}
	for _, s := range c.w.services {
		if now := s.inAPI(); !reflect.DeepEqual(c.services[s], now) {
			c.services[s] = now
			c.Give(cluster.News{Services: map[types.NamespacedName]cluster.Service{plannertest.Key(s.name): now}})
		}
	}
}

func (c *apiClient) Record(kube.Event)                               {}
func (c *apiClient) SetStatus(types.UID, v1beta1.SpeakerStatus)      {}
func (c *apiClient) ChangeAttempts(map[netip.Addr][]v1beta1.Attempt) {}
func (c *apiClient) SetAttempts([]v1beta1.Attempt)                   {}

// SetAnnouncements stores the node's addresses for its next speaker.
func (c *apiClient) SetAnnouncements(changed map[netip.Addr][]v1beta1.Announcement) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	for addr, all := range changed {
		delete(c.owned, addr)
		if slices.ContainsFunc(all, func(a v1beta1.Announcement) bool { return a.Role == v1beta1.RoleOwner }) {
			c.owned[addr] = true
		}
	}
	if c.alive.Err() == nil && c.reachesAPI() {
		c.reported = slices.Collect(maps.Keys(c.owned))
	}
}
