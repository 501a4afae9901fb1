package parts

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// SystemProgram is a program of the machine, and the Debian package that contains it.
type SystemProgram struct{ Name, Package string }

var (
	NFT      = SystemProgram{"nft", "nftables"}
	IPTables = SystemProgram{"iptables", "iptables"}
	IP       = SystemProgram{"ip", "iproute2"}
	IPSet    = SystemProgram{"ipset", "ipset"}
)

// Install installs missing programs, and adds their directories to this process's PATH. If it cannot install them, the
// error contains the command that does.
func Install(ctx context.Context, progress Progress, programs []SystemProgram) error {
	// The PATH of an ordinary user often lacks the directories of root's programs, and su keeps it.
	if path, root := os.Getenv("PATH"), ":/usr/local/sbin:/usr/sbin:/sbin"; !strings.HasSuffix(path, root) {
		os.Setenv("PATH", path+root)
	}
	var missing []string
	for _, p := range programs {
		if _, err := exec.LookPath(p.Name); err != nil {
			missing = append(missing, p.Package)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	command := "apt-get update && apt-get install -y --no-install-recommends " + strings.Join(missing, " ")
	if !hasAPT() {
		return installByHand(missing...)
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("the lab needs %s: run as root: %s", strings.Join(missing, ", "), command)
	}
	progress("installing Debian packages: " + strings.Join(missing, " "))
	if err := apt(ctx, "", "update"); err != nil {
		return fmt.Errorf("install %s: %w", strings.Join(missing, ", "), err)
	}
	if err := apt(ctx, "", append([]string{"install", "-y", "--no-install-recommends"}, missing...)...); err != nil {
		return fmt.Errorf("install %s: %w", strings.Join(missing, ", "), err)
	}
	return nil
}

func hasAPT() bool {
	_, err := exec.LookPath("apt-get")
	return err == nil
}

// installByHand returns the error for missing packages on a system without apt.
func installByHand(packages ...string) error {
	return fmt.Errorf("the lab needs what Debian calls %s, and this system has no apt: install that with its package manager",
		strings.Join(packages, ", "))
}

// InstallForTests is Install for a TestMain. If it fails, tests that need none of the programs still run.
func InstallForTests(programs ...SystemProgram) {
	if err := Install(context.Background(), func(s string) { fmt.Fprintln(os.Stderr, s) }, programs); err != nil {
		fmt.Fprintln(os.Stderr, "the tests that need them will fail:", err)
	}
}

// Unpacked is a program of a Debian package that is unpacked into the cache. Installing the package would start its
// daemon on the machine.
type Unpacked struct {
	Program string
	// LibraryPath is the value of LD_LIBRARY_PATH for Program.
	LibraryPath string
}

// Command returns a command that runs the program in dir.
func (u Unpacked) Command(dir string, args ...string) []string {
	return append([]string{"env", "--chdir=" + dir, "LD_LIBRARY_PATH=" + u.LibraryPath, u.Program}, args...)
}

// Router returns BIRD 2.
func (c Cache) Router(ctx context.Context) (Unpacked, error) {
	return c.unpacked(ctx, "bird2", "usr/sbin/bird", "--version")
}

// Keepalived returns keepalived, with which benchmarks compare Herald.
func (c Cache) Keepalived(ctx context.Context) (Unpacked, error) {
	return c.unpacked(ctx, "keepalived", "usr/sbin/keepalived", "--version")
}

// Dnsmasq returns dnsmasq, the DHCP and DNS server of many routers.
func (c Cache) Dnsmasq(ctx context.Context) (Unpacked, error) {
	return c.unpacked(ctx, "dnsmasq-base", "usr/sbin/dnsmasq", "--version")
}

// Kea returns ISC's DHCP server Kea.
func (c Cache) Kea(ctx context.Context) (Unpacked, error) {
	return c.unpacked(ctx, "kea-dhcp4-server", "usr/sbin/kea-dhcp4", "-v")
}

// Registry returns the registry of the Distribution project.
func (c Cache) Registry(ctx context.Context) (Unpacked, error) {
	return c.unpacked(ctx, "docker-registry", "usr/bin/docker-registry", "--version")
}

// unpacked returns a program of a package. Libraries that the machine has are not unpacked. If the machine has lost one
// of them since, the program no longer starts, and the package is unpacked again. A system without apt uses the program that
// its user has installed.
func (c Cache) unpacked(ctx context.Context, pkg, program, versionFlag string) (Unpacked, error) {
	if path := installed(program); path != "" && !hasAPT() {
		return Unpacked{Program: path}, nil
	}
	in := func(dir string) Unpacked { return Unpacked{filepath.Join(dir, program), libraryPath(dir)} }
	dir, err := c.ensure(ctx, pkg, pkg+"-v1", func(dir string) error { return c.unpack(ctx, pkg, dir) }, func(dir string) error {
		version := in(dir).Command(dir, versionFlag)
		if out, err := exec.CommandContext(ctx, version[0], version[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(out))
		}
		return nil
	})
	return in(dir), err
}

// installed returns the machine's own copy of a program that has this path in Debian's package, or "".
func installed(program string) string {
	for _, name := range []string{filepath.Base(program), "/" + program, "/" + strings.Replace(program, "lib/", "libexec/", 1)} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// Kubectl returns the machine's kubectl, or else Debian's. That one is old, but sufficient for a lab.
func (c Cache) Kubectl(ctx context.Context) (string, error) {
	if path, err := exec.LookPath("kubectl"); err == nil {
		return path, nil
	}
	dir, err := c.once(ctx, "kubectl", "kubernetes-client-v1", func(dir string) error { return c.unpack(ctx, "kubernetes-client", dir) })
	if err != nil { // Ubuntu has no such package
		return "", fmt.Errorf("%w; or put any kubectl into the PATH", err)
	}
	return filepath.Join(dir, "usr/bin/kubectl"), nil
}

// libraryPath returns the directories with shared libraries of an unpacked package.
func libraryPath(dir string) string {
	var dirs []string
	for _, pattern := range []string{"*/lib/*-linux-gnu*", "lib/*-linux-gnu*", "usr/lib/*-linux-gnu*/frr"} {
		found, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, d := range found {
			dirs = append(dirs, filepath.Join(dir, d))
		}
	}
	return strings.Join(dirs, ":")
}

// unpack downloads a Debian package and its missing dependencies, and unpacks them into dir.
func (c Cache) unpack(ctx context.Context, pkg, dir string) error {
	if !hasAPT() {
		return installByHand(pkg)
	}
	c.Progress("fetching " + pkg)
	plan, err := simulate(ctx, pkg)
	if err != nil {
		// Without package lists, apt knows no packages.
		if err := apt(ctx, "", "update"); err != nil {
			return fmt.Errorf("package %s: %w; run as root: apt-get update", pkg, err)
		}
		if plan, err = simulate(ctx, pkg); err != nil {
			return fmt.Errorf("package %s: %w", pkg, err)
		}
	}
	debs := filepath.Join(dir, "debs")
	if err := os.Mkdir(debs, 0o755); err != nil {
		return err
	}
	if err := apt(ctx, debs, append([]string{"download"}, plan...)...); err != nil {
		return fmt.Errorf("package %s: %w", pkg, err)
	}
	files, err := filepath.Glob(filepath.Join(debs, "*.deb"))
	if err != nil {
		return err
	}
	for _, f := range files {
		if out, err := exec.CommandContext(ctx, "dpkg", "-x", f, dir).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %w: %s", filepath.Base(f), err, bytes.TrimSpace(out))
		}
	}
	return os.RemoveAll(debs)
}

// simulate returns the packages that an installation would add. They include pkg, even if it is installed.
func simulate(ctx context.Context, pkg string) ([]string, error) {
	cmd := exec.CommandContext(ctx, "apt-get", "--simulate", "--no-install-recommends", "install", pkg)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return plannedPackages(string(out), pkg), nil
}

// plannedPackages parses the "Inst NAME (VERSION ...)" lines of a simulated installation.
func plannedPackages(output, pkg string) []string {
	names := []string{pkg}
	for line := range strings.SplitSeq(output, "\n") {
		f := strings.Fields(line)
		if len(f) >= 2 && f[0] == "Inst" && !slices.Contains(names, f[1]) {
			names = append(names, f[1])
		}
	}
	return names
}

// apt runs apt-get. While another one holds apt's locks, as the machine's daily update does, it repeats that for some minutes.
func apt(ctx context.Context, dir string, args ...string) error {
	for giveUp := time.Now().Add(5 * time.Minute); ; time.Sleep(time.Second) {
		cmd := exec.CommandContext(ctx, "apt-get", append([]string{"-q"}, args...)...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive", "LC_ALL=C")
		out, err := cmd.CombinedOutput()
		if err == nil {
			return nil
		}
		if bytes.Contains(out, []byte("Could not get lock")) && ctx.Err() == nil && time.Now().Before(giveUp) {
			continue
		}
		lines := bytes.Split(bytes.TrimSpace(out), []byte("\n"))
		return fmt.Errorf("apt-get %s: %w: %s", args[0], err, bytes.Join(lines[max(0, len(lines)-5):], []byte("; ")))
	}
}
