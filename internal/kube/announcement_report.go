package kube

import (
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

// Each announcement by BGP lists its peers, and a speaker that starts holds its routes back for some seconds. So the restart of a
// router or of the speaker would rewrite all slices twice. Therefore many such changes wait, and are not written if they pass. The
// Speaker has the state of the sessions at once.
const (
	// manyPrefixes is the number of announcements up to which nothing waits.
	manyPrefixes = 250
	// peersWait is how long other peers wait: longer than most routers need to reboot.
	peersWait = 5 * time.Minute
	// noPeersWait is how long the loss of all peers waits, and that of the routes after a restart. It changes the conditions of Services.
	noPeersWait = 30 * time.Second
)

// nodeReport is what the slices of a node are to say. It decides which changes are worth a write.
type nodeReport struct {
	*sliceSet
	announced, tried map[netip.Addr][]entryKey // the announcements and the attempts

	waiting map[entryKey]*v1beta1.Announcement // with other peers; nil for one of the former process that is to be removed
	until   time.Time                          // the end of their wait; zero if there are none
}

// newNodeReport starts with the existing slices, by number. The attempts in them stay until setAttempts. The announcements stay
// if their addresses are in first. Those by BGP can also stay until routesEnd, unless that is zero.
func newNodeReport(stored map[int]*v1beta1.AnnouncementSlice, first map[netip.Addr][]v1beta1.Announcement, routesEnd time.Time) *nodeReport {
	r := &nodeReport{
		sliceSet: newSliceSet(), announced: map[netip.Addr][]entryKey{}, tried: map[netip.Addr][]entryKey{},
		waiting: map[entryKey]*v1beta1.Announcement{},
	}
	for number, s := range stored {
		r.adopt(number, s)
	}
	for key := range r.where {
		switch addr, _ := netip.ParseAddr(key.address); {
		case key.kind == attemptKind:
			r.tried[addr] = append(r.tried[addr], key)
		case key.protocol == v1beta1.ProtocolBGP && !routesEnd.IsZero():
			r.wait(key, nil, routesEnd)
		case len(first[addr]) == 0:
			r.remove(key)
		default:
			r.announced[addr] = append(r.announced[addr], key)
		}
	}
	return r
}

// setAnnouncements replaces the announcements of some addresses, and ends the wait of others if it is over.
func (r *nodeReport) setAnnouncements(changed map[netip.Addr][]v1beta1.Announcement, now time.Time) {
	for addr, announcements := range changed {
		var keys []entryKey
		for _, a := range announcements {
			keys = append(keys, entry{announcement: &a}.key())
			r.announce(a, now)
		}
		r.replaceKeys(r.announced, addr, keys)
	}
	if r.until.IsZero() || len(r.waiting) > manyPrefixes && now.Before(r.until) {
		return
	}
	for key, a := range r.waiting {
		if a == nil {
			r.remove(key)
		} else {
			r.put(entry{announcement: a})
		}
	}
	r.waiting, r.until = map[entryKey]*v1beta1.Announcement{}, time.Time{}
}

// replaceKeys sets the entries of an address in an index, and removes those that it had before. Hundreds of Services can share it.
func (r *nodeReport) replaceKeys(index map[netip.Addr][]entryKey, addr netip.Addr, kept []entryKey) {
	before := index[addr]
	if index[addr] = kept; len(kept) == 0 {
		delete(index, addr)
	}
	isKept := make(map[entryKey]bool, len(kept))
	for _, key := range kept {
		isKept[key] = true
	}
	for _, key := range before {
		if !isKept[key] {
			r.remove(key)
			delete(r.waiting, key)
		}
	}
}

// announce adds or updates an announcement. Since changes only if the role does.
func (r *nodeReport) announce(a v1beta1.Announcement, now time.Time) {
	e := entry{announcement: &a}
	old := r.get(e.key()).announcement
	delete(r.waiting, e.key())
	if old == nil || old.Role != a.Role {
		r.put(e)
		return
	}
	a.Since = old.Since
	samePeers := a
	samePeers.Peers = old.Peers
	switch {
	case !equality.Semantic.DeepEqual(*old, samePeers):
		r.put(e)
	case slices.Equal(old.Peers, a.Peers):
	case len(old.Peers) == 0:
		r.put(e)
	case len(a.Peers) == 0:
		r.wait(e.key(), &a, now.Add(noPeersWait))
	default:
		r.wait(e.key(), &a, now.Add(peersWait))
	}
}

func (r *nodeReport) wait(key entryKey, next *v1beta1.Announcement, until time.Time) {
	r.waiting[key] = next
	if r.until.IsZero() || until.Before(r.until) {
		r.until = until
	}
}

// setAttempts replaces the attempts at some addresses, or all. One without a Result keeps the last one. If only Since is new, as
// after a restart, the old one stays.
func (r *nodeReport) setAttempts(changed map[netip.Addr][]v1beta1.Attempt, all bool) {
	if all {
		for addr := range r.tried {
			if len(changed[addr]) == 0 {
				r.replaceKeys(r.tried, addr, nil)
			}
		}
	}
	for addr, attempts := range changed {
		var keys []entryKey
		for _, a := range attempts {
			e := entry{attempt: &a}
			keys, a.Since = append(keys, e.key()), microTime(a.Since.Time)
			if old := r.get(e.key()).attempt; a.Result != "" && (old == nil || !sameResult(*old, a)) {
				r.put(e)
			}
		}
		r.replaceKeys(r.tried, addr, keys)
	}
}

func sameResult(x, y v1beta1.Attempt) bool {
	x.Since = y.Since
	return x == y
}

// microTime returns a time in the resolution of the API.
func microTime(t time.Time) metav1.MicroTime {
	return metav1.NewMicroTime(t.Truncate(time.Microsecond))
}
