package netmon

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// TestSubnetsThatNoRouterAdvertisesAreLost lists the seconds at which subnets of an interface are advertised. Routers are asked when the
// first one is new, and twice more; the result is known twelve seconds later.
func TestSubnetsThatNoRouterAdvertisesAreLost(t *testing.T) {
	for _, c := range []struct{ name, advertised, want string }{
		{"a router has forgotten the old one", "new@100 new@104 new@108", "[2001:db8:1::/64]"},
		{"it advertised the old one until then", "old@99 new@100 new@104 new@108", "[2001:db8:1::/64]"},
		{"another router advertises the old one, and answers late", "new@100 new@104 old@109", "[]"},
		{"the router was heard once, and does not answer", "new@100", "[]"},
		{"both were heard together", "old@100 new@100 new@108 old@108", "[]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var a advertised
			a.wanted.Store(true)
			subnets := map[string]string{"old": "2001:db8:1::11/64", "new": "2001:db8:2::11/64"}
			event := func(name string, flags int) netlink.AddrUpdate {
				ip, network, err := net.ParseCIDR(subnets[name])
				if err != nil {
					t.Fatal(err)
				}
				network.IP = ip
				return netlink.AddrUpdate{LinkAddress: *network, LinkIndex: 7, Flags: flags, NewAddr: true}
			}
			at := func(second int) time.Time { return time.Unix(int64(second), 0) }
			a.hearAddress(event("old", 0), at(50)) // the node has had it for some time
			a.conclude(7, nil, at(40))
			if _, ask := a.hearAddress(event("new", unix.IFA_F_PERMANENT), at(60)); ask {
				t.Error("routers are asked because of a static address")
			}
			asked := 0
			for word := range strings.FieldsSeq(c.advertised) {
				name, second, _ := strings.Cut(word, "@")
				var n int
				if _, err := fmt.Sscan(second, &n); err != nil {
					t.Fatal(err)
				}
				if _, ask := a.hearAddress(event(name, 0), at(n)); ask {
					asked++
				}
			}
			if asked != 1 {
				t.Errorf("routers are asked %d times, want once", asked)
			}
			all := []netip.Prefix{netip.MustParsePrefix("2001:db8:1::/64"), netip.MustParsePrefix("2001:db8:2::/64")}
			if got := fmt.Sprint(a.conclude(7, all, at(100))); got != c.want {
				t.Errorf("lost: %s, want %s", got, c.want)
			}
			if _, again := a.hearAddress(event("new", 0), at(150)); again != (c.advertised == "new@100") {
				t.Errorf("routers are asked again: %v", again)
			}
			was := a.isLost(7, all[0])
			if found, _ := a.hearAddress(event("old", 0), at(200)); found != was || a.isLost(7, all[0]) {
				t.Errorf("the old one is advertised again: found %v, want %v", found, was)
			}
		})
	}
}
