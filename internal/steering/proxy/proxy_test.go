package proxy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
)

func TestMain(m *testing.M) {
	if os.Getuid() == 0 {
		parts.InstallForTests(parts.NFT, parts.IPTables)
	}
	os.Exit(m.Run())
}

func TestKubeProxyIsFoundInEachMode(t *testing.T) {
	nettest.NeedNamespaces(t)
	for name, c := range map[string]struct {
		rules string
		want  error
	}{
		"nothing":                      {"true", errNoProxy},
		"nftables":                     {"nft add table ip kube-proxy", nil},
		"iptables":                     {"iptables-nft -t nat -N KUBE-SERVICES", nil},
		"iptables, of another program": {"iptables-nft -t nat -N DOCKER", errNoProxy},
		"iptables-legacy":              {"iptables-legacy -t nat -N KUBE-SERVICES", nil},
		"iptables-legacy, IPv6":        {"ip6tables-legacy -t nat -N KUBE-SERVICES", nil},
		"iptables-legacy, Cilium's":    {"iptables-legacy -t nat -N CILIUM_POST_nat", errNoProxy},
	} {
		t.Run(name, func(t *testing.T) {
			hosts, err := lab.NewHosts(t.Context(), lab.Options{Nodes: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer hosts.Close()
			err = hosts.InNet("n1", func() error {
				if out, err := exec.Command("sh", "-ec", c.rules).CombinedOutput(); err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				return Find()
			})
			if err != nil && strings.Contains(err.Error(), "do you need to insmod?") {
				t.Skip("this kernel has no tables of iptables-legacy: ", err)
			}
			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestFlushed(t *testing.T) {
	there, now := false, time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	p := Rules{Look: func() error {
		if there {
			return nil
		}
		return errNoProxy
	}}
	for _, step := range []struct {
		name    string
		after   time.Duration
		there   bool
		flushed bool
	}{
		{"another program forwards", 0, false, false},
		{"kube-proxy has been installed", time.Minute, true, false},
		{"a firewall is loaded anew", time.Minute, false, true},
		{"kube-proxy has written its rules again", 30 * time.Minute, true, false},
		{"the rules are removed", time.Minute, false, true},
		{"kube-proxy would have written them by now", 2 * time.Hour, false, false},
	} {
		there, now = step.there, now.Add(step.after)
		if got := p.Flushed(now); got != step.flushed {
			t.Errorf("%s: flushed is %t", step.name, got)
		}
	}
}

func TestCheckAndFlushedLookOnce(t *testing.T) {
	looks, now := 0, time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	p := Rules{Look: func() error { looks++; return errNoProxy }}
	if err := p.Check(now); !errors.Is(err, errNoProxy) {
		t.Errorf("without kube-proxy's rules, Check returns %v", err)
	}
	if p.Flushed(now); looks != 1 {
		t.Errorf("Check and Flushed looked %d times at the same time, want once", looks)
	}
}
