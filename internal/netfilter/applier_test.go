package netfilter

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/ruleset"
)

func TestMain(m *testing.M) { nettest.Main(m, nil) }

func tableWith(rules ...ruleset.Rule) ruleset.Table {
	return ruleset.Table{Family: ruleset.IPv4, Name: "test", Chains: []ruleset.Chain{{Name: "rules", Rules: rules}}}
}

func TestRefusedRuleIsNamedAndChangesNothing(t *testing.T) {
	nettest.NewHost(t).In(func() error {
		var a Applier
		good := tableWith(ruleset.NewRule(ruleset.Accept))
		if err := a.Apply(good); err != nil {
			return err
		}
		err := a.Apply(tableWith(ruleset.NewRule(ruleset.Jump("first")), ruleset.NewRule(ruleset.Jump("second"))))
		if !errors.Is(err, unix.ENOENT) || !strings.Contains(err.Error(), "'jump first'") || strings.Contains(err.Error(), "second") {
			t.Errorf("the error is %q, want one that names the first bad rule", err)
		}
		c := &conn{}
		defer c.close()
		if rules, err := c.countRules(good, "rules"); rules != 1 {
			t.Errorf("the kernel has %d rules, want the one from before (%v)", rules, err)
		}
		return a.Apply(good)
	})
}

func TestWaitForTheKernelEnds(t *testing.T) {
	realDial, realTimeout := dial, answerTimeout
	defer func() { dial, answerTimeout = realDial, realTimeout }()
	answerTimeout = 50 * time.Millisecond
	nettest.NewHost(t).In(func() error {
		dial = func() (*netlink.Conn, error) {
			socket, err := realDial()
			if err != nil {
				return nil, err
			}
			dropAll := []bpf.RawInstruction{{Op: unix.BPF_RET | unix.BPF_K}}
			return socket, socket.SetBPF(dropAll)
		}
		if err := new(Applier).Apply(tableWith()); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the kernel does not answer a transaction, and the error is %v", err)
		}
		if _, err := HasTable(tableWith()); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the kernel does not answer a request, and the error is %v", err)
		}
		return nil
	})
}
