package bfd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

// daemon is another implementation of BFD, at the router's end of the link. It has a session with each of the node's
// addresses, and one over several hops with node4.
type daemon interface {
	// start starts it with this interval in both directions, and the tests' multiplier.
	start(interval time.Duration)
	// pace changes the interval of the running daemon.
	pace(interval time.Duration)
	// shutdown disables the session with node4, and returns the state that the node then reports.
	shutdown() State
	// sees returns the daemon's view of the session with node4 over one hop: its state in lower case, and details with
	// its interval. They contain the word expired after the node's packets have stopped.
	sees() (state, details string)
	kill()
}

func TestRouters(t *testing.T) {
	for name, make := range map[string]func(*router) daemon{"FRR": newFRR, "BIRD": newBIRD} {
		t.Run(name, func(t *testing.T) {
			r := newRouter(t)
			d := make(r)
			d.start(quick)
			here := watch(t)
			wanted := func(interval time.Duration) []Session {
				return []Session{
					{Peer: router4, Profile: every(interval)},
					{Peer: router6, Local: node6, Profile: every(interval)},
					{Peer: routerLL, Local: nodeLL, Profile: every(interval)},
				}
			}
			here.Set(wanted(quick))
			here.reported(Up, Up, Up)
			agreed := func(interval time.Duration) {
				t.Helper()
				for _, session := range wanted(interval) {
					here.agrees(t, d, session.Peer, interval)
				}
			}
			agreed(quick)

			t.Log("the node's interval becomes slower: the router answers the poll")
			here.Set(wanted(150 * time.Millisecond))
			agreed(150 * time.Millisecond)
			wait.For(t, "the router uses the node's interval", func() bool {
				_, details := d.sees()
				return strings.Contains(details, "150")
			})
			t.Log("the router's interval becomes slower: the node answers the poll")
			d.pace(200 * time.Millisecond)
			agreed(200 * time.Millisecond)
			d.pace(quick)
			here.Set(wanted(quick))
			agreed(quick)
			here.reported()

			t.Log("the operator disables a session")
			if c := here.reported(d.shutdown())[0]; c.Peer != router4 {
				t.Errorf("the session with %v ends, want %v", c.Peer, router4)
			}

			t.Log("the router dies")
			killed := time.Now()
			d.kill()
			for _, c := range here.reported(Down, Down) {
				c.failed(t, killed)
			}

			t.Log("the router returns, and the node ends the sessions")
			d.start(quick)
			here.reported(Up, Up, Up)
			check(t, here.Close())
			wait.For(t, "the router reports the end of the session", func() bool {
				state, details := d.sees()
				return state == "down" && !strings.Contains(details, "expired")
			})
		})
	}
}

func TestRoutersOverSeveralHops(t *testing.T) {
	for name, make := range map[string]func(*router) daemon{"FRR": newFRR, "BIRD": newBIRD} {
		t.Run(name, func(t *testing.T) {
			r := newRouter(t)
			d := make(r)
			d.start(quick)
			here := watch(t)
			profile := every(quick)
			profile.MinimumTTL = 64 // the TTL of BIRD's packets; that of FRR's is 255
			here.Set([]Session{{Peer: router4, Local: node4, Multihop: true, Profile: profile}})
			here.reported(Up)
			here.agrees(t, d, router4, quick)
			killed := time.Now()
			d.kill()
			here.reported(Down)[0].failed(t, killed)
		})
	}
}

// process is a daemon's processes in the router's namespace.
type process struct {
	r       *router
	dir     string
	running []*exec.Cmd
}

// cache returns the cache of the unpacked daemons.
func cache(t testing.TB) parts.Cache {
	t.Helper()
	dir, err := parts.CacheDir()
	check(t, err)
	return parts.Cache{Dir: dir, Progress: func(s string) { t.Log(s) }}
}

func (p *process) run(command []string) {
	p.r.T.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	p.r.In(cmd.Start)
	p.running = append(p.running, cmd)
}

func (p *process) kill() {
	for _, cmd := range p.running {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	}
	p.running = nil
}

func (p *process) write(name, content string) {
	p.r.T.Helper()
	check(p.r.T, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o644))
}

// frr is FRRouting: zebra, because bfdd learns of interfaces from it, and bfdd.
type frr struct {
	process
	program parts.FRR
}

func newFRR(r *router) daemon {
	f := &frr{process: process{r: r, dir: r.T.TempDir()}}
	var err error
	f.program, err = cache(r.T).FRR(context.Background())
	check(r.T, err)
	r.T.Cleanup(f.kill)
	return f
}

func (f *frr) start(interval time.Duration) {
	pace := fmt.Sprintf("  detect-multiplier %[2]d\n  receive-interval %[1]d\n  transmit-interval %[1]d\n", interval.Milliseconds(), multiplier)
	f.write("zebra.conf", "")
	f.write("bfdd.conf", "bfd\n"+
		" peer 192.0.2.1\n"+pace+" !\n"+
		" peer 192.0.2.1 multihop local-address 192.0.2.2\n"+pace+" !\n"+
		" peer 2001:db8::1 local-address 2001:db8::2\n"+pace+" !\n"+
		" peer fe80::1 local-address fe80::2 interface rt\n"+pace+" !\n")
	for _, daemon := range []string{"zebra", "bfdd"} {
		f.run(f.program.Command(f.dir, daemon))
		wait.For(f.r.T, daemon+" answers", func() bool {
			_, err := parts.AskFRR(f.dir, daemon, "show version")
			return err == nil
		})
	}
}

// ask runs commands in bfdd and returns what the last one shows.
func (f *frr) ask(commands ...string) string {
	f.r.T.Helper()
	answer, err := parts.AskFRR(f.dir, "bfdd", commands...)
	check(f.r.T, err)
	return answer
}

var frrPeers = []string{
	"peer 192.0.2.1", "peer 2001:db8::1 local-address 2001:db8::2", "peer fe80::1 local-address fe80::2 interface rt",
}

func (f *frr) pace(interval time.Duration) {
	for _, peer := range frrPeers {
		f.ask("configure terminal", "bfd", peer,
			fmt.Sprintf("receive-interval %d", interval.Milliseconds()), fmt.Sprintf("transmit-interval %d", interval.Milliseconds()))
	}
}

func (f *frr) shutdown() State {
	f.ask("configure terminal", "bfd", frrPeers[0], "shutdown")
	return AdminDown
}

func (f *frr) sees() (state, details string) {
	var peers []struct {
		Multihop   bool
		Peer       netip.Addr
		Status     string
		Diagnostic string `json:"remote-diagnostic"`
		Own        string `json:"diagnostic"`
		Interval   int    `json:"remote-receive-interval"`
	}
	check(f.r.T, json.Unmarshal([]byte(f.ask("show bfd peers json")), &peers))
	for _, p := range peers {
		if p.Peer == node4 && !p.Multihop {
			return p.Status, fmt.Sprint(p.Own, ", ", p.Diagnostic, ", ", p.Interval)
		}
	}
	return "", ""
}

// bird is BIRD 2.
type bird struct {
	process
	program parts.Unpacked
	off     bool
}

func newBIRD(r *router) daemon {
	b := &bird{process: process{r: r, dir: r.T.TempDir()}}
	var err error
	b.program, err = cache(r.T).Router(context.Background())
	check(r.T, err)
	r.T.Cleanup(b.kill)
	return b
}

func (b *bird) configure(interval time.Duration) {
	pace := fmt.Sprintf("{ interval %d ms; multiplier %d; };", interval.Milliseconds(), multiplier)
	neighbor4 := `neighbor 192.0.2.1 dev "rt" local 192.0.2.2;`
	if b.off {
		neighbor4 = ""
	}
	b.write("bird.conf", `router id 192.0.2.2;
protocol device {}
protocol bfd {
  interface "rt" `+pace+`
  multihop `+pace+`
  `+neighbor4+`
  neighbor 192.0.2.1 local 192.0.2.2 multihop yes;
  neighbor 2001:db8::1 dev "rt" local 2001:db8::2;
  neighbor fe80::1 dev "rt" local fe80::2;
}
`)
}

func (b *bird) start(interval time.Duration) {
	b.off = false
	b.configure(interval)
	b.run(b.program.Command(b.dir, "-f", "-c", "bird.conf", "-s", "bird.ctl", "-P", "bird.pid"))
}

// pace waits for BIRD's answer, because BIRD ignores a SIGHUP while it still handles the previous one.
func (b *bird) pace(interval time.Duration) {
	b.configure(interval)
	b.ask("configure")
}

// shutdown looks like a failure, because BIRD 2 sends nothing when a session is removed.
func (b *bird) shutdown() State {
	b.off = true
	b.pace(quick)
	return Down
}

// ask sends a command to BIRD's control socket, and returns the answer.
func (b *bird) ask(command string) string {
	b.r.T.Helper()
	answer, err := parts.AskBIRD(filepath.Join(b.dir, "bird.ctl"), command)
	check(b.r.T, err)
	return answer
}

func (b *bird) sees() (state, details string) {
	for line := range strings.SplitSeq(b.ask("show bfd sessions"), "\n") {
		// IP address, interface, state, since, interval, timeout
		if f := strings.Fields(strings.TrimPrefix(line, "1020-")); len(f) == 6 && f[0] == "192.0.2.1" && f[1] == "rt" {
			details = line
			if f[5] == "0.000" { // the detection time is over
				details += " expired"
			}
			return strings.ToLower(f[2]), details
		}
	}
	return "", ""
}
