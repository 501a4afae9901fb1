package gossip

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// state is what the parts of a Ring share. One lock guards the state of all parts, because they change together: a
// member that is lost becomes absent in the same step.
type state struct {
	cfg     Config
	tuning  tuning
	logger  log.Logger
	metrics *series
	claims  *registers
	outbox  outbox
	changed chan struct{}
	ml      atomic.Pointer[memberlist.Memberlist] // nil until it has started

	memberDigest atomic.Uint64 // of the live members and those that are away
	earlier      atomic.Int32  // how many live members have a protocol before digestsChecks

	mu       sync.Mutex        // never held during a call of memberlist, which calls back
	members  map[string]record // live ones
	self     record            // as the other members know it
	wanted   []Peer            // the expected other members, sorted by name; nil until they are known
	notReady error             // nil once this member has joined and has contacted its peers
	wasReady bool
}

// record is what this member knows about a member.
type record struct {
	Member

	// starting: its speaker has started, but has not reported yet what it can announce.
	starting bool

	instance    uint32 // identifies one run of its process
	revision    uint32 // of the health that is known here
	latest      uint32 // the newest revision that exists
	excerpt     bool   // its metadata contains only a part of its health
	excerptOnly bool   // only an excerpt is known, which is not enough to evaluate the member
	parts       *parts // of a newer revision, received so far
	hash        uint64 // of its metadata
	protocol    uint8  // the highest version of memberlist's delegate protocol that it speaks
}

func (s *state) setReady(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.notReady != nil {
		level.Info(s.logger).Log("msg", "joined the gossip cluster", "members", len(s.members))
	}
	s.notReady = err
	if err == nil {
		s.wasReady = true
		s.metrics.joined.Set(1)
	} else {
		s.metrics.joined.Set(0)
	}
	idle.Notify(s.changed)
}

// wants reports whether a node is an expected member. s.mu must be held.
func (s *state) wants(node string) bool {
	return slices.ContainsFunc(s.wanted, func(p Peer) bool { return p.Node == node })
}

// expects reports whether an expected member has an address.
func (s *state) expects(addr netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.wanted, func(p Peer) bool { return p.Addr.Addr() == addr })
}

// absentPeers returns the expected members that are not alive. s.mu must be held.
func (s *state) absentPeers() (peers []Peer) {
	for _, p := range s.wanted {
		if _, alive := s.members[p.Node]; !alive {
			peers = append(peers, p)
		}
	}
	return peers
}

func (s *state) joined(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, alive := s.members[node]
	return alive
}

// others returns the addresses of the other members in random order. It does not use memberlist's records of the
// members, which memberlist changes without a lock for readers.
func (s *state) others() []memberlist.Address {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.othersLocked()
}

// othersLocked is others with s.mu held.
func (s *state) othersLocked() []memberlist.Address {
	all := make([]memberlist.Address, 0, len(s.members))
	for name, m := range s.members {
		if name != s.cfg.Node {
			all = append(all, memberlist.Address{Addr: m.Addr.String(), Name: name})
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// monitorsOf returns the few members that are responsible for an absent or suspected node. Members that see the same ring
// select the same ones. Members of earlier versions are not counted: they always probe, but do not inform others. s.mu
// must be held.
func (s *state) monitorsOf(node string) []place {
	few := []place{placeOf(s.cfg.Node, []byte(node))}
	for name, m := range s.members {
		if name == s.cfg.Node || name == node || m.revision == 0 {
			continue
		}
		if p := placeOf(name, []byte(node)); len(few) < monitors || p.compare(few[monitors-1]) < 0 {
			few = append(few, p)
			slices.SortFunc(few, place.compare)
			few = few[:min(len(few), monitors)]
		}
	}
	return few
}

// isMonitor reports whether this member is one of those that monitorsOf returns. s.mu must be held.
func (s *state) isMonitor(node string) bool {
	return slices.ContainsFunc(s.monitorsOf(node), func(p place) bool { return p.node == s.cfg.Node })
}

// digest returns the digest of the members and claims.
func (s *state) digest() uint64 {
	digest := s.memberDigest.Load() ^ s.claims.digest.Load()
	if s.earlier.Load() == 0 {
		digest ^= s.claims.checked.Load()
	}
	return digest
}

// changeDigest replaces the hash of a fact in the digest; 0 stands for none. s.mu must be held.
func (s *state) changeDigest(before, now uint64) {
	s.memberDigest.Store(s.memberDigest.Load() ^ before ^ now)
}

// contact connects to a member and exchanges full states with it.
func (s *state) contact(node, addr string) error {
	if s.cfg.contact != nil {
		return s.cfg.contact(node, addr)
	}
	ml := s.ml.Load()
	if ml == nil {
		return errors.New("gossip has not started")
	}
	_, err := ml.Join([]string{node + "/" + addr})
	return err
}
