package app

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"strings"
	"text/template"
	"time"
)

//go:embed deployment.yaml
var deploymentText string

//go:embed service.yaml
var serviceText string

var manifests = template.Must(template.New("").Funcs(template.FuncMap{"json": toJSON}).Parse(
	`{{define "deployment"}}` + deploymentText + `{{end}}{{define "service"}}` + serviceText + `{{end}}`))

// Image is the default image of a Deployment. The command mkimages builds it.
const Image = "localhost/herald-testapp:dev"

// Deployment describes a Deployment of the application. Its pods carry the label app: NAME.
type Deployment struct {
	Name             string // default testapp
	Namespace        string // default default
	Image            string // default Image
	Replicas         int
	NodeSelector     map[string]string
	TerminationDelay time.Duration // how long a terminating pod keeps serving; 0: the application's default
	GracePeriod      time.Duration // the least time until a terminating pod is killed
	StreamInterval   time.Duration // the time between two lines of the stream port; 0: the application's default
	KeepAlive        time.Duration // the silence after which a pod sends a TCP keepalive; 0: the application's default
	// ReadinessFailures is how many probes in a row must fail, one each second, until a pod is not ready. Default 1.
	ReadinessFailures int
}

// Manifest returns the Deployment as YAML.
func (d Deployment) Manifest() []byte {
	orDefault(&d.Name, "testapp")
	orDefault(&d.Namespace, "default")
	orDefault(&d.Image, Image)
	d.ReadinessFailures = max(d.ReadinessFailures, 1)
	return render("deployment", d)
}

// GraceSeconds returns a termination grace period that is longer than the termination delay.
func (d Deployment) GraceSeconds() int {
	const end, least = 5 * time.Second, 10 * time.Second
	return int(max(d.TerminationDelay+end, d.GracePeriod, least).Seconds())
}

// Service describes a Service for a Deployment, with all ports of the application: http 80, echo and echo-udp 7000,
// stream 7001, grpc 9000.
type Service struct {
	Name                  string // default: Selects
	Namespace             string // default default
	Selects               string // the Deployment's name; default testapp
	Type                  string // default ClusterIP
	Annotations           map[string]string
	Labels                map[string]string
	IPFamilyPolicy        string // default PreferDualStack
	IPFamilies            []string
	ExternalTrafficPolicy string // empty: the API server's default
	TrafficDistribution   string
	LoadBalancerClass     string
	SessionAffinity       bool // by ClientIP
	TCPOnly               bool // leaves out the port echo-udp
	NodePort              int  // of the http port; 0: allocated
}

// Manifest returns the Service as YAML.
func (s Service) Manifest() []byte {
	orDefault(&s.Selects, "testapp")
	orDefault(&s.Name, s.Selects)
	orDefault(&s.Namespace, "default")
	orDefault(&s.Type, "ClusterIP")
	orDefault(&s.IPFamilyPolicy, "PreferDualStack")
	return render("service", s)
}

func orDefault(value *string, otherwise string) {
	if *value == "" {
		*value = otherwise
	}
}

// render panics on errors. With the types of this package, only a mistake in the embedded text causes one.
func render(name string, data any) []byte {
	var b bytes.Buffer
	b.WriteString("---\n")
	if err := manifests.ExecuteTemplate(&b, name, data); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// toJSON returns a value in YAML's flow style, with quotes, so that no value can change the rest of the document.
func toJSON(value any) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(value)
	return strings.TrimSpace(b.String()), err
}
