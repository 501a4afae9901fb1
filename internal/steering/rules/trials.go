package rules

import (
	"net/netip"

	. "heraldlb.io/herald/internal/ruleset"
)

// Requirement is an option of the kernel, with a table that the kernel accepts only if it has the option.
type Requirement struct {
	Option string
	Module string // empty if the option cannot be a module
	Trial  Table
}

var (
	needsTables = Requirement{"NF_TABLES", "nf_tables", trial(IPv4, Hook{}, Accept)}
	needsNetdev = Requirement{"NF_TABLES_NETDEV", "", trial(Netdev, onLoopback(Ingress), Accept)}
	needsDup    = Requirement{"NFT_DUP_NETDEV", "nft_dup_netdev", trial(Netdev, Hook{}, Copy{Device: Loopback})}
)

// SteeringRequirements returns what the tables of Steering need. Each trial also needs the options before it.
func SteeringRequirements(k Kernel) []Requirement {
	return []Requirement{
		needsTables, needsNetdev, needsDup,
		{"NFT_DUP_IPV4, or NFT_COMPAT and NETFILTER_XT_TARGET_TEE", "nft_dup_ipv4", TryCopy(k)},
		{"NFT_DUP_IPV6", "nft_dup_ipv6", trial(IPv6, Hook{}, six.toLoopback(k))},
		{"NFT_CT", "nft_ct", TryConntrack()},
		{"NFT_LIMIT", "nft_limit", trial(IPv4, Hook{}, OverLimit{PerSecond: 1, Burst: 1})},
		{"NFT_HASH", "nft_hash", trial(IPv4, Hook{}, Is(Hash{Of: Concat{IPSource}, Modulus: 2, Seed: hashSeed}, Number(0)))},
		{"NFT_COUNTER", "nft_counter", tryCounter(Accept)},
		{"NFT_OBJREF", "nft_objref", tryCounter(Count{Counter: "trial"})},
	}
}

// EgressRequirement returns what the tables of Steering also need if pods of the node use egress.
func EgressRequirement() Requirement {
	return Requirement{"NFT_NAT", "nft_nat", trial(IPv4, Hook{}, DestNAT{Address: netip.IPv4Unspecified()})}
}

// ReturnRequirements is like SteeringRequirements, for the table of ReturnPath.
func ReturnRequirements() []Requirement {
	return []Requirement{
		needsTables, needsNetdev, needsDup,
		{"NETFILTER_EGRESS (Linux 5.16)", "", trial(Netdev, onLoopback(Egress), Accept)},
		{"NFT_FWD_NETDEV", "nft_fwd_netdev", TryForward()},
	}
}

// TryCopy returns a table that the kernel accepts only if it can copy packets in this way.
func TryCopy(k Kernel) Table { return trial(IPv4, Hook{}, four.toLoopback(k)) }

// TryConntrack returns a table that the kernel accepts only if it can track connections.
func TryConntrack() Table { return trial(IPv4, Hook{}, AnyFlag{Field: State, Flags: Invalid}) }

// TryForward returns a table that the kernel accepts only if rules can send a frame itself.
func TryForward() Table { return trial(Netdev, Hook{}, Forward{Device: Loopback}) }

// TryRandom returns a table that the kernel accepts only if rules can use random numbers.
func TryRandom() Table { return trial(IPv4, Hook{}, Is(Random{Modulus: 2}, Number(0))) }

func tryCounter(s Statement) Table {
	t := trial(IPv4, Hook{}, s)
	t.Counters = []string{"trial"}
	return t
}

func onLoopback(at Point) Hook { return Hook{Type: Filter, At: at, Device: Loopback} }

func trial(family Family, hook Hook, s Statement) Table {
	return Table{Family: family, Name: "herald-try", Chains: []Chain{{Name: "trial", Hook: hook, Rules: []Rule{NewRule(s)}}}}
}
