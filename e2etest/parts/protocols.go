package parts

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// ProtocolPrograms provides servers and clients for HTTP/3, DTLS, WireGuard, DNS, ssh and PostgreSQL. It returns the variables
// PATH and LD_LIBRARY_PATH, with which a shell finds them.
func (c Cache) ProtocolPrograms(ctx context.Context) (env []string, err error) {
	http3, err := c.Build(ctx, HTTP3())
	if err != nil {
		return nil, err
	}
	postgres, err := postgreSQLVersion(ctx)
	if err != nil {
		return nil, err
	}
	programs, libraries := []string{http3}, []string{}
	for _, p := range []struct{ pkg, program, versionFlag string }{
		{"caddy", "usr/bin/caddy", "version"},
		{"socat", "usr/bin/socat", "-V"},
		{"openssl", "usr/bin/openssl", "version"},
		{"wireguard-go", "usr/bin/wireguard-go", "--version"},
		{"wireguard-tools", "usr/bin/wg", "--version"},
		{"dnsmasq-base", "usr/sbin/dnsmasq", "--version"},
		{"knot-dnsutils", "usr/bin/kdig", "--version"},
		{"openssh-server", "usr/sbin/sshd", "-V"},
		{"openssh-client", "usr/bin/ssh", "-V"},
		{"postgresql-" + postgres, "usr/lib/postgresql/" + postgres + "/bin/postgres", "--version"},
		{"postgresql-client-" + postgres, "usr/lib/postgresql/" + postgres + "/bin/psql", "--version"},
	} {
		u, err := c.unpacked(ctx, p.pkg, p.program, p.versionFlag)
		if err != nil {
			return nil, err
		}
		programs = append(programs, filepath.Dir(u.Program))
		libraries = append(libraries, filepath.SplitList(u.LibraryPath)...)
	}
	programs = append(programs, os.Getenv("PATH"))
	return []string{"PATH=" + strings.Join(programs, ":"), "LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}, nil
}

// postgreSQLVersion returns the major version in the names of PostgreSQL's packages. It is empty on a system without apt.
func postgreSQLVersion(ctx context.Context) (string, error) {
	if !hasAPT() {
		return "", nil
	}
	out, _ := exec.CommandContext(ctx, "apt-cache", "depends", "postgresql").Output() // without package lists, it prints no version
	found := regexp.MustCompile(`postgresql-(\d+)`).FindSubmatch(out)
	if found == nil {
		return "", errors.New("apt does not know the package postgresql: run as root: apt-get update")
	}
	return string(found[1]), nil
}
