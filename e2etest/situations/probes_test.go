package situations

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	dhcpserver "heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/situations/page"
)

// lastControllers contains the last known metrics addresses of the controllers in each namespace, for the time without an API
// server.
var lastControllers struct {
	sync.Mutex
	addresses map[string][]string
}

// controllerAddresses returns the metrics addresses of the controllers in a namespace.
func controllerAddresses(ctx context.Context, namespace string) []string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	pods, err := kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=controller"})
	lastControllers.Lock()
	defer lastControllers.Unlock()
	if err != nil {
		return lastControllers.addresses[namespace]
	}
	var found []string
	for _, p := range pods.Items {
		if p.Status.PodIP != "" && p.DeletionTimestamp == nil {
			found = append(found, net.JoinHostPort(p.Status.PodIP, "7480"))
		}
	}
	if lastControllers.addresses == nil {
		lastControllers.addresses = map[string][]string{}
	}
	lastControllers.addresses[namespace] = found
	return found
}

// metrics returns the metrics of a source: a node for its speaker, or "controller" for all controllers in Herald's namespace.
// The source "controller@NAMESPACE" selects another namespace.
func metrics(ctx context.Context, source string) (string, error) {
	source, namespace, found := strings.Cut(source, "@")
	if !found {
		namespace = install.Namespace
	}
	if source != page.Controller {
		return fetch(ctx, netip.AddrPortFrom(cluster.Host(source).IPv4, 7481).String())
	}
	var all strings.Builder
	var errs []error
	for _, address := range controllerAddresses(ctx, namespace) {
		text, err := fetch(ctx, address)
		all.WriteString(text)
		errs = append(errs, err)
	}
	return all.String(), errors.Join(errs...)
}

// fetch returns the metrics at address:port.
func fetch(ctx context.Context, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return "", err
	}
	client := &http.Client{Transport: &http.Transport{DialContext: cluster.Dialer(cluster.Nodes()[0]), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

var labelPattern = regexp.MustCompile(`[a-z_]+="[^"]*"`)

// sumSeries returns the sum of all series with a name and these labels. There must be at least one.
func sumSeries(text, series string) (total float64, err error) {
	name, labels, _ := strings.Cut(series, "{")
	wanted := labelPattern.FindAllString(labels, -1)
	found := 0
	for line := range strings.SplitSeq(text, "\n") {
		at := strings.LastIndexByte(line, ' ')
		if at < 0 {
			continue
		}
		metric, labels, _ := strings.Cut(line[:at], "{")
		got := labelPattern.FindAllString(labels, -1)
		if metric != name || slices.ContainsFunc(wanted, func(w string) bool { return !slices.Contains(got, w) }) {
			continue
		}
		value, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			return 0, fmt.Errorf("metric %q: %w", line, err)
		}
		found++
		total += value
	}
	if found == 0 {
		return 0, fmt.Errorf("there is no series %s", series)
	}
	return total, nil
}

func checkResponders(ts *testscript.TestScript, neg bool, args []string) {
	requireArgs(ts, args, 1, "answers ADDRESS HOST...")
	a, err := netip.ParseAddr(args[0])
	ts.Check(err)
	want := slices.Sorted(slices.Values(args[1:]))
	waitUntil(ts, func(context.Context) error {
		all, err := cluster.Responders(context.Background(), a, 5)
		got := slices.Sorted(maps.Keys(all))
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("hosts that answer for %s: %v, want %v", a, got, want)
		}
		return err
	})
}

// sendFrom makes a host send packets from one of its addresses.
func sendFrom(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: speaks HOST ADDRESS")
	}
	from, err := netip.ParseAddr(args[1])
	ts.Check(err)
	ts.Check(cluster.InNet(args[0], func() error { return probe.Speak(from) }))
}

func ping(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: pings HOST ADDRESS")
	}
	to, err := netip.ParseAddr(args[1])
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	ts.Check(cluster.InNet(args[0], func() error { return probe.Ping(ctx, to) }))
}

func request(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: requests HOST ADDRESS")
	}
	waitUntil(ts, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := probe.Once(ctx, cluster.Dialer(args[0]), "tcp", net.JoinHostPort(args[1], "80"), probe.HTTP)
		return err
	})
}

// fakeVersion starts a proxy between heraldctl and the API server that reports another version. It runs until the end of the
// script.
func fakeVersion(ts *testscript.TestScript, _ bool, args []string) {
	requireArgs(ts, args, 1, "older VERSION")
	number := regexp.MustCompile(`^v1\.([0-9]+)\.[0-9]+$`).FindStringSubmatch(args[0])
	if number == nil {
		ts.Fatalf("%s is not a version such as v1.31.9", args[0])
	}
	cfg, err := cluster.RESTConfig()
	ts.Check(err)
	transport, err := rest.TransportFor(cfg)
	ts.Check(err)
	apiServer, err := url.Parse(cfg.Host)
	ts.Check(err)
	mux := http.NewServeMux()
	mux.Handle("/", &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(apiServer) }})
	mux.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"major": "1", "minor": %q, "gitVersion": %q}`, number[1], args[0])
	})
	var listener net.Listener
	ts.Check(cluster.InNet(lab.CP, func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	server := &http.Server{Handler: mux}
	go server.Serve(listener)
	ts.Defer(func() { server.Close() })
	ts.Setenv("SERVER", "http://"+listener.Addr().String())
}

// dhcpKey is the key of a script's DHCP server.
type dhcpKey struct{}

func serveDHCP(ts *testscript.TestScript, _ bool, args []string) {
	requireArgs(ts, args, 1, "dhcp ADDRESS")
	from, err := netip.ParseAddr(args[0])
	ts.Check(err)
	s := ts.Value(dhcpKey{}).(*dhcpserver.Server)
	ts.Defer(s.Stop)
	ts.Check(s.Forget())
	s.From = from
	ts.Check(s.Start(testOf(ts).Context()))
}
