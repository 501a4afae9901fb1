package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// show contains the state that the parts share.
type show struct {
	lab  *lab.Lab
	root string
	kube kubernetes.Interface

	external []netip.Addr  // of the LoadBalancer Service, IPv4 first
	dead     string        // the node that failover killed
	database *probe.Holder // see follow
}

// install installs Herald, a pool and the example's pods.
func (s *show) install(ctx context.Context) error {
	title("Install Herald from manifests/herald.yaml, and create a pool")
	cfg, err := s.lab.RESTConfig()
	if err != nil {
		return err
	}
	if s.kube, err = kubernetes.NewForConfig(cfg); err != nil {
		return err
	}
	start := time.Now()
	manifest, err := os.ReadFile(filepath.Join(s.root, "manifests", "herald.yaml"))
	if err != nil {
		return err
	}
	sample, err := os.ReadFile(filepath.Join(s.root, "config", "samples", "pool.yaml"))
	if err != nil {
		return err
	}
	if err := s.lab.Apply(ctx, manifest); err != nil {
		return err
	}
	example := slices.Concat(sample,
		app.Deployment{Name: "back-end", Replicas: 2}.Manifest(),
		app.Deployment{Name: "myapp", Replicas: nodes}.Manifest())
	if err := s.lab.Apply(ctx, example); err != nil {
		return err
	}
	if err := await(ctx, "Herald's pods", func(ctx context.Context) error { return install.Ready(ctx, s.kube, nodes) }); err != nil {
		return err
	}
	if err := await(ctx, "the example's pods", func(ctx context.Context) error {
		return errors.Join(install.DeploymentReady(ctx, s.kube, "default", "back-end"), install.DeploymentReady(ctx, s.kube, "default", "myapp"))
	}); err != nil {
		return err
	}
	say("a controller, %d speakers and the example's pods are ready after %.1f s", nodes, time.Since(start).Seconds())
	out, err := s.lab.Kubectl(ctx, "get", "ipaddresspools,l2advertisements")
	s.print(out)
	return err
}

// clusterIP sends requests to a Service from inside the cluster.
func (s *show) clusterIP(ctx context.Context) error {
	title("Service back-end, type ClusterIP: reached from a pod")
	svc, err := s.service(ctx, app.Service{Name: "back-end", Selects: "back-end"})
	if err != nil {
		return err
	}
	pod, err := s.pod(ctx, "myapp")
	if err != nil {
		return err
	}
	return s.fromPod(ctx, pod, svc)
}

// fromPod sends requests to a Service's cluster IPs from a pod.
func (s *show) fromPod(ctx context.Context, pod *corev1.Pod, svc *corev1.Service) error {
	for _, ip := range svc.Spec.ClusterIPs {
		to := "http://" + netip.AddrPortFrom(netip.MustParseAddr(ip), 80).String() + "/"
		var answer app.Answer
		err := await(ctx, "an answer of "+to, func(ctx context.Context) error {
			out, err := s.get(ctx, lab.CP, fmt.Sprintf("http://%s:%d/get?url=%s", pod.Status.PodIP, app.HTTPPort, url.QueryEscape(to)))
			if err == nil {
				err = json.Unmarshal(out, &answer)
			}
			return err
		})
		if err != nil {
			return err
		}
		say("pod %s on %s  ->  %-32s answered by pod %s on %s", pod.Name, pod.Spec.NodeName, to, answer.Pod, answer.Node)
	}
	return nil
}

// nodePort sends requests to a Service on each node's own addresses.
func (s *show) nodePort(ctx context.Context) error {
	title("Service myapp-service, type NodePort 30008: reached from the client on each node's address")
	if _, err := s.service(ctx, app.Service{Name: "myapp-service", Selects: "myapp", Type: "NodePort", NodePort: 30008}); err != nil {
		return err
	}
	return s.onNodes(ctx, 30008)
}

// onNodes sends requests to a port on both addresses of every node.
func (s *show) onNodes(ctx context.Context, port int32) error {
	for _, n := range s.lab.Nodes() {
		host := s.lab.Host(n)
		for _, a := range []netip.Addr{host.IPv4, host.IPv6} {
			if err := s.fromClient(ctx, netip.AddrPortFrom(a, uint16(port)), " "+n); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadBalancer sends requests to a Service on its external addresses, and on its cluster IPs and node ports.
func (s *show) loadBalancer(ctx context.Context) error {
	title("Service myapp-lb, type LoadBalancer: reached from outside at its external addresses")
	start := time.Now()
	svc, err := s.service(ctx, app.Service{Name: "myapp-lb", Selects: "myapp", Type: "LoadBalancer"})
	if err != nil {
		return err
	}
	if err := await(ctx, "external addresses", func(ctx context.Context) error {
		if svc, err = s.kube.CoreV1().Services("default").Get(ctx, svc.Name, metav1.GetOptions{}); err != nil {
			return err
		}
		if len(svc.Status.LoadBalancer.Ingress) < 2 {
			return errors.New("none yet")
		}
		return nil
	}); err != nil {
		return err
	}
	for _, in := range svc.Status.LoadBalancer.Ingress {
		s.external = append(s.external, netip.MustParseAddr(in.IP))
	}
	slices.SortFunc(s.external, netip.Addr.Compare)
	say("got %v, %.0f ms after its creation", s.external, time.Since(start).Seconds()*1000)
	for _, a := range s.external {
		if err := s.fromClient(ctx, netip.AddrPortFrom(a, 80), ""); err != nil {
			return err
		}
		node, mac, err := s.owner(ctx, a)
		if err != nil {
			return err
		}
		say("  on the network, %s is at %s: only node %s answers", a, mac, node)
	}
	say("its ClusterIP and NodePort work too:")
	pod, err := s.pod(ctx, "back-end")
	if err != nil {
		return err
	}
	if err := s.fromPod(ctx, pod, svc); err != nil {
		return err
	}
	if err := s.onNodes(ctx, svc.Spec.Ports[0].NodePort); err != nil {
		return err
	}
	out, err := s.lab.Kubectl(ctx, "get", "services", "-o", "wide")
	s.print(out)
	return err
}

// failover kills the node that owns the IPv4 address, and measures what a client notices.
func (s *show) failover(ctx context.Context) error {
	a := s.external[0]
	old, _, err := s.owner(ctx, a)
	if err != nil {
		return err
	}
	title("Kill node %s, the owner of %s", old, a)
	say("the client opens a new connection every 5 ms")
	p := probe.Connect(ctx, probe.ConnectConfig{Dial: s.lab.Dialer("client"), Address: netip.AddrPortFrom(a, 80).String()})
	defer p.Stop()
	enough, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := p.Wait(enough, 100); err != nil {
		return err
	}
	killed := time.Now()
	if err := s.lab.Kill(ctx, old); err != nil {
		return err
	}
	s.dead = old
	if err := p.Wait(enough, 600); err != nil { // some seconds, which contain the last failure
		return err
	}
	report := p.Stop()
	node, mac, err := s.owner(ctx, a)
	if err != nil {
		return err
	}
	if node == old {
		return fmt.Errorf("the dead node %[2]s still answers for %[1]s", a, old)
	}
	say("%s is now at %s: node %s", a, mac, node)
	say("for %d ms no new connection could be opened", report.StartGap.Length().Milliseconds())
	say("the last connection that failed, to a pod on %s, started %d ms after the node was killed: the Service no longer has pods of this node",
		old, report.FailureWindow().To.Sub(killed).Milliseconds())
	return s.fromClient(ctx, netip.AddrPortFrom(a, 80), "")
}

// next prints commands to try.
func (s *show) next(name string) {
	a := s.external[0]
	title("The cluster is still running. Try:")
	fmt.Printf("   export KUBECONFIG=%s\n", s.lab.LocalKubeconfig())
	for _, line := range [][2]string{
		{"kubectl get services", "the assigned addresses"},
		{"bin/heraldctl status", "is everything well?"},
		{"bin/heraldctl explain service myapp-lb", "each step from the Service to its announcement"},
		{"bin/heraldctl ui", "the cluster in your browser, while it changes"},
		{"bin/lab --name " + name + " exec client -- curl http://" + a.String() + "/", "a request from the client"},
		{"bin/lab --name " + name + " exec router -- ip route", "the router's next hops"},
		{"bin/lab --name " + name + " start n3", "start the killed node again"},
		{"bin/lab --name " + name + " cut n2", "disconnect a node; heal n2 reconnects it"},
		{"bin/lab --name " + name + " status", "hosts and processes"},
	} {
		fmt.Printf("   %-62s # %s\n", line[0], line[1])
	}
	fmt.Printf("Remove it with:\n   bin/lab --name %s down\n", name)
}

// service applies a Service and returns it.
func (s *show) service(ctx context.Context, m app.Service) (*corev1.Service, error) {
	if err := s.lab.Apply(ctx, m.Manifest()); err != nil {
		return nil, err
	}
	return s.kube.CoreV1().Services("default").Get(ctx, m.Name, metav1.GetOptions{})
}

// pod returns a pod of a Deployment.
func (s *show) pod(ctx context.Context, deployment string) (*corev1.Pod, error) {
	pods, err := s.kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=" + deployment})
	if err != nil {
		return nil, err
	}
	if len(pods.Items) == 0 {
		return nil, fmt.Errorf("deployment default/%s has no pod", deployment)
	}
	return &pods.Items[0], nil
}

// metrics returns the metrics of a node's speaker as text.
func (s *show) metrics(ctx context.Context, node string) (string, error) {
	text, err := s.get(ctx, lab.Client, "http://"+netip.AddrPortFrom(s.lab.Host(node).IPv4, 7481).String()+"/metrics")
	return string(text), err
}

// get sends a request from a host of the lab and returns the body of the response.
func (s *show) get(ctx context.Context, from, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{DialContext: s.lab.Dialer(from), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return text, err
}

// fromClient sends a request on a new connection from the client, and prints which pod answered.
func (s *show) fromClient(ctx context.Context, to netip.AddrPort, note string) error {
	var answer app.Answer
	err := await(ctx, "an answer of "+to.String(), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		var err error
		answer, err = probe.Once(ctx, s.lab.Dialer("client"), "tcp", to.String(), probe.HTTP)
		return err
	})
	if err == nil {
		say("client%s  ->  %-32s answered by pod %s on %s", note, "http://"+to.String()+"/", answer.Pod, answer.Node)
	}
	return err
}

// owner waits until exactly one station on the client's network replies for an address, and returns it.
func (s *show) owner(ctx context.Context, a netip.Addr) (node, mac string, err error) {
	err = await(ctx, "one owner of "+a.String(), func(ctx context.Context) error {
		hosts, err := s.lab.Responders(ctx, a, 10)
		if err == nil && len(hosts) != 1 {
			err = fmt.Errorf("answers from %v", hosts)
		}
		for node = range hosts {
		}
		return err
	})
	return node, s.lab.Host(node).MAC.String(), err
}

// print prints a command's output.
func (s *show) print(out []byte) {
	for line := range strings.Lines(string(out)) {
		fmt.Print("   ", line)
	}
}
