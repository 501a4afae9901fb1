package migrate

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// pureLB covers the APIs purelb.io/v1 and v2.
var pureLB = Product{
	Name:  "purelb",
	Title: "PureLB",
	Resources: slices.Concat(resources("purelb.io/v2", "servicegroups", "lbnodeagents"), resources("purelb.io/v1", "servicegroups", "lbnodeagents"),
		resources("v1", "services")),
	tables: []table{
		{"ServiceGroup", "IPAddressPool", pureLBGroup},
		{"LBNodeAgent", "L2Advertisement for all local groups", pureLBAgent},
	},
	kinds:  regexp.MustCompile(`^purelb\.io/`),
	object: (*conversion).pureLB,
	finish: (*conversion).pureLBAnnouncements,
	share:  []func([]loadBalancer){shareAcrossNamespaces},
	annotations: slices.Concat(
		renamed("purelb.io/service-group", service.AnnotationAddressPool, "purelb.io/addresses", service.AnnotationAddresses),
		[]rule{
			{from: "purelb.io/allow-shared-ip", to: service.AnnotationAllowSharedIP, note: "heraldlb.io/allow-shared-namespaces is added if Services of several namespaces share the key"},
			{from: "purelb.io/allow-local", level: NotNeeded, note: "with externalTrafficPolicy Local, only a node with an endpoint announces the address"},
			{from: "purelb.io/multi-pool", level: NoEqual, note: multiPoolNote},
		},
		unconverted("", "PureLB's own", "purelb.io/allocated-by", "purelb.io/allocated-from", "purelb.io/pool-type", "purelb.io/skip-ipv6-dad",
			"purelb.io/announcing", "purelb.io/announcing-IPv4", "purelb.io/announcing-IPv6")),
}

var (
	pureLBGroup = slices.Concat(
		[]rule{
			{from: "metadata.name", to: "metadata.name", note: "a group that is neither default nor for certain namespaces gets autoAssign: false"},
			{from: "spec.namespaces", to: "spec.serviceAllocation.namespaces", level: Check,
				note: "the pool is for these namespaces alone, also where a Service names it; to let others in, add them"},
			{from: "spec.enforceNamespaces", level: NotNeeded, note: "serviceAllocation of a pool always holds"},
			{from: "spec.namespaceDefault", level: NoEqual, note: "if several pools are for one namespace, set serviceAllocation.priority, or autoAssign: false on those that Services request by name"},
		},
		pureLBRanges("spec.local."), pureLBRanges("spec.remote."),
		[]rule{
			{from: "spec.local.pool", to: "spec.addresses", convert: oldRange},
			{from: "spec.local.subnet", level: NotNeeded, note: subnetNote},
			{from: "spec.local.aggregation", convert: aggregation},
			{from: "spec.local.skipIPv6DAD", level: NotNeeded, note: "Herald does not add addresses to interfaces"},
			{from: "spec.netbox", level: Refused, note: externalNote},
			{from: "spec.external", level: Refused, note: externalNote},
			{from: "spec.epic", level: Refused, note: externalNote},
		})

	pureLBPool = []rule{
		{from: "pool", convert: addRange},
		{from: "subnet", level: NotNeeded, note: subnetNote},
		{from: "aggregation", convert: aggregation},
	}

	pureLBAgent = []rule{
		{from: "spec.nodeSelector", to: "spec.nodeSelectors", convert: asList},
		{from: "spec.local.localInterface", to: "spec.interfaces", convert: interfaces, note: "default: left out; " + patternNote},
		{from: "spec.local.localint", to: "spec.interfaces", convert: interfaces, note: "as localInterface"},
		{from: "spec.local.dummyInterface", level: NotNeeded, note: "Herald does not add addresses to interfaces"},
		{from: "spec.local.extlbint", level: NotNeeded, note: "Herald does not add addresses to interfaces"},
		{from: "spec.local.interfaces", level: NotNeeded, note: "Herald looks at the subnets of all interfaces"},
		{from: "spec.local.sendgarp", level: NotNeeded, note: "a new owner always announces itself"},
		{from: "spec.local.garpConfig", level: NotNeeded, note: "a new owner always announces itself, repeats it, and keeps below a rate"},
		{from: "spec.local.addressConfig", level: NotNeeded, note: "Herald does not add addresses to interfaces"},
		{from: "spec.epic", level: NoEqual, note: "Herald does not support such gateways"},
	}
)

const (
	patternNote  = "a regular expression becomes a shell pattern if possible: eth* for eth, and eth0 for ^eth0$"
	subnetNote   = "Herald knows the subnets of the nodes' interfaces"
	externalNote = "Herald assigns only addresses of its own pools: write an IPAddressPool with a range that the other system leaves to it"

	multiPoolNote = "Herald does not assign an address from each range of a pool: list the Service's addresses in " +
		"heraldlb.io/addresses, or make a pool of each range and list the pools in heraldlb.io/address-pool"
)

// pureLBRanges returns the rules for local and remote groups.
func pureLBRanges(prefix string) []rule {
	var out []rule
	for _, key := range []string{"v4pool", "v6pool"} {
		out = append(out, rule{from: prefix + key, convert: poolOf, note: "pool becomes an entry of spec.addresses; subnet is not needed; for aggregation set aggregationLength in the BGPAdvertisement"})
	}
	for _, key := range []string{"v4pools", "v6pools"} {
		out = append(out, rule{from: prefix + key, convert: poolsOf, note: "as v4pool and v6pool, each"})
	}
	return append(out,
		rule{from: prefix + "multiPool", level: NoEqual, note: multiPoolNote},
		rule{from: prefix + "balancePools", level: NoEqual, note: "addresses are assigned from the lowest on: make a pool of each range to steer it by hand"})
}

func (c *conversion) pureLB(s *source) {
	spec := Child(s.node, "spec")
	switch {
	case spec == nil:
		c.report(s, s.node.Line, "spec", Refused, "spec is missing")
	case s.kind == "ServiceGroup":
		c.serviceGroup(s, spec)
	case s.kind == "LBNodeAgent":
		c.object(s, config.KindL2Advertisement, pureLBAgent)
	default:
		c.report(s, s.node.Line, "", Refused, "unknown kind, ignored: check what it does, and whether Herald has an equivalent")
	}
}

func (c *conversion) serviceGroup(s *source, spec *yaml.Node) {
	before := len(c.remarks)
	d := c.object(s, config.KindIPAddressPool, pureLBGroup)
	if d.get("addresses") == nil {
		c.remove(d)
		if !slices.ContainsFunc(c.remarks[before:], func(r Remark) bool { return r.Level == Refused }) {
			c.report(s, s.node.Line, "spec", Refused, "the group has no addresses, so no pool was created")
		}
		return
	}
	// PureLB uses the group default for Services without a group.
	if s.name != "default" && d.get("serviceAllocation.namespaces") == nil {
		d.set("spec.autoAssign", false, s.node.Line)
	}
	if Child(spec, "remote") != nil {
		c.remote = append(c.remote, d)
		return
	}
	c.local = append(c.local, d)
	if Text(s.node, "apiVersion") == "purelb.io/v1" {
		c.report(s, s.node.Line, "spec.local", Check, "it is announced with ARP and NDP. If its addresses are in no subnet of the nodes, a routing daemon announced them for PureLB: write a BGPAdvertisement for the pool and a BGPPeer for each router")
	}
}

// pureLBAnnouncements adds the pools to the advertisements: local ones by ARP and NDP as the agents define, and remote ones by BGP.
func (c *conversion) pureLBAnnouncements() {
	agents := slices.DeleteFunc(slices.Clone(c.drafts), func(d *draft) bool { return d.kind != config.KindL2Advertisement })
	switch {
	case len(c.local) == 0:
		c.drafts = slices.DeleteFunc(c.drafts, func(d *draft) bool { return d.kind == config.KindL2Advertisement })
	case len(agents) == 0:
		agents = []*draft{c.draft(c.local[0].from, config.KindL2Advertisement, "default")}
	case len(agents) > 1:
		c.report(agents[0].from, agents[0].from.node.Line, "", Check, "PureLB uses only the agent that matches a node best. Here each one becomes an L2Advertisement, and all of them apply: check their nodeSelectors")
	}
	for _, d := range agents {
		d.set("spec.ipAddressPools", poolNames(c.local), d.from.node.Line)
	}
	if len(c.remote) > 0 {
		first := c.remote[0].from
		d := c.draft(first, config.KindBGPAdvertisement, "remote")
		d.set("spec.ipAddressPools", poolNames(c.remote), first.node.Line)
		c.report(first, first.node.Line, "spec.remote", Check, "a routing daemon beside PureLB announced remote groups; now the BGPAdvertisement remote does: write a BGPPeer for each router")
	}
}

func poolNames(pools []*draft) any {
	var out []any
	for _, d := range pools {
		out = append(out, d.name)
	}
	return out
}

func poolOf(f *field) any {
	f.c.apply(f.s, f.d, f.node, "", pureLBPool)
	return nil
}

func poolsOf(f *field) any {
	for _, entry := range f.node.Content {
		f.c.apply(f.s, f.d, entry, "", pureLBPool)
	}
	return nil
}

// addRange adds a prefix or range to the pool.
func addRange(f *field) any {
	list, _ := f.d.get("addresses").([]any)
	f.d.set("spec.addresses", append(list, f.prefix(f.value)), f.node.Line)
	return nil
}

func oldRange(f *field) any { return []any{f.prefix(f.value)} }

// aggregation reports prefixes that a routing daemon announced. Herald announces single addresses by default, so their lengths need no remark.
// Nor does the default of local groups, which only affects interfaces.
func aggregation(f *field) any {
	length, err := strconv.Atoi(strings.TrimPrefix(fmt.Sprint(f.value), "/"))
	local := Child(f.s.node, "spec", "local") != nil
	if err == nil && (length == 32 || length == 128) || local && f.value == "default" {
		return nil
	}
	f.report(Check, "%v: a routing daemon announced prefixes; Herald announces each address by itself. If the routers want prefixes, set aggregationLength or aggregationLengthV6 in the BGPAdvertisement, and give the pool whole ones", f.value)
	return nil
}

func asList(f *field) any { return []any{f.value} }

var plainInterface = regexp.MustCompile(`^\^?([A-Za-z0-9_-]+)(\.\*\$?|\[0-9\]\+|\$)?$`)

// interfaces converts a regular expression to a pattern.
func interfaces(f *field) any {
	value := fmt.Sprint(f.value)
	if value == "default" {
		return nil
	}
	if pattern := f.pattern(value); pattern != "" {
		return []any{pattern}
	}
	return nil
}

// pattern converts a regular expression to a shell pattern: eth* for eth and eth.*, eth[0-9]* for eth[0-9]+, and eth0 for eth0$. If this is
// impossible, it reports the expression and returns an empty string.
func (f *field) pattern(expression string) string {
	m := plainInterface.FindStringSubmatch(expression)
	if m == nil {
		f.report(NoEqual, "the regular expression %q cannot be converted to a shell pattern: set spec.interfaces of the L2Advertisement, such as eth* or bond[0-3]", expression)
		return ""
	}
	switch m[2] {
	case "$":
		return m[1]
	case "[0-9]+":
		return m[1] + "[0-9]*"
	}
	return m[1] + "*"
}
