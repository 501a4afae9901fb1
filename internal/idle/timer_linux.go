package idle

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Timer calls a function when it fires, like [time.AfterFunc]. One goroutine calls the functions of all timers, so they
// must not block.
type Timer struct {
	Gate Gate // delays the function; it must be set before the timer is

	f       func()
	running sync.Mutex // held while f runs

	at      time.Time   // when it fires; zero if it is not set
	stopped bool        // by Stop
	normal  *time.Timer // replaces the kernel's timer before Start
}

// timers contains the timers that share the kernel's timer. Without Start, for example in tests with simulated time,
// each Timer uses a time.Timer.
var timers struct {
	sync.Mutex
	raw  syscall.RawConn // the timerfd; nil before Start
	next time.Time       // when the timerfd fires; zero if it is not set
	all  []*Timer        // the timers that are set
}

// Start makes all timers use the kernel's timer.
func Start() error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("timerfd_create: %w", err)
	}
	f := os.NewFile(uintptr(fd), "timerfd")
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	timers.Lock()
	timers.raw = raw
	timers.Unlock()
	go func() {
		defer f.Close()
		expired := func(fd uintptr) bool {
			var times [8]byte
			_, err := Read(int(fd), times[:])
			return err != unix.EAGAIN
		}
		for raw.Read(expired) == nil {
			fire(time.Now())
		}
	}()
	return nil
}

// fire calls the functions of the timers that are due.
func fire(now time.Time) {
	timers.Lock()
	timers.next = time.Time{}
	var due []*Timer
	for _, t := range timers.all {
		if !t.at.After(now) {
			due = append(due, t)
		}
	}
	slices.SortFunc(due, func(x, y *Timer) int { return x.at.Compare(y.at) })
	for _, t := range due {
		t.unset()
	}
	arm(now)
	timers.Unlock()
	for _, t := range due {
		t.run()
	}
}

func (t *Timer) run() {
	t.Gate.Pass()
	t.running.Lock()
	defer t.running.Unlock()
	t.f()
}

// unset must be called with timers locked.
func (t *Timer) unset() {
	t.at = time.Time{}
	timers.all = slices.DeleteFunc(timers.all, func(o *Timer) bool { return o == t })
}

// arm sets the timerfd to the first timer. timers must be locked.
func arm(now time.Time) {
	var next time.Time
	for _, t := range timers.all {
		if next.IsZero() || t.at.Before(next) {
			next = t.at
		}
	}
	if next.Equal(timers.next) {
		return
	}
	timers.next = next
	var in unix.ItimerSpec // zero disarms it
	if !next.IsZero() {
		in.Value = unix.NsecToTimespec(int64(max(next.Sub(now), 1)))
	}
	_ = timers.raw.Control(func(fd uintptr) {
		unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&in)), 0, 0, 0)
	})
}

func NewTimer(f func()) *Timer { return &Timer{f: f} }

// NewAlarm returns a timer that is not set, and a channel that receives a value when it fires.
func NewAlarm() (*Timer, <-chan struct{}) {
	fired := make(chan struct{}, 1)
	return NewTimer(func() { Notify(fired) }), fired
}

// NewCheck returns a timer that calls check in each interval, on ticks, and a channel that receives a value when check
// has returned true. If nothing has happened, this wakes up no goroutine. The caller starts the timer with Set(0).
func NewCheck(interval time.Duration, check func() bool) (*Timer, <-chan struct{}) {
	due := make(chan struct{}, 1)
	var t *Timer
	t = NewTimer(func() {
		t.Set(Within(interval))
		if check() {
			Notify(due)
		}
	})
	return t, due
}

// Wait waits until the last tick within d, see Within. It returns false as soon as ctx is done.
func Wait(ctx context.Context, d time.Duration) bool {
	timer, fired := NewAlarm()
	defer timer.Stop()
	timer.Set(Within(d))
	select {
	case <-ctx.Done():
		return false
	case <-fired:
		return true
	}
}

// Set makes the timer fire once after d. It replaces an earlier time.
func (t *Timer) Set(d time.Duration) {
	timers.Lock()
	defer timers.Unlock()
	if t.stopped {
		return
	}
	if timers.raw == nil {
		if t.normal == nil {
			t.normal = time.AfterFunc(d, t.run)
		} else {
			t.normal.Reset(d)
		}
		return
	}
	now := time.Now()
	if t.at.IsZero() {
		timers.all = append(timers.all, t)
	}
	t.at = now.Add(d)
	arm(now)
}

// Stop stops the timer for good, and waits for a running call of its function.
func (t *Timer) Stop() {
	timers.Lock()
	t.stopped = true
	if t.normal != nil {
		t.normal.Stop()
	}
	t.unset()
	timers.Unlock()
	t.running.Lock()
	defer t.running.Unlock()
}
