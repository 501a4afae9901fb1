package server

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"heraldlb.io/herald/e2etest/lab"
)

// This file contains the formats of the servers' files.

// NodeLease is how long the leases of nodes last, if they ask for it.
const NodeLease = time.Hour

func (c Config) first() netip.Addr { return cmp.Or(c.From, First) }

func (c Config) last() netip.Addr {
	last := c.first()
	for range cmp.Or(c.Size, 50) - 1 {
		last = last.Next()
	}
	return last
}

// seconds returns the lease time and the renewal time.
func (c Config) seconds() (lease, renewal int) {
	lease = int(cmp.Or(c.Lease, time.Hour).Seconds())
	return lease, cmp.Or(int(c.Renewal.Seconds()), lease/2)
}

func (s *Server) dnsmasqConfig() string {
	lease, renewal := s.seconds()
	lines := []string{
		"interface=eth0", "bind-interfaces", "no-resolv", "no-hosts", "domain=" + Domain, "local=/" + Domain + "/",
		"dhcp-leasefile=" + s.path("leases"),
		fmt.Sprintf("dhcp-range=%v,%v,%d", s.first(), s.last(), lease),
		fmt.Sprintf("dhcp-option=option:T1,%d", renewal),
	}
	if !s.Hesitant {
		lines = append(lines, "dhcp-authoritative")
	}
	for mac, addr := range s.Reserved {
		lines = append(lines, fmt.Sprintf("dhcp-host=%s,%v", mac, addr))
	}
	for _, node := range s.lab.Nodes() {
		h := s.lab.Host(node)
		lines = append(lines, fmt.Sprintf("dhcp-host=%v,%v,%.0f", h.MAC, h.IPv4, NodeLease.Seconds()))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (s *Server) keaConfig() string {
	const reservation = `{"hw-address": "%v", "ip-address": "%v"}`
	var reserved []string
	for mac, addr := range s.Reserved {
		reserved = append(reserved, fmt.Sprintf(reservation, mac, addr))
	}
	for _, node := range s.lab.Nodes() {
		reserved = append(reserved, fmt.Sprintf(reservation, s.lab.Host(node).MAC, s.lab.Host(node).IPv4))
	}
	lease, renewal := s.seconds()
	return fmt.Sprintf(`{"Dhcp4": {
	"interfaces-config": {"interfaces": ["eth0"]},
	"valid-lifetime": %d, "max-valid-lifetime": %.0f, "renew-timer": %d,
	"lease-database": {"type": "memfile", "name": %q, "lfc-interval": 0},
	"subnet4": [{"id": 1, "subnet": "%v", "pools": [{"pool": "%v-%v"}], "reservations": [%s],
		"option-data": [{"name": "domain-name", "data": %q}, {"name": "routers", "data": "%v"}]}]
}}`, lease, NodeLease.Seconds(), renewal, s.path("leases"), netip.PrefixFrom(s.first(), 24).Masked(), s.first(), s.last(),
		strings.Join(reserved, ", "), Domain, s.lab.Host(lab.Router).IPv4)
}

// Lease is a lease as the server has stored it.
type Lease struct {
	Addr     netip.Addr
	Hostname string
	Expires  time.Time
}

// Leases returns the leases that have not expired, by MAC address.
func (s *Server) Leases() map[string]Lease {
	text, _ := os.ReadFile(s.path("leases")) // there is no file before the first lease
	all := map[string]Lease{}
	for line := range strings.Lines(string(text)) { // Kea appends a line for each change
		var expires, mac, address, hostname string
		if f := strings.Split(line, ","); s.Kea && len(f) > 8 {
			address, mac, expires, hostname = f[0], f[1], f[4], f[8]
		} else if f := strings.Fields(line); !s.Kea && len(f) > 3 {
			expires, mac, address, hostname = f[0], f[1], f[2], f[3]
		}
		addr, err := netip.ParseAddr(address)
		if err != nil {
			continue // Kea's first line
		}
		seconds, _ := strconv.ParseInt(expires, 10, 64) // then it has expired
		if l := (Lease{addr, hostname, time.Unix(seconds, 0)}); l.Expires.After(time.Now()) {
			all[mac] = l
		} else if all[mac].Addr == addr {
			delete(all, mac)
		}
	}
	return all
}
