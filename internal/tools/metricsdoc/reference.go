// Package metricsdoc lists the metrics of Herald's programs. It creates the objects that register them, as the main
// packages do, and reads names, types, labels and help texts. The tables of docs/metrics.md are generated from this
// list, and tests compare alerts with it. Nothing that runs in a cluster uses it.
package metricsdoc

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/bgp/bfd"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/dhcp"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/outage"
	"heraldlb.io/herald/internal/ping"
	"heraldlb.io/herald/internal/speaker"
	"heraldlb.io/herald/internal/steering/agent"
)

const (
	Controller = "controller"
	Speaker    = "speaker"
)

type Metric struct {
	Name, Type, Help string
	Labels           []string // sorted
}

// Of returns the metrics of a program, sorted by name, without those of the process and of Go's runtime.
func Of(program string) ([]Metric, error) {
	reg := &registry{Registry: metrics.NewRegistry(), found: map[string]Metric{}}
	client, err := kube.NewClient(&rest.Config{Host: "http://localhost"}, "reference") // it sends no requests
	if err != nil {
		return nil, err
	}
	logger := log.NewNopLogger()
	source, err := client.ConfigSource(kube.ConfigFromConfigMap, types.NamespacedName{Namespace: "herald-system", Name: "herald-config"}, logger, reg)
	if err != nil {
		return nil, err
	}
	events := kube.NewEvents(client, program, logger, reg)
	switch program {
	case Controller:
		controller.New(controller.Options{Client: client, Config: source, Events: events, Logger: logger, Registry: reg, PerService: true})
		outage.New(outage.Options{Client: client, Events: events, Logger: logger, Registry: reg})
	case Speaker:
		speaker.New(speaker.Config{Node: "n1", Events: events, Logger: logger, Registerer: reg, PerService: true})
		kube.NewReporter(client, "n1", logger, reg)
		layer2.New(layer2.Config{}, logger, reg)
		gossip.New(gossip.Config{Node: "n1"}, logger, reg)
		ping.New(logger, reg)
		dhcp.New(logger, reg, dhcp.Dial)
		agent.NewClient("", logger, reg)
		kubeproxy.New(kubeproxy.Target{}, netip.IPv4Unspecified(), 0, logger, reg)
		routers := bgp.New(netip.IPv4Unspecified(), logger, reg)
		paths, err := bfd.New(logger, reg, routers.PathChanged)
		if err != nil {
			return nil, err
		}
		if err := paths.Close(); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("there is no program %q", program)
	}
	if err := reg.common(); err != nil {
		return nil, err
	}
	return slices.SortedFunc(maps.Values(reg.found), func(x, y Metric) int { return strings.Compare(x.Name, y.Name) }), nil
}

// registry records the metrics that are registered.
type registry struct {
	*prometheus.Registry
	found map[string]Metric
}

func (r *registry) MustRegister(all ...prometheus.Collector) {
	r.Registry.MustRegister(all...)
	for _, c := range all {
		descs := make(chan *prometheus.Desc)
		go func() {
			defer close(descs)
			c.Describe(descs)
		}()
		for d := range descs {
			m := metricOf(d)
			m.Type = typeOf(c, m.Name)
			r.found[m.Name] = m
		}
	}
}

// common adds Herald's metrics that were registered before recording started.
func (r *registry) common() error {
	families, err := r.Gather()
	if err != nil {
		return err
	}
	for _, f := range families {
		if _, known := r.found[f.GetName()]; known || !strings.HasPrefix(f.GetName(), "herald_") {
			continue
		}
		m := Metric{Name: f.GetName(), Type: strings.ToLower(f.GetType().String()), Help: f.GetHelp()}
		for _, l := range f.GetMetric()[0].GetLabel() {
			m.Labels = append(m.Labels, l.GetName())
		}
		r.found[m.Name] = m
	}
	return nil
}

// desc matches the text of a Desc, which is the only access to its fields.
var desc = regexp.MustCompile(`^Desc{fqName: ("(?:[^"\\]|\\.)*"), help: ("(?:[^"\\]|\\.)*"), unit: "[^"]*", constLabels: {(.*)}, variableLabels: {(.*)}}$`)

func metricOf(d *prometheus.Desc) Metric {
	parts := desc.FindStringSubmatch(d.String())
	if parts == nil {
		panic("client_golang has changed the text of a Desc: " + d.String())
	}
	m := Metric{Name: unquote(parts[1]), Help: unquote(parts[2])}
	for _, label := range strings.Split(parts[3]+","+parts[4], ",") {
		if name, _, _ := strings.Cut(label, "="); name != "" {
			m.Labels = append(m.Labels, name)
		}
	}
	slices.Sort(m.Labels)
	return m
}

func unquote(s string) string {
	var out string
	if _, err := fmt.Sscanf(s, "%q", &out); err != nil {
		panic(err)
	}
	return out
}

// typeOf returns a metric's type. Collectors of other types are gauges or, if the name ends in _total, counters.
func typeOf(c prometheus.Collector, name string) string {
	switch c.(type) {
	case *prometheus.HistogramVec, prometheus.Histogram:
		return "histogram"
	case *prometheus.GaugeVec, prometheus.Gauge:
		return "gauge"
	case *prometheus.CounterVec, prometheus.Counter:
		return "counter"
	}
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return "gauge"
}
