package kube

import "time"

// Fast shortens the pauses for tests. It lengthens the timeout, so that a busy machine causes no repeated writes.
func (r *Reporter) Fast() *Reporter {
	r.soon, r.rest, r.late = 20*time.Millisecond, 20*time.Millisecond, 80*time.Millisecond
	r.timeout = time.Minute
	return r
}

// Reached returns the version up to which the cache of a resource is complete.
func (r *Reporter) Reached(resource string) string {
	if resource == ResourceSpeakers {
		return r.own.speakerCache.GetStore().LastStoreSyncResourceVersion()
	}
	return r.own.sliceCache.GetStore().LastStoreSyncResourceVersion()
}

// Wrote returns the version of the Speaker after the reporter's last write.
func (r *Reporter) Wrote() string {
	r.own.mu.Lock()
	defer r.own.mu.Unlock()
	if s := r.own.written[ResourceSpeakers+"/"+r.node]; s != nil {
		return s.GetResourceVersion()
	}
	return ""
}

// Capacity returns the size of a full slice on a node with n entries.
var Capacity = capacity
