package nettest

import (
	"errors"
	"os"
	"testing"
)

func TestMain(m *testing.M) { Main(m, nil) }

func TestResetSysctlsIgnoresTheMachinesSettings(t *testing.T) {
	h := NewHost(t)
	settings := []string{"/proc/sys/net/ipv4/conf/all/rp_filter", "/proc/sys/net/ipv4/conf/default/arp_ignore", "/proc/sys/net/ipv6/conf/default/disable_ipv6"}
	h.In(func() (err error) {
		for _, s := range settings {
			err = errors.Join(err, os.WriteFile(s, []byte("1"), 0))
		}
		return errors.Join(err, resetSysctls())
	})
	h.In(func() error {
		for _, s := range settings {
			if got, err := os.ReadFile(s); string(got) != "0\n" {
				t.Errorf("%s is %q, %v", s, got, err)
			}
		}
		return nil
	})
}

func TestParallelTestsDoNotUseTheNodeAtTheSameTime(t *testing.T) {
	for range 10 {
		t.Run("same link", func(t *testing.T) {
			t.Parallel()
			h := NewHost(t)
			h.Connect(Wire{Name: "lan0", Here: []string{"192.0.2.11/24"}, There: []string{"192.0.2.1/24"}})
			h.Reaches("192.0.2.11")
		})
	}
}
