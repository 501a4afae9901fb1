package proxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// legacy says where the kernel lists the tables of iptables-legacy for an IP version
// (linux/netfilter_ipv4/ip_tables.h).
type legacy struct {
	names         string // the file with the tables' names; the group root can read it
	family, level int    // of a socket whose options contain the rules
}

const (
	getInfo    = 64 // IPT_SO_GET_INFO, and the same of IPv6
	getEntries = 65 // IPT_SO_GET_ENTRIES
)

var legacies = []legacy{{"/proc/thread-self/net/ip_tables_names", unix.AF_INET, unix.SOL_IP}, {"/proc/thread-self/net/ip6_tables_names", unix.AF_INET6, unix.SOL_IPV6}}

func (l legacy) has(table, chain string) (bool, error) {
	names, err := os.ReadFile(l.names)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find out whether kube-proxy uses iptables-legacy, for which the steering container needs runAsGroup: 0: %w", err)
	}
	if !slices.Contains(strings.Fields(string(names)), table) { // a request for a missing table would create it
		return false, nil
	}
	socket, err := unix.Socket(l.family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false, os.NewSyscallError("socket", err)
	}
	defer unix.Close(socket)
	const nameLen, infoLen, entriesAt = 32, 84, 40
	info := make([]byte, infoLen)
	copy(info, table)
	if err := option(socket, l.level, getInfo, info); err != nil {
		return false, fmt.Errorf("read iptables-legacy's table %s: %w", table, err)
	}
	size := binary.NativeEndian.Uint32(info[infoLen-4:])
	entries := make([]byte, entriesAt+size)
	copy(entries, table)
	binary.NativeEndian.PutUint32(entries[nameLen:], size)
	if err := option(socket, l.level, getEntries, entries); err != nil {
		return false, fmt.Errorf("read the rules of iptables-legacy's table %s: %w", table, err)
	}
	return bytes.Contains(entries, append([]byte(chain), 0)), nil
}

// option reads a socket option. The buffer also contains the request.
func option(socket, level, name int, b []byte) error {
	size := uint32(len(b))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(socket), uintptr(level), uintptr(name), uintptr(unsafe.Pointer(&b[0])), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return os.NewSyscallError("getsockopt", errno)
	}
	return nil
}
