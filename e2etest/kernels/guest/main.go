// Command guest runs a command on another kernel, in a virtual machine, and exits with its status:
//
//	guest 6.1 bin/demo
//	go test -exec "$PWD/bin/guest 6.12" ./internal/layer2
//
// The guest sees this machine's files, but its changes to them are lost. It has no network device, and only the modules
// for its root file system are loaded. The variable HERALD_GUEST tells tests that they may change the whole machine.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/tools/compile"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: guest KERNEL COMMAND...\nKERNEL is a series of Debian, such as 6.1, or a .deb file.")
		os.Exit(2)
	}
	// go test sends SIGQUIT after its timeout.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	status, err := run(ctx, os.Args[1], os.Args[2:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
		status = 1
	}
	os.Exit(status)
}

func run(ctx context.Context, name string, command []string) (status int, err error) {
	cache := parts.Cache{Progress: compile.Print(os.Stderr)}
	if err := parts.Install(ctx, cache.Progress, []parts.SystemProgram{parts.QEMU}); err != nil {
		return 0, err
	}
	kernel, err := cache.Kernel(ctx, name)
	if err != nil {
		return 0, err
	}
	job, err := os.MkdirTemp("", "herald-guest-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(job)
	if err := writeScript(filepath.Join(job, "command"), command); err != nil {
		return 0, err
	}
	qemu := exec.CommandContext(ctx, parts.QEMU.Name, append(devices(kernel, job), processor()...)...)
	qemu.Stdout, qemu.Stderr = os.Stdout, os.Stderr
	ended, err := namespace.Start(nil, qemu) // it ends with this process
	if err == nil {
		err = <-ended
	}
	if ctx.Err() != nil {
		return 0, errors.New("interrupted")
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", parts.QEMU.Name, err)
	}
	text, err := os.ReadFile(filepath.Join(job, "status"))
	if err != nil {
		return 0, fmt.Errorf("kernel %s stopped before the command ended: see its messages above", name)
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// writeScript writes a shell script that runs the command in the current directory, with the cache of this machine's labs.
func writeScript(file string, command []string) error {
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	cache, err := parts.CacheDir()
	if err != nil {
		return err
	}
	script := "exec env"
	env := []string{"--chdir=" + dir, "HOME=" + os.Getenv("HOME"), "PATH=" + os.Getenv("PATH"), "HERALD_LAB_CACHE=" + cache, "HERALD_GUEST=1"}
	for _, word := range append(env, command...) {
		script += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return os.WriteFile(file, []byte(script+"\n"), 0o600)
}

// devices returns qemu's arguments for everything but the processor.
func devices(kernel parts.Kernel, job string) []string {
	share := func(tag, dir string) string {
		return fmt.Sprintf("local,mount_tag=%s,path=%s,security_model=none,multidevs=remap", tag, strings.ReplaceAll(dir, ",", ",,"))
	}
	// These save an emulated processor work. With fixed addresses, qemu translates the code of a program only once.
	const faster = "mitigations=off norandmaps init_on_alloc=0 tsc=reliable cryptomgr.notests"
	return []string{
		"-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-nic", "none", "-m", "3072",
		"-virtfs", share("root", "/") + ",readonly=on",
		"-virtfs", share("modules", kernel.Modules) + ",readonly=on",
		"-virtfs", share("job", job),
		"-kernel", kernel.Image, "-initrd", kernel.Initramfs,
		"-append", "console=ttyS0 loglevel=3 oops=panic panic=-1 " + faster,
	}
}

// processor returns qemu's arguments for the processor. An emulated one has a clock that counts a nanosecond for each
// instruction, so Herald's timeouts hold however slow the emulation is.
func processor() []string {
	if hasKVM() {
		return []string{"-accel", "kvm", "-cpu", "host", "-smp", "2"}
	}
	// In qemu 7.2, Linux 6.12 can panic in kmalloc with corrupt processor flags. The suspected cause is CMPXCHG16B.
	return []string{"-accel", "tcg", "-cpu", "Westmere,-cx16", "-icount", "shift=0"}
}

// hasKVM reports whether KVM can run a guest. Some virtual machines have /dev/kvm without support by the processor, and
// Debian's kernel does not boot with that.
func hasKVM() bool {
	device, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	device.Close()
	processors, _ := os.ReadFile("/proc/cpuinfo")
	return regexp.MustCompile(`\b(vmx|svm)\b`).Match(processors)
}
