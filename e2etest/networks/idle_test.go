package networks

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/long"
)

// mostWakeups are the limits for idle programs, per second. They need about two thirds of that, or less. A timer that fires every
// 10 ms adds at least 100.
//
// The naps of Go's monitor thread do not count. It takes them for as long as another thread works, so their number depends on the
// speed of the machine. TestWhatIdleProgramsUse limits what they cost.
var mostWakeups = map[string]float64{"speaker": 60, "steering": 25, "controller": 20, "control plane": 70}

// Other load only adds wake-ups, so the quietest seconds count. After a start, speakers try addresses more often for 40 s.
func TestIdleProgramsRarelyWakeUp(t *testing.T) {
	long.Only(t)
	all := idleCluster(t)
	maps.Copy(all, idleControlPlane(t))
	least := map[string]float64{}
	for range 24 {
		quiet := true
		for name, u := range all.measure(t, 5*time.Second) {
			if wakeups := u.wakeups - u.naps; least[name] == 0 || wakeups < least[name] {
				least[name] = wakeups
			}
			quiet = quiet && least[name] <= mostWakeups[name]
		}
		if quiet {
			return
		}
	}
	t.Errorf("wake-ups per second: %v, want at most %v", least, mostWakeups)
}

func TestWhatIdleProgramsUse(t *testing.T) {
	needIdle(t)
	all := idleCluster(t)
	maps.Copy(all, idleControlPlane(t))
	all["keepalived"] = idleKeepalived(t)
	all["MetalLB's speaker"] = idleMetalLB(t)
	used := all.log(t)

	const mostCPU, mostMemory = 2, 1.2 // times that of MetalLB's speaker
	speaker, steering, peer := used["speaker"], used["steering"], used["MetalLB's speaker"]
	cpu, memory := (speaker.cpu+steering.cpu)/peer.cpu, (speaker.own+steering.own)/peer.own
	t.Logf("both containers use %.2f times the CPU of MetalLB's speaker, and %.2f times its own memory", cpu, memory)
	if cpu > mostCPU || memory > mostMemory {
		t.Errorf("want at most %v and %v times", mostCPU, mostMemory)
	}
}

// Larger clusters have the failure detection that two cores can run for all speakers at once.
func TestWhatIdleSpeakersOfLargeClustersUse(t *testing.T) {
	needIdle(t)
	const most = 1 // percent of a core
	for _, tc := range []struct {
		nodes     int
		detection string
	}{{30, "fast"}, {100, "default"}} {
		name := fmt.Sprintf("speaker, %d nodes, %s", tc.nodes, tc.detection)
		t.Run(name, func(t *testing.T) {
			s := newScene(t, setting{nodes: tc.nodes, flags: []string{"--failure-detection=" + tc.detection}})
			all := setting{nodes: tc.nodes}.names()
			last := all[len(all)-1]
			s.services(12)
			s.start(all[:len(all)-1]...)
			s.waitForRing()
			s.findOwners()
			began := time.Now()
			s.start(last)
			s.waitForRing()
			t.Logf("a new node takes part after %v", time.Since(began).Round(100*time.Millisecond))

			sent, began := s.sent(), time.Now()
			if u := (programs{name: slices.Collect(maps.Values(s.speakers))}).log(t)[name]; u.cpu > most {
				t.Errorf("a speaker uses %.2f %% of a core, want at most %d %% on an idle machine", u.cpu, most)
			}
			t.Logf("%.0f packets a second from each node", float64(s.sent()-sent)/time.Since(began).Seconds()/float64(tc.nodes))
			for range 3 {
				s.loseOwner()
			}
		})
	}
}

// sent returns the number of packets that all nodes have sent.
func (s *scene) sent() (total uint64) {
	s.Helper()
	for _, n := range s.members {
		if err := s.InNet(n, func() error {
			links, err := netlink.LinkList()
			for _, l := range links {
				if l.Attrs().Name != "lo" {
					total += l.Attrs().Statistics.TxPackets
				}
			}
			return err
		}); err != nil {
			s.Fatal(err)
		}
	}
	return total
}

// loseOwner kills the owner of an address, and logs for how long nobody replied for the address.
func (s *scene) loseOwner() {
	s.Helper()
	s.findOwners()
	addr := slices.MinFunc(slices.Collect(maps.Keys(s.owners)), netip.Addr.Compare)
	one := *s.view
	one.owners = map[netip.Addr]string{addr: s.owners[addr]}
	w := one.watch().waitForReplies()
	owner := one.owners[addr]
	if err := s.Cut(s.Context(), owner); err != nil {
		s.Fatal(err)
	}
	s.speaker(owner).end(syscall.SIGKILL)
	delete(s.speakers, owner)
	s.members = slices.DeleteFunc(s.members, func(n string) bool { return n == owner })
	w.waitUntilGone(owner)
	r, err := w.survey.Report(addr)
	if err != nil {
		s.Fatal(err)
	}
	w.survey.Stop()
	s.waitForRing()
	s.Logf("%s has failed: no reply for %s for %v", owner, addr, r.Silence.Length().Round(10*time.Millisecond))
}

func needIdle(t *testing.T) {
	t.Helper()
	if *idle == 0 {
		t.Skip("measurement on an idle machine: set its duration with -idle")
	}
}

// log measures the programs for the duration of -idle.
func (all programs) log(t *testing.T) map[string]usage {
	t.Helper()
	time.Sleep(30 * time.Second) // until garbage from the start has been collected
	used := all.measure(t, *idle)
	for _, name := range slices.Sorted(maps.Keys(used)) {
		u := used[name]
		t.Logf("%-18s %5.2f %% of a core %6.1f wake-ups a second %6.1f MiB, %5.1f MiB of them its own", name, u.cpu, u.wakeups, u.memory, u.own)
	}
	return used
}

// idleCluster starts everything that Herald runs on a cluster, with steering. All nodes serve the addresses of twelve Services.
func idleCluster(t *testing.T) programs {
	t.Helper()
	s := newScene(t, setting{steering: true})
	for _, n := range nodes {
		s.nft(n, "table ip kube-proxy {}")
	}
	s.start(nodes...)
	program, err := controllerProgram()
	if err != nil {
		t.Fatal(err)
	}
	var controllers []*process
	for _, n := range nodes[:2] {
		controllers = append(controllers, s.run(n, "controller", program, "--kubeconfig="+filepath.Join(s.dir, "kubeconfig"), "--namespace=herald-system", "--metrics-bind=127.0.0.1:7480"))
	}
	s.waitForRing()
	s.services(12)
	s.findOwners()
	return programs{"speaker": slices.Collect(maps.Values(s.speakers)), "steering": slices.Collect(maps.Values(s.agents)), "controller": controllers}
}

// idleControlPlane starts the programs for one address of three API servers. The servers are simulated.
func idleControlPlane(t *testing.T) programs {
	t.Helper()
	p := newPlane(t)
	p.members = nodes
	for _, n := range nodes {
		pair, err := p.ca.Server(n, []string{n}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert}}}
		go server.ServeTLS(p.listen(n, "127.0.0.1:6443"), "", "")
		t.Cleanup(func() { server.Close() })
		p.startSpeaker(n)
	}
	all := programs{}
	for _, n := range nodes {
		p.ready(n)
		all["control plane"] = append(all["control plane"], &process{Process: p.running[n+"/"+speakerProgram].Process})
	}
	return all
}
