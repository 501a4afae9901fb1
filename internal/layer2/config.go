package layer2

import (
	"time"

	"heraldlb.io/herald/internal/idle"
)

// Defaults of Config.
const (
	// DefaultPacketsPerSecond is the maximum rate of announcements and probes on one interface. Switches drop parts of
	// larger bursts of ARP, and neighbors then keep wrong entries for the affected addresses.
	DefaultPacketsPerSecond = 500

	// DefaultRefresh is the time between two announcements of an address if nothing changes. It keeps the address in
	// the tables of switches that see no other frames of it: they would flood its traffic otherwise. Their entries
	// expire after 300 s, or after 120 s in some configurations.
	DefaultRefresh = 60 * time.Second
)

// Config configures an Announcer. The zero Config is the default.
type Config struct {
	PacketsPerSecond int           // per interface; 0 means DefaultPacketsPerSecond
	Refresh          time.Duration // 0 means DefaultRefresh

	// NoProbes disables the check whether another host uses an address. It is for links on which a device answers for
	// every address, such as a router with proxy ARP.
	NoProbes bool

	// These are nil outside of simulations.
	System System
	Gate   idle.Gate
}

func (c Config) withDefaults() Config {
	if c.PacketsPerSecond <= 0 {
		c.PacketsPerSecond = DefaultPacketsPerSecond
	}
	if c.Refresh <= 0 {
		c.Refresh = DefaultRefresh
	}
	if c.System == nil {
		c.System = linux{}
	}
	return c
}
