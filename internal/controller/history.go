package controller

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/kube"
)

const (
	// firstRepeat is the pause before a write is repeated because another client reverted it. It doubles each time, up to
	// lastRetry. Otherwise two controllers that revert each other's writes would keep the API server busy.
	firstRepeat = 200 * time.Millisecond
	// undoneMemory is how long a write counts as recent. A later repetition is not a reverted write.
	undoneMemory = 5 * time.Minute
	// freeChanges is how often a field of a Service can get a new value in quick succession without a pause. Only a client that
	// reacts to Herald's writes causes more, and they would keep the API server busy too.
	freeChanges = 8
)

// history contains recent writes. A write with the same values as an earlier one means that the earlier one was reverted.
type history struct {
	keys    map[queueKey]written
	sweepAt int // number of keys at which old ones are removed
}

// written is the last write of an object.
type written struct {
	uid    types.UID
	at     time.Time
	fields map[string]writtenField
}

type writtenField struct {
	value uint64 // its hash
	at    time.Time
	times int // how often it was written in a row
	// changes is how often it got a new value in quick succession.
	changes int
}

var seed = maphash.MakeSeed()

func newHistory() history { return history{map[queueKey]written{}, 1024} }

// reverted returns the fields that an earlier write set to the same values, and how often. Annotations only repeat the status, so
// a client that keeps changing them does not delay other fields.
func (h *history) reverted(s queueKey, uid types.UID, fields map[string]string, now time.Time) (same []string, times int) {
	last := h.keys[s]
	if last.uid != uid {
		return nil, 0
	}
	for name, value := range fields {
		if had, ok := last.fields[name]; ok && !repeatsStatus(fields, name) && had.value == maphash.String(seed, value) && now.Sub(had.at) < undoneMemory {
			same, times = append(same, name), max(times, had.times)
		}
	}
	slices.Sort(same)
	return same, times
}

// repeatsStatus reports whether a field is an annotation that is written together with status fields.
func repeatsStatus(fields map[string]string, name string) bool {
	isAnnotation := func(name string) bool { return strings.HasPrefix(name, kube.AnnotationField) }
	return isAnnotation(name) && slices.ContainsFunc(slices.Collect(maps.Keys(fields)), func(name string) bool { return !isAnnotation(name) })
}

// pause returns how long to wait before a write whose values were reverted this many times. It can be negative.
func (h *history) pause(s queueKey, uid types.UID, fields map[string]string, times int, now time.Time) time.Duration {
	last := h.keys[s]
	for name := range fields {
		if had := last.fields[name]; s.resource == resourceServices && last.uid == uid && !repeatsStatus(fields, name) && now.Sub(had.at) < had.succession() {
			times = max(times, had.changes-freeChanges)
		}
	}
	return last.at.Add(repeatPause(times)).Sub(now)
}

// repeatPause returns the pause before a write that was reverted this many times.
func repeatPause(times int) time.Duration {
	if times <= 0 {
		return 0
	}
	return min(firstRepeat<<min(times-1, 20), lastRetry)
}

// succession returns how soon after the last write the next one must follow to count as in quick succession.
func (f writtenField) succession() time.Duration {
	return time.Second + 2*repeatPause(f.changes-freeChanges)
}

// edited records that the spec of an object has changed. That can make the same write necessary again: the API server
// clears the addresses of a Service that gets another type.
func (h *history) edited(s queueKey) {
	for name, field := range h.keys[s].fields {
		field.times = 0
		h.keys[s].fields[name] = field
	}
}

// note records a write.
func (h *history) note(s queueKey, uid types.UID, fields map[string]string, now time.Time) {
	if len(fields) == 0 {
		return
	}
	last := h.keys[s]
	if last.uid != uid || last.fields == nil {
		last = written{uid: uid, fields: map[string]writtenField{}}
	}
	last.at = now
	for name, value := range fields {
		had, is := last.fields[name], maphash.String(seed, value)
		if now.Sub(had.at) >= had.succession() {
			had.changes = 0
		}
		if had.value != is || now.Sub(had.at) >= undoneMemory {
			had.times = 0
			had.changes++
		}
		if had.times == 0 || !repeatsStatus(fields, name) {
			had.times++
		}
		last.fields[name] = writtenField{is, now, had.times, had.changes}
	}
	h.keys[s] = last
	if len(h.keys) > h.sweepAt {
		maps.DeleteFunc(h.keys, func(_ queueKey, w written) bool { return now.Sub(w.at) >= undoneMemory })
		h.sweepAt = 2*len(h.keys) + 1024
	}
}
