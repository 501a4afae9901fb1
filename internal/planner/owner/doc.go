// Package owner decides which node owns an address at layer 2, and says why. It is a state machine without clock and sockets:
// the speaker's loop (package speaker) gives it [Facts] and carries out the [Plan], and heraldctl predicts changes with the same
// code (package planner). docs/ownership.md states the protocol.
//
//	plan.go       one step, for the addresses that a change can affect
//	phase.go      the phases of an address on this node
//	decide.go     the decision on one address
//	claims.go     whose turn it is, and disputes
//	evidence.go   what an heir must find out before it claims
//	suspects.go   which nodes it asks for that
//	standin.go    an owner whose speaker is away
//	misplaced.go  moves without a fault
//	times.go      the durations
//
// The package must never take missing information for a change: a node that has not joined the gossip cluster claims nothing,
// and one that sees only a minority takes nothing from an owner that may still answer.
package owner
