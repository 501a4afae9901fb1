package parts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
)

// FRR is an unpacked FRRouting.
type FRR struct{ bfdd Unpacked }

// FRR returns FRRouting.
func (c Cache) FRR(ctx context.Context) (FRR, error) {
	bfdd, err := c.unpacked(ctx, "frr", "usr/lib/frr/bfdd", "--version")
	return FRR{bfdd}, err
}

// Command returns a command that runs one of the daemons as root, in the foreground. Its files are in dir: its
// configuration is DAEMON.conf, and AskFRR and the other daemons find its sockets there. The other daemons need zebra,
// which must respond before they start. Only bgpd with the argument -Z does not.
//
// FRR requires that its user is a member of the group frrvty. A machine that has or had FRR installed has such a group,
// and the first of two groups with the same name counts. So the daemon gets its own /etc/group.
func (f FRR) Command(dir, daemon string, args ...string) []string {
	const script = `printf 'root:x:0:\nfrrvty:x:999:root\n' >"$0.group" && mount --bind "$0.group" /etc/group && exec "$@"`
	program := f.bfdd
	program.Program = filepath.Join(filepath.Dir(program.Program), daemon)
	if daemon == "bfdd" {
		args = append(args, "--bfdctl", "bfdd.sock")
	}
	return slices.Concat([]string{"unshare", "--mount", "sh", "-c", script, filepath.Join(dir, daemon)},
		program.Command(dir, "-f", daemon+".conf", "-i", daemon+".pid", "-z", "zebra.sock", "--vty_socket", ".", "-u", "root", "-g", "root", "-P", "0", "--log", "stdout"),
		args)
}

// FetchRouters downloads BIRD and FRR for tests that run them in a namespace without access to packages. It writes
// progress and errors to out. Tests that need neither still run.
func FetchRouters(out io.Writer) {
	c := Cache{Progress: func(s string) { fmt.Fprintln(out, s) }}
	_, errFRR := c.FRR(context.Background())
	_, errBIRD := c.Router(context.Background())
	if err := errors.Join(errFRR, errBIRD); err != nil {
		fmt.Fprintln(out, "the tests against other makes will fail:", err)
	}
}
