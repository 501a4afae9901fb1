package config_test

import (
	"fmt"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/config"
)

// many returns a number of pools, and of peers and advertisements that all have to be compared with each other.
func many(t testing.TB, pools, peers int) config.Resources {
	t.Helper()
	var text strings.Builder
	for i := range pools {
		fmt.Fprintf(&text, "---\napiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: p%d}\nspec: {addresses: [10.%d.%d.0/28]}\n", i, i>>8, i&255)
	}
	var lines []string
	for i := range peers {
		lines = append(lines,
			fmt.Sprintf("BGPAdvertisement a%d o {localPref: %d, ipAddressPools: [p%d]}", i, i, i),
			fmt.Sprintf("BGPPeer a%d o {peerAddress: 10.0.%d.%d, routerID: 10.0.%d.%d, peerASN: 1, myASN: 2, nodeSelectors: [{matchLabels: {n: a%d}}]}", i, i>>8, i&255, i>>8, i&255, i))
	}
	return parsed(t, map[string]string{"pools": text.String(), "bgp": documents(lines...)})
}

func TestThousandsOfObjectsAreValid(t *testing.T) {
	pools, peers := long.Choose(2_500, 10_000), long.Choose(500, 2_000)
	cfg, problems := config.New(many(t, pools, peers))
	if len(problems) > 0 || len(cfg.Pools) != pools || len(cfg.BGPPeers) != peers || len(cfg.BGPAdvertisements) != peers {
		t.Errorf("%d pools, %d peers, %d advertisements and %d problems", len(cfg.Pools), len(cfg.BGPPeers), len(cfg.BGPAdvertisements), len(problems))
	}
}

func BenchmarkNewOfAllKinds(b *testing.B) {
	r := many(b, 10_000, 2_000)
	for b.Loop() {
		config.New(r)
	}
}

func BenchmarkParse(b *testing.B) {
	data := map[string]string{"a": strings.Repeat("\n", 10)}
	for i := range 1000 {
		data["a"] += documents(fmt.Sprintf("IPAddressPool p%d o {addresses: [10.0.%d.0/28]}", i, i&255))
	}
	b.SetBytes(int64(len(data["a"])))
	for b.Loop() {
		config.Parse("cm", data)
	}
}
