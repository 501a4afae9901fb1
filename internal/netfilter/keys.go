package netfilter

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// AddKeys adds keys to a dynamic set of the kernel's table, as a rule does with ruleset.Add.
func AddKeys(t ruleset.Table, set string, keys []ruleset.Value, timeout time.Duration) error {
	return changeKeys(unix.NFT_MSG_NEWSETELEM, t, set, keys, timeout)
}

// DeleteKeys deletes keys from such a set. It does nothing if one of them has just expired, or the table is gone.
func DeleteKeys(t ruleset.Table, set string, keys []ruleset.Value) error {
	if err := changeKeys(unix.NFT_MSG_DELSETELEM, t, set, keys, 0); !errors.Is(err, unix.ENOENT) {
		return err
	}
	return nil
}

func changeKeys(kind int, t ruleset.Table, set string, keys []ruleset.Value, timeout time.Duration) error {
	elements := make([]ruleset.Element, len(keys))
	for i, key := range keys {
		elements[i] = ruleset.Element{Key: key, Timeout: timeout}
	}
	var b batch
	b.elements(kind, t, ruleset.Set{Name: set}, 0, elements)
	c := &conn{}
	defer c.close()
	if err := c.commit(&b); err != nil {
		return fmt.Errorf("change nftables' table %s: %w", t.Title(), err)
	}
	return nil
}
