package lab

import (
	"context"
	"path/filepath"
	"strconv"
)

const (
	procCiliumAgent    = "cilium-agent"
	procCiliumOperator = "cilium-operator"

	ciliumHealthPort = 9879
	ciliumCompiler   = "clang-19" // the oldest in Debian 12 that compiles Cilium's programs
)

// ciliumConfig contains the keys of the ConfigMap cilium-config as `cilium install` writes them, without what needs further programs: Envoy,
// Hubble and the endpoints for health checks.
func ciliumConfig(p place, h Host, network, programs string) map[string]string {
	config := map[string]string{
		"k8s-kubeconfig-path": p.path("pki", "admin.kubeconfig"),
		"k8s-client-qps":      "100",
		"k8s-client-burst":    "200",
		"lib-dir":             programs, // contains the sources of the eBPF programs
		"bpf-root":            ciliumBPF,
		"cgroup-root":         ciliumGroups,

		"cluster-name":                   "default",
		"cluster-id":                     "0",
		"identity-allocation-mode":       "crd",
		"ipam":                           "kubernetes",
		"k8s-require-ipv4-pod-cidr":      "true",
		"k8s-require-ipv6-pod-cidr":      "true",
		"enable-ipv4":                    "true",
		"enable-ipv6":                    "true",
		"enable-ipv4-masquerade":         "true",
		"enable-ipv6-masquerade":         "true",
		"routing-mode":                   "tunnel",
		"tunnel-protocol":                "vxlan",
		"kube-proxy-replacement":         strconv.FormatBool(network == Cilium),
		"bpf-map-dynamic-size-ratio":     "0.0025",
		"agent-health-port":              strconv.Itoa(ciliumHealthPort),
		"enable-l7-proxy":                "false",
		"enable-hubble":                  "false",
		"enable-health-checking":         "false",
		"unmanaged-pod-watcher-interval": "0", // it restarts pods of CoreDNS, which the lab does not have
	}
	if h.isNode() {
		config["write-cni-conf-when-ready"] = filepath.Join(p.hostDir(h.Name), "cni", "05-cilium.conflist")
	}
	return config
}

// Where the agent finds file systems that belong to its node.
const (
	ciliumBPF    = "/sys/fs/bpf"
	ciliumGroups = "/run/cilium/cgroupv2"
)

// ciliumHost starts a program, "$@", as on a machine of its own. The first argument is the node's control group: by default, the agent attaches
// programs to the root group, which is that of the whole machine.
const ciliumHost = `
groups=/sys/fs/cgroup
[ -e $groups/cgroup.controllers ] || groups=$groups/unified # a machine with cgroups v1 and v2
mkdir -p /run/cilium/bin ` + ciliumGroups + ` "$groups/$1"
mountpoint -q ` + ciliumGroups + ` || mount --bind "$groups/$1" ` + ciliumGroups + `
mountpoint -q ` + ciliumBPF + ` || mount -t bpf bpf ` + ciliumBPF + `
ln -sf "$(command -v ` + ciliumCompiler + `)" /run/cilium/bin/clang
PATH=/run/cilium/bin:$PATH
shift
exec "$@"
`

// startCilium starts a node's agent, and returns when pods can use the network. The operator starts with the first node.
func (s *supervisor) startCilium(ctx context.Context, h Host) error {
	if h.Name == nodeName(1) && s.daemon(procCiliumOperator) == nil {
		cp, err := s.host(CP)
		if err != nil {
			return err
		}
		if err := s.runCilium(cp, procCiliumOperator, procCiliumOperator, nil); err != nil {
			return err
		}
	}
	host := []string{"/bin/sh", "-ec", ciliumHost, "sh", filepath.Join(s.place.cgroup(), h.Name)}
	if err := s.runCilium(h, onNode(h.Name, procCiliumAgent), procCiliumAgent, host); err != nil {
		return err
	}
	return s.waitForHealth(ctx, h, procCiliumAgent, ciliumHealthPort)
}

// runCilium starts one of Cilium's programs by the command prefix. Its configuration is a directory with a file for each key, as a mounted ConfigMap.
func (s *supervisor) runCilium(h Host, name, program string, prefix []string) error {
	dir := filepath.Join(s.place.hostDir(h.Name), "cilium")
	for key, value := range ciliumConfig(s.place, h, s.Plugin, s.Programs.Plugin) {
		if err := writeFile(filepath.Join(dir, key), []byte(value)); err != nil {
			return err
		}
	}
	_, err := s.run(daemonSpec{Name: name, Host: h.Name, Env: []string{"K8S_NODE_NAME=" + h.Name, "CILIUM_K8S_NAMESPACE=kube-system"},
		Argv: append(prefix, filepath.Join(s.Programs.Plugin, program), "--config-dir="+dir)})
	return err
}
