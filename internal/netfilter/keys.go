package netfilter

import (
	"fmt"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// AddKeys adds keys to a dynamic set of the kernel's table, as a rule does with ruleset.Add.
func AddKeys(t ruleset.Table, set string, keys []ruleset.Value, timeout time.Duration) error {
	var b batch
	for some := range slices.Chunk(keys, maxElements) {
		b.add(unix.NFT_MSG_NEWSETELEM, netlink.Create, t, subject{"elements of the set", set}, func(a *attributes) {
			a.String(unix.NFTA_SET_ELEM_LIST_SET, set)
			a.nest(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(a *attributes) {
				for _, key := range some {
					a.nest(unix.NFTA_LIST_ELEM, func(a *attributes) {
						a.element(ruleset.Element{Key: key})
						a.Uint64(unix.NFTA_SET_ELEM_TIMEOUT, uint64(timeout.Milliseconds()))
					})
				}
			})
		})
	}
	c := &conn{}
	defer c.close()
	if err := c.commit(&b); err != nil {
		return fmt.Errorf("change nftables' table %s: %w", t.Title(), err)
	}
	return nil
}
