package controller

import (
	"maps"
	"slices"

	"go4.org/netipx"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
)

// configuration is the configuration in force and the objects that define it.
type configuration struct {
	memory   config.Memory
	objects  map[queueKey]configObject // nil until the configuration has been read
	problems map[queueKey][]config.Problem
	valid    *config.Config                           // the accepted objects
	accepted []config.Pool                            // the pools, and those that exist but are rejected
	want     map[queueKey]v1beta1.IPAddressPoolStatus // the desired status of each object, computed by review
}

// configObject is the newest known version of a configuration object.
type configObject struct {
	metav1.Object
	kind string
	// shown is its status. Only a pool's status has counts.
	shown v1beta1.IPAddressPoolStatus
}

// same reports whether two versions of an object request the same configuration. Labels count, because they select pools, and
// so does the annotation that moves Services to other addresses.
func (o configObject) same(other configObject) bool {
	if o.Object == nil || other.Object == nil {
		return false
	}
	return o.Object == other.Object || o.GetUID() != "" && o.GetUID() == other.GetUID() &&
		o.GetGeneration() == other.GetGeneration() && maps.Equal(o.GetLabels(), other.GetLabels()) &&
		o.GetAnnotations()[config.AnnotationRenumber] == other.GetAnnotations()[config.AnnotationRenumber]
}

// resources are the resource names of the kinds.
var resources = map[string]string{
	config.KindIPAddressPool:    kube.ResourceIPAddressPools,
	config.KindL2Advertisement:  kube.ResourceL2Advertisements,
	config.KindBGPAdvertisement: kube.ResourceBGPAdvertisements,
	config.KindBGPPeer:          kube.ResourceBGPPeers,
	config.KindBFDProfile:       kube.ResourceBFDProfiles,
	config.KindCommunity:        kube.ResourceCommunities,
}

func configKey(kind, name string) queueKey {
	return queueKey{resources[kind], types.NamespacedName{Name: name}}
}

// known returns the configObject of an API object.
func known(obj metav1.Object) configObject {
	switch o := obj.(type) {
	case *v1beta1.IPAddressPool:
		return configObject{o, config.KindIPAddressPool, o.Status}
	case *v1beta1.L2Advertisement:
		return configObject{o, config.KindL2Advertisement, withoutCounts(o.Status)}
	case *v1beta1.BGPAdvertisement:
		return configObject{o, config.KindBGPAdvertisement, withoutCounts(o.Status)}
	case *v1beta1.BGPPeer:
		return configObject{o, config.KindBGPPeer, withoutCounts(o.Status)}
	case *v1beta1.BFDProfile:
		return configObject{o, config.KindBFDProfile, withoutCounts(o.Status)}
	case *v1beta1.Community:
		return configObject{o, config.KindCommunity, withoutCounts(o.Status)}
	}
	return configObject{Object: obj}
}

func withoutCounts(s v1beta1.ConfigurationStatus) v1beta1.IPAddressPoolStatus {
	return v1beta1.IPAddressPoolStatus{Conditions: s.Conditions}
}

func objectsOf(r config.Resources) map[queueKey]configObject {
	objects := map[queueKey]configObject{}
	collect(objects, r.Pools)
	collect(objects, r.L2Advertisements)
	collect(objects, r.BGPAdvertisements)
	collect(objects, r.BGPPeers)
	collect(objects, r.BFDProfiles)
	collect(objects, r.Communities)
	return objects
}

func collect[T metav1.Object](into map[queueKey]configObject, objects []T) {
	for _, obj := range objects {
		o := known(obj)
		into[configKey(o.kind, o.GetName())] = o
	}
}

// configure reads the configuration from its source, applies it if it has changed, and reports whether it has.
func (c *Controller) configure() (changed bool) {
	r := c.source.Resources()
	var state kube.ConfigMapState
	if c.documents != nil {
		state = c.documents.source.State()
		r = state.Resources // read together with the documents
	}
	objects := objectsOf(r)
	changed = c.config.objects == nil || len(objects) != len(c.config.objects)
	for s, o := range objects {
		before := c.config.objects[s]
		changed = changed || !o.same(before)
		if o.same(before) && kube.Newer(before.Object, o.Object) {
			objects[s] = before // the source does not show our own write yet
		}
	}
	c.config.objects = objects
	if !changed {
		return false
	}
	cfg, problems := c.config.memory.New(r)
	if c.documents != nil {
		c.documents.update(state, &c.config.memory, problems)
	}
	c.config.problems = map[queueKey][]config.Problem{}
	for _, p := range problems {
		s := configKey(p.Kind, p.Name)
		c.config.problems[s] = append(c.config.problems[s], p)
	}
	c.config.valid, c.config.accepted = cfg, poolsInForce(cfg, r.Pools)
	c.state.configure(c.facts())
	c.requestEndpoints(r)
	return true
}

type objectCount struct{ kind, state string }

// count returns the number of objects by kind and state. It is empty until the configuration has been read.
func (c *configuration) count() map[objectCount]int {
	out := map[objectCount]int{}
	if c.objects == nil {
		return out
	}
	for kind := range resources {
		out[objectCount{kind, "accepted"}], out[objectCount{kind, "refused"}] = 0, 0
	}
	for s, o := range c.objects {
		state := "accepted"
		if slices.ContainsFunc(c.problems[s], func(p config.Problem) bool { return p.Condition == config.ConditionAccepted }) {
			state = "refused"
		}
		out[objectCount{o.kind, state}]++
	}
	return out
}

// poolsInForce returns the accepted pools. Those that exist but are rejected are included without addresses, so that a mistake
// in an edit takes no address from a Service.
func poolsInForce(cfg *config.Config, all []*v1beta1.IPAddressPool) []config.Pool {
	pools := slices.Clone(cfg.Pools)
	for _, p := range all {
		if _, ok := cfg.Pool(p.Name); !ok {
			pools = append(pools, config.Pool{Name: p.Name, Addresses: &netipx.IPSet{}})
		}
	}
	return pools
}
