// Package netmon knows the interfaces and the default routes of this node. No other package lists interfaces or looks up where a
// default route leads, so all parts of Herald agree about them.
//
// The package only reads, and needs no capability.
package netmon
