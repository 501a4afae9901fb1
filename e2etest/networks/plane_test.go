package networks

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/lab/pki"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// plane is a control plane. Each node runs an etcd member, an API server, and Herald's program for their common
// address.
type plane struct {
	*view
	*lab.Hosts
	address  netip.Addr
	programs map[string]string
	dir      string
	ca       *pki.Authority
	running  map[string]*exec.Cmd // by node and program
	ended    map[string]<-chan error
}

// lasting is the duration of each fault.
const lasting = 6 * time.Second

const (
	speakerProgram = "speaker"
	store          = "etcd"
	apiServer      = "kube-apiserver"
	kubectl        = "kubectl"
)

func newPlane(t *testing.T) *plane {
	t.Helper()
	nettest.NeedNamespaces(t)
	speaker, err := program()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(suite.Dir, "") // not t.TempDir, which remains if the tests are interrupted
	if err != nil {
		t.Fatal(err)
	}
	p := &plane{address: netip.MustParseAddr("192.0.2.10"), programs: map[string]string{speakerProgram: speaker}, dir: dir, running: map[string]*exec.Cmd{}, ended: map[string]<-chan error{}}
	if p.Hosts, err = lab.NewHosts(t.Context(), lab.Options{Nodes: 3}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	p.view = &view{T: t, hosts: p.Hosts, owners: map[netip.Addr]string{p.address: ""}}
	t.Cleanup(func() {
		for name := range p.running {
			p.signal(syscall.SIGKILL, name)
		}
	})
	if p.ca, err = pki.NewAuthority("test"); err != nil {
		t.Fatal(err)
	}
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	p.write("ca.crt", p.ca.Cert)
	p.write("sa.key", key)
	pair, err := p.ca.Client("admin", "system:masters")
	if err != nil {
		t.Fatal(err)
	}
	p.write("admin.crt", pair.Cert)
	p.write("admin.key", pair.Key)
	return p
}

// build builds Kubernetes' programs, which takes a quarter of an hour the first time.
func (p *plane) build() {
	p.Helper()
	version, err := parts.KubernetesVersion("")
	if err != nil {
		p.Fatal(err)
	}
	kubernetes := parts.Kubernetes(version)
	for name, of := range map[string]parts.Module{store: parts.Etcd(), apiServer: kubernetes, kubectl: kubernetes} {
		if p.programs[name], err = parts.Program(p.Context(), of, name, func(s string) { p.Log(s) }); err != nil {
			p.Fatal(err)
		}
	}
}

func (p *plane) write(name string, text []byte) {
	p.Helper()
	if err := os.WriteFile(p.file(name), text, 0o600); err != nil {
		p.Fatal(err)
	}
}

func (p *plane) file(name string) string { return filepath.Join(p.dir, name) }

// start starts a program on a node and writes its output to a file. If the test fails, the end of the file is shown.
func (p *plane) start(node, program string, args ...string) {
	p.Helper()
	name := node + "/" + program
	log, err := os.OpenFile(p.file(node+"-"+program+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(p.programs[program], args...)
	cmd.Env = append(os.Environ(), "TMPDIR="+p.dir)
	cmd.Stdout, cmd.Stderr = log, log
	if p.ended[name], err = p.Start(node, cmd); err != nil {
		p.Fatal(err)
	}
	if p.running[name] == nil {
		p.Cleanup(func() {
			if p.Failed() {
				text, _ := os.ReadFile(log.Name())
				p.Logf("%s:\n%s", name, text[max(0, len(text)-3000):])
			}
		})
	}
	p.running[name] = cmd
}

// signal sends a signal to a program, and waits for its end after SIGKILL and SIGTERM.
func (p *plane) signal(s syscall.Signal, name string) {
	p.Helper()
	ended := p.ended[name]
	if ended == nil {
		return // ended before
	}
	if err := p.running[name].Process.Signal(s); err != nil {
		p.Errorf("%s ended by itself: %v", name, err)
	}
	if s == syscall.SIGKILL || s == syscall.SIGTERM {
		<-ended
		p.ended[name] = nil
	}
}

func (p *plane) startSpeaker(node string, flags ...string) {
	p.Helper()
	p.start(node, speakerProgram, append([]string{"control-plane", "--address=" + p.address.String(), "--nodes=" + p.Host("n1").IPv4.String(),
		"--key-files=" + p.file("sa.key"), "--metrics-bind=127.0.0.1:7481"}, flags...)...)
}

func (p *plane) startEtcd(node string) {
	p.Helper()
	peer := func(n string) string { return fmt.Sprintf("http://%s:2380", p.Host(n).IPv4) }
	state, all := "new", []string{node + "=" + peer(node)}
	if len(p.members) > 0 && !slices.Contains(p.members, node) {
		state = "existing"
		for _, n := range p.members {
			all = append(all, n+"="+peer(n))
		}
		wait.Within(p, patience, func(ctx context.Context) error {
			client := http.Client{Transport: &http.Transport{DialContext: p.Dialer(p.members[0]), DisableKeepAlives: true}}
			body, _ := json.Marshal(map[string][]string{"peerURLs": {peer(node)}})
			answer, err := client.Post("http://127.0.0.1:2379/v3/cluster/member/add", "application/json", bytes.NewReader(body))
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK && !strings.Contains(string(text), "exists") {
				return fmt.Errorf("%s: %s", answer.Status, text)
			}
			return nil
		})
	}
	p.start(node, store, "--name="+node, "--data-dir="+p.file(node+"-etcd"), "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379",
		"--listen-peer-urls="+peer(node), "--initial-advertise-peer-urls="+peer(node), "--initial-cluster="+strings.Join(all, ","), "--initial-cluster-state="+state,
		"--unsafe-no-fsync", "--log-level=warn")
}

func (p *plane) startAPIServer(node string) {
	p.Helper()
	own := p.Host(node).IPv4
	pair, err := p.ca.Server(node, []string{node}, []netip.Addr{own, p.address, netip.MustParseAddr("127.0.0.1")})
	if err != nil {
		p.Fatal(err)
	}
	p.write(node+".crt", pair.Cert)
	p.write(node+".key", pair.Key)
	p.start(node, apiServer, "--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+own.String(), "--tls-cert-file="+p.file(node+".crt"), "--tls-private-key-file="+p.file(node+".key"),
		"--client-ca-file="+p.file("ca.crt"), "--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+p.file("sa.key"),
		"--service-account-signing-key-file="+p.file("sa.key"), "--service-cluster-ip-range=10.96.0.0/16", "--authorization-mode=RBAC", "--shutdown-delay-duration=1s")
}

// join starts the programs of a node, in kubeadm's order: Herald's program may start first.
func (p *plane) join(node string) {
	p.Helper()
	p.startSpeaker(node)
	p.startEtcd(node)
	p.startAPIServer(node)
	if !slices.Contains(p.members, node) {
		p.members = append(p.members, node)
	}
	p.ready(node)
}

// ready waits until Herald reports that a node's API server is ready and that all nodes are in its ring.
func (p *plane) ready(node string) {
	p.Helper()
	wait.Within(p, patience, func(ctx context.Context) error {
		return p.shows(ctx, node, "herald_service_path_down 0", fmt.Sprint("herald_gossip_members ", len(p.members)), "herald_steering_active 1")
	})
}

// owner returns the only node that replies for the address.
func (p *plane) owner() string {
	p.Helper()
	p.findOwners()
	return p.owners[p.address]
}

// secure returns a TLS connection to an API server.
func (p *plane) secure(raw net.Conn) *tls.Conn {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.ca.Cert)
	return tls.Client(raw, &tls.Config{RootCAs: roots, ServerName: p.address.String()})
}

// getVersion requests the version of an API server, and returns the server's name from its certificate. The connection
// stays open.
func getVersion(conn *tls.Conn) (app.Answer, error) {
	if _, err := io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: api\r\n\r\n"); err != nil {
		return app.Answer{}, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return app.Answer{}, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return app.Answer{}, errors.New(answer.Status)
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return app.Answer{Node: conn.ConnectionState().PeerCertificates[0].Subject.CommonName}, err
}

// requests sends requests to the common address every 10 ms until the probe is stopped.
func (p *plane) requests() *probe.Connector {
	c := probe.Connect(p.Context(), probe.ConnectConfig{Dial: p.Dialer(lab.Client), Address: netip.AddrPortFrom(p.address, 6443).String(), Interval: 10 * time.Millisecond,
		Exchange: func(raw net.Conn) (app.Answer, error) { return getVersion(p.secure(raw)) }})
	p.Cleanup(func() { c.Stop() })
	return c
}

// held is a long-lived connection to the common address, like that of kubectl get --watch.
type held struct {
	*tls.Conn
	node string // whose API server handles it
}

func (p *plane) hold(count int) (out []held) {
	p.Helper()
	for range count {
		raw, err := p.hosts.Dialer(lab.Client)(p.Context(), "tcp", netip.AddrPortFrom(p.address, 6443).String())
		if err != nil {
			p.Fatal(err)
		}
		c := held{Conn: p.secure(raw)}
		p.Cleanup(func() { c.Close() })
		answer, err := c.check()
		if err != nil {
			p.Fatal(err)
		}
		c.node = answer.Node
		out = append(out, c)
	}
	return out
}

// check sends a request on the connection and waits at most three seconds for the response.
func (c held) check() (app.Answer, error) {
	if err := c.SetDeadline(time.Now().Add(3 * time.Second)); err != nil {
		return app.Answer{}, err
	}
	return getVersion(c.Conn)
}

// broken returns the connections that no longer work, with the errors, and closes all of them.
func broken(all []held) map[held]error {
	errs := make([]error, len(all))
	var checks sync.WaitGroup
	for i, c := range all {
		checks.Go(func() { _, errs[i] = c.check(); c.Close() })
	}
	checks.Wait()
	out := map[held]error{}
	for i, c := range all {
		if errs[i] != nil {
			out[c] = errs[i]
		}
	}
	return out
}

// kubectl returns a command that uses the common address.
func (p *plane) kubectl(args ...string) *exec.Cmd {
	return exec.Command(p.programs[kubectl], append([]string{"--server=https://" + netip.AddrPortFrom(p.address, 6443).String(), "--cache-dir=" + p.file("kubectl"),
		"--certificate-authority=" + p.file("ca.crt"), "--client-certificate=" + p.file("admin.crt"), "--client-key=" + p.file("admin.key")}, args...)...)
}

// create creates a ConfigMap.
func (p *plane) create(name string) {
	p.Helper()
	var text []byte
	err := p.InNet(lab.Client, func() (err error) {
		text, err = p.kubectl("create", "configmap", name).CombinedOutput()
		return err
	})
	if err != nil {
		p.Errorf("kubectl create: %v: %s", err, text)
	}
}

// watchConfigMaps starts a `kubectl get --watch` that is served by a node's own API server, and returns its output
// file.
func (p *plane) watchConfigMaps(node string) (said string) {
	p.Helper()
	// Only that API server's certificate has the name, so retry until the connection reaches it.
	wait.Within(p, patience, func(ctx context.Context) error {
		file, err := os.CreateTemp(p.dir, "watch")
		if err != nil {
			return err
		}
		defer file.Close()
		said = file.Name()
		cmd := p.kubectl("get", "configmaps", "--watch", "--output=name", "--tls-server-name="+node)
		cmd.Stdout, cmd.Stderr = file, file
		ended, err := p.Start(lab.Client, cmd)
		if err != nil {
			return err
		}
		p.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
		for ctx.Err() == nil {
			switch text, err := os.ReadFile(said); {
			case err != nil:
				return err
			case bytes.HasPrefix(text, []byte("configmap/")):
				return nil
			case len(text) > 0:
				return fmt.Errorf("kubectl get --watch: %s", text)
			}
			time.Sleep(10 * time.Millisecond)
		}
		return ctx.Err()
	})
	return said
}

// shown waits until an output file of watchConfigMaps contains a ConfigMap. After three seconds, it returns an error.
func (p *plane) shown(said, name string) error {
	ctx, cancel := context.WithTimeout(p.Context(), 3*time.Second)
	defer cancel()
	return wait.Until(ctx, func() error {
		text, err := os.ReadFile(said)
		if err == nil && !bytes.Contains(text, []byte("configmap/"+name+"\n")) {
			err = fmt.Errorf("kubectl get --watch does not show ConfigMap %s, but %s", name, text)
		}
		return err
	})
}
