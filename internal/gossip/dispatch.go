package gossip

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

const (
	// burstPeers is how many others receive claims that do not fit into one packet. In larger rings, a takeover of very
	// many addresses would fill the link. The other members exchange states with these.
	burstPeers = 64

	// directSize is the maximum size of a direct message. The difference to packetSize is more than memberlist adds,
	// except for the label. The label fits into what packetSize leaves of the minimum MTU.
	directSize = packetSize - 100

	// repeatClaims is the time between two copies of a packet with claims.
	repeatClaims = idle.Tick / 2
)

// Claim stores claims and sends those that win to all members. TakeClaims returns the winner if a claim loses, and the
// claim itself if its epoch had to be raised. Malformed claims and those for which the table has no room are dropped,
// counted and logged.
func (r *Ring) Claim(claims []Claim) {
	for _, c := range claims {
		if v := r.claims.claim(c); v == claimInvalid || v == claimExcess {
			r.metrics.rejected.WithLabelValues(string(v)).Inc()
			level.Error(r.logger).Log("msg", "cannot send a claim", "ip", c.Addr, "node", c.Node, "epoch", c.Epoch, "reason", v)
		}
	}
	r.claimsChanged()
	idle.Notify(r.outbox.ready)
}

// sendPending sends claims, requests for probes, and heartbeats as soon as they are queued.
func (r *Ring) sendPending(ctx context.Context, ml *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.outbox.ready:
		}
		peers := r.others()
		for b := r.outbox.takeSuspected(); b != nil; b = r.outbox.takeSuspected() {
			send(ml, peers, b)
		}
		for _, o := range r.outbox.takeHeartbeats() {
			r.sealed.send(o)
		}
		r.sendClaims(ml, peers)
	}
}

// sendClaims sends the new claims of this member. An heir that misses one would claim the address too, before the digests show
// the loss. So the first packet is sent three times, like an ARP probe. It also goes to members that are away: a speaker that
// hangs reads it when it resumes.
func (r *Ring) sendClaims(ml *memberlist.Memberlist, peers []memberlist.Address) {
	first := r.claims.next(directSize)
	if first == nil {
		return
	}
	sendFirst := func() { send(ml, slices.Concat(r.others(), r.absences.addresses()), first) }
	sendFirst()
	time.AfterFunc(repeatClaims, sendFirst)
	time.AfterFunc(2*repeatClaims, sendFirst)
	for b := r.claims.next(directSize); b != nil; b = r.claims.next(directSize) {
		send(ml, peers[:min(len(peers), burstPeers)], b)
	}
}

// send sends a message to peers. Lost messages are detected by the digests.
func send(ml *memberlist.Memberlist, peers []memberlist.Address, b []byte) {
	for _, peer := range peers {
		_ = ml.SendToAddress(peer, b)
	}
}

// exchangeStates exchanges full states with members whose digest differs, until ctx is done.
func (r *Ring) exchangeStates(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case peer := <-r.membership.differs:
			r.metrics.repairs.Inc()
			_ = r.contact(peer.Name, peer.Addr) // errors are ignored: the next different digest causes another attempt
		}
	}
}

// Forget deletes the claims for addresses that no Service holds. They are not sent again until somebody makes a new
// claim.
func (r *Ring) Forget(addrs []netip.Addr) {
	r.claims.forget(addrs)
	r.claimsChanged()
}

// TakeClaims returns the claims that changed since the last call, sorted by address: those of other members that won,
// and the winners over this member's own. Changed receives a value when there are some.
func (r *Ring) TakeClaims() []Claim { return r.claims.takeChanged() }

func (r *Ring) claimsChanged() {
	r.metrics.claims.Set(float64(r.claims.len()))
	idle.Notify(r.changed)
}

// handleFullState processes the state of another member. If it has a claim that this member has missed, others may have missed it
// too. So this member passes the state on to the former owner, which would go on answering. The former owner passes it on to the
// new one, because no node would answer meanwhile.
func (r *Ring) handleFullState(b []byte) {
	toInform := r.handleMessage(b)
	for _, peer := range r.others() {
		if slices.Contains(toInform, peer.Name) {
			r.membership.requestExchange(peer)
		}
	}
}

// handleMessage processes a message of another member, from a packet or an exchange of full states. For each address that its
// claims move, it returns the former owner, or the new one if this member is the former.
func (r *Ring) handleMessage(b []byte) (toInform []string) {
	all, err := sections(b)
	news := false
	for _, s := range all {
		switch s.kind {
		case sectionClaims:
			err = errors.Join(err, readClaims(s.b, func(c Claim) {
				switch v, loser := r.claims.merge(c); v {
				case claimTaken:
					news = true
					if loser == r.cfg.Node {
						toInform = append(toInform, c.Node)
					} else if loser != "" {
						toInform = append(toInform, loser)
					}
				case claimInvalid, claimExcess:
					r.metrics.rejected.WithLabelValues(string(v)).Inc()
				}
			}))
		case sectionSuspect:
			r.membership.handleSuspicion(string(s.b))
		case sectionAbsence:
			err = errors.Join(err, r.absences.handleReport(s.b))
		case sectionHealth:
			err = errors.Join(err, r.membership.handleHealth(s.b))
		case sectionHeartbeat:
			err = errors.Join(err, r.membership.handleHeartbeat(s.b))
		case sectionLost:
			err = errors.Join(err, r.membership.handleLost(s.b))
		case sectionMACs:
			err = errors.Join(err, r.macs.handleReport(s.b))
		}
	}
	switch {
	case errors.Is(err, errVersion):
		r.metrics.rejected.WithLabelValues("version").Inc()
	case err != nil:
		r.metrics.rejected.WithLabelValues("malformed").Inc()
	}
	if news {
		r.claimsChanged()
	}
	return toInform
}

func (r *Ring) fullState() []byte {
	var w claimWriter
	for _, c := range r.claims.all() {
		w.append(c, math.MaxInt)
	}
	nodes := slices.Concat(r.membership.sections(), r.absences.sections(), r.macs.sections(), r.excerptSections())
	return message(append(nodes, section{sectionClaims, w.b})...)
}
