//go:build race

package simulation

import "runtime"

// In Go 1.26, all timers of a synctest bubble share one context of the race detector. If two of them fire on different threads at the
// same moment, the detector can crash. It finds races on one thread too, because it looks for missing synchronization.
func init() { runtime.GOMAXPROCS(1) }
