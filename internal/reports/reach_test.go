package reports

import (
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

func TestResultSaysForWhichClientsItStands(t *testing.T) {
	const lan = "192.0.2.0/24"
	direct := func(result v1beta1.AttemptResult) v1beta1.Attempt {
		return v1beta1.Attempt{Port: 80, Subnet: lan, Result: result}
	}
	routed := func(router string, result v1beta1.AttemptResult) v1beta1.Attempt {
		return v1beta1.Attempt{Port: 80, Subnet: lan, Router: router, Result: result}
	}
	reached, silent := v1beta1.ResultReached, v1beta1.ResultNoAnswer
	dropped := routed("192.0.2.1", reached)
	dropped.Reason = v1beta1.AttemptRouterDrops
	for _, c := range []struct {
		name      string
		n1, n2    v1beta1.Attempt
		want, why string
	}{
		{"on the link", direct(reached), direct(reached), "answers clients in 192.0.2.0/24", ""},
		{"one speaker is older", direct(reached), v1beta1.Attempt{Result: reached}, "answers clients in " + lan, ""},
		{"both are older", v1beta1.Attempt{Result: reached}, v1beta1.Attempt{Result: reached},
			"answers other nodes", ""},
		{"a node only finds it", direct(reached), v1beta1.Attempt{Subnet: "10.0.0.0/8", Result: v1beta1.ResultFound},
			"answers clients in " + lan, ""},
		{"two routers", routed("192.0.2.2", reached), routed("192.0.2.1", reached),
			"answers through routers 192.0.2.1, 192.0.2.2", ""},
		{"one of them fails", routed("192.0.2.2", silent), routed("192.0.2.1", reached),
			"does not answer all connections to port 80 from node n1 through router 192.0.2.2, " +
				"but those from node n2", ""},
		{"silence on the link", direct(silent), direct(silent),
			"does not answer connections to port 80 from nodes n1, n2 in " + lan, ""},
		{"silence through a router", routed("192.0.2.1", silent), routed("192.0.2.1", silent),
			"does not answer connections to port 80 from nodes n1, n2 through router 192.0.2.1", "router's firewall"},
		{"a stateful firewall", dropped, routed("192.0.2.1", reached),
			"answers through router 192.0.2.1, but connections of clients in " + lan + " hang", ""},
	} {
		all := []Attempt{{&c.n1, "n1", Current}, {&c.n2, "n2", Current}}
		for range 2 { // the message must not depend on the order
			r := ReachOf(all)
			if got := r.Describe("203.0.113.1"); got != "203.0.113.1 "+c.want {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
			if why := r.Why(nil); !strings.Contains(why, c.why) || c.why == "" && why != "" {
				t.Errorf("%s: the cause is %q, want %q", c.name, why, c.why)
			}
			slices.Reverse(all)
		}
	}
}

func TestBGPIsBlamedOnlyIfItAnnouncesTheAddress(t *testing.T) {
	notFound := Reach{Result: v1beta1.ResultNotFound}
	owner := Announcement{Announcement: &v1beta1.Announcement{Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2}, State: Away}
	if why := notFound.Why([]Announcement{owner}); why != "" {
		t.Errorf("the owner's speaker is away, and the cause is %q", why)
	}
	owner.Protocol, owner.State = v1beta1.ProtocolBGP, Current
	if why := notFound.Why([]Announcement{owner}); !strings.Contains(why, "BGP only") {
		t.Errorf("only BGP announces the address, and the cause is %q", why)
	}
}
