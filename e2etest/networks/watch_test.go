package networks

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

const (
	// queryInterval is how often the client queries each address.
	queryInterval = 40 * time.Millisecond
	// handOver is how long two nodes may reply for an address that moves.
	handOver = time.Second
	// outage is how long there may be no replies for an address that another node can serve.
	outage = time.Second
	// steps is the number of steps from a fault to the announcement by the new owner that a busy machine can delay.
	// Each delay is about as long as the delay of the client's queries.
	steps = 8
)

// watch records the replies for all addresses at the client.
type watch struct {
	*view
	survey *probe.Survey
}

// watch starts a watch, which ends with the test at the latest.
func (v *view) watch() *watch {
	v.Helper()
	w := &watch{view: v}
	addrs := slices.Collect(maps.Keys(v.owners))
	if router := v.hosts.Host(lab.Router).IPv4; !slices.Contains(addrs, router) {
		addrs = append(addrs, router)
	}
	err := v.hosts.InNet(lab.Client, func() (err error) {
		w.survey, err = probe.WatchAll(v.Context(), "eth0", addrs, queryInterval)
		return err
	})
	if err != nil {
		v.Fatal(err)
	}
	v.Cleanup(w.survey.Stop)
	return w
}

// names returns the hosts that replied, in the order of their first replies.
func (v *view) names(r probe.WatchReport) (names []string) {
	for _, tenure := range r.Tenures {
		names = append(names, v.hosts.HostOf(tenure.MAC))
	}
	return names
}

// seen is what a watch recorded about one address.
type seen struct {
	probe.WatchReport
	addr  netip.Addr
	place string   // the previous owner; if unknown, the host that replied first
	who   []string // the hosts that replied, in the order of their first replies
}

// expectation checks what a watch recorded about an address. It returns a description of the fault, or an empty string.
type expectation func(s seen) (fault string)

// stays expects that the address does not move, and that no other host replies for it.
func stays(s seen) string {
	if !slices.Equal(s.who, []string{s.place}) {
		return fmt.Sprintf("want %s only", s.place)
	}
	return ""
}

// leaves expects that the addresses of a node move to another one, once, and that all others stay.
func leaves(node string) expectation {
	return func(s seen) string {
		if s.place != node {
			return stays(s)
		}
		if len(s.who) != 2 || s.who[0] != node || !slices.Contains(nodes, s.who[1]) {
			return fmt.Sprintf("want %s and then one other node", node)
		}
		return ""
	}
}

// staysDespite expects that no address moves. A node that has lost addresses without being reachable may reply for them
// during a hand-over.
func staysDespite(node string) expectation {
	return func(s seen) string {
		s.who = slices.DeleteFunc(slices.Clone(s.who), func(who string) bool { return who == node && s.place != node })
		return stays(s)
	}
}

// late returns how much the machine may have delayed a move. The router's kernel always replies for the router's
// address, so silence shows how busy the machine was.
func (w *watch) late() time.Duration {
	r, err := w.survey.Report(w.hosts.Host(lab.Router).IPv4)
	if err != nil {
		w.Fatal(err)
	}
	return r.Silence.Length() + steps*max(0, r.Pause-queryInterval)
}

// waitForReplies waits until there was a reply for each address.
func (w *watch) waitForReplies() *watch {
	w.Helper()
	wait.Within(w, patience, func(context.Context) error {
		for a := range w.owners {
			r, err := w.survey.Report(a)
			if err != nil {
				return err
			}
			if len(r.Tenures) == 0 {
				return fmt.Errorf("no reply for %s", a)
			}
		}
		return nil
	})
	return w
}

// waitUntilGone waits until only other nodes reply for the addresses that a node had. During a hand-over, both do.
func (w *watch) waitUntilGone(node string) {
	w.Helper()
	wait.Within(w, patience, func(context.Context) error {
		for a, place := range w.owners {
			r, err := w.survey.Report(a)
			if err != nil {
				return err
			}
			if place != node {
				continue
			}
			who, last := w.names(r), len(r.Tenures)-1
			if last < 0 || who[last] == node || last > 0 && r.Tenures[last].To.Sub(r.Tenures[0].To) < queryInterval {
				return fmt.Errorf("%s has not moved from %s: replies came from %v", a, node, who)
			}
		}
		return nil
	})
}

// check stops the watch. It fails the test unless the expectation holds for each address, at most one node replied for
// it except during a hand-over, and there was always a reply.
func (w *watch) check(as expectation) {
	w.Helper()
	w.survey.Stop()
	late := w.late()
	var faults []string
	for _, a := range slices.SortedFunc(maps.Keys(w.owners), netip.Addr.Compare) {
		r, err := w.survey.Report(a)
		if err != nil {
			w.Fatal(err)
		}
		s := seen{r, a, w.owners[a], w.names(r)}
		if s.place == "" && len(s.who) > 0 {
			s.place = s.who[0]
		}
		fault := as(s)
		switch {
		case fault != "":
		case r.Double.Length() > handOver+late:
			fault = fmt.Sprintf("want two stations at once for at most %v", handOver+late)
		case r.Silence.Length() > outage+late:
			fault = fmt.Sprintf("want no reply for at most %v", outage+late)
		}
		if fault != "" {
			faults = append(faults, fmt.Sprintf("replies for %s came from %v: %s; %v", a, s.who, fault, r))
		}
		if len(s.who) > 0 {
			w.owners[a] = s.who[len(s.who)-1]
		}
	}
	for i, fault := range faults {
		if i == 4 {
			w.Errorf("and %d more of %d addresses", len(faults)-i, len(w.owners))
			break
		}
		w.Error(fault)
	}
}
