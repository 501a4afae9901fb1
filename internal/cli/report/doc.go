// Package report answers questions about a cluster from one Snapshot of it: which node announces which address, why a
// Service has no traffic, what a change would do, and what is wrong.
//
// Package problem declares what can be wrong, and the rules in finding.go find it: heraldctl status, heraldctl doctor
// and the web page show the same findings. All functions are pure: callers pass the Snapshot, which contains the time.
// The package never decides which address belongs where. It calls the code of the controller and the speakers.
package report
