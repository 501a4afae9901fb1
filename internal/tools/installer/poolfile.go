package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go4.org/netipx"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/config"
)

// poolFile is where the installer writes its suggestion of a first pool. The README applies it, so it must belong to the
// cluster of the last installation.
const poolFile = "dist/pool.yaml"

// The first line of the file names its cluster by a node, because many contexts have the same name.
const suggestedFor = "# Suggested for the cluster with the node "

// earlierFiles returns the content of the pool files that were set aside, and the name for the next one.
func earlierFiles(file string) (texts []string, next string, err error) {
	for {
		next = fmt.Sprintf("%s.%d", file, len(texts)+1)
		text, err := os.ReadFile(next)
		if errors.Is(err, fs.ErrNotExist) {
			return texts, next, nil
		}
		if err != nil {
			return nil, "", err
		}
		texts = append(texts, string(text))
	}
}

// setAside renames a pool file that does not fit an installation, since the user may have edited it. It returns the
// addresses that were suggested for other clusters, which may be on the same network.
func setAside(file string, s *report.Snapshot, out io.Writer) (taken []netipx.IPRange, err error) {
	earlier, next, err := earlierFiles(file)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	exists, current := err == nil, string(content)
	for _, text := range append(earlier, current) {
		if !belongsTo(text, s) {
			taken = append(taken, addressesIn(text)...)
		}
	}
	fits := belongsTo(current, s) && strings.Contains(current, "kind: ConfigMap") == s.FromConfigMap
	if !exists || fits {
		return taken, nil
	}
	fmt.Fprintf(out, "\n%s was written for another cluster or installation, and is now %s.\n", file, next)
	return taken, os.Rename(file, next)
}

// belongsTo reports whether a pool file is meant for a cluster. Without its first line, its addresses decide.
func belongsTo(text string, s *report.Snapshot) bool {
	nodes, subnets := nodeAddresses(s), reportedSubnets(s)
	if _, rest, named := strings.Cut(text, suggestedFor); named {
		line, _, _ := strings.Cut(rest, "\n")
		node, _ := netip.ParseAddr(strings.TrimSpace(line))
		return slices.Contains(nodes, node)
	}
	for _, node := range nodes {
		subnets = append(subnets, subnetOf(node, subnets))
	}
	ranges := addressesIn(text)
	return ranges == nil || slices.ContainsFunc(subnets, func(subnet netip.Prefix) bool {
		return slices.ContainsFunc(ranges, netipx.RangeOfPrefix(subnet).Overlaps)
	})
}

var addressLike = regexp.MustCompile(`[0-9a-fA-F.:]+(/\d+| ?- ?[0-9a-fA-F.:]+)?`)

// addressesIn returns all addresses in a text, which need not be a valid configuration.
func addressesIn(text string) (all []netipx.IPRange) {
	for _, word := range addressLike.FindAllString(text, -1) {
		if r, err := config.ParseRange(word); err == nil {
			all = append(all, r)
		}
	}
	return all
}

// writePool writes a pool file unless it exists, and returns its content.
func writePool(file string, s *report.Snapshot, objects string) (string, error) {
	if existing, err := os.ReadFile(file); !errors.Is(err, fs.ErrNotExist) {
		return string(existing), err
	}
	text := suggestedFor + nodeAddresses(s)[0].String() + "\n" + objects
	return text, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644))
}
