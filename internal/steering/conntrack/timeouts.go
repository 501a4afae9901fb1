package conntrack

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// timeoutNames are those of the sysctls for TCP connections that have had an answer.
var timeoutNames = []string{
	"syn_recv", "established", "unacknowledged", "max_retrans", "fin_wait", "close_wait", "last_ack", "time_wait", "close",
}

// Timeouts returns the times for which a packet can renew the entry of a TCP connection, sorted and each once. It returns nothing
// if one of them is unknown, as before the kernel has loaded connection tracking.
func Timeouts() (out []time.Duration) {
	for _, name := range timeoutNames {
		text, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_" + name)
		if err != nil {
			return nil
		}
		seconds, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return nil
		}
		out = append(out, time.Duration(seconds)*time.Second)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
