// Package migrate converts the configuration of other load balancers (MetalLB, PureLB, kube-vip's cloud provider, Cilium)
// to Herald's objects. It reports each setting that has no equivalent, so that users know the differences before they
// switch.
//
// It owns the knowledge about the other formats, as tables of rules. The tables in docs/migration-fields.md are
// generated from them. It is pure, and its output has a stable order. It never returns an object that Herald rejects, never
// ignores a setting without a remark, and never prints a password.
package migrate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"heraldlb.io/herald/internal/config"
)

// Product is a load balancer whose configuration can be converted.
type Product struct {
	Name        string // as on the command line
	Title       string // its usual spelling
	Resources   []Resource
	tables      []table
	kinds       *regexp.Regexp                  // matches GROUP/KIND of the product's own objects; nil if it has none
	object      func(*conversion, *source)      // converts an object of these kinds
	other       func(*conversion, *source) bool // converts another object, such as a ConfigMap, and reports whether it configures the product
	finish      func(*conversion)               // called after all objects, for results that depend on several of them
	annotations []rule                          // of Services
	share       []func([]loadBalancer)          // add annotations for shared addresses that only Herald requires
}

// Resource is a resource to read from a cluster. If Name is empty, all its objects are needed. Of several versions of a resource, the
// first one that the API server has objects of is sufficient.
type Resource struct {
	schema.GroupVersionResource
	Namespace, Name string
}

// Gateways is read in addition to the Resources of each product.
var Gateways = resources(gatewayGroup+"/v1", "gateways")[0]

// resources returns resources of an API version, of which all objects are needed.
func resources(groupVersion string, names ...string) (out []Resource) {
	version, _ := schema.ParseGroupVersion(groupVersion)
	for _, name := range names {
		out = append(out, Resource{GroupVersionResource: version.WithResource(name)})
	}
	return out
}

// object returns the only object of a resource that is needed.
func object(groupVersion, resource, namespace, name string) Resource {
	r := resources(groupVersion, resource)[0]
	r.Namespace, r.Name = namespace, name
	return r
}

func Products() []Product { return []Product{metalLB, pureLB, kubeVIP, cilium} }

// ProductOf returns the product that objects of a kind configure.
func ProductOf(group, kind string) (Product, bool) {
	for _, p := range Products() {
		if p.kinds != nil && p.kinds.MatchString(group+"/"+kind) {
			return p, true
		}
	}
	return Product{}, false
}

// Input contains either YAML or JSON documents, or one object from a cluster.
type Input struct {
	Name   string // of the file or cluster
	Found  bool   // in a directory, which may contain anything
	Text   string
	Object map[string]any
}

type Level string

const (
	Refused   Level = "refused"       // not converted, or an address would be lost
	NoEqual   Level = "no equivalent" // Herald has no such setting
	Check     Level = "check"         // converted, but the user has to check or do something
	NotNeeded Level = "not needed"    // Herald does not need this setting
	Ignored   Level = "ignored"       // not configuration of the product
)

// Remark is what the user should know about an object or field.
type Remark struct {
	File    string
	Line    int    // 0 if unknown
	Object  string // kind and name
	Field   string // path; empty for the whole object
	Level   Level
	Message string
}

// Place returns the file and line. It is empty for remarks about all inputs.
func (r Remark) Place() string {
	if r.Line == 0 {
		return r.File
	}
	return fmt.Sprintf("%s:%d", r.File, r.Line)
}

func (r Remark) About() string { return strings.TrimSpace(r.Object + " " + r.Field) }

type Annotations struct {
	Namespace, Name string
	Set             map[string]string
	Infrastructure  bool // they belong in spec.infrastructure of a Gateway, and not in its metadata
}

type Result struct {
	Objects  []Object      // sorted by kind and name
	Services []Annotations // sorted by namespace and name
	Gateways []Annotations // in the order of their Services
	Remarks  []Remark      // by place
}

// Complete reports whether the whole configuration was converted.
func (r Result) Complete() bool {
	return !slices.ContainsFunc(r.Remarks, func(r Remark) bool { return r.Level == Refused || r.Level == NoEqual })
}

// Convert converts configuration of the product.
func (p Product) Convert(inputs []Input, predict Predictor) Result {
	c := &conversion{
		product: p, requests: p.requestPattern(), pools: map[string]string{}, namespaces: map[string]map[string]string{},
	}
	for _, in := range inputs {
		for _, s := range c.read(in) {
			c.convert(s)
		}
	}
	if p.finish != nil {
		p.finish(c)
	}
	services := c.loadBalancers()
	ofServices, ofGateways := c.annotations(services)
	objects, cluster := c.validate()
	c.reportLosses(services, cluster, predict)
	if len(objects)+len(services) == 0 && (Result{Remarks: c.remarks}).Complete() {
		c.refuse("", 0, "nothing was created: there are no pools, advertisements or Services of %s", p.Title)
	}
	slices.SortStableFunc(c.remarks, func(x, y Remark) int {
		return cmp.Or(cmp.Compare(x.File, y.File), cmp.Compare(x.Line, y.Line), cmp.Compare(x.Object, y.Object))
	})
	return Result{objects, ofServices, ofGateways, summarize(c.remarks)}
}

// summarize combines the remarks that say the same about objects and files that are not the product's. A repository can have thousands of them.
func summarize(all []Remark) (out []Remark) {
	first, more := map[string]int{}, map[int]int{}
	for _, r := range all {
		if r.Level != Ignored && r.Message != notBuilt {
			out = append(out, r)
			continue
		}
		if at, ok := first[r.Message]; ok {
			more[at]++
			continue
		}
		first[r.Message] = len(out)
		out = append(out, r)
	}
	for at, n := range more {
		out[at].Message += fmt.Sprintf(" (the same for %d more)", n)
	}
	return out
}

// convert converts an object, or reports why it does not belong to this product.
func (c *conversion) convert(s *source) {
	owner, known := ProductOf(s.group, s.kind)
	switch {
	case s.group == "" && s.kind == "Service":
		c.services = append(c.services, s)
	case s.group == gatewayGroup && s.kind == "Gateway" && isTemplate(s.node):
		c.report(s, s.node.Line, "", Check, notRendered)
	case s.group == gatewayGroup && s.kind == "Gateway":
		c.gateways = append(c.gateways, s)
	case s.group == "" && s.kind == "Namespace":
		c.namespace(s)
	case known && owner.Name != c.product.Name:
		c.report(s, s.node.Line, "", Refused, "it is configuration of %s: heraldctl migrate %s converts it", owner.Title, owner.Name)
	case known && isTemplate(s.node):
		c.report(s, s.node.Line, "", Refused, notRendered)
	case known:
		if line, cause := config.NoBreakSpace(s.node); cause != "" {
			c.report(s, line, "", Refused, "%s", cause)
			return
		}
		owner.object(c, s)
		c.reportDeliverySettings(s)
	case s.group == "kustomize.config.k8s.io":
		c.skip(s, s.node.Line, Check, notBuilt)
	case c.product.other == nil || !c.product.other(c, s):
		c.skip(s, s.node.Line, Ignored, "it is not load balancer configuration of "+c.product.Title)
	}
}

// deliverySettings matches annotations that configure GitOps tools and Helm, but not those that these tools write themselves.
var deliverySettings = regexp.MustCompile(`^(argocd\.argoproj\.io/(sync-|hook|compare-)|kustomize\.toolkit\.fluxcd\.io/|helm\.sh/)`)

// reportDeliverySettings reports deliverySettings, which the new objects may need too.
func (c *conversion) reportDeliverySettings(s *source) {
	notes := Child(s.node, "metadata", "annotations")
	for i := 0; notes != nil && i+1 < len(notes.Content); i += 2 {
		if key := notes.Content[i]; deliverySettings.MatchString(key.Value) {
			c.report(s, key.Line, "metadata.annotations", Check, "%s: %s is not carried over: add it to the new objects if they need it", key.Value, notes.Content[i+1].Value)
		}
	}
}

// object converts an object of the product by the rules for its spec. Pools keep their labels, because advertisements select them by label.
func (c *conversion) object(s *source, kind string, rules []rule) *draft {
	d := c.draft(s, kind, s.name)
	if labels := Child(s.node, "metadata", "labels"); labels != nil && kind == config.KindIPAddressPool {
		if err := labels.Decode(&d.labels); err != nil {
			c.report(s, labels.Line, "metadata.labels", Refused, "the labels cannot be read: %v", err)
		}
	}
	if spec := Child(s.node, "spec"); spec != nil {
		c.apply(s, d, spec, "spec.", rules)
	}
	return d
}

// conversion is the state of a call of Convert.
type conversion struct {
	product  Product
	requests *regexp.Regexp // see requestPattern
	drafts   []*draft
	services []*source
	gateways []*source
	pools    map[string]string // new names of renamed pools
	aliases  [][2]string       // names of communities that Herald does not support, and their values
	local    []*draft          // pools that are announced by ARP and NDP
	remote   []*draft          // pools that are announced by BGP
	remarks  []Remark

	namespaces map[string]map[string]string // labels of the Namespaces in the input
}

func (c *conversion) report(s *source, line int, field string, level Level, format string, args ...any) {
	c.remarks = append(c.remarks, Remark{s.file, s.at(line), s.id, field, level, fmt.Sprintf(format, args...)})
}

type draft struct {
	kind, name string
	labels     any
	spec       map[string]any
	from       *source
	lines      map[string]int // of its fields in the input
	text       string         // the object as YAML
}

// draft adds a new object that replaces s.
func (c *conversion) draft(s *source, kind, name string) *draft {
	d := &draft{kind: kind, name: name, spec: map[string]any{}, from: s, lines: map[string]int{}}
	c.drafts = append(c.drafts, d)
	return d
}

func (c *conversion) remove(d *draft) {
	c.drafts = slices.DeleteFunc(c.drafts, func(other *draft) bool { return other == d })
}

// get returns a field by its path below spec, or nil.
func (d *draft) get(path string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(d.spec, strings.Split(path, ".")...)
	return value
}

// set sets a field by its path.
func (d *draft) set(path string, value any, line int) {
	d.lines[path] = line
	steps := strings.Split(strings.TrimPrefix(path, "spec."), ".")
	at := d.spec
	for _, step := range steps[:len(steps)-1] {
		next, ok := at[step].(map[string]any)
		if !ok {
			next = map[string]any{}
			at[step] = next
		}
		at = next
	}
	at[steps[len(steps)-1]] = value
}

// line returns the line of a field in the input, or of its nearest known parent.
func (d *draft) line(path string) int {
	for ; path != ""; path = path[:max(strings.LastIndexAny(path, ".["), 0)] {
		if n, ok := d.lines[path]; ok {
			return n
		}
	}
	return d.from.node.Line
}
