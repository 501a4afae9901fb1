package web

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"io"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/text"
)

//go:embed page.html style.css live.js
var files embed.FS

const (
	maxNodes     = 24               // with more nodes, their addresses are omitted
	maxPerNode   = 12               // addresses of a node
	maxRows      = 200              // rows of a list; the search finds the others
	maxCauses    = 50               // those from which most Services suffer
	newFor       = 10 * time.Second // how long a change is marked
	eventHistory = time.Hour
)

// View is the selection of a user.
type View struct {
	Address string // whose Services to explain
	Service string // to explain, NAMESPACE/NAME
	Node    string // whose removal to simulate
	Search  string // part of the name of a Service, a host or a node, or of an address
}

func viewOf(query url.Values) View {
	v := View{Service: query.Get("service"), Node: query.Get("node"), Search: strings.TrimSpace(query.Get("search"))}
	if addr, err := netip.ParseAddr(query.Get("address")); err == nil {
		v.Address = addr.String()
	}
	return v
}

// To returns the link that selects an address, a Service or a node.
func (v View) To(what, name string) string {
	query := url.Values{what: {name}}
	if v.Search != "" {
		query.Set("search", v.Search)
	}
	return "?" + query.Encode()
}

type content struct {
	View
	Live  bool // the page is served, so it has links
	Now   time.Time
	Style template.CSS // for a page in a single file

	Status   report.Status
	Unread   []report.Unread // parts with the same cause together
	Nodes    []node
	Short    bool // the addresses of nodes are omitted
	Routers  []router
	Chart    *chart // nil if there are too few or too many nodes
	Services []row
	More     int // omitted Services
	Events   []report.Event

	Explained []report.Explanation
	Movable   bool // nodes announce the selected address by ARP or NDP
	History   []report.Event
	Gone      *report.Simulation

	Unpredictable string // why Gone is nil for the selected node
}

type node struct {
	report.Speaker
	Owns     []report.Announcement // the first addresses that it announces by ARP and NDP
	More     int                   // number of the others
	Routes   int                   // addresses that it announces to routers
	Sessions []report.Session
	known    bool // everything was read, so the node can be healthy
}

type router struct {
	Name, Address string
	Sessions      []report.Session
	Established   int
	Down          []report.Session // the first of those that are not established
	known         bool
}

// shownSessions limits how many sessions the page lists for each router.
const shownSessions = 3

// More returns how many sessions are down beside those in Down.
func (r router) More() int { return len(r.Sessions) - r.Established - len(r.Down) }

func (n node) Tone() string {
	switch {
	case n.State == report.SpeakerReady && len(n.Problems) == 0 && !n.Draining:
		return healthy(n.known)
	case n.State == report.SpeakerReady, n.State == report.SpeakerAway:
		return "warn"
	}
	return "bad"
}

func (r router) Tone() string {
	switch r.Established {
	case len(r.Sessions):
		return healthy(r.known)
	case 0:
		return "bad"
	}
	return "warn"
}

// healthy returns the tone of what has no problem. It is not good while something could not be read.
func healthy(known bool) string {
	if known {
		return "good"
	}
	return ""
}

func contentOf(s *report.Snapshot, v View) content {
	c := content{View: v, Now: s.Now, Status: report.StatusOf(s)}
	c.Unread = report.Together(c.Status.Unread)
	c.Services, c.More = rowsOf(report.ListServices(s, c.Status), v.Search)
	owns, routes := map[string][]report.Announcement{}, map[string]int{}
	var announced []report.Announcement // of the selected address
	for _, a := range report.Announcements(s, report.Filter{}) {
		switch {
		case a.Role != v1beta1.RoleOwner:
		case a.Protocol == v1beta1.ProtocolL2:
			owns[a.Node] = append(owns[a.Node], a)
		case a.Protocol == v1beta1.ProtocolBGP:
			routes[a.Node]++
		}
		if a.Address == v.Address {
			announced = append(announced, a)
		}
	}
	sessions := report.Peers(s)
	known := c.Status.Known()
	c.Routers = routersOf(sessions, known)
	c.Short = len(c.Status.Speakers) > maxNodes
	for _, sp := range c.Status.Speakers {
		n := node{Speaker: sp, Routes: routes[sp.Node], known: known}
		n.Owns, n.More = firstOf(owns[sp.Node], maxPerNode)
		for _, session := range sessions {
			if session.Node == sp.Node {
				n.Sessions = append(n.Sessions, session)
			}
		}
		c.Nodes = append(c.Nodes, n)
	}
	if c.Short { // the nodes with problems are first
		slices.SortStableFunc(c.Nodes, func(x, y node) int { return cmp.Compare(x.Tone(), y.Tone()) })
	}
	c.Chart = chartOf(c.Nodes, c.Routers, announced)
	events := report.Events(s, "", false)
	slices.Reverse(events)
	for _, e := range events {
		if s.Now.Sub(e.Time) < eventHistory && len(c.Events) < maxRows {
			c.Events = append(c.Events, e)
		}
	}
	if v.Address != "" || v.Service != "" {
		c.explain(s)
	}
	if slices.ContainsFunc(s.Nodes, func(n corev1.Node) bool { return n.Name == v.Node }) {
		if c.Unpredictable = report.Unpredictable(s); c.Unpredictable == "" {
			gone := report.Simulate(s, report.Change{Without: []string{v.Node}})
			c.Gone = &gone
		}
	}
	return c
}

// explain adds explanations of the selected Service or of those with the selected address, and the events about them.
func (c *content) explain(s *report.Snapshot) {
	for i := range s.Services {
		svc := &s.Services[i]
		has := func(in corev1.LoadBalancerIngress) bool { return in.IP == c.Address }
		if svc.Namespace+"/"+svc.Name == c.Service || c.Address != "" && slices.ContainsFunc(svc.Status.LoadBalancer.Ingress, has) {
			c.Explained = append(c.Explained, report.Explain(s, svc))
		}
	}
	addr, err := netip.ParseAddr(c.Address)
	c.Movable = err == nil && report.Owner(s, addr) != ""
	c.History = report.Events(s, cmp.Or(c.Address, "Service/"+c.Service), false)
	slices.Reverse(c.History)
}

func routersOf(sessions []report.Session, known bool) (out []router) {
	for _, s := range sessions { // by peer
		if len(out) == 0 || out[len(out)-1].Name != s.Peer {
			out = append(out, router{Name: s.Peer, Address: s.Address, known: known})
		}
		r := &out[len(out)-1]
		r.Sessions = append(r.Sessions, s)
		if s.Address != r.Address {
			r.Address = "address by node"
		}
		if s.Up() {
			r.Established++
		} else if len(r.Down) < shownSessions {
			r.Down = append(r.Down, s)
		}
	}
	return out
}

// New reports whether something has only just begun.
func (c content) New(since time.Time) bool { return c.Now.Sub(since) < newFor }

// When formats a time, with the date unless it is today. It returns nothing for the zero time.
func (c content) When(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	t = t.In(c.Now.Location())
	if t.Format(time.DateOnly) == c.Now.Format(time.DateOnly) {
		return t.Format(time.TimeOnly)
	}
	return t.Format("2 Jan 15:04")
}

// sections are the IDs of the parts of the page that are updated separately. Their templates have the same names.
var sections = []string{"connection", "verdict", "causes", "summary", "chart", "detail", "nodes", "routers", "services", "pools", "events"}

var page = template.Must(template.New("page.html").Funcs(template.FuncMap{
	"sentence": report.Sentence,
	"count":    func(n any, thing string) string { return report.Count(int(reflect.ValueOf(n).Int()), thing) },
	"join":     func(all []string) string { return strings.Join(all, ", ") },
	"first":    text.First,
	"tone":     func(t report.Tone) string { return []string{"", "good", "warn", "bad"}[t] },
	"either":   func(x, y string) string { return cmp.Or(x, y) },
	"dict": func(pairs ...any) map[string]any {
		out := map[string]any{}
		for i := 0; i+1 < len(pairs); i += 2 {
			out[pairs[i].(string)] = pairs[i+1]
		}
		return out
	},
}).ParseFS(files, "page.html"))

// Causes returns the first causes.
func (c content) Causes() []report.Cause {
	return c.Status.Causes[:min(len(c.Status.Causes), maxCauses)]
}

// Title returns the title of the page: the name of the cluster, and what is wrong with its Services.
func (c content) Title() string {
	title := strings.TrimSpace(c.Status.Cluster + " Herald")
	if v := c.Status.Verdict; v.Tone != report.Good {
		return v.Text + " - " + title
	}
	if n := len(c.Status.Causes); n > 0 {
		return fmt.Sprintf("(%d) %s", n, title)
	}
	return title
}

// Blind reports whether the API server does not answer, so that the page shows an earlier state.
func (c content) Blind() bool { return c.unread(report.Everything) }

// ServicesUnread reports whether there can be Services although the table is empty.
func (c content) ServicesUnread() bool { return c.unread(report.InputServices) }

func (c content) unread(what report.Input) bool {
	return slices.ContainsFunc(c.Status.Unread, func(u report.Unread) bool { return u.What == what })
}

// Since returns when something began, and how long ago.
func (c content) Since(t time.Time) string { return report.Since(c.Now, t) }

func (c content) render() (map[string]string, error) {
	out := make(map[string]string, len(sections))
	for _, name := range sections {
		var b strings.Builder
		if err := page.ExecuteTemplate(&b, name, c); err != nil {
			return nil, fmt.Errorf("show %s: %w", name, err)
		}
		out[name] = b.String()
	}
	return out, nil
}

// Write writes the page for a cluster as a single file that loads no other files.
func Write(w io.Writer, s *report.Snapshot) error {
	style, err := files.ReadFile("style.css")
	if err != nil {
		return err
	}
	c := contentOf(s, View{})
	c.Style = template.CSS(style)
	return write(w, c)
}

func write(w io.Writer, c content) error {
	var b bytes.Buffer // write nothing if the template fails
	if err := page.ExecuteTemplate(&b, "page", c); err != nil {
		return fmt.Errorf("show the page: %w", err)
	}
	_, err := b.WriteTo(w)
	return err
}
