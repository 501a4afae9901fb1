// Package metrics creates the metrics registry of a process, and serves it together with the health probes. TLS and
// authentication are optional. Other packages register their own metrics. This package owns only those that every
// process has.
package metrics

import (
	"context"
	"errors"
	"fmt"
	stdlog "log"
	"net"
	"net/http"
	"runtime"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"heraldlb.io/herald/internal/cmdline"
)

// MaxServiceSeries is the maximum number of series about single Services with --metrics-per-service. More would cost
// Prometheus and this process more than they are worth. herald_service_series_omitted counts the rest.
const MaxServiceSeries = 10_000

// NewRegistry returns a registry with the metrics of the process, of Go's runtime, and herald_build_info.
func NewRegistry() *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		collectors.NewGoCollector(),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "herald_build_info",
			Help:        "Always 1; the labels say which build this is.",
			ConstLabels: prometheus.Labels{"version": cmdline.Version(), "commit": cmdline.Commit()},
		}, func() float64 { return 1 }),
	)
	return reg
}

type Server struct {
	Options  cmdline.Metrics
	Registry *prometheus.Registry
	// Ready determines the answer of /readyz: 200, or 503 with the error.
	Ready func() error
	// Healthy does the same for /healthz. Kubernetes restarts the process after errors. If Healthy is nil, /healthz
	// always returns 200.
	Healthy func() error
	// Reviewer authorizes clients; it is used only with --metrics-auth=token.
	Reviewer Reviewer
	Logger   log.Logger
}

// Run serves /metrics, /healthz and /readyz until ctx is done, and then returns nil. It returns an error if an option
// is invalid or the address cannot be bound.
func (s Server) Run(ctx context.Context) error {
	o := s.Options
	h, err := s.handler()
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", o.Bind)
	if err != nil {
		return fmt.Errorf("serve metrics and health probes on %s: %w (another address: --metrics-bind)", o.Bind, err)
	}
	srv := &http.Server{
		Handler:     h,
		IdleTimeout: 5 * time.Minute,                                                // longer than Prometheus' usual interval
		ErrorLog:    stdlog.New(log.NewStdlibAdapter(level.Debug(s.Logger)), "", 0), // errors of single clients
	}
	context.AfterFunc(ctx, func() { srv.Close() })
	if s.encrypted() {
		if srv.TLSConfig, err = tlsConfig(o.TLSCertFile, o.TLSKeyFile, s.Logger); err != nil {
			l.Close()
			return err
		}
	}
	if err := Serve(srv, l); err != http.ErrServerClosed {
		return fmt.Errorf("serve metrics and health probes on %s: %w", o.Bind, err)
	}
	return nil
}

// guarded reports whether clients need a token to read the metrics. On a loopback address they do not, because a proxy
// in front of the server authenticates them.
func (s Server) guarded() bool { return s.Options.Auth == "token" && !loopback(s.Options.Bind) }

// encrypted reports whether the server uses TLS. This is the case with a certificate, and whenever clients send tokens.
func (s Server) encrypted() bool { return s.Options.TLSCertFile != "" || s.guarded() }

func loopback(bind string) bool {
	host, _, err := net.SplitHostPort(bind)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (s Server) handler() (http.Handler, error) {
	o := s.Options
	switch {
	case o.Auth != "none" && o.Auth != "token":
		return nil, fmt.Errorf("--metrics-auth=%s: write none or token", o.Auth)
	case (o.TLSCertFile == "") != (o.TLSKeyFile == ""):
		return nil, errors.New("--metrics-tls-cert-file and --metrics-tls-key-file must be set together")
	}
	read := limitScrapes(promhttp.HandlerFor(s.Registry, promhttp.HandlerOpts{}))
	if s.guarded() {
		read = newGuard(s.Reviewer, s.Logger).admit(read)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", read)
	mux.HandleFunc("GET /healthz", probe(func() error {
		if s.Healthy == nil {
			return nil
		}
		err := s.Healthy()
		if err != nil { // the last chance to find the cause
			level.Error(s.Logger).Log("msg", "not healthy, Kubernetes will restart this process", "err", err, "goroutines", goroutines())
		}
		return err
	}))
	mux.HandleFunc("GET /readyz", probe(s.Ready))
	return mux, nil
}

// probe returns a handler that reports the result of a check.
func probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

// goroutines returns the stacks of all goroutines, in the format of a panic.
func goroutines() string {
	stacks := make([]byte, 256<<10)
	return string(stacks[:runtime.Stack(stacks, true)])
}
