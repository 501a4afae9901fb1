package config

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Memory validates configuration like New, and remembers what was in force. If the newest version of an object is rejected, the
// previous one stays in force, so that a mistake in an edit has no effect. The problems are those of the newest version.
//
// The zero value remembers nothing. A Memory is not safe for concurrent use.
type Memory struct {
	inForce map[identity]metav1.Object
}

// named identifies an object by its name. identity also distinguishes a recreated object with the same name.
type named struct{ kind, name string }

type identity struct {
	named
	uid types.UID
}

func identify(kind string, o metav1.Object) identity {
	return identity{named{kind, o.GetName()}, o.GetUID()}
}

// New validates the resources.
func (m *Memory) New(r Resources) (*Config, []Problem) {
	if r.InForce != nil {
		m.remember(*r.InForce, nil) // all processes use the same, whatever they have seen
	}
	leases := leasesOf(r.Pools) // before older versions replace rejected ones
	recalled := map[named]bool{}
	var reported []Problem
	for {
		c, problems := build(r, func(kind string, o metav1.Object) standing { return m.standing(kind, o, recalled) })
		refused := refusedBy(problems)
		// An older version can change the result for other objects, so validate again. The loop ends because each object is
		// recalled at most once.
		fresh := m.recall(&r, refused, recalled)
		for _, p := range problems {
			n := named{p.Kind, p.Name}
			if fresh[n] || len(fresh) == 0 && !recalled[n] {
				reported = append(reported, p)
			}
			recalled[n] = recalled[n] || fresh[n]
		}
		if len(fresh) == 0 {
			m.remember(r, refused)
			sortProblems(reported)
			c.Leases = leases
			return c, reported
		}
	}
}

// refusedBy returns the rejected objects.
func refusedBy(problems []Problem) map[named]bool {
	refused := map[named]bool{}
	for _, p := range problems {
		if p.Condition == ConditionAccepted {
			refused[named{p.Kind, p.Name}] = true
		}
	}
	return refused
}

// recall replaces rejected objects in r by their remembered versions, and returns these objects. It does so only once for each
// object.
func (m *Memory) recall(r *Resources, refused, recalled map[named]bool) map[named]bool {
	fresh := map[named]bool{}
	r.replace(func(id identity, o metav1.Object) metav1.Object {
		older := m.inForce[id]
		if !refused[id.named] || recalled[id.named] || older == nil {
			return o
		}
		fresh[id.named] = true
		return older
	})
	return fresh
}

// remember stores the versions in force.
func (m *Memory) remember(r Resources, refused map[named]bool) {
	m.inForce = map[identity]metav1.Object{}
	r.replace(func(id identity, o metav1.Object) metav1.Object {
		if !refused[id.named] {
			m.inForce[id] = o
		}
		return o
	})
}

// replace replaces each object by the result of pick. It creates new lists.
func (r *Resources) replace(pick func(identity, metav1.Object) metav1.Object) {
	r.Pools = replaced(KindIPAddressPool, r.Pools, pick)
	r.L2Advertisements = replaced(KindL2Advertisement, r.L2Advertisements, pick)
	r.BGPAdvertisements = replaced(KindBGPAdvertisement, r.BGPAdvertisements, pick)
	r.BGPPeers = replaced(KindBGPPeer, r.BGPPeers, pick)
	r.BFDProfiles = replaced(KindBFDProfile, r.BFDProfiles, pick)
	r.Communities = replaced(KindCommunity, r.Communities, pick)
}

func replaced[T metav1.Object](kind string, list []T, pick func(identity, metav1.Object) metav1.Object) []T {
	out := make([]T, len(list))
	for i, o := range list {
		out[i] = pick(identify(kind, o), o).(T)
	}
	return out
}
