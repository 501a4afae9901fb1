package bgp

import (
	"io"
	"maps"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/go-kit/log"
	gobgp "github.com/osrg/gobgp/v4/pkg/server"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
)

func TestAssignEngines(t *testing.T) {
	peer := func(name, address, listen string) locatedPeer {
		p := locatedPeer{Peer{BGPPeer: config.BGPPeer{Name: name}}, location{address: netip.MustParseAddr(address)}}
		if listen != "" {
			p.at.listen = listener{Addr: netip.MustParseAddr(listen)}
		}
		return p
	}
	own := listener{Addr: netip.MustParseAddr("192.0.2.11")}
	active, link := peer("active", "192.0.2.1", ""), peer("link", "fe80::1%eth0", "")
	passive, late := peer("passive", "192.0.2.2", "192.0.2.11"), peer("late", "192.0.2.3", "")
	assigned := map[string]engineKey{}
	for _, c := range []struct {
		name  string
		peers []locatedPeer
		want  map[string]engineKey
	}{
		{"peers to which the node connects share one engine",
			[]locatedPeer{active, link}, map[string]engineKey{"active": {}, "link": {}}},
		{"passive peers have the engine that listens on their address",
			[]locatedPeer{active, passive, peer("link", "fe80::1%eth0", "192.0.2.11")}, map[string]engineKey{"active": {}, "passive": {listen: own}, "link": {listen: own}}},
		{"they leave it when they are no longer passive",
			[]locatedPeer{active, passive, link}, map[string]engineKey{"active": {}, "passive": {listen: own}, "link": {}}},
		{"a router that keeps the routes and is found late has its own engine",
			[]locatedPeer{active, passive, late}, map[string]engineKey{"active": {}, "passive": {listen: own}, "late": {late: "late"}}},
		{"it stays there",
			[]locatedPeer{late}, map[string]engineKey{"late": {late: "late"}}},
		{"unless it connects to an address on which an engine listens",
			[]locatedPeer{active, peer("late", "192.0.2.3", "192.0.2.11")}, map[string]engineKey{"active": {}, "late": {listen: own}}},
	} {
		keptFor := func(p Peer) time.Duration {
			if p.Name == "late" {
				return time.Second
			}
			return 0
		}
		if assigned = assignEngines(c.peers, assigned, keptFor); !maps.Equal(assigned, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, assigned, c.want)
		}
	}
}

// GoBGP has one neighbor per address, and would end all sessions.
func TestSecondPeerForTheSameRouterWaits(t *testing.T) {
	s := newSpeaker(t)
	peers := s.sessions.locate([]Peer{
		{BGPPeer: config.BGPPeer{Name: "numbered", Address: netip.MustParseAddr("fe80::1"), Interface: "eth0"}},
		{BGPPeer: config.BGPPeer{Name: "unnumbered", Interface: "eth0"}},
	}, nodeNetwork{
		addresses: func() ([]ownAddress, error) { return []ownAddress{on(1, "fe80::11", stable)}, nil },
		index:     func(string) (int, error) { return 1, nil },
		route:     func(netip.Addr) (netip.Addr, error) { return netip.MustParseAddr("fe80::11"), nil },
		router: func(string) (router, own netip.Addr, err error) {
			return netip.MustParseAddr("fe80::1%eth0"), netip.MustParseAddr("fe80::11%eth0"), nil
		},
	})
	if len(peers) != 1 || peers[0].Name != "numbered" {
		t.Errorf("peers that can have a session: %+v", peers)
	}
	if got := sessionOf(s, "unnumbered"); got.State != Waiting || !strings.Contains(got.LastError, "BGPPeer numbered leads to the same router, fe80::1%eth0") {
		t.Errorf("%+v", got)
	}
}

func TestEngineMemory(t *testing.T) {
	inUse := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := inUse()
	e, err := start(netip.MustParseAddr("192.0.2.11"), netip.Addr{}, 0, log.NewNopLogger(), newSessions(log.NewNopLogger()))
	check(t, err)
	defer e.stop(false, "")
	after := inUse()
	t.Logf("%d KiB", (int64(after)-int64(before))>>10)
	if after > before+4<<20 {
		t.Error("GoBGP without a peer has more than 4 MiB in use")
	}
}

func TestStoppedEngineIsRemovedFromMemory(t *testing.T) {
	server := func() weak.Pointer[gobgp.BgpServer] {
		e, err := start(netip.MustParseAddr("192.0.2.11"), netip.Addr{}, time.Hour, log.NewNopLogger(), newSessions(log.NewNopLogger()))
		check(t, err)
		e.stop(true, "")
		return weak.Make(e.server)
	}()
	wait.For(t, "GoBGP and its routes are gone from memory", func() bool {
		runtime.GC()
		return server.Value() == nil
	})
}

func TestStoppedEngineOpensNoConnections(t *testing.T) {
	h := newHost(t, "stop0", []string{"198.51.100.11/24"}, []string{"198.51.100.101/24"})
	asked := make(chan struct{}, 1)
	router(h, "198.51.100.101", func(c net.Conn) {
		select {
		case asked <- struct{}{}:
		default:
		}
		_, _ = io.Copy(io.Discard, c)
	})
	s := newSpeaker(t)
	s.Set(peersOf(t, "silent {peerAddress: 198.51.100.101, myASN: 64512, peerASN: 64513}"), nil)
	const opens = "newOutGoingConnManager"
	goroutines := func() string {
		buf := make([]byte, 1<<20)
		return string(buf[:runtime.Stack(buf, true)])
	}
	<-asked
	if !strings.Contains(goroutines(), opens) {
		t.Fatalf("GoBGP no longer opens connections in a goroutine of %s", opens)
	}
	s.Leave(t.Context(), Restart, 0)
	if all := goroutines(); strings.Contains(all, opens) {
		t.Errorf("GoBGP still opens a connection after it was stopped:\n%s", all)
	}
}
