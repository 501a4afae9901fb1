package bgp

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/bgp/bfd"
	"heraldlb.io/herald/internal/config"
)

var watchFor = flag.Duration("watch", long.Choose(time.Second, 90*time.Second),
	"for how long routers are watched that must not miss one of the node's routes")

// scale divides the numbers of routes and the prefix limit.
var scale = long.Choose(10, 1)

// pageRouter is the configuration of a router in docs/bgp.md, with the BGPPeer that the page shows above it.
type pageRouter struct {
	language, conf, peer string
	line                 int
}

func pageRouters(t *testing.T) (all []pageRouter) {
	t.Helper()
	const name = "../../docs/bgp.md"
	text, err := os.ReadFile(name)
	check(t, err)
	p, err := page.Parse(name, string(text))
	check(t, err)
	peer := ""
	for _, b := range p.Blocks {
		switch {
		case b.Language == "yaml" && strings.Contains(b.Text, "kind: BGPPeer"):
			peer = b.Text
		case b.Language == "bird" || b.Language == "frr":
			all = append(all, pageRouter{b.Language, b.Text, peer, b.Line})
		}
	}
	return all
}

// Each router runs its configuration from docs/bgp.md, without changes, and establishes a session with the BGPPeer that
// the page shows above it.
func TestTheRoutersOfTheDocumentation(t *testing.T) {
	run := map[string]int{}
	for _, r := range pageRouters(t) {
		run[r.language]++
		link := linkName()
		r.conf, r.peer = strings.ReplaceAll(r.conf, "eth0", link), strings.ReplaceAll(r.peer, "eth0", link)
		t.Run(fmt.Sprintf("%s in line %d", r.language, r.line), func(t *testing.T) { documented(t, r, link) })
	}
	if run["bird"] < 3 || run["frr"] < 3 {
		t.Errorf("run: %v", run)
	}
}

// documented establishes a session between a documented router and its BGPPeer.
func documented(t *testing.T, r pageRouter, link string) {
	h, nextHop := (*host)(nil), "192.0.2.11"
	if strings.Contains(r.peer, "peerAddress") {
		h = newHost(t, link, nodeAddresses, routerAddresses)
	} else {
		h, nextHop = newLink(t, link, "fe80::1/64"), "fe80::11"
	}
	there := r.start(h)
	if f, ok := there.(*frr); ok && !f.filters() {
		t.Error("FRR sends the nodes' routes back to them")
	}
	peer, used := r.peerOn(t), memory(t)
	s := newSpeaker(t)
	s.LimitPrefixes(DefaultPrefixLimit / scale)
	watchPaths(t, s)
	run(t, s)
	s.Set([]Peer{peer}, toAll("203.0.113.1/32"))
	has(t, there.route, "203.0.113.1/32", "64512", nextHop)
	s.change(s.peers, toAll(hostRoutes(10_000/scale)...)) // as of a cluster with many Services
	missesNone(t, s, there, 10_000/scale+1)
	logMemory(t, used)
	if peer.BFD != nil {
		wait.For(t, "BFD is up", func() bool {
			got := sessionOf(s, peer.Name)
			return got.BFD != nil && got.BFD.State == bfd.Up
		})
	}
}

// start runs the router.
func (r pageRouter) start(h *host) routerProcess {
	h.T.Helper()
	if r.language == "bird" {
		return newBIRD(h, r.conf)
	}
	return newFRRWithKernel(h, "\n"+r.conf)
}

// peerOn returns the BGPPeer for a node.
func (r pageRouter) peerOn(t *testing.T) Peer {
	t.Helper()
	read, problems := config.Parse("", map[string]string{"page": r.peer})
	c, more := config.New(read)
	on, evenMore := c.PeersOn(config.Node{Name: "n1"})
	if problems = append(append(problems, more...), evenMore...); len(problems) > 0 || len(on) != 1 {
		t.Fatalf("want one peer: %v, %v", on, problems)
	}
	return Peer{BGPPeer: on[0]}
}

// missesNone waits until a router has this many routes of the node, and checks that it keeps them. No other node has a
// session.
func missesNone(t *testing.T, s *Speaker, r routerProcess, routes int) {
	t.Helper()
	wait.For(t, fmt.Sprintf("the router has %d routes", routes), func() bool { return r.holds(routes) })
	before := s.Sessions()[0]
	looks, missing := 0, 0
	for end := time.Now().Add(*watchFor); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		looks++
		if !r.holds(routes) {
			missing++
		}
	}
	if after := s.Sessions()[0]; missing > 0 || looks == 0 || after.State != Established || after.Since != before.Since {
		t.Errorf("some of %d routes were missing in %d of %d checks; the session was %+v and is %+v", routes, missing, looks, before, after)
	}
	t.Logf("%d checks of %d routes", looks, routes)
}
