// Package server runs a real DHCP server on the router of a lab: dnsmasq, which also answers DNS requests, or Kea.
package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

// Domain is the DNS domain that the servers name.
const Domain = "lan"

// Config is the configuration of a server. The zero value is dnsmasq as OpenWrt runs it.
type Config struct {
	Kea bool
	// Hesitant makes dnsmasq ignore renewals of leases that it does not know, as Kea always does.
	Hesitant bool
	// Host runs the server. The default is the router.
	Host string
	// From is the first address of the range; the default is First. Size is its length; the default is 50.
	From netip.Addr
	Size int
	// Lease is how long leases last; the default is an hour. dnsmasq has none below two minutes. Those of the nodes
	// last an hour in any case.
	Lease time.Duration
	// Renewal is after which time clients are to renew a lease; the default is half of it.
	Renewal time.Duration
	// Reserved are addresses by MAC address.
	Reserved map[string]netip.Addr
}

// First is the first address of the range. The pools of the samples and the pages do not contain the range.
var First = netip.MustParseAddr("192.0.2.30")

// Server is a server that can be stopped and started again.
type Server struct {
	Config
	lab *lab.Lab
	dir string
	cmd *exec.Cmd // nil while it is stopped
}

// New returns a server that does not run yet. It keeps its files in dir.
func New(l *lab.Lab, dir string, c Config) *Server { return &Server{Config: c, lab: l, dir: dir} }

func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

// Start starts or restarts the server with its current Config, and waits until it is ready.
func (s *Server) Start(ctx context.Context) error {
	s.Stop()
	cache := parts.Cache{Progress: func(text string) { fmt.Fprintln(os.Stderr, text) }}
	fetch, config, args, ready := cache.Dnsmasq, s.dnsmasqConfig(), []string{"-d", "-C", s.path("conf")}, "IP range"
	if s.Kea {
		fetch, config, args, ready = cache.Kea, s.keaConfig(), []string{"-c", s.path("conf")}, "DHCP4_STARTED"
	}
	program, err := fetch(ctx)
	if err != nil {
		return err
	}
	if err := os.WriteFile(s.path("conf"), []byte(config), 0o644); err != nil {
		return err
	}
	before := len(s.Log())
	log, err := os.OpenFile(s.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	host := cmp.Or(s.Host, lab.Router)
	cmd := s.lab.Command(context.WithoutCancel(ctx), host, program.Program, args...) // it also ends with the lab
	cmd.Env = append(cmd.Env, "LD_LIBRARY_PATH="+program.LibraryPath,
		"KEA_PIDFILE_DIR="+s.dir, "KEA_LOCKFILE_DIR="+s.dir, "KEA_DHCP_DATA_DIR="+s.dir)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cmd = cmd
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return wait.Until(ctx, func() error {
		if lines := s.Log()[before:]; !strings.Contains(lines, ready) {
			return fmt.Errorf("the DHCP server has not started: %s", lines)
		}
		return nil
	})
}

// Stop stops the server if it runs.
func (s *Server) Stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(syscall.SIGTERM) // it may have ended with the lab
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}

// Forget stops the server, and deletes its leases.
func (s *Server) Forget() error {
	s.Stop()
	if err := os.Remove(s.path("leases")); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Log returns what the server has logged so far.
func (s *Server) Log() string {
	text, _ := os.ReadFile(s.path("log")) // the file does not exist before the first start
	return string(text)
}

// Resolve asks dnsmasq for the address of a name, as the lab's client.
func (s *Server) Resolve(ctx context.Context, name string) (netip.Addr, error) {
	dns := netip.AddrPortFrom(s.lab.Host(lab.Router).IPv4, 53).String()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return s.lab.Dialer(lab.Client)(ctx, network, dns)
	}}
	all, err := resolver.LookupNetIP(ctx, "ip4", name+".")
	if err != nil {
		return netip.Addr{}, err
	}
	return all[0].Unmap(), nil
}
