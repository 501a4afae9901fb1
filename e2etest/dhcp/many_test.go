package dhcp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"

	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/wait"
)

func TestManyServicesGetLeasesAtOnce(t *testing.T) {
	const many = 30
	o := newOffice(t, "{maxLeases: 30}", server.Config{Renewal: 10 * time.Second})
	o.check(o.server.Start(t.Context()))
	if long.Enabled {
		t.Logf("%d plain clients have leases after %.1f s", many, o.plainClients(many).Seconds())
		o.check(o.server.Forget())
		o.check(o.server.Start(t.Context()))
	}

	var names []string
	for i := range many {
		names = append(names, fmt.Sprintf("s%d", i))
	}
	began := time.Now()
	o.create(names...)
	macs := map[netip.Addr]string{}
	for _, name := range names {
		s := o.await(name, 2*time.Minute, "Bound", "")
		macs[s.addr] = s.mac
	}
	t.Logf("%d Services have leases after %.1f s", many, time.Since(began).Seconds())
	if len(macs) != many {
		t.Errorf("they have %d addresses: %v", len(macs), macs)
	}
	for addr := range macs {
		o.answers(addr)
	}

	o.server.Hesitant = true // so that each lease has to ask for its address again
	o.check(o.server.Forget())
	o.check(o.server.Start(t.Context()))
	began = time.Now()
	wait.Within(o.t, 2*time.Minute, func(context.Context) error {
		leases := o.server.Leases()
		for addr, mac := range macs {
			if leases[mac].Addr != addr {
				return fmt.Errorf("the server has the lease %v for %s, want %v", leases[mac], mac, addr)
			}
		}
		return nil
	})
	t.Logf("a server that has forgotten them grants the same addresses after %.1f s", time.Since(began).Seconds())
}

// plainClients returns how long n clients of the library need to get leases at once. They start again after a NAK.
func (o *office) plainClients(n int) time.Duration {
	var clients []*nclient4.Client
	for i := range n {
		o.check(o.Lab.InNet(lab.Client, func() error {
			mac := net.HardwareAddr{2, 0, 0, 0, 9, byte(i)}
			c, err := nclient4.New("eth0", nclient4.WithHWAddr(mac), nclient4.WithTimeout(4*time.Second))
			clients = append(clients, c)
			return err
		}))
	}
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*time.Minute)
	defer cancel()
	began := time.Now()
	var asking sync.WaitGroup
	for _, c := range clients {
		asking.Go(func() {
			for ctx.Err() == nil {
				if _, err := c.Request(ctx, dhcpv4.WithBroadcast(true)); err == nil {
					return
				}
			}
		})
	}
	asking.Wait()
	took := time.Since(began)
	for _, c := range clients {
		asking.Go(func() { c.Close() })
	}
	asking.Wait()
	o.check(ctx.Err())
	return took
}
