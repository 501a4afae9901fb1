package lab

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/netip"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"heraldlb.io/herald/e2etest/lab/light"
	"heraldlb.io/herald/e2etest/lab/namespace"
)

// runLight runs a process of a light lab until SIGTERM.
func runLight[T interface{ Run(context.Context) error }](spec []byte) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var config T
	if err := json.Unmarshal(spec, &config); err != nil {
		return err
	}
	return config.Run(ctx)
}

// lightDaemon starts this program in a role of light labs.
func lightDaemon(name, host, role string, config any) daemonSpec {
	spec, err := json.Marshal(config)
	if err != nil {
		panic(err) // paths and addresses always marshal
	}
	return daemonSpec{Name: name, Host: host, Argv: []string{self}, Env: []string{roleEnv + "=" + role, specEnv + "=" + string(spec)}}
}

// token is the file with the bearer token of a light lab's pods.
func (p place) token() string { return p.path("pki", "token") }

func (s *supervisor) startLightControlPlane(ctx context.Context, ready chan<- struct{}) error {
	if err := writeFile(s.place.token(), []byte(rand.Text())); err != nil {
		return err
	}
	pki := func(name string) string { return s.place.path("pki", name) }
	server := lightDaemon(procAPIServer, CP, roleLightControlPlane, light.ControlPlane{
		Listen: fmt.Sprintf("[::]:%d", apiPort), Cert: pki("apiserver.crt"), Key: pki("apiserver.key"), ClientCA: pki("ca.crt"), Token: s.place.token(),
		Services4: services4, Services6: services6, State: s.place.path("apiserver.json"), Logs: filepath.Dir(s.place.log("")),
	})
	server.Saves = true
	if _, err := s.run(server); err != nil {
		return err
	}
	if err := s.waitForAPI(ctx); err != nil {
		return err
	}
	close(ready)
	s.progress("API server")
	return nil
}

// startLightNode starts a node's kubelet and kube-proxy, and returns when the node is Ready.
func (s *supervisor) startLightNode(ctx context.Context, h Host, apiReady <-chan struct{}) error {
	select {
	case <-apiReady:
	case <-ctx.Done():
		return ctx.Err()
	}
	cp, err := s.host(CP)
	if err != nil {
		return err
	}
	booted, err := justBooted()
	if err != nil {
		return fmt.Errorf("node %s: %w", h.Name, err)
	}
	pods4, pods6 := h.podPrefixes()
	_, err = s.run(lightDaemon(onNode(h.Name, procKubelet), h.Name, roleLightKubelet, light.Kubelet{
		Node: h.Name, Addresses: []netip.Addr{h.Internal4, h.Internal6}, Pods: []netip.Prefix{pods4, pods6}, Version: s.Kubernetes,
		Kubeconfig: s.place.path("pki", h.Name+".kubeconfig"), API: netip.AddrPortFrom(cp.Internal4, apiPort), CA: s.place.path("pki", "ca.crt"),
		Token: s.place.token(), Programs: s.Containers, Liveness: s.Liveness,
		Start: booted, Logs: filepath.Dir(s.place.log("")),
	}))
	if err != nil {
		return err
	}
	if err := s.waitForNode(ctx, h); err != nil { // kube-proxy would check for the node only once a second
		return err
	}
	proxy, err := lightProxy(s.place, h, s.Programs)
	if err != nil {
		return fmt.Errorf("node %s: %w", h.Name, err)
	}
	if _, err := s.run(proxy); err != nil {
		return err
	}
	if err := s.waitForHealth(ctx, h, procProxy, proxyHealthPort); err != nil {
		return err
	}
	s.progress("node %s Ready", h.Name)
	return nil
}

// lightProxy returns the kube-proxy of a light lab. Other modes than the default need the complete program.
func lightProxy(p place, h Host, b programs) (daemonSpec, error) {
	spec := kubeProxy(p, h, b)
	if b.ProxyMode == defaultProxyMode {
		spec.Argv = []string{spec.Argv[0], "--kubeconfig=" + p.path("pki", "kube-proxy.kubeconfig"),
			"--hostname-override=" + h.Name, fmt.Sprintf("--cluster-cidr=%s,%s", pods4, pods6)}
		return spec, nil
	}
	config, err := proxyConfig(p, h, b.ProxyMode)
	if err != nil {
		return spec, err
	}
	return spec, writeFile(filepath.Join(p.hostDir(h.Name), proxyFile), config)
}

// lightProcesses is containerProcesses for a light lab.
func lightProcesses(ctx context.Context, ns []namespace.Handle, names string) ([]string, error) {
	files, err := runIn(ctx, ns, "", "/bin/sh", "-c", `grep -Elsxz "$0" /proc/[0-9]*/environ || true`, light.ContainerEnv+"="+names)
	var pids []string
	for _, file := range strings.Fields(string(files)) {
		pids = append(pids, strings.Split(file, "/")[2])
	}
	return pids, err
}
