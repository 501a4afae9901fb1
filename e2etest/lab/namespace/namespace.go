// Package namespace runs functions inside the Linux namespaces of other processes.
//
// It exists because a namespace belongs to an operating system thread, while Go moves goroutines between threads.
// Everything that happens inside a host of the lab goes through Run, which uses a new thread for each function and ends
// it afterwards. Run never changes the namespaces of a thread that other goroutines can get.
package namespace

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Kind is the type of a namespace, one of the CLONE_NEW* constants.
type Kind int

// The kinds of namespaces that each host of a lab has.
const (
	Net   Kind = unix.CLONE_NEWNET
	Mount Kind = unix.CLONE_NEWNS
	UTS   Kind = unix.CLONE_NEWUTS
	PID   Kind = unix.CLONE_NEWPID
)

func (k Kind) file() string {
	switch k {
	case Net:
		return "net"
	case Mount:
		return "mnt"
	case UTS:
		return "uts"
	case PID:
		return "pid"
	}
	return fmt.Sprintf("kind-%#x", int(k))
}

// Handle is an open namespace, and keeps it alive until File is closed.
type Handle struct {
	Kind Kind
	File *os.File
}

// Open opens the namespace of the given kind at a path such as /proc/PID/ns/net or /proc/PID/fd/N.
func Open(kind Kind, path string) (Handle, error) {
	f, err := os.Open(path)
	if err != nil {
		return Handle{}, fmt.Errorf("open %s namespace: %w", kind.file(), err)
	}
	return Handle{kind, f}, nil
}

// NewNet creates a network namespace, which exists until its handle is closed and no process or socket is in it.
func NewNet() (Handle, error) {
	return create(Net, func() error { return nil })
}

// NewUTS creates a namespace with another host name.
func NewUTS(hostname string) (Handle, error) {
	return create(UTS, func() error { return unix.Sethostname([]byte(hostname)) })
}

// NewMount creates a namespace in which a directory is empty. All other files are the machine's.
func NewMount(empty string) (Handle, error) {
	return create(Mount, func() error {
		// Without this, the machine would get the next mount too.
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return err
		}
		return unix.Mount("tmpfs", empty, "tmpfs", 0, "mode=755")
	})
}

// create creates a namespace, and calls setUp inside it.
func create(kind Kind, setUp func() error) (Handle, error) {
	var h Handle
	err := Run(nil, func() (err error) {
		if err = unix.Unshare(int(kind)); err == nil {
			err = setUp()
		}
		if err != nil {
			return fmt.Errorf("make %s namespace: %w", kind.file(), err)
		}
		h, err = Open(kind, "/proc/thread-self/ns/"+kind.file())
		return err
	})
	return h, err
}

// Of opens namespaces of the process with that PID in /proc.
func Of(pid int, kinds ...Kind) ([]Handle, error) {
	var hs []Handle
	for _, k := range kinds {
		h, err := Open(k, fmt.Sprintf("/proc/%d/ns/%s", pid, k.file()))
		if err != nil {
			Close(hs)
			return nil, err
		}
		hs = append(hs, h)
	}
	return hs, nil
}

// Close closes all the handles.
func Close(hs []Handle) {
	for _, h := range hs {
		h.File.Close()
	}
}

// Inode identifies the namespace: all handles of one namespace have the same.
func (h Handle) Inode() (uint64, error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(h.File.Fd()), &st); err != nil {
		return 0, fmt.Errorf("stat %s namespace: %w", h.Kind.file(), err)
	}
	return st.Ino, nil
}

// Enter moves the calling thread into the namespaces. The caller must have locked its goroutine to the thread and must
// never unlock it. A PID namespace applies only to children that the thread starts later. Enter enters the mount
// namespace last, because it changes the meaning of paths.
func Enter(hs []Handle) error {
	for _, last := range []bool{false, true} {
		for _, h := range hs {
			if (h.Kind == Mount) != last {
				continue
			}
			if h.Kind == Mount {
				// The kernel does not move a thread that shares its file system context with others.
				if err := unix.Unshare(unix.CLONE_FS); err != nil {
					return fmt.Errorf("unshare file system context: %w", err)
				}
			}
			if err := unix.Setns(int(h.File.Fd()), int(h.Kind)); err != nil {
				return fmt.Errorf("enter %s namespace: %w", h.Kind.file(), err)
			}
		}
	}
	return nil
}

var errGoexit = errors.New("the function ended its goroutine instead of returning")

// Run calls f on a new thread inside the namespaces and returns its error. Goroutines that f starts run outside of
// them. f must not end its goroutine, as testing.T.FailNow does.
func Run(hs []Handle, f func() error) error {
	result := make(chan error, 1)
	go onThread(hs, f, result)
	return <-result
}

// Start starts a command inside the namespaces. The kernel kills it when this process ends, for whatever reason, even
// if the command is stopped. The channel yields the result of its Wait.
func Start(hs []Handle, cmd *exec.Cmd) (<-chan error, error) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = unix.SIGKILL
	started, ended := make(chan error, 1), make(chan error, 1)
	go func() {
		// The kernel kills the command when the thread that started it ends, so the thread waits for the command.
		err := Run(hs, func() error {
			err := cmd.Start()
			started <- err
			if err == nil {
				ended <- cmd.Wait()
			}
			return err
		})
		if err != nil {
			select {
			case started <- err: // cmd.Start was not reached
			default:
			}
		}
	}()
	return ended, <-started
}

// onThread implements Run. It must not use the main thread: Go never ends that one, so it would stay in the namespaces
// and keep them alive until this process ends. A goroutine that finds itself there keeps the main thread busy while a
// second one does the work on another thread.
func onThread(hs []Handle, f func() error, result chan<- error) {
	runtime.LockOSThread()
	if unix.Gettid() == unix.Getpid() {
		defer runtime.UnlockOSThread()
		second := make(chan error, 1)
		go onThread(hs, f, second)
		result <- <-second
		return
	}
	// The thread is never unlocked, so it ends with this goroutine.
	err := errGoexit
	defer func() { result <- err }()
	if err = Enter(hs); err == nil {
		err = errGoexit
		err = f()
	}
}
