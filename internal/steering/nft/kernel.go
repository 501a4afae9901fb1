package nft

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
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
		return k, Explain(fmt.Errorf("try to copy packets: %w", err))
	}
	// This loads the module, without which the timeouts for the first rules are unknown.
	if err := netfilter.Try(rules.TryConntrack()); err != nil {
		return k, explain(fmt.Errorf("try to track connections: %w", err), rules.SteeringRequirements(k))
	}
	k.NoRandom = netfilter.Try(rules.TryRandom()) != nil
	k.NoForward = k.NoForward || netfilter.Try(rules.TryForward()) != nil
	return k, nil
}

// Explain returns a steering.Fault that names the option or module if steering lacks one, and otherwise err.
func Explain(err error) error { return explain(err, rules.SteeringRequirements(rules.Kernel{})) }

func explain(err error, requirements []rules.Requirement) error {
	// These are the kernel's answers for an expression, a hook, a family and a netlink protocol that it does not know.
	unknown := []error{unix.ENOENT, unix.EOPNOTSUPP, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT, unix.EINVAL}
	for _, r := range requirements {
		refused := netfilter.Try(r.Trial)
		if slices.ContainsFunc(unknown, func(errno error) bool { return errors.Is(refused, errno) }) {
			return steering.Fault{Reason: v1beta1.ReasonKernelOptionMissing, Message: unmet(r)}
		}
	}
	return err
}

// unmet describes a requirement whose trial the kernel refuses. Its answer is the same for a module that is not installed
// and for one that this container may not have loaded, as with SELinux.
func unmet(r rules.Requirement) string {
	if r.Module == "" {
		return "the kernel lacks the option " + r.Option
	}
	return fmt.Sprintf("the kernel module %s is not loaded (option %s)", r.Module, r.Option)
}

// withSettings adds to k what can change: the timeouts of connections, IPVS, the interfaces of the links and of the default routes,
// and their filters.
func withSettings(k rules.Kernel, t steering.Table) (rules.Kernel, error) {
	k.Timeouts, k.FlowTimeouts = conntrack.Timeouts(), conntrack.FlowTimeouts()
	k.Interfaces, k.Uplinks = map[string]int{}, netmon.AllUplinks()
	if _, err := os.Stat("/proc/net/ip_vs"); err == nil { // the module is rarely removed, and the rules for it do no harm
		k.IPVS = true
	}
	names := slices.Concat(k.Uplinks, t.Return.Interfaces)
	for _, l := range t.Links {
		names = append(names, l.Interface)
	}
	all, err := netmon.Named(names)
	for _, i := range all {
		if !i.Port {
			k.Interfaces[i.Name] = i.Index
		}
	}
	k.Uplinks = slices.DeleteFunc(k.Uplinks, func(name string) bool { return k.Interfaces[name] == 0 })
	k.Strict = nil
	ways := slices.Concat(t.Return.Interfaces, k.Uplinks) // without any, it is unknown where clients are
	for _, l := range t.Links {
		leadsToClients := len(ways) == 0 || slices.Contains(ways, l.Interface)
		if !leadsToClients && k.Interfaces[l.Interface] != 0 && netmon.FiltersStrictly(l.Interface) {
			k.Strict = append(k.Strict, l.Interface)
		}
	}
	return k, err
}
