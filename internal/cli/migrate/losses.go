package migrate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// Cluster is a cluster after the migration.
type Cluster struct {
	Config     *config.Config
	Resources  config.Resources // of which Config was made
	Namespaces []corev1.Namespace
	Services   []corev1.Service // with their new annotations
}

// Assignment is what Herald's controller would do for a Service.
type Assignment struct {
	Addresses []netip.Addr
	Refusal   *service.Refusal // nil if the Service gets all that it requests
}

// Predictor returns the assignment of each Service. The caller provides it, so that the rules for addresses exist only
// in the controller.
type Predictor func(Cluster) map[types.NamespacedName]Assignment

// forecast is what becomes of the addresses of the Services in the input.
type forecast struct {
	cfg         *config.Config
	hasPools    bool // if the input has none, they are elsewhere, and only the requests themselves can be checked
	namespaces  map[string]map[string]string
	requests    []service.Request
	assignments map[types.NamespacedName]Assignment
}

// reportLosses applies one rule: whatever would cost a Service or a Gateway an address is refused.
func (c *conversion) reportLosses(all []loadBalancer, cluster Cluster, predict Predictor) {
	f := forecast{cfg: cluster.Config, namespaces: c.namespaces}
	f.hasPools = slices.ContainsFunc(c.drafts, func(d *draft) bool { return d.kind == config.KindIPAddressPool })
	var served []loadBalancer
	for i, b := range all {
		if f.belongsToAnother(b) {
			c.reportOn(b, "spec.loadBalancerClass", Check, "no pool here has its addresses, so Herald leaves it to "+
				"the controller of the class %s: keep that controller running", b.otherClass())
			continue
		}
		if class := b.otherClass(); class != "" {
			c.reportOn(b, "spec.loadBalancerClass", Refused, "Herald does not serve the class %s, which is "+
				"immutable: unless its controller stays, recreate the Service without it, or run Herald with "+
				"--lb-class=%[1]s, which then serves no other", class)
		}
		if i > 0 && all[i-1].key() == b.key() {
			c.reportOn(b, "", Check, "the input has it more than once, and only the addresses of the first were "+
				"checked: convert the objects of one cluster at a time")
			continue
		}
		served, f.requests = append(served, b), append(f.requests, b.request())
	}
	cluster.Namespaces, cluster.Services = f.objects(served)
	f.assignments = predict(cluster)
	for _, b := range served {
		if level, why := f.loss(b); why != "" {
			c.reportOn(b, "", level, "%s", why)
		}
	}
}

// belongsToAnother reports whether a third load balancer serves the Service, and continues to.
func (f forecast) belongsToAnother(b loadBalancer) bool {
	held := b.held()
	return f.hasPools && b.otherClass() != "" && len(held) > 0 && !slices.ContainsFunc(held, f.inPool)
}

func (f forecast) inPool(addr netip.Addr) bool {
	_, ok := f.cfg.PoolOf(addr)
	return ok
}

// objects returns the Services as Herald would see them, and their namespaces.
func (f forecast) objects(all []loadBalancer) (namespaces []corev1.Namespace, services []corev1.Service) {
	seen := map[string]bool{}
	for _, b := range all {
		services = append(services, *b.converted())
		if !seen[b.Namespace] {
			seen[b.Namespace] = true
			var namespace corev1.Namespace
			namespace.Name, namespace.Labels = b.Namespace, f.namespaces[b.Namespace]
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces, services
}

// loss returns why a Service would lose an address that it holds, or not get one that it requests, or an empty text.
// The level is Check only if the input lacks what decides it.
func (f forecast) loss(b loadBalancer) (Level, string) {
	req := b.request()
	switch {
	case req.Fault != nil:
		return Refused, "Herald would reject its request: " + req.Fault.Message
	case slices.ContainsFunc(req.Addresses, netip.Addr.IsUnspecified):
		return Refused, "Herald does not read 0.0.0.0 or :: as a request to a DHCP server: " +
			"remove the address, and use a pool with spec.dhcp"
	case !f.hasPools:
		return "", ""
	}
	wanted := slices.Concat(b.held(), req.Addresses)
	if i := slices.IndexFunc(wanted, func(a netip.Addr) bool { return !f.inPool(a) }); i >= 0 {
		return Refused, fmt.Sprintf("no pool here has its address %v: add the address to a pool", wanted[i])
	}
	why := f.unmet(req, wanted)
	// The controller lets a Service keep what it holds whatever the labels are, so they do not explain such a loss.
	keeps := missing(b.held(), f.assignments[req.Key].Addresses) == nil
	if why != "" && keeps && f.lacksLabels(req, wanted) {
		return Check, fmt.Sprintf("its pool selects namespaces by labels, and the Namespace %s is not in the input: "+
			"add it, or check the Service with heraldctl observe", b.Namespace)
	}
	return Refused, why
}

// unmet returns why a Service would not have the wanted addresses, which are all in pools, or an empty text.
func (f forecast) unmet(req service.Request, wanted []netip.Addr) string {
	got := f.assignments[req.Key]
	lost := missing(wanted, got.Addresses)
	tooFew := len(got.Addresses) < max(1, len(req.Pools))
	switch {
	case got.Refusal != nil && (lost != nil || tooFew):
		return "Herald would refuse it an address: " + got.Refusal.Message
	case lost != nil:
		return fmt.Sprintf("it would lose %v, and have only %s: %s",
			lost[0], text.Join(got.Addresses, ", "), f.remedy(req, lost[0]))
	}
	// A Service keeps what it holds, but the same request has to succeed when it is created again.
	for _, addr := range wanted {
		pool, _ := f.cfg.PoolOf(addr)
		switch {
		case len(req.Pools) > 0 && !slices.Contains(req.Pools, pool.Name):
			return fmt.Sprintf("it requests the pool %s, but its address %v is in the pool %s: request that one",
				strings.Join(req.Pools, ", "), addr, pool.Name)
		case !f.admits(pool, req):
			return fmt.Sprintf("the pool %s does not select it, so it has %v only until it is created again: "+
				"change serviceAllocation of the pool", pool.Name, addr)
		}
	}
	return ""
}

// missing returns the wanted addresses that are not among the others.
func missing(wanted, others []netip.Addr) (out []netip.Addr) {
	for _, addr := range wanted {
		if !slices.Contains(others, addr) {
			out = append(out, addr)
		}
	}
	return out
}

// remedy returns why Herald would replace an address that a Service holds, and how to prevent that.
func (f forecast) remedy(req service.Request, addr netip.Addr) string {
	for _, other := range f.requests {
		if other.Key != req.Key && slices.Contains(f.assignments[other.Key].Addresses, addr) {
			return fmt.Sprintf("the address stays with Service %s, %s: let them share it, or move one of them first",
				other.Key, req.Sharing.Obstacle(&other.Sharing))
		}
	}
	return fmt.Sprintf("request all its addresses in %s, and remove requests for other addresses or pools",
		service.AnnotationAddresses)
}

func (f forecast) admits(pool config.Pool, req service.Request) bool {
	selected, restricted := pool.Selects(req.Key.Namespace, f.namespaces[req.Key.Namespace], req.Labels)
	return selected || !restricted
}

// lacksLabels reports whether a pool for a Service selects namespaces by labels that are not in the input.
func (f forecast) lacksLabels(req service.Request, wanted []netip.Addr) bool {
	if _, known := f.namespaces[req.Key.Namespace]; known {
		return false
	}
	return slices.ContainsFunc(f.cfg.Pools, func(pool config.Pool) bool {
		suitable := slices.ContainsFunc(wanted, pool.Addresses.Contains)
		if len(wanted) == 0 {
			suitable = len(req.Pools) == 0 && pool.AutoAssign || slices.Contains(req.Pools, pool.Name)
		}
		return suitable && pool.SelectsNamespaces()
	})
}
