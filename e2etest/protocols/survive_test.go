package protocols

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
)

// TestSessionsSurvive begins with the last release and pods on n1 and n2. By ARP, n3 has the addresses, so that all sessions pass
// through a node without pods. Further sessions open before each event, and all are held until the end.
func TestSessionsSurvive(t *testing.T) {
	var results table
	dir := workDir(t)
	for _, a := range []announcement{byARP, byBGP} {
		for _, d := range []v1beta1.Distribution{v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes} {
			t.Run(a.name+"/"+string(d), func(t *testing.T) { holdSessions(t, setup{a, d, allTraffic, dir}, &results) })
		}
	}
	t.Logf("broken sessions of all, and the longest time without an answer in the others:\n%s", &results)
}

func holdSessions(t *testing.T, s setup, results *table) {
	root, err := install.Root()
	check(t, err)
	manifest, programs := install.PreviousRelease(t, root, *manifestName)
	c := startCluster(t, s, programs)
	c.install(manifest)
	c.createServers()
	c.addPods("n1", "n2")
	c.announce("n3")
	c.multiplyClients()
	time.Sleep(settleTime)

	held := map[string][]*session{} // by the name of the traffic
	for i, e := range events {
		c.openBatch(i, held)
		began := time.Now()
		if err := e.happen(c); err != nil {
			t.Errorf("%s: %v", e.name, err)
		}
		t.Logf("%s: from %s to %s", e.name, began.Format(timeOfDay), time.Now().Format(timeOfDay))
		time.Sleep(*watch)
		for _, tr := range c.traffic {
			var r result
			held[tr.name] = slices.DeleteFunc(held[tr.name], func(s *session) bool {
				longest, err := s.verdict()
				r.add(longest, err)
				if err != nil {
					t.Errorf("%s: %v", e.name, err)
					s.stop()
				}
				return err != nil
			})
			results.add(fmt.Sprintf("%s\t%s\t%s", s.name, s.distribution, tr.title), r)
		}
	}
}

// settleTime is enough for a speaker that has started to test its steering, and for the others to learn of that.
const settleTime = 5 * time.Second

// events happen in this order. An error means that an event has not had its effect on the addresses, and so has tested nothing.
var events = []struct {
	name   string
	happen func(*cluster) error
}{
	{"upgrade", upgrade},
	{"move or drain", leaveN3},
	{"cordon", cordonN1},
	{"join", join},
}

func upgrade(c *cluster) error {
	c.install(c.manifest(*manifestName))
	return c.waitForEntry("n3", true)
}

// leaveN3 takes the packets away from the node that has got them so far.
func leaveN3(c *cluster) error {
	if c.routed() {
		check(c, c.heraldctl(c.Context(), "drain", "n3"))
	} else {
		c.move("n1")
	}
	return c.waitForEntry("n3", false)
}

// cordonN1 cordons a node that receives packets and serves sessions. Herald must take the packets away by itself.
func cordonN1(c *cluster) error {
	c.kubectl("cordon", "n1")
	return c.waitForEntry("n1", false)
}

// join adds a node with a pod. By BGP it receives packets, and with AllNodes it serves new sessions.
func join(c *cluster) error {
	check(c, c.Lab.Start(c.Context(), newcomer))
	c.nodes = append(c.nodes, newcomer)
	c.waitForHerald()
	c.addPods(newcomer)
	if c.routed() {
		return c.waitForEntry(newcomer, true)
	}
	return nil
}
