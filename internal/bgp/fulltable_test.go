package bgp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/wait"
)

func TestFullTableDoesNotEndTheSession(t *testing.T) { sendsAll(t, "bird") }

// FRR also sends the node's own routes back.
func TestFullTableWithReturnedRoutesDoesNotEndTheSession(t *testing.T) { sendsAll(t, "frr") }

// sendsAll checks a session with a router that sends a full table: the first one in this language on the page, without
// its filters.
func sendsAll(t *testing.T, language string) {
	table, own := 100_000/scale, 10_000/scale
	all := pageRouters(t)
	i := slices.IndexFunc(all, func(r pageRouter) bool { return r.language == language })
	if i < 0 {
		t.Fatalf("the page has no configuration for %s", language)
	}
	r := all[i]
	filtered, received := r.conf, table
	var above string
	if language == "bird" {
		r.conf = strings.Replace(filtered, "export none", "export all", 1)
		above = "protocol bgp above { local 198.18.0.1 as 64513; neighbor 198.18.0.2 as 64999; passive; ipv4 { import all; export none; }; }"
	} else {
		r.conf = strings.Replace(filtered, " neighbor 192.0.2.11 prefix-list nothing out\n", "", 1)
		above = "router bgp 64513\n neighbor 198.18.0.2 remote-as 64999"
		received += own
	}
	if r.conf == filtered {
		t.Fatalf("the page has a router without filters: %s", filtered)
	}
	h := newHost(t, "up0", nodeAddresses, routerAddresses)
	newBIRD(h.behind([]string{"198.18.0.1/24"}, []string{"198.18.0.2/24"}), upstream(table))
	r.conf = above + "\n" + r.conf
	there := r.start(h)
	wait.AtMost(t, testPatience, "the router has a full table", func() bool { return there.holds(table) })

	used := memory(t)
	s := newSpeaker(t)
	s.LimitPrefixes(DefaultPrefixLimit / scale)
	s.Set([]Peer{r.peerOn(t)}, toAll(hostRoutes(own)...))
	wait.AtMost(t, testPatience, "the router has sent all", func() bool { return sessionOf(s, "tor").Received >= received })
	missesNone(t, s, there, own)
	logMemory(t, used)
	if got := sessionOf(s, "tor"); !got.Crowded() {
		t.Errorf("%+v, want a session that is crowded", got)
	}
	changes := func() bool {
		for len(s.Changed()) > 0 {
			<-s.Changed()
		}
		s.resync()
		return len(s.Changed()) > 0
	}
	if first, second := changes(), changes(); !first || second {
		t.Errorf("changed after the first resync: %v, after the second: %v; want one change, the warning", first, second)
	}
}

// upstream returns the configuration of a BIRD that sends this many routes. Five each have the same attributes, as on
// the Internet.
func upstream(routes int) string {
	var b strings.Builder
	b.WriteString("protocol static full { ipv4;\n")
	for i := range routes {
		fmt.Fprintf(&b, "route 10.%d.%d.%d/32 unreachable { bgp_path.prepend(%d); bgp_path.prepend(65550); };\n", i>>16, i>>8&255, i&255, 4_200_000_000+i/5)
	}
	b.WriteString("}\nprotocol bgp below { local 198.18.0.2 as 64999; neighbor 198.18.0.1 as 64513;\n")
	b.WriteString("connect retry time 1; connect delay time 1; error wait time 1, 1; ipv4 { import none; export where source = RTS_STATIC; }; }\n")
	return b.String()
}
