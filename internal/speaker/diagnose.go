package speaker

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

const (
	// diagnoseEvery is how often the causes are looked for again while other nodes do not reach a Service.
	diagnoseEvery = 10 * time.Second
	// diagnoseTimeout limits the look at one Service. Many may fail at once, and one after the other is diagnosed.
	diagnoseTimeout = 2 * time.Second
	// podPatience is how long a pod may take to answer, and mostPods how many are asked.
	podPatience = 500 * time.Millisecond
	mostPods    = 30
)

// diagnosisPart looks for the reason why other nodes do not reach Services that this node announces. The Services'
// conditions say that they do not.
type diagnosisPart struct {
	basePart
	pods    func(context.Context, types.NamespacedName) ([]kube.Pod, error) // of a Service
	answers func(within time.Duration, ports ...netip.AddrPort) bool

	failing map[types.NamespacedName]time.Time // when each was last diagnosed; zero for never
	busy    bool
	found   finding // belongs to the goroutine of a diagnosis until it sends on done
	done    chan struct{}
	news    []types.NamespacedName // whose reason has changed since the last update
}

// reasons are those for IPv4 and IPv6. Pods can be unreachable by one of them.
type reasons struct{ v4, v6 string }

// finding is the result of one diagnosis.
type finding struct {
	service types.NamespacedName
	reasons reasons
}

func newDiagnosis(base basePart, c Config) *diagnosisPart {
	base.published.causes = map[types.NamespacedName]reasons{}
	return &diagnosisPart{basePart: base, pods: c.Pods, answers: c.Answers,
		failing: map[types.NamespacedName]time.Time{}, done: make(chan struct{}, 1)}
}

func (d *diagnosisPart) wakeup() (<-chan struct{}, func()) { return d.done, d.finish }

// finish records the result of a diagnosis.
func (d *diagnosisPart) finish() {
	d.busy = false
	f := d.found
	if _, still := d.failing[f.service]; still && d.published.causes[f.service] != f.reasons {
		d.published.causes[f.service] = f.reasons
		d.news = append(d.news, f.service)
	}
}

func (d *diagnosisPart) update(c *changes) time.Time {
	for key, svc := range c.Services {
		fails := svc.Checks == cluster.ChecksFail
		if _, known := d.failing[key]; fails == known {
			continue
		}
		if fails {
			d.failing[key] = time.Time{}
		} else {
			delete(d.failing, key)
			delete(d.published.causes, key)
			d.news = append(d.news, key)
		}
	}
	for _, key := range d.news {
		for _, h := range d.state.Services[key].Held {
			c.announced[h.Addr] = struct{}{}
		}
	}
	d.news = nil
	if len(d.failing) == 0 || d.busy || d.pods == nil {
		return time.Time{}
	}
	next := slices.MinFunc(slices.Collect(maps.Keys(d.failing)), func(x, y types.NamespacedName) int {
		return d.failing[x].Compare(d.failing[y])
	})
	if again := d.failing[next].Add(diagnoseEvery); again.After(c.now) {
		return again
	}
	d.failing[next] = c.now
	isOurs := func(h service.Held) bool { return d.arrives(h.Addr, d.state.HasPeer(d.node)) }
	if !slices.ContainsFunc(d.state.Services[next].Held, isOurs) {
		return c.now.Add(diagnoseEvery / 10) // another node announces it
	}
	d.busy = true
	svc := d.state.Services[next]
	through := passage{entries: d.entries(), local: !svc.IPv4.Anywhere && !svc.IPv6.Anywhere}
	go func() {
		d.found = finding{next, d.diagnose(next, through)}
		d.done <- struct{}{}
	}()
	return time.Time{}
}

// passage is what the traffic of a Service passes on this node. Only that can be the cause of its failure.
type passage struct {
	entries []string // the interfaces on which requests arrive
	local   bool     // the node forwards requests only to its own pods
}

// diagnose looks at what Herald can see on this node: the service proxy, the way to the pods, and a setting of bridges.
func (d *diagnosisPart) diagnose(key types.NamespacedName, through passage) (why reasons) {
	if health := d.servicePath(); health == kubeproxy.Silent || health == kubeproxy.Unhealthy {
		text := "the service proxy of node " + d.node + " does not work: check kube-proxy there"
		return reasons{text, text}
	}
	four, six := d.unreachablePods(key, through)
	if len(four)+len(six) > 0 {
		const format = "node %s does not reach the pods on %s: " +
			"check the network plugin, firewalls, and whether NetworkPolicies admit the nodes"
		if len(four) > 0 {
			why.v4 = fmt.Sprintf(format, d.node, reports.Nodes(four))
		}
		if len(six) > 0 {
			why.v6 = fmt.Sprintf(format, d.node, reports.Nodes(six))
		}
		return why
	}
	if through.local { // a bridge loses only packets that are forwarded to other nodes
		return why
	}
	const format = "%s of node %s is a bridge whose packets also pass the IP firewall: set net.bridge.%s to 0"
	for _, name := range through.entries {
		if filtersBridge(d.system.Files, name, "iptables") {
			why.v4 = fmt.Sprintf(format, name, d.node, "bridge-nf-call-iptables")
		}
		if filtersBridge(d.system.Files, name, "ip6tables") {
			why.v6 = fmt.Sprintf(format, name, d.node, "bridge-nf-call-ip6tables")
		}
	}
	return why
}

// unreachablePods returns the nodes on which no pod of a Service answers this node, by IPv4 and by IPv6.
func (d *diagnosisPart) unreachablePods(key types.NamespacedName, through passage) (four, six []string) {
	ctx, cancel := context.WithTimeout(context.Background(), diagnoseTimeout)
	defer cancel()
	pods, err := d.pods(ctx, key)
	if err != nil {
		return nil, nil // the next attempt may succeed
	}
	pods = slices.DeleteFunc(pods, func(p kube.Pod) bool { return through.local && p.Node != d.node })
	type side struct {
		node string
		v4   bool
	}
	ports := map[side][]netip.AddrPort{}
	for _, p := range pods[:min(len(pods), mostPods)] {
		at := side{p.Node, p.Port.Addr().Is4()}
		ports[at] = append(ports[at], p.Port)
	}
	var mu sync.Mutex
	var asked sync.WaitGroup
	for at, all := range ports {
		asked.Go(func() {
			if d.answers(podPatience, all...) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if at.v4 {
				four = append(four, at.node)
			} else {
				six = append(six, at.node)
			}
		})
	}
	asked.Wait()
	return four, six
}

// filtersBridge reports whether an interface is a bridge whose packets the kernel also passes to an IP firewall, iptables or ip6tables.
func filtersBridge(root fs.FS, name, firewall string) bool {
	for _, file := range []string{"sys/class/net/" + name + "/bridge/nf_call_" + firewall, "proc/sys/net/bridge/bridge-nf-call-" + firewall} {
		on, err := fs.ReadFile(root, file)
		if err != nil {
			return false // it is no bridge, or the kernel cannot do this
		}
		if strings.TrimSpace(string(on)) == "1" {
			return true
		}
	}
	return false
}
