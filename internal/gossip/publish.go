package gossip

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// A member publishes its health in two ways. Its metadata in memberlist has room for 512 bytes, and reaches all members
// within a few gossip intervals. The member also sends its complete health to each of the others immediately, in as
// many packets as necessary. If the metadata is only an excerpt, members that missed a packet receive the rest with the
// exchange of full states.

// healthPause times the number of packets is how long a member waits after each publication, so that a member with much
// to report does not flood the network.
const healthPause = 10 * time.Millisecond

// parts are the received parts of a member's health.
type parts struct {
	revision uint32
	b        [][]byte
	missing  int
}

// meta returns what is known of the member's health.
func (m record) meta() meta {
	return meta{Health: m.Health, starting: m.starting, version: m.Version, instance: m.instance, revision: m.revision}
}

// apply stores the health that the member reported.
func (m *record) apply(reported meta) {
	m.Health, m.starting, m.Version, m.instance, m.revision = reported.Health, reported.starting, reported.version, reported.instance, reported.revision
	m.latest, m.excerptOnly = max(m.latest, reported.revision), false
}

// incomplete reports whether parts of the member's newest health are missing.
func (m record) incomplete() bool { return m.revision < m.latest }

// addKnown completes a record from metadata with what is already known. If a direct message was faster than the
// metadata, that is the complete health. If the metadata is an excerpt, the member keeps its previous interfaces until
// the rest has arrived.
func (m *record) addKnown(known record) {
	same := known.instance == m.instance
	if same {
		m.parts = known.parts
	}
	switch {
	case same && known.revision > m.revision:
		m.apply(known.meta())
	case m.excerpt:
		m.revision, m.Health.Interfaces, m.Health.Held, m.Health.Ports = 0, known.Health.Interfaces, known.Health.Held, known.Health.Ports
		m.Health.ServicePathSilent, m.Health.Reached = known.Health.ServicePathSilent, known.Health.Reached
		m.Health.Lingering, m.Health.Rules, m.Health.Misplaced = known.Health.Lingering, known.Health.Rules, known.Health.Misplaced
		m.Health.Flows, m.Health.SeesEarlierRules = known.Health.Flows, known.Health.SeesEarlierRules
		if same {
			m.revision = known.revision
		}
		m.excerptOnly = known.Node == "" || known.excerptOnly
	}
}

// digest returns the record's part of the state digest.
func (m record) digest() uint64 {
	if m.incomplete() {
		return m.hash ^ hashMember(m.Node, binary.BigEndian.AppendUint32(nil, m.latest))
	}
	return m.hash
}

// updateSelf computes this member's health in the form in which others receive it, and uses it for this node too. So
// all members evaluate this one alike. r.mu must be held.
func (r *Ring) updateSelf() {
	r.own.revision++
	reported := r.own
	reported.ServicePathDown, reported.ServicePathSilent = reported.ServicePathDown || r.servicePathDown, r.servicePathSilent
	received, _ := decode(reported.encode(maxHealth)) // decode accepts what encode wrote
	r.self = record{Member: Member{Node: r.cfg.Node}}
	r.self.apply(received)
}

// publishSelf updates and sends this member's health. r.mu must be held.
func (r *Ring) publishSelf() {
	r.updateSelf()
	idle.Notify(r.healthChanged)
	idle.Notify(r.changed)
}

// sendHealth sends this member's health to the others after each change.
func (r *Ring) sendHealth(ctx context.Context, ml *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.healthChanged:
		}
		r.mu.Lock()
		all := writeHealth(r.self, directSize)
		r.mu.Unlock()
		peers := r.others()
		for _, part := range all {
			send(ml, peers, message(part))
		}
		// An error means that this took longer than healthPause. Memberlist sends the broadcast anyway.
		_ = ml.UpdateNode(healthPause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(len(all)-1) * healthPause):
		}
	}
}

// excerptSections returns the complete health of the members whose metadata is only an excerpt.
func (r *Ring) excerptSections() (out []section) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		if m.Node == r.cfg.Node {
			m.apply(r.self.meta())
		}
		if m.excerpt && !m.incomplete() {
			out = append(out, writeHealth(m, 2*maxHealth)...) // in one part
		}
	}
	return out
}
