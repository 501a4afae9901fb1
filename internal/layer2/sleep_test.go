package layer2

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/e2etest/wait"
)

// speakerEnv makes this test's binary a process that announces these addresses until its standard input ends.
const speakerEnv = "HERALD_TEST_SPEAKER"

func speakerMain(addrs []string) {
	a := New(Config{}, log.NewNopLogger(), prometheus.NewRegistry())
	a.SetPeers(macs(ourMAC, theirs(ourMAC)))
	a.Set(onSubnet(addrs...))
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	a.Run(ctx)
}

// startSpeaker announces addresses from another process, until the test ends. It runs in the network namespace of the
// thread that it is called on.
func startSpeaker(t *testing.T, addrs ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), speakerEnv+"="+strings.Join(addrs, " "))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGCONT) // it may have ended
		in.Close()
		check(t, cmd.Wait())
	})
	return cmd
}

func TestSpeakersFindEachOther(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(macs(theirs(ourMAC)))
	n.In(func() error {
		startSpeaker(t, "192.0.2.100")
		return nil
	})
	wait.For(t, "this speaker knows the other one by its own address", func() bool {
		ports := *a.watched.Load()
		ports[0].mu.Lock()
		defer ports[0].mu.Unlock()
		known := ports[0].neighbors.known
		return len(known) == 1 && known[0].addr == netip.MustParseAddr("192.0.2.2") && known[0].kind == nodeHost
	})
}

func TestPausedSpeakerAnswersNoOldRequests(t *testing.T) {
	n := dual(t)
	speaker := startSpeaker(t, "192.0.2.100", "192.0.2.200")
	for _, addr := range []string{"192.0.2.100", "192.0.2.200"} {
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Fatalf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
	check(t, speaker.Process.Signal(syscall.SIGSTOP))
	wait.For(t, "it is stopped", func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", speaker.Process.Pid))
		check(t, err)
		return strings.Contains(string(stat), ") T ")
	})
	w := n.tap("lan0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast) // waits in its socket
	time.Sleep(2 * maxPause)
	n.addAddress("lan0", "192.0.2.100/24") // a peer has taken one of them
	check(t, speaker.Process.Signal(syscall.SIGCONT))
	for _, f := range w.until("the other one is in use again", func(f []byte) bool { return gratuitous(f, "192.0.2.200") }) {
		if _, ok := isARP(f, arp.OperationReply, "192.0.2.100"); ok || gratuitous(f, "192.0.2.100") {
			t.Errorf("it claims the address that a peer has taken over: %x", f)
		}
	}
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("it answered %d times", got)
	}
}

// A refresh that became due during the pause must not be sent before the probes are finished.
func TestPausedPortProbesBeforeItAnnounces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.9")
		p := deafPort(own.String(), other.String())
		p.queue.add(own, time.Now())
		time.Sleep(2 * maxPause)
		now := time.Now()
		p.recordRun(now)
		for {
			s, wait := p.queue.next(now)
			if wait > 0 {
				break
			}
			if s.n >= 0 {
				t.Errorf("step %+v", s)
			}
		}
		if _, ok := p.handle(message{from: hw(strange), requested: own}); ok {
			t.Error("it answers before the probes are finished")
		}
		time.Sleep(probeInterval)
		if s, _ := p.queue.next(time.Now()); !s.unclaimed || s.addr != own {
			t.Errorf("step %+v, want the address in use after one probe", s)
		}
	})
}
