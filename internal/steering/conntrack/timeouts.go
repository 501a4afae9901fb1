package conntrack

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"heraldlb.io/herald/internal/steering"
)

// timeoutNames are those of the sysctls for TCP connections that have had an answer.
var timeoutNames = []string{
	"syn_recv", "established", "unacknowledged", "max_retrans", "fin_wait", "close_wait", "last_ack", "time_wait", "close",
}

// Timeouts returns the times for which a packet can renew the entry of a TCP connection, sorted and each once. It returns nothing
// if one of them is unknown, as before the kernel has loaded connection tracking.
func Timeouts() (out []time.Duration) {
	for _, name := range timeoutNames {
		timeout, err := readTimeout("tcp_timeout_" + name)
		if err != nil {
			return nil
		}
		out = append(out, timeout)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// FlowTimeouts returns the timeouts of UDP. The kernel's defaults replace those that are unknown.
func FlowTimeouts() steering.FlowTimeouts {
	young, _ := readTimeout("udp_timeout")
	stream, _ := readTimeout("udp_timeout_stream")
	return steering.FlowTimeouts{Young: cmp.Or(young, 30*time.Second), Stream: cmp.Or(stream, 2*time.Minute)}
}

func readTimeout(name string) (time.Duration, error) {
	text, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_" + name)
	if err != nil {
		return 0, err
	}
	seconds, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return time.Duration(seconds) * time.Second, err
}
