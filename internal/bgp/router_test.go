package bgp

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

func cache(t testing.TB) parts.Cache {
	t.Helper()
	dir, err := parts.CacheDir()
	check(t, err)
	return parts.Cache{Dir: dir, Progress: func(s string) { t.Log(s) }}
}

// routerProcess is a running BIRD or FRR.
type routerProcess interface {
	// route returns the router's information about a prefix, or an empty string.
	route(prefix string) string
	// holds reports whether the router has received this many routes from a neighbor.
	holds(routes int) bool
}

// bird is BIRD on a host.
type bird struct {
	t    testing.TB
	ctl  string
	stop func()
}

// newBIRD starts BIRD with additional protocols. It exchanges no routes with the kernel.
func newBIRD(h *host, protocols string) *bird {
	h.T.Helper()
	program, err := cache(h.T).Router(h.T.Context())
	check(h.T, err)
	dir := h.T.TempDir()
	b := &bird{t: h.T, ctl: filepath.Join(dir, "ctl")}
	conf := "log stderr all;\nrouter id 192.0.2.1;\nprotocol device { scan time 1; }\nprotocol direct { ipv4; ipv6; }\n" + protocols
	check(h.T, os.WriteFile(filepath.Join(dir, "conf"), []byte(conf), 0o600))
	b.stop = h.run(program.Command(dir, "-f", "-c", "conf", "-s", "ctl", "-P", "pid"))
	wait.For(h.T, "BIRD answers", func() bool { return b.ask("show status") != "" })
	return b
}

// ask returns the answer to a command, or an empty string.
func (b *bird) ask(command string) string {
	answer, _ := parts.AskBIRD(b.ctl, command)
	return answer
}

// route returns BIRD's information about a prefix, or an empty string.
func (b *bird) route(prefix string) string {
	out := b.ask("show route " + prefix + " all")
	if !strings.Contains(out, prefix) || strings.Contains(out, "Network not found") {
		return ""
	}
	return out
}

func (b *bird) holds(routes int) bool {
	said := ""
	wait.For(b.t, "BIRD answers", func() bool { said = b.ask("show protocols all"); return said != "" })
	return strings.Contains(said, fmt.Sprintf(" %d imported", routes))
}

// frr is FRR on a host: bgpd and the other daemons that it needs.
type frr struct {
	t    testing.TB
	dir  string
	stop func()
}

// newFRR starts bgpd, which adds no routes to the kernel. If the configuration contains BFD, it also starts zebra and
// bfdd.
func newFRR(h *host, conf string) *frr { return startFRR(h, conf, strings.Contains(conf, "\nbfd\n")) }

// newFRRWithKernel starts FRR with zebra, which sends Router Advertisements and adds routes to the kernel.
func newFRRWithKernel(h *host, conf string) *frr { return startFRR(h, conf, true) }

func startFRR(h *host, conf string, kernel bool) *frr {
	h.T.Helper()
	program, err := cache(h.T).FRR(h.T.Context())
	check(h.T, err)
	f := &frr{t: h.T, dir: h.T.TempDir()}
	var stops []func()
	f.stop = func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	}
	daemon := func(name, conf string, args ...string) {
		check(h.T, os.WriteFile(filepath.Join(f.dir, name+".conf"), []byte(conf+"\n"), 0o600))
		stops = append(stops, h.run(program.Command(f.dir, name, args...)))
		wait.For(h.T, name+" answers", func() bool { return f.askOf(name, "show version") != "" })
	}
	bgp, bfd, hasBFD := strings.Cut(conf, "\nbfd\n")
	var zebra []string
	if kernel {
		daemon("zebra", "")
	} else {
		zebra = []string{"-Z"}
	}
	if hasBFD {
		daemon("bfdd", "bfd\n"+bfd)
	}
	daemon("bgpd", "hostname frr\nlog stdout\n"+bgp, zebra...)
	return f
}

// ask runs commands in bgpd and returns the output of the last one.
func (f *frr) ask(commands ...string) string { return f.askOf("bgpd", commands...) }

func (f *frr) askOf(daemon string, commands ...string) string {
	answer, _ := parts.AskFRR(f.dir, daemon, commands...)
	return answer
}

// filters reports whether FRR filters what it sends to its neighbors.
func (f *frr) filters() bool {
	return strings.Contains(f.ask("show bgp neighbors"), "Outgoing update prefix filter list")
}

// route returns FRR's information about a prefix, or an empty string.
func (f *frr) route(prefix string) string {
	family := "ipv4"
	if strings.Contains(prefix, ":") {
		family = "ipv6"
	}
	out := f.ask("show bgp " + family + " unicast " + prefix)
	if !strings.Contains(out, "Paths:") {
		return ""
	}
	return out
}

func (f *frr) holds(routes int) bool {
	said := ""
	wait.For(f.t, "FRR answers", func() bool { said = f.ask("show bgp neighbors"); return said != "" })
	return strings.Contains(said, fmt.Sprintf(" %d accepted prefixes", routes))
}
