package bench

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

// The addresses of other programs. They are in no pool of Herald's.
var (
	keepalivedAddress = netip.MustParseAddr("192.0.2.199")
	frrAddress        = netip.MustParseAddr("203.0.113.200")
)

// programs is the user's cache of other programs.
var programs = parts.Cache{Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }}

// keepalived returns keepalived with VRRPv3 and an advertisement every so many seconds. With nopreempt, the address stays where it
// is when a node returns, as with Herald.
func keepalived(seconds string) subject {
	return subject{name: "keepalived-" + seconds + "s", address: keepalivedAddress, run: func(b *testing.B, c *cluster, node string) {
		b.Helper()
		program, err := programs.Keepalived(b.Context())
		check(b, err)
		dir := b.TempDir()
		check(b, os.WriteFile(filepath.Join(dir, "conf"), fmt.Appendf(nil, `global_defs {
  router_id %s
}
vrrp_instance bench {
  state BACKUP
  nopreempt
  interface eth0
  virtual_router_id 51
  version 3
  priority %d
  advert_int %s
  virtual_ipaddress {
    %s/32 dev eth0
  }
}
`, node, 100+c.Host(node).IPv4.As4()[3], seconds, keepalivedAddress), 0o600))
		c.run(b, node, program.Command(dir, "--dont-fork", "--log-console", "--vrrp", "--use-file=conf", "--pid=pid", "--vrrp_pid=vrrp.pid"))
	}}
}

// frr returns FRR with a setting of its neighbor, the router.
func frr(name string, port int, neighbor string) subject {
	return subject{name: name, address: frrAddress, run: func(b *testing.B, c *cluster, node string) {
		b.Helper()
		program, err := programs.FRR(b.Context())
		check(b, err)
		dir := b.TempDir()
		for _, daemon := range []struct{ name, config string }{
			{"zebra", ""},
			{"bfdd", "bfd\n profile bench\n  detect-multiplier 3\n  receive-interval 50\n  transmit-interval 50\n"},
			{"bgpd", fmt.Sprintf(`router bgp 64512
 bgp router-id %s
 bgp graceful-restart-disable
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor %[2]s remote-as 64513
 neighbor %[2]s port %d
 neighbor %[2]s timers connect 2
 neighbor %[2]s %[4]s
 address-family ipv4 unicast
  network %s/32
 exit-address-family
`, c.Host(node).IPv4, c.Host(lab.Router).IPv4, port, neighbor, frrAddress)},
		} {
			if daemon.name == "bfdd" { // Herald uses BFD's port until its sessions have ended
				wait.Within(b, patience, func(ctx context.Context) error {
					out, err := c.Command(ctx, node, "ss", "-Huln", "sport = :3784").Output()
					if err == nil && len(out) > 0 {
						err = fmt.Errorf("BFD's port is in use on %s: %s", node, out)
					}
					return err
				})
			}
			check(b, os.WriteFile(filepath.Join(dir, daemon.name+".conf"), []byte(daemon.config), 0o600))
			command := program.Command(dir, daemon.name)
			if daemon.name == "bgpd" {
				command = append(command, "-p", "0") // it listens on no port
			}
			c.run(b, node, command)
			wait.Within(b, patience, func(context.Context) error {
				_, err := parts.AskFRR(dir, daemon.name, "show version")
				return err
			})
		}
	}}
}

// run starts a program on a node. It ends with the node, or with the benchmark.
func (c *cluster) run(b *testing.B, node string, command []string) {
	b.Helper()
	cmd := c.Command(b.Context(), node, command[0], command[1:]...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it removes its address
	cmd.WaitDelay = 10 * time.Second
	check(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Wait() // it was stopped
		if b.Failed() {
			b.Logf("%s: %s", strings.Join(command, " "), &out)
		}
	})
}
