package nettest

import (
	"fmt"
	"regexp"
	"strings"
)

// The statements of nftables that write to a packet.
var (
	TTLWrites = regexp.MustCompile(`(ip ttl|ip6 hoplimit) set \d+`)
	MACWrites = regexp.MustCompile(`@ll,\d+,48 set (0x[0-9a-f]+|[^{}]*? map @\S+)`)
)

// Skipping returns commands for nft that make rules behave as on a kernel that skips some writes. listing is the output of
// "nft --handle list ruleset". With endsRule, the rest of the rule is skipped too, as Linux 7.3 does with writes to a TCP header.
func Skipping(listing string, writes *regexp.Regexp, endsRule bool) string {
	var commands strings.Builder
	var table, chain string
	for line := range strings.Lines(listing) {
		text, handle, _ := strings.Cut(strings.TrimSpace(line), " # handle ")
		if name, is := strings.CutPrefix(text, "table "); is {
			table = strings.TrimSuffix(name, " {")
		} else if name, is := strings.CutPrefix(text, "chain "); is {
			chain = strings.TrimSuffix(name, " {")
		} else if at := writes.FindStringIndex(text); at != nil {
			rest := writes.ReplaceAllString(text, "")
			if endsRule {
				rest = text[:at[0]]
			}
			fmt.Fprintf(&commands, "replace rule %s %s handle %s counter %s\n", table, chain, handle, rest)
		}
	}
	return commands.String()
}
