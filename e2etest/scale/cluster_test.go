package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
	"heraldlb.io/herald/internal/service"
)

// cluster is one real node, the real controller, and all that is played around them.
type cluster struct {
	*testing.B
	setting
	dir, logs string
	api       *kubetest.API
	host      *nettest.Host // the real node
	wire      *wire
	played    *played
	apps      []app // by number

	programs   [programs]*process
	limits     [programs]int64 // of memory, in bytes
	written    [programs]atomic.Int64
	router     *process
	stopCopies func()
}

// newCluster returns a cluster in which all Services are announced.
func newCluster(b *testing.B, s setting) *cluster {
	b.ReportMetric(0, "ns/op") // the time of the whole case means nothing
	c := &cluster{B: b, setting: s, host: nettest.NewHost(b), stopCopies: func() {}}
	c.makeDirectories()
	connect(b, c.host, s)
	c.api = kubetest.OnSocket(b)
	c.played = newPlayed(b, s)
	c.await("the played nodes are members", func() error { return c.played.see(c.nodes - 1) })
	c.createObjects()
	c.wire = newWire(b, c.played.answers)
	if c.hasBGP() {
		c.startRouter()
	}
	c.progress("claiming addresses")
	for some := range slices.Chunk(c.apps, 500) {
		c.played.add(some)
		time.Sleep(time.Duration(c.nodes) * time.Millisecond) // members that fall behind would exchange all their claims
	}
	c.startNode()
	c.await("all nodes are members", func() error { return c.played.see(c.nodes) })
	c.await("the real node steers", c.steers)
	c.awaitQuiet(time.Second, 0)

	c.played.startReports(b, c.api, c.apps)
	if c.hasBGP() {
		c.stopCopies = startCopies(b, c.api, c.nodes)
	}
	c.awaitReports()
	c.startProgram(controller, nil, "controller", c.apiFlags(controller, nil)...)
	c.await("the controller leads", func() error {
		return expect(len(c.api.Pool(poolName).Status.Conditions) > 0, "the pool has no status")
	})
	c.awaitQuiet(time.Second, 0)
	return c
}

// makeDirectories creates the directories. Only this process and its children see /run.
func (c *cluster) makeDirectories() {
	c.dir = "/run/herald"
	c.logs = c.dir
	if *keep != "" {
		c.logs = filepath.Join(*keep, c.setting.String())
	}
	check(c.B, errors.Join(os.MkdirAll(c.dir, 0o755), os.MkdirAll(c.logs, 0o755)))
	c.Cleanup(func() { os.RemoveAll(c.dir) })
}

func (c *cluster) write(name, text string) (path string) {
	path = filepath.Join(c.dir, name)
	check(c.B, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c *cluster) startNode() {
	c.serve(c.host, "127.0.0.1:10256", func(http.ResponseWriter, *http.Request) {}) // kube-proxy's health
	c.startProgram(steering, c.host, "speaker")
	c.startProgram(speaker, c.host, "speaker", append(c.apiFlags(speaker, c.host),
		"--node-name="+realNode.String(), "--gossip-key-file="+c.write("key", gossipKey), "--failure-detection="+string(c.detection))...)
}

// serve serves HTTP on a host, or beside this process if that is nil, and returns the address.
func (c *cluster) serve(host *nettest.Host, address string, handle http.HandlerFunc) net.Addr {
	var l net.Listener
	listen := func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	}
	if host != nil {
		host.In(listen)
	} else {
		check(c.B, listen())
	}
	server := &http.Server{Handler: handle}
	go server.Serve(l)
	c.Cleanup(func() { server.Close() })
	return l.Addr()
}

// apiFlags gives a program its own way to the API server, on which its writes are counted.
func (c *cluster) apiFlags(program int, host *nettest.Host) []string {
	address := c.serve(host, "127.0.0.1:0", func(w http.ResponseWriter, r *http.Request) {
		if ref, _, _, _ := apiserver.Asked(r); r.Method != http.MethodGet && ref.Resource != "leases" {
			w = &counter{ResponseWriter: w, bytes: &c.written[program]}
		}
		c.api.ServeHTTP(w, r)
	})
	const format = `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": "http://%s"}}], "contexts": [{"name": "c", "context": {"cluster": "c"}}]}`
	kubeconfig := c.write(programNames[program]+".kubeconfig", fmt.Sprintf(format, address))
	return []string{"--kubeconfig=" + kubeconfig, "--namespace=herald-system"}
}

// counter counts the response to a successful write, which is the whole object as it was stored.
type counter struct {
	http.ResponseWriter
	bytes  *atomic.Int64
	failed bool
}

func (c *counter) WriteHeader(status int) {
	c.failed = status >= http.StatusBadRequest
	c.ResponseWriter.WriteHeader(status)
}

func (c *counter) Write(data []byte) (int, error) {
	if !c.failed {
		c.bytes.Add(int64(len(data)))
	}
	return c.ResponseWriter.Write(data)
}

// await fails the benchmark unless f returns nil in time.
func (c *cluster) await(what string, f func() error) {
	c.Helper()
	c.progress("waiting until " + what)
	ctx, cancel := context.WithTimeout(c.Context(), *patience)
	defer cancel()
	if err := wait.Until(ctx, f); err != nil {
		fmt.Printf("The real node's status: %s\n", encode(c.api.Speaker(realNode.String())))
		c.Fatalf("waiting until %s: %v", what, err)
	}
}

// progress says with -v what the benchmark does, and how much CPU time it has used for all that it plays.
func (c *cluster) progress(step string) {
	if own, err := cpuTime(0); err == nil && testing.Verbose() {
		fmt.Printf("%6.1f s, %6.1f s of CPU time: %s\n", time.Since(epoch).Seconds(), own.Seconds(), step)
	}
}

func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// reportsSteering returns nil if the real node reports that it steers without a fault.
func (c *cluster) reportsSteering() error {
	s := c.api.Speaker(realNode.String())
	if s == nil || s.Status.Features == nil {
		return errors.New("it has not reported")
	}
	f := s.Status.Features
	return expect(f.Steering.State == v1beta1.FeatureActive && f.Steering.Reason == "" && !f.Outdated, "it reports %+v", *f)
}

// namesGreedyNamespace returns nil if the real node reports that only this namespace exceeds its share.
func (c *cluster) namesGreedyNamespace() error {
	found := meta.FindStatusCondition(c.api.Speaker(realNode.String()).Status.Conditions, v1beta1.SpeakerNotSteering)
	return expect(found != nil && strings.Contains(found.Message, "namespace "+greedyNamespace+" exceed "), "it reports %v", found)
}

// steers returns nil if the real node steers, and has applied one of the last Services.
func (c *cluster) steers() error {
	if err := c.reportsSteering(); err != nil {
		return err
	}
	if !c.wire.hasEchoed() {
		return errors.New("it has sent no probe")
	}
	return c.hasApplied(c.lastApp(func(a app) bool { return !a.runsOn(realNode) }))
}

// lastApp returns the last app that is wanted.
func (c *cluster) lastApp(wanted func(app) bool) app {
	for i := range c.apps {
		if a := c.apps[len(c.apps)-1-i]; wanted(a) {
			return a
		}
	}
	c.Fatal("no Service has the pods that a check needs: use more Services")
	return app{}
}

// hasApplied returns nil if packets, the router and the claims show that the real node acts on the pods of an app.
func (c *cluster) hasApplied(a app) error {
	if c.hasBGP() {
		if err := c.routerHas(len(c.apps), "true"); err != nil {
			return err
		}
	} else if owner, has := c.played.ownerOf(a.addr); !has || !a.runsOn(owner) {
		return fmt.Errorf("no node with a pod owns %s", a.addr)
	}
	switch {
	case c.allNodes():
		got := c.wire.passesOn(a.addr, syn)
		got[realNode] = a.runsOn(realNode)
		for n := range node(c.nodes) {
			if got[n] != a.runsOn(n) {
				return fmt.Errorf("connections to %s go to %v, but its pods are on %v", a.addr, got, a.pods)
			}
		}
	case c.hasBGP():
		return expect(len(c.wire.passesOn(a.addr, ack)) > 0, "no node is asked for unknown connections to %s", a.addr)
	}
	return nil
}

// awaitReports returns when the played nodes no longer write. Until then, a controller would take addresses for unannounced.
func (c *cluster) awaitReports() {
	c.await("the played nodes have reported", func() error {
		before := c.writes()
		time.Sleep(time.Second)
		writes := c.writes() - before
		return expect(len(c.api.All(kube.ResourceSpeakers)) == c.nodes && writes < 10, "there were %d writes in a second", writes)
	})
}

// writes returns the number of all writes so far.
func (c *cluster) writes() int {
	n, err := strconv.Atoi(c.api.Version())
	check(c.B, err)
	return n
}

func (c *cluster) awaitAnnouncements() {
	left := c.apps
	c.await("all Services are announced", func() error {
		for ; len(left) > 0; left = left[1:] {
			if err := c.isAnnounced(left[0]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *cluster) isAnnounced(a app) error {
	conditions := c.api.Service(a.namespace(), a.name()).Status.Conditions
	return expect(meta.IsStatusConditionTrue(conditions, service.ConditionAnnounced), "%s has the conditions %v", a.name(), conditions)
}

// checkLosses fails the benchmark unless the real node has lost this many members. Otherwise, it has paid for more than the events.
func (c *cluster) checkLosses(want int) {
	var conn net.Conn
	c.host.In(func() (err error) {
		conn, err = net.Dial("tcp", "127.0.0.1:7481")
		return err
	})
	defer conn.Close()
	_, err := io.WriteString(conn, "GET /metrics HTTP/1.0\r\n\r\n")
	check(c.B, errors.Join(err, conn.SetDeadline(time.Now().Add(*patience))))
	metrics, err := io.ReadAll(conn)
	check(c.B, err)
	_, value, _ := strings.Cut(string(metrics), "\nherald_gossip_members_lost_total ")
	var lost int
	_, err = fmt.Sscan(value, &lost)
	check(c.B, err)
	if lost != want {
		c.Errorf("the real node has lost %d members, want %d: the machine may be too busy for --failure-detection=%s", lost, want, c.detection)
	}
}
