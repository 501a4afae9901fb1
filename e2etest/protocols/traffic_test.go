package protocols

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/parts"
)

// traffic is a server with its Service and its clients.
type traffic struct {
	title     string
	name      string // of the script, the container and the Service
	host      byte   // the last byte of the Service's address
	port      int32
	protocols []corev1.Protocol
}

const tcp, udp = corev1.ProtocolTCP, corev1.ProtocolUDP

var (
	http3 = traffic{"HTTP/3", "http3", 201, 443, []corev1.Protocol{tcp, udp}}
	dns   = traffic{"DNS in fragments", "dns", 204, 53, []corev1.Protocol{tcp, udp}}

	allTraffic = []traffic{
		http3,
		{"DTLS", "dtls", 202, 4433, []corev1.Protocol{udp}},
		{"WireGuard", "wireguard", 203, 51820, []corev1.Protocol{udp}},
		dns,
		{"ssh", "ssh", 205, 22, []corev1.Protocol{tcp}},
		{"PostgreSQL", "postgresql", 206, 5432, []corev1.Protocol{tcp}},
	}
)

// maxSessions is the highest number of a session of one kind. WireGuard needs a key for each.
const maxSessions = 8 * batchSize

// address returns the Service's address in a network with 256 addresses.
func (tr traffic) address(network netip.Prefix) netip.Addr {
	a := network.Addr().As4()
	a[3] = tr.host
	return netip.AddrFrom4(a)
}

// scripts describes how the scripts in testdata are run, in pods and on hosts.
type scripts struct {
	root string // of the checkout
	dir  string // for keys and logs
	env  []string
}

// workDir returns a directory that is removed even if the process is interrupted. That works for only one directory, so all clusters of
// a test share it.
func workDir(t testing.TB) string {
	var suite install.Suite
	remove, err := suite.Begin("protocols")
	check(t, err)
	t.Cleanup(remove)
	return suite.Dir
}

// prepareScripts provides the programs, and below workDir the keys for Services in a network.
func prepareScripts(t testing.TB, workDir string, network netip.Prefix) scripts {
	root, err := install.Root()
	check(t, err)
	dir, err := os.MkdirTemp(workDir, "cluster-")
	check(t, err)
	env, err := cache(t).ProtocolPrograms(t.Context())
	check(t, err)
	s := scripts{root: root, dir: dir}
	s.env = append(env, "KEYS="+s.dir, fmt.Sprint("SESSIONS=", maxSessions), "TESTAPP="+filepath.Join(s.root, "bin", "testapp"))

	keys := exec.CommandContext(t.Context(), "sh", s.args("keys", http3.address(network).String(), strconv.Itoa(maxSessions))...)
	keys.Dir, keys.Env = s.dir, s.env
	if out, err := keys.CombinedOutput(); err != nil {
		t.Fatalf("make keys: %v: %s", err, out)
	}
	return s
}

// args returns the arguments with which sh runs a script.
func (s scripts) args(name string, args ...string) []string {
	return slices.Concat([]string{"-e", filepath.Join(s.root, "e2etest", "protocols", "testdata", name+".sh")}, args)
}

func cache(t testing.TB) parts.Cache {
	return parts.Cache{Progress: func(line string) { t.Log(line) }}
}
