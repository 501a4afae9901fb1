package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/network"
)

func TestHealthEncoding(t *testing.T) {
	for _, h := range []Health{
		{},
		{Draining: true},
		{Restarting: true},
		{ServicePathDown: true},
		{ServicePathSilent: true},
		{Unheard: true},
		{Steers: true},
		{SteppedBack: true},
		{Echoes: true},
		{Impaired: network.Families{IPv4: true}},
		{Impaired: network.Families{IPv6: true}},
		{NoReturnPath: true},
		{SawRewrite: true},
		{Flushed: true},
		{WantsTest: true},
		{Test: network.Passed},
		{Test: network.Failed},
		{Misplaced: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.9"), netip.MustParseAddr("2001:db8::1")}},
		{Outdated: true, Lingering: network.AddressFilter{1}},
		{Rules: network.PassingRules},
		{Rules: network.AnsweringRules},
		{Rules: network.FlowRules, Flows: network.AddressFilter{2, 31: 0x40}, Misplaced: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
		{SeesEarlierRules: true},
		{ServicePathSilent: true, Lingering: network.AddressFilter{1, 31: 0x80}},
		{Reached: []string{"n1", "n2"}},
		{Reached: []string{"n1"}, Ports: network.SourcePorts{Among: 0x12345678, Kept: network.PortRanges{1 << 63, 15: 1}, ByAddress: true}},
		{Interfaces: []Interface{
			{Name: "eth0", MAC: network.MAC{2, 0, 0, 0, 1, 0x11}, ARP: true, NDP: true, Subnets: []netip.Prefix{
				netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("198.51.100.128/25"),
				netip.MustParsePrefix("2001:db8::/64"), netip.MustParsePrefix("::/0"), netip.MustParsePrefix("2001:db8::4/126"),
			}, IPv4: netip.MustParseAddr("192.0.2.11"), IPv6: netip.MustParseAddr("2001:db8::11"), PortMACs: []network.MAC{{2, 0, 0, 0, 2, 0x11}, {2, 0, 0, 0, 3, 0x11}}},
			{Name: "a-name-of-15-chr", NDP: true, Link: network.LinkSilent},
			{Name: "wlan0", ARP: true, Link: network.LinkIsland, Secondary: true},
		}},
		{Held: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.200"), netip.MustParseAddr("198.51.100.1"),
			netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::1:1")}},
	} {
		for _, m := range []meta{{Health: h}, {Health: h, starting: true, version: "v1.2.3", instance: 0xfedcba98, revision: 7}} {
			got, err := decode(append(m.encode(512), "a later version's fields"...))
			if err != nil || !got.equal(m) {
				t.Errorf("sent %+v, got %+v, %v", m, got, err)
			}
		}
	}
}

func TestLongHealthIsSentAsAnExcerpt(t *testing.T) {
	var h Health
	for i := range 100 {
		h.Interfaces = append(h.Interfaces, Interface{Name: fmt.Sprintf("vlan%02d", i), ARP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("2001:db8::/64")}})
	}
	h.Held = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	b := meta{Health: h, version: "v1.2.3"}.encode(512)
	got, err := decode(b)
	if err != nil || !got.excerpt || len(b) > 512 || len(got.Interfaces) < 20 || got.version != "v1.2.3" {
		t.Fatalf("%d bytes with %d interfaces, an excerpt: %t, %v", len(b), len(got.Interfaces), got.excerpt, err)
	}
	if want := (Health{Interfaces: h.Interfaces[:len(got.Interfaces)], Held: got.Held}); !got.Health.Equal(want) {
		t.Errorf("got %+v", got)
	}
}

// The documentation of maxHealth promises this.
func TestMaximumHealth(t *testing.T) {
	var h Health
	for i := range 255 {
		h.Interfaces = append(h.Interfaces, vlan(i))
	}
	for i := range 3500 {
		h.Held = append(h.Held, netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)}))
	}
	got, err := decode(meta{Health: h, version: strings.Repeat("v", 50)}.encode(maxHealth))
	if err != nil || got.excerpt || !got.Health.Equal(h) {
		t.Errorf("of 255 interfaces and 3,500 addresses, %d and %d are sent, %v", len(got.Interfaces), len(got.Held), err)
	}
	h.Interfaces = append(h.Interfaces, vlan(255))
	if got, err = decode(meta{Health: h}.encode(maxHealth)); err != nil || !got.excerpt || len(got.Interfaces) != 255 {
		t.Errorf("of 256 interfaces, %d are sent, excerpt: %t, %v", len(got.Interfaces), got.excerpt, err)
	}
}

// vlan is an interface with a subnet of each family.
func vlan(id int) Interface {
	return Interface{Name: fmt.Sprintf("bond0.%d", 1000+id), MAC: network.MAC{2, 0, 0, 0, 0, 1}, ARP: true, NDP: true, Subnets: []netip.Prefix{
		netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(id >> 8), byte(id), 0}), 24),
		netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, 6: byte(id >> 8), 7: byte(id)}), 64),
	}}
}

func TestMalformedHealth(t *testing.T) {
	m := meta{version: "v1", Health: Health{Interfaces: []Interface{{Name: "eth0", Subnets: []netip.Prefix{netip.MustParsePrefix("2001:db8::/64")}}},
		Held: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}}}
	whole := m.encode(512)
	ports := len(whole) - 3 - 4 - 2 // version 5 of the speaker ends here, and version 4 before the number of reached nodes
	for i := range whole {
		if i == ports || i == ports-1 || i >= len(whole)-3 { // versions 6 to 8 end before the second to fourth flags
			continue
		}
		if _, err := decode(whole[:i]); err == nil {
			t.Errorf("accepted the first %d of %d bytes", i, len(whole))
		}
	}
	held := append([]byte{1, 0, 0, 0}, make([]byte, 8)...) // up to the number of held addresses
	for name, b := range map[string][]byte{
		"another version":                      {2, 0, 0},
		"a prefix of 129 bit":                  {1, 0, 1, 0, 2, 0, 0, 0, 0, 1, 1, 'a', 1, 33 + 129},
		"a version too long":                   slices.Concat([]byte{1, 0, 0, 33}, slices.Repeat([]byte{'v'}, 33)),
		"more than there may be":               append(whole, make([]byte, maxHealth)...),
		"an address like none before":          slices.Concat(held, []byte{0, 1, 1, 0, 0, 0}),
		"an IPv6 address like an IPv4 address": slices.Concat(held, []byte{0, 2, 0, 1, 1, 1, 1, 16 + 4}, make([]byte, 12)),
		"an address that is all like another":  slices.Concat(held, []byte{0, 2, 0, 1, 1, 1, 1, 4}),
	} {
		if h, err := decode(b); err == nil {
			t.Errorf("%s: accepted as %+v", name, h)
		}
	}
}

// Neighbors receive these MACs. With a group address, they would send their packets to all hosts.
func TestGroupMACsAreIgnored(t *testing.T) {
	for _, mac := range []network.MAC{{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, {1, 0, 0x5e, 0, 0, 1}, {}} {
		b := meta{Health: Health{Interfaces: []Interface{{Name: "eth0", MAC: mac, PortMACs: []network.MAC{mac}}}}}.encode(512)
		if h, err := decode(b); err != nil || len(h.Interfaces[0].MACs()) > 0 {
			t.Errorf("%v became %+v, %v", mac, h, err)
		}
	}
}

func TestHealthEqual(t *testing.T) {
	h := func(change func(*Health, *Interface)) Health {
		i := Interface{Name: "eth0", MAC: network.MAC{2, 0, 0, 0, 0, 1}, ARP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
		var h Health
		change(&h, &i)
		h.Interfaces = []Interface{i}
		return h
	}
	same := h(func(*Health, *Interface) {})
	if !same.Equal(h(func(*Health, *Interface) {})) {
		t.Error("equal healths differ")
	}
	for name, change := range map[string]func(*Health, *Interface){
		"draining":      func(h *Health, _ *Interface) { h.Draining = true },
		"restarting":    func(h *Health, _ *Interface) { h.Restarting = true },
		"service path":  func(h *Health, _ *Interface) { h.ServicePathDown = true },
		"service proxy": func(h *Health, _ *Interface) { h.ServicePathSilent = true },
		"routers":       func(h *Health, _ *Interface) { h.Unheard = true },
		"misplaced":     func(h *Health, _ *Interface) { h.Misplaced = []netip.Addr{netip.MustParseAddr("192.0.2.1")} },
		"lingering":     func(h *Health, _ *Interface) { h.Lingering.Add(netip.MustParseAddr("192.0.2.1")) },
		"stepped back":  func(h *Health, _ *Interface) { h.SteppedBack = true },
		"echoes":        func(h *Health, _ *Interface) { h.Echoes = true },
		"impaired":      func(h *Health, _ *Interface) { h.Impaired.IPv6 = true },
		"outdated":      func(h *Health, _ *Interface) { h.Outdated = true },
		"saw rewrite":   func(h *Health, _ *Interface) { h.SawRewrite = true },
		"flushed":       func(h *Health, _ *Interface) { h.Flushed = true },
		"return path":   func(h *Health, _ *Interface) { h.NoReturnPath = true },
		"name":          func(_ *Health, i *Interface) { i.Name = "eth1" },
		"MAC":           func(_ *Health, i *Interface) { i.MAC = network.MAC{2, 0, 0, 0, 0, 2} },
		"ports":         func(_ *Health, i *Interface) { i.PortMACs = []network.MAC{{2, 0, 0, 0, 0, 2}} },
		"ARP":           func(_ *Health, i *Interface) { i.ARP = false },
		"NDP":           func(_ *Health, i *Interface) { i.NDP = true },
		"subnets":       func(_ *Health, i *Interface) { i.Subnets = nil },
		"secondary":     func(_ *Health, i *Interface) { i.Secondary = true },
		"silent":        func(_ *Health, i *Interface) { i.Link = network.LinkSilent },
		"held":          func(h *Health, _ *Interface) { h.Held = []netip.Addr{netip.MustParseAddr("192.0.2.1")} },
	} {
		if same.Equal(h(change)) {
			t.Errorf("%s makes no difference", name)
		}
	}
}

func FuzzHealth(f *testing.F) {
	f.Add(meta{version: "v1", Health: Health{Draining: true, Restarting: true, Interfaces: []Interface{vlan(1), {Name: "bond0", PortMACs: []network.MAC{{2, 0, 0, 0, 0, 2}}}},
		Held: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1")}}}.encode(512))
	excerpt := meta{Health: Health{Ports: network.SourcePorts{Among: 7}}}.encode(512)
	excerpt[1] |= flagExcerpt // with details, which no speaker sends
	f.Add(excerpt)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decode(b)
		if err != nil {
			return
		}
		if got, err := decode(m.encode(maxHealth)); err != nil || !got.equal(m) {
			t.Errorf("%+v became %+v, %v", m, got, err)
		}
	})
}

func (m meta) equal(o meta) bool {
	return m.Health.Equal(o.Health) && m.starting == o.starting && m.version == o.version && m.instance == o.instance && m.revision == o.revision
}
