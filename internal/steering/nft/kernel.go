package nft

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// tryExpressions adds to k which expressions the kernel has.
func tryExpressions(k rules.Kernel) (rules.Kernel, error) {
	err := netfilter.Try(rules.TryCopy(k))
	if errors.Is(err, unix.ENOENT) && !k.TEE {
		withTEE := k
		withTEE.TEE = true
		if err = netfilter.Try(rules.TryCopy(withTEE)); err == nil {
			k = withTEE
		}
	}
	if err != nil {
		return k, fmt.Errorf("nftables cannot copy packets (kernel options NFT_DUP_IPV4, or NFT_COMPAT and NETFILTER_XT_TARGET_TEE): %w",
			err)
	}
	k.NoRandom = netfilter.Try(rules.TryRandom()) != nil
	return k, nil
}

// withInterfaces adds to k the interfaces of the links and of the default routes.
func withInterfaces(k rules.Kernel, links []steering.Link) (rules.Kernel, error) {
	all, err := netmon.Interfaces()
	if err != nil {
		return k, err
	}
	k.Interfaces, k.Uplinks = map[string]int{}, netmon.AllUplinks()
	for _, i := range all {
		isLink := slices.ContainsFunc(links, func(l steering.Link) bool { return l.Interface == i.Name })
		if !i.Port && (isLink || slices.Contains(k.Uplinks, i.Name)) {
			k.Interfaces[i.Name] = i.Index
		}
	}
	k.Uplinks = slices.DeleteFunc(k.Uplinks, func(name string) bool { return k.Interfaces[name] == 0 })
	return k, nil
}
