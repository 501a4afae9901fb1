package scale

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// playedReports is what the played nodes write to the API server, with Herald's own reporter. The lock of played guards it.
type playedReports struct {
	template  v1beta1.SpeakerStatus // that of the real node
	since     metav1.Time
	reporters map[node]*reporter
	owners    map[netip.Addr]node // who reports an address as its own
	witnesses map[string][]node   // by owner, or by group of routed addresses
	checkers  map[netip.Addr][]node
}

type reporter struct {
	*kube.Reporter
	uid      types.UID
	attempts map[netip.Addr]v1beta1.Attempt
	stale    bool // attempts have changed
}

// startReports makes the played nodes report. Their status is like that of the real node.
func (p *played) startReports(b *testing.B, api *kubetest.API, apps []app) {
	cfg := api.Config()
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return withoutCopies{next} })
	client, err := kube.NewClient(cfg, "played")
	check(b, err)
	r := &playedReports{
		template: api.Speaker(realNode.String()).Status, since: metav1.NewTime(time.Now().Truncate(time.Second)),
		reporters: map[node]*reporter{}, owners: map[netip.Addr]node{}, witnesses: map[string][]node{}, checkers: map[netip.Addr][]node{},
	}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for n := observer; n < node(p.nodes); n++ {
		one := kube.NewReporter(client, n.String(), log.NewNopLogger(), prometheus.NewRegistry())
		one.SetAnnouncements(nil)
		r.reporters[n] = &reporter{Reporter: one, uid: api.Node(n.String()).UID, attempts: map[netip.Addr]v1beta1.Attempt{}}
		running.Go(func() { one.Run(b.Context()) })
	}
	for _, a := range apps {
		p.mu.Lock() // not for all at once: ARP requests need it too
		p.reports = r
		p.report(a.addr)
		p.mu.Unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reportAttempts()
	p.reportStatus() // reporters write nothing before this
}

// reportStatus updates the Speakers of the nodes that run.
func (p *played) reportStatus() {
	if p.reports == nil {
		return
	}
	for n := range p.members {
		s := p.reports.template.DeepCopy()
		s.Interfaces[0].MAC, s.Interfaces[0].Addresses = n.mac().String(), []string{n.addr().String()}
		for _, lost := range slices.Sorted(maps.Keys(p.lost)) {
			if slices.Contains(p.witnessesOf(lost.String()), n) {
				s.Gossip.Missing = append(s.Gossip.Missing, lost.String())
				s.Unreachable = append(s.Unreachable, v1beta1.UnreachableNode{Node: lost.String(), Since: p.reports.since})
			}
		}
		p.reports.reporters[n].SetStatus(p.reports.reporters[n].uid, *s)
	}
}

// witnessesOf returns the played nodes among the witnesses of a node, or of a group of addresses.
func (p *played) witnessesOf(subject string) []node {
	if nodes, known := p.reports.witnesses[subject]; known {
		return nodes
	}
	var names []string
	for n := range node(p.nodes) {
		names = append(names, n.String())
	}
	var nodes []node
	for n := observer; n < node(p.nodes); n++ {
		if n.String() != subject && election.Witness(subject, n.String(), slices.Values(names)) {
			nodes = append(nodes, n)
		}
	}
	p.reports.witnesses[subject] = nodes
	return nodes
}

// report updates who announces an address by ARP, and who has reached it.
func (p *played) report(addr netip.Addr) {
	r := p.reports
	a, known := p.apps[addr]
	owner, hasOwner := p.owner(addr)
	if r == nil || !known || !hasOwner && !p.hasBGP() {
		return
	}
	attempt := v1beta1.Attempt{
		Namespace: a.namespace(), Name: a.name(), Address: addr.String(), Port: 80, Subnet: lan.String(),
		Result: v1beta1.ResultReached, Since: metav1.NewMicroTime(r.since.Time),
	}
	if p.hasBGP() {
		const groups = 16
		attempt.Router = routerAddr.String()
		r.setCheckers(addr, attempt, p.witnessesOf(strconv.Itoa(int(election.Mix(election.HashName(addr.String()))%groups))))
		return
	}
	r.setCheckers(addr, attempt, p.witnessesOf(owner.String()))
	if before := r.owners[addr]; p.members[before] != nil && before != owner {
		r.reporters[before].SetAnnouncements(map[netip.Addr][]v1beta1.Announcement{addr: nil})
	}
	if r.owners[addr] = owner; p.members[owner] != nil {
		r.reporters[owner].SetAnnouncements(map[netip.Addr][]v1beta1.Announcement{addr: {{
			Namespace: a.namespace(), Name: a.name(), Address: addr.String(),
			Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2, Interfaces: []string{link},
		}}})
	}
}

func (r *playedReports) setCheckers(addr netip.Addr, attempt v1beta1.Attempt, nodes []node) {
	if slices.Equal(r.checkers[addr], nodes) {
		return
	}
	for _, n := range r.checkers[addr] {
		delete(r.reporters[n].attempts, addr)
		r.reporters[n].stale = true
	}
	for _, n := range nodes {
		r.reporters[n].attempts[addr] = attempt
		r.reporters[n].stale = true
	}
	r.checkers[addr] = nodes
}

// reportAttempts passes on the attempts that report has changed.
func (p *played) reportAttempts() {
	if p.reports == nil {
		return
	}
	for n := range p.members {
		if r := p.reports.reporters[n]; r.stale {
			r.SetAttempts(slices.Collect(maps.Values(r.attempts)))
			r.stale = false
		}
	}
}

// With BGP, all nodes announce the same. A reporter for each would need gigabytes, so played nodes get copies of the real node's
// slices, which share their content. The copies have this label, and numbers after those of the slices with attempts.
const (
	copyLabel   = "copy"
	copyNumbers = 5000
)

// withoutCopies hides the copies from reporters, which would delete them.
type withoutCopies struct{ next http.RoundTripper }

func (w withoutCopies) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	query := r.URL.Query()
	query.Set("labelSelector", "!"+copyLabel)
	r.URL.RawQuery = query.Encode()
	return w.next.RoundTrip(r)
}

// copier keeps the copies up to date.
type copier struct {
	api    *kubetest.API
	nodes  []node
	copied map[int]original // by number
}

// original is a slice of the real node.
type original struct {
	version string
	content apiserver.Object // see announcementsIn
}

// startCopies copies the real node's slices, and goes on until stop is called or the benchmark ends.
func startCopies(b *testing.B, api *kubetest.API, nodes int) (stop func()) {
	c := copier{api: api, copied: map[int]original{}}
	for n := observer; n < node(nodes); n++ {
		c.nodes = append(c.nodes, n)
	}
	changed, unfollow := api.Follow(kube.ResourceAnnouncementSlices)
	c.update()
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer unfollow()
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				c.update()
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

func (c *copier) update() {
	const gap = 50 // after so many unused numbers, none follows
	for number, last := 0, 0; number < last+gap; number++ {
		slice := c.api.Get(apiserver.Ref{Resource: kube.ResourceAnnouncementSlices, Name: fmt.Sprintf("%s-%d", realNode, number)})
		before, version := c.copied[number], apiserver.Field(slice, "metadata", "resourceVersion")
		if version != "" || before.version != "" {
			last = number
		}
		if version == before.version {
			continue
		}
		content := announcementsIn(slice)
		c.copied[number] = original{version, content}
		if !reflect.DeepEqual(content, before.content) {
			c.write(number, content)
		}
	}
}

// announcementsIn returns the encoded fields of a slice that are the same on all nodes, or nil.
func announcementsIn(slice apiserver.Object) apiserver.Object {
	content := apiserver.Object{}
	for field, value := range slice {
		if !slices.Contains([]string{"apiVersion", "kind", "metadata", "nodeName", "attempts"}, field) {
			content[field] = encode(value)
		}
	}
	if len(content) == 0 {
		return nil
	}
	return content
}

func encode(value any) json.RawMessage {
	encoded, _ := json.Marshal(value) // it was decoded from JSON
	return encoded
}

func (c *copier) write(number int, content apiserver.Object) {
	for _, n := range c.nodes {
		if content == nil {
			_ = c.api.Server.Delete(copyRef(n, number)) // the controller may have done so
			continue
		}
		slice := maps.Clone(content)
		slice["nodeName"], slice["metadata"] = n.String(), apiserver.Object{"labels": apiserver.Object{copyLabel: "true"}}
		c.api.Put(copyRef(n, number), slice)
	}
}

func copyRef(n node, number int) apiserver.Ref {
	return apiserver.Ref{Resource: kube.ResourceAnnouncementSlices, Name: fmt.Sprintf("%s-%d", n, copyNumbers+number)}
}
