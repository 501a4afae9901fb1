package parts

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

var (
	//go:embed kernel-unpack.sh
	kernelUnpack []byte
	//go:embed kernel-init.sh
	kernelInit []byte
)

// QEMU boots a Kernel.
var QEMU = SystemProgram{"qemu-system-x86_64", "qemu-system-x86"}

// Kernel is a kernel of Debian for a virtual machine. kernel-init.sh describes what its initramfs expects.
type Kernel struct{ Image, Initramfs, Modules string }

// Kernel returns the newest kernel of a series such as 6.1 in the machine's package lists, or the kernel in a .deb file.
func (c Cache) Kernel(ctx context.Context, name string) (Kernel, error) {
	if runtime.GOARCH != "amd64" || !hasAPT() {
		return Kernel{}, fmt.Errorf("kernel %s: needs apt and the architecture amd64; use such a machine with Debian 12", name)
	}
	if err := Install(ctx, c.Progress, []SystemProgram{{"depmod", "kmod"}, {"xzcat", "xz-utils"}, {"zstdcat", "zstd"}}); err != nil {
		return Kernel{}, err
	}
	pkg, err := kernelPackage(ctx, name)
	if err != nil {
		return Kernel{}, fmt.Errorf("kernel %s: %w", name, err)
	}
	label := filepath.Base(pkg)
	scripts := map[string][]byte{"unpack": kernelUnpack, "init": kernelInit}
	dir, err := c.once(ctx, label, key(label, "guest", scripts, nil), func(dir string) error {
		unpack := exec.CommandContext(ctx, "bash", "-c", string(kernelUnpack), "kernel-unpack.sh", pkg)
		unpack.Dir, unpack.Stdin = dir, bytes.NewReader(kernelInit)
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		return nil
	})
	return Kernel{filepath.Join(dir, "vmlinux"), filepath.Join(dir, "initramfs"), filepath.Join(dir, "modules")}, err
}

// kernelPackage returns the name of a package, or the absolute path of a file.
func kernelPackage(ctx context.Context, name string) (string, error) {
	if strings.HasSuffix(name, ".deb") {
		if _, err := os.Stat(name); err != nil {
			return "", err
		}
		return filepath.Abs(name)
	}
	// A metapackage depends on the newest kernel. Only the default series has one without a version in its name.
	out, _ := exec.CommandContext(ctx, "apt-cache", "depends", "linux-image-amd64", "linux-image-"+name+"-amd64").Output()
	if pkg := regexp.MustCompile(`linux-image-` + regexp.QuoteMeta(name) + `\.\S+-amd64`).Find(out); pkg != nil {
		return string(pkg), nil
	}
	return "", fmt.Errorf("it is not in this machine's package lists: run apt-get update, or download Debian's package "+
		"linux-image-%s.*-amd64 and name the file, as in make kernels KERNELS=FILE.deb", name)
}
