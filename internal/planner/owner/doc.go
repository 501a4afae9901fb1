// Package owner decides which node owns an address at layer 2, and says why. It is a state machine without clock and sockets: the speaker's loop
// (package speaker) reports changes and carries out the decisions, and heraldctl predicts changes with the same code (package planner).
//
// For the Planner of one node, an address that Services hold is in one of these states. All nodes compute the same heirs, so that normally
// one of them claims it:
//
//	held       A node has claimed it and is eligible. That node announces it, or a stand-in answers while its speaker is away (decide.go).
//	  │        The owner can no longer serve it, another node serves it much better, or a user moves it (judge, updateVacancy).
//	  │        Or the owner reports that another node is a better place for it (misplaced.go).
//	vacant     It needs a new owner. The heirs have a time each for their claim, one after the other (claims.go: opens, turn, heir).
//	  │        It is this node's turn, and nothing proves yet that the owner no longer answers (evidence.go, suspects.go).
//	asked      This node asks the link who answers for the address, or waits until it hears any other host there.
//	  │        Nobody answers, or the evidence is enough without a question.
//	claimed    This node announces the address, and then sends its claim (claims.go: claimFor). The address is held again.
//	  │        The former owner claims it back, because it has different information.
//	disputed   This node accepts that claim for a while, longer each time (claims.go: dispute).
//
// The package must never take missing information for a change: a node that has not joined the ring claims nothing, and one that sees only
// a minority takes nothing from an owner that may still answer.
package owner
