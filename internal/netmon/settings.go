package netmon

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Sysctls is the directory of the interfaces' settings.
const Sysctls = "/proc/sys/net/ipv4/conf"

// Setting returns the effective value of a setting: the maximum of "all" and the interface's own, or 0 by default.
func Setting(conf, ifname, name string) int {
	value := 0
	for _, of := range []string{"all", ifname} {
		b, err := os.ReadFile(filepath.Join(conf, of, name))
		if err != nil {
			continue
		}
		if n, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
			value = max(value, n)
		}
	}
	return value
}

// FiltersStrictly reports whether an interface drops IPv4 packets whose answers would leave through another one.
func FiltersStrictly(ifname string) bool {
	const strict = 1 // 2 is loose, and 0 disables the filter
	return Setting(Sysctls, ifname, "rp_filter") == strict
}
