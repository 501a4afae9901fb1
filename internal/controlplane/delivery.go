package controlplane

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/steering/rules"
)

// checkInterval is how often to check whether the kernel still has the tables. Without them, new connections fail and
// established ones can break.
const checkInterval = idle.Tick

// tableName is the name of the tables. It differs from that of the tables for steering.
const tableName = "herald-control-plane"

// keepRules redirects new TCP connections to the addresses: the keys are the control plane's, and the values are this
// node's own. All ports are redirected, because some distributions of Kubernetes use more than the API server's. local
// says whether this includes connections of this node's own processes and pods. Otherwise, these go to the network, to
// the node that owns the address. If the tables are gone or changed, for example after the firewall was reloaded, they are written
// again. When ctx is done, the kernel stops to accept new connections.
func keepRules(ctx context.Context, addresses map[netip.Addr]netip.Addr, local <-chan bool, logger log.Logger) {
	kernel, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err == nil { // otherwise, generation fails
		defer unix.Close(kernel)
	}
	var seen atomic.Uint32 // the generation at the last check; 0 after an error
	timer, check := idle.NewCheck(checkInterval, func() bool {
		current, err := generation(kernel)
		return seen.Swap(current) != current || err != nil
	})
	timer.Set(0)
	defer timer.Stop()
	var applier netfilter.Applier
	redirect := func(addresses map[netip.Addr]netip.Addr, local bool) error {
		return privilege.With(privilege.NetAdmin, func() error { return applier.Apply(rules.Redirect(tableName, addresses, local)...) })
	}
	var now bool
	var failure error
	for due := true; ; { // the tables may be those of an earlier process
		if due {
			err := redirect(addresses, now)
			if err != nil {
				seen.Store(0)
				if fmt.Sprint(err) != fmt.Sprint(failure) {
					level.Error(logger).Log("msg", "this node does not serve the address, retrying", "err", err)
				}
			}
			failure = err
		}
		select {
		case <-ctx.Done():
			time.Sleep(restartGrace) // until no other node sends new connections here
			if err := redirect(nil, false); err != nil {
				level.Error(logger).Log("msg", "cannot remove the rules: this node still accepts connections to the address", "err", err)
			}
			return
		case now = <-local:
			due = true
		case <-check:
			due = failure != nil || privilege.With(privilege.NetAdmin, applier.Check) != nil
		}
	}
}

// generation returns a number that the kernel increases whenever any table changes. A system call that wakes no thread
// is enough for it (see package idle), unlike for a look at the tables. It fails if NET_ADMIN is not effective.
func generation(kernel int) (uint32, error) {
	const size = unix.SizeofNlMsghdr + 4 // and a struct nfgenmsg
	request := binary.NativeEndian.AppendUint32(nil, size)
	request = binary.NativeEndian.AppendUint16(request, unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETGEN)
	request = binary.NativeEndian.AppendUint16(request, unix.NLM_F_REQUEST)
	if _, err := idle.Write(kernel, append(request, make([]byte, size-len(request))...)); err != nil {
		return 0, err
	}
	answer := make([]byte, 256)
	n, err := idle.Read(kernel, answer)
	if err != nil {
		return 0, err
	}
	if kind := binary.NativeEndian.Uint16(answer[4:]); n < size+8 || kind != unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN {
		return 0, fmt.Errorf("the kernel answers with message %#x", kind)
	}
	return binary.BigEndian.Uint32(answer[size+4:]), nil // the first attribute
}
