package owner

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
)

// twoNetworks returns five planners with gossip on mgmt0 and addresses on eth0, ten on each node.
func twoNetworks(t *testing.T) (s *speakers, members []network.Member) {
	s, _, _, _ = threeNodes(t)
	facts := map[string]cluster.Node{}
	for i := range 5 {
		name := fmt.Sprintf("n%d", i+1)
		if s.planners[name] == nil {
			s.planners[name] = newNode(name)
			s.planners[name].SetJoined(true)
			s.planners[name].SetConfig(s.planners["n1"].Config)
		}
		facts[name] = cluster.NodeOf(readyNode(name))
		m := alive(name, on("mgmt0", "10.0.0.0/24"), on("eth0", "192.0.2.0/24"))
		m.Health.Interfaces[1].MAC = macOf(name)
		m.Health.Interfaces[1].IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, byte(11 + i)})
		members = append(members, m)
	}
	s.nodes(facts)
	s.members(members...)
	for i := range 50 {
		addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(100 + i)})
		s.service(addr.String(), anywhere(addr.String()))
		s.all(func(p *node) {
			p.SetClaims([]election.Claim{{Addr: addr, Node: fmt.Sprintf("n%d", i%5+1), Epoch: 3, Checked: true}}, s.now)
		})
	}
	s.agree(t)
	return s, members
}

// answered returns the answers to questions about addresses of other nodes.
func answered(p *node, questions []network.Question) map[netip.Addr]network.Answer {
	out := map[netip.Addr]network.Answer{}
	for _, q := range questions {
		out[q.Addr] = network.Answer{MAC: macOf(p.claim(q.Addr).Node)}
	}
	return out
}

func TestNodeCutOffFromTheRingTakesNothing(t *testing.T) {
	s, members := twoNetworks(t)
	n1 := s.planners["n1"]
	n1.SetMembers(members[:1])
	plan := n1.Plan(s.now)
	if len(plan.Claims) > 0 || len(plan.Questions) != 40 {
		t.Fatalf("n1 is alone, claims %d addresses and asks for %d, want none and 40", len(plan.Claims), len(plan.Questions))
	}
	for _, q := range plan.Questions {
		if q.Take || !q.Scope.BySubnet {
			t.Fatalf("it asks %+v", q)
		}
	}
	// The owners answer. One answer of each is enough.
	for range 3 {
		n1.facts.Answers = answered(n1, plan.Questions)
		if plan = n1.Plan(s.now); len(plan.Claims) > 0 || len(plan.Questions) != 4 {
			t.Fatalf("all answer, and n1 claims %v and asks for %d addresses, want one of each owner", plan.Claims, len(plan.Questions))
		}
		s.now = s.now.Add(2 * patience)
	}
	// One of them dies. Its addresses are probed, and taken when there is no answer.
	took := 0
	for range 3 {
		answers := answered(n1, n1.openQuestions())
		for addr := range answers {
			if n1.claim(addr).Node == "n2" {
				answers[addr] = network.Answer{Free: true}
			}
		}
		n1.facts.Answers = answers
		took += len(n1.Plan(s.now).Claims)
	}
	if took != 10 {
		t.Errorf("n2 is dead, and n1 took %d of its 10 addresses", took)
	}
	for addr, d := range n1.decisions() {
		if d.Owner == "n1" && n1.claim(addr).Epoch > 3 && !n1.claim(addr).Weak() {
			t.Errorf("it took %s as if it saw the majority", addr)
		}
	}
}

func TestMajorityProbesAddressesOfNodeCutOffFromTheRing(t *testing.T) {
	s, members := twoNetworks(t)
	asks := func(when string, take bool) map[netip.Addr]string {
		t.Helper()
		asked, by := 0, map[netip.Addr]string{}
		for _, name := range []string{"n2", "n3", "n4", "n5"} {
			p := s.planners[name]
			plan := p.Plan(s.now)
			if len(plan.Claims) > 0 {
				t.Fatalf("%s: %s claims %v without an answer", when, name, plan.Claims)
			}
			for _, q := range plan.Questions {
				by[q.Addr] = name
				if asked++; q.Take != take || p.claim(q.Addr).Node != "n1" {
					t.Errorf("%s: %s asks %+v", when, name, q)
				}
			}
		}
		if asked != 10 {
			t.Errorf("%s: %d addresses are asked for, want n1's 10, each by one node", when, asked)
		}
		return by
	}
	for _, name := range []string{"n2", "n3", "n4", "n5"} {
		s.planners[name].SetMembers(members[1:])
	}
	heirs := asks("at once", false)
	s.now = s.now.Add(cluster.PartingTime)
	if got := asks("when it is sure to be a majority", true); !maps.Equal(got, heirs) {
		t.Errorf("the addresses are taken by %v, want their first heirs %v", got, heirs)
	}
	s.agree(t)
	if d := s.Decision("n2", "192.0.2.100"); d.Owner == "n1" || d.Owner == "" {
		t.Errorf("no host answers any more, and the decision is %+v", d)
	}
}

// If gossip and addresses use one network, the majority takes the addresses without a probe, which would take time.
func TestDeadOwnerIsReplacedAsSoonAsAnotherHostIsHeard(t *testing.T) {
	s, n1, n2, _ := threeNodes(t)
	s.service("shop", anywhere(vip))
	s.all(func(p *node) { p.SetClaims(claimOf("n3", 3), s.now) })
	s.agree(t)
	s.now, s.deaf = s.now.Add(time.Minute), true
	s.all(func(p *node) { p.SetMembers([]network.Member{n1, n2}) })
	s.agree(t)
	heir := s.Decision("n1", vip).Heir
	if heir == "" || len(s.planners[heir].openQuestions()) > 0 {
		t.Fatalf("the heir may have lost its own link, and does not just wait: %+v", s.Decision("n1", vip))
	}
	s.deaf = false
	s.plan(heir)
	if d := s.Decision(heir, vip); d.Owner != heir || d.Scope.Probe {
		t.Errorf("%s hears other hosts, and decides %+v", heir, d)
	}
}

func TestOwnerOnSilentLinkIsReplaced(t *testing.T) {
	s, n1, n2, n3 := threeNodes(t)
	s.service("shop", anywhere(vip))
	s.all(func(p *node) { p.SetClaims(claimOf("n1", 3), s.now) })
	s.agree(t)
	s.deaf = true
	silent := func(m network.Member) network.Member {
		i := m.Health.Interfaces[0]
		i.Link = network.LinkSilent
		m.Health.Interfaces = []network.Interface{i}
		return m
	}
	owner := func(when, want string) {
		t.Helper()
		s.agree(t)
		if d := s.Decision("n2", vip); d.Owner != want {
			t.Fatalf("%s: decided is %+v, want %s to have it", when, d, want)
		}
	}
	tell := func(members ...network.Member) {
		s.all(func(p *node) { p.SetMembers(members) })
	}
	tell(silent(n1), n2, n3)
	owner("n1 hears no host, and neither do the others since they know it", "n1")
	tell(silent(n1), silent(n2), silent(n3))
	s.now = s.now.Add(time.Minute)
	owner("the switch is off", "n1")
	tell(silent(n1), n2, n3)
	s.agree(t)
	s.deaf = false
	s.now = s.now.Add(100 * time.Millisecond)
	owner("the switch is on, and n1 has not reported yet that it hears other hosts", "n1")
	tell(n1, n2, n3)
	owner("it has", "n1")

	s.now = s.now.Add(time.Minute)
	tell(silent(n1), n2, n3)
	s.agree(t)
	if d := s.Decision("n1", vip); d.Owner == "n1" || d.Reason != election.LinkSilent {
		t.Errorf("only n1 hears no host, and the decision is %+v", d)
	}
}

// A host outside of the cluster has the address. A new owner probes the link unless the former owner has found it free.
func TestNewOwnerProbesAddressWithConflict(t *testing.T) {
	for _, held := range []bool{true, false} {
		for name, lose := range map[string]func(s *speakers, n1, n2, n3 network.Member){
			"drained": func(s *speakers, n1, n2, n3 network.Member) {
				n1.Health.Draining = true
				s.members(n1, n2, n3)
			},
			"dead": func(s *speakers, n1, n2, n3 network.Member) { s.members(n2, n3) },
			"away": func(s *speakers, n1, n2, n3 network.Member) {
				n1.Away = true
				s.members(n1, n2, n3)
			},
			"asked to give it": func(s *speakers, n1, n2, n3 network.Member) {
				_ = s.planners["n2"].SetMove(Move{Addrs: []netip.Addr{vipAddr}, Until: s.now.Add(time.Minute)}.String(), s.now)
			},
		} {
			t.Run(fmt.Sprintf("the owner is %s, held %t", name, held), func(t *testing.T) {
				s, n1, n2, n3 := threeNodes(t)
				s.service("shop", anywhere(vip))
				s.all(func(p *node) { p.SetClaims(claimOf("n1", 3), s.now) })
				if held {
					s.agree(t)
					s.planners["n1"].facts.Conflicts = []network.Conflict{{Addr: vipAddr, MAC: macOf("x"), Held: true}}
				}
				s.agree(t)
				s.now = s.now.Add(time.Minute)
				lose(s, n1, n2, n3)
				for self, changes := range s.agree(t) {
					for _, c := range changes {
						if c.New.AnsweredBy(self) && !c.Old.AnsweredBy(self) {
							if c.New.Scope.Probe != held {
								t.Errorf("%s is to answer for it: %+v", self, c)
							}
							return
						}
					}
				}
				t.Fatal("no node claimed it")
			})
		}
	}
}

func TestRestartedSpeakerProbesUnlessItsAddressIsChecked(t *testing.T) {
	known, n1, n2, _ := threeNodes(t)
	for _, story := range []struct {
		name           string
		members        []network.Member
		checked, probe bool
	}{
		{"a peer has answered in its place", []network.Member{n1, n2}, true, false},
		{"the claim is that of an earlier build, or another host has the address", []network.Member{n1, n2}, false, true},
		{"another part of the cluster may have taken it", []network.Member{n1}, true, true},
	} {
		t.Run(story.name, func(t *testing.T) {
			s := newSpeakers("n1")
			s.config(known.planners["n1"].Config)
			s.nodes(nodeFacts(readyNode("n1"), readyNode("n2")))
			s.members(story.members...)
			s.service("shop", anywhere(vip))
			s.planners["n1"].SetClaims([]election.Claim{{Addr: vipAddr, Node: "n1", Epoch: 3, Checked: story.checked}}, s.now)
			s.planners["n1"].Plan(s.now)
			if d := s.Decision("n1", vip); d.Owner != "n1" || d.Scope.Probe != story.probe {
				t.Errorf("decided is %+v, want it to ask first: %t", d, story.probe)
			}
		})
	}
}

// A switch was off, and two of three nodes see each other again. The third one will soon, and has answered on the link all the time.
func TestNodesThatReuniteTakeNothingFromTheNextOne(t *testing.T) {
	for name, ring := range map[string]string{"of a ring of its own": "10.0.0.0/24", "of the only network": "192.0.2.0/24"} {
		t.Run(name, func(t *testing.T) {
			s, _, _, _ := threeNodes(t)
			var members []network.Member
			for _, name := range []string{"n1", "n2", "n3"} {
				m := alive(name, on("eth0", "192.0.2.0/24"))
				if ring != "192.0.2.0/24" {
					m.Health.Interfaces = append(m.Health.Interfaces, network.Interface{Name: "mgmt0", Subnets: []netip.Prefix{netip.MustParsePrefix(ring)}})
					m.Addr = netip.AddrPortFrom(netip.MustParsePrefix(ring).Addr().Next(), 7947)
				} else {
					m.Addr = netip.MustParseAddrPort("192.0.2.11:7947")
				}
				members = append(members, m)
			}
			s.members(members...)
			s.service("shop", anywhere(vip))
			s.all(func(p *node) { p.SetClaims(claimOf("n3", 3), s.now) })
			s.agree(t)
			s.now = s.now.Add(time.Minute)
			for i, name := range []string{"n1", "n2", "n3"} {
				s.planners[name].SetMembers(members[i : i+1])
				s.planners[name].Plan(s.now)
			}
			s.now = s.now.Add(3 * time.Second)
			for _, name := range []string{"n1", "n2"} {
				p := s.planners[name]
				p.SetMembers(members[:2])
				plan := p.Plan(s.now)
				if len(plan.Claims) > 0 {
					t.Errorf("%s claims %v", name, plan.Claims)
				}
				for _, q := range p.openQuestions() {
					if q.Take {
						t.Errorf("%s has n3 give up %s", name, q.Addr)
					}
				}
			}
		})
	}
}

// A node that the ring has lost may still serve its connections, so it is asked for them until it is known to be dead.
func TestLostNodeIsAskedUntilItIsDead(t *testing.T) {
	own := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}) }
	for _, c := range []struct {
		story   string
		parted  bool  // n1 has just found the others again
		members []int // that n1 sees, beside itself; 0: it has no link
		ring    string
		silent  []int // that do not answer on the link, as far as is known
		want    string
	}{
		{"all are there", false, []int{2, 3}, "192.0.2.", nil, "n2 n3 "},
		{"one is lost on the only network", false, []int{2}, "192.0.2.", nil, "n2 "},
		{"the same, and the others were all lost a moment ago", true, []int{2}, "192.0.2.", nil, "n2 n3 "},
		{"n1 is cut off itself", false, nil, "192.0.2.", nil, "n2 n3 "},
		{"and has no carrier", false, []int{0}, "192.0.2.", nil, "n2 n3 "},
		{"the ring has a network of its own", false, []int{2}, "10.0.0.", nil, "n2 n3 "},
		{"the same, and the link is silent too", false, []int{2}, "10.0.0.", []int{3}, "n2 "},
	} {
		s, n1, n2, n3 := threeNodes(t)
		p, all := s.planners["n1"], []network.Member{n1, n2, n3}
		for i := range all {
			all[i].Health.Steers, all[i].Addr = true, netip.MustParseAddrPort(fmt.Sprint(c.ring, i+1, ":7947"))
			all[i].Health.Interfaces = []network.Interface{on("eth0", "192.0.2.0/24")}
			all[i].Health.Interfaces[0].MAC, all[i].Health.Interfaces[0].IPv4 = network.MAC{2, 0, 0, 0, 0, byte(i + 1)}, own(i+1)
		}
		if c.parted {
			p.SetMembers(all[:1])
			p.Plan(s.now)
		}
		p.SetMembers(all)
		p.Plan(s.now)
		left := all[:1]
		for _, i := range c.members {
			if i == 0 {
				left[0].Health.Interfaces = nil
				continue
			}
			left = append(left, all[i-1])
		}
		p.SetMembers(left)
		asked := p.Plan(s.now).Questions
		answers := map[netip.Addr]network.Answer{}
		for _, q := range asked {
			for i, m := range all {
				if q.Addr == own(i+1) && q.To != m.Health.Interfaces[0].MAC {
					t.Errorf("%s: the question for %s goes to %s", c.story, m.Node, q.To)
				}
				if q.Addr == own(i+1) && !slices.Contains(c.silent, i+1) {
					answers[q.Addr] = network.Answer{MAC: m.Health.Interfaces[0].MAC}
				} else if q.Addr == own(i+1) {
					answers[q.Addr] = network.Answer{Free: true}
				}
			}
		}
		p.facts.Answers = answers
		if news := p.Plan(s.now).Dead; news != (len(c.silent) > 0) {
			t.Errorf("%s: the answers change something: %t", c.story, news)
		}
		table, _ := serving.New(p.State).Update(s.now)
		got := ""
		for _, peer := range table.Links[0].Peers {
			got += peer.Node + " "
		}
		if got != c.want {
			t.Errorf("%s: n1 asks %q, want %q", c.story, got, c.want)
		}
	}
}
