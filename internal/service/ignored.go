package service

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// prefix begins the names of all annotations that Herald reads from Services.
const prefix = "heraldlb.io/"

// requests are the annotations with this prefix that users set.
var requests = []string{
	AnnotationAddressPool, AnnotationAddresses, AnnotationAllowSharedIP, AnnotationAllowSharedNamespaces,
	AnnotationEgress, AnnotationTry,
}

// known also has those that Herald writes.
var known = slices.Concat(requests, []string{AnnotationPool, AnnotationAllocated})

// others are requests to other load balancers, with ours for the same.
var others = map[string]string{
	"kube-vip.io/loadbalancerIPs":       AnnotationAddresses,
	"lbipam.cilium.io/ips":              AnnotationAddresses,
	"lbipam.cilium.io/sharing-key":      AnnotationAllowSharedIP,
	"projectcalico.org/loadBalancerIPs": AnnotationAddresses,
	"purelb.io/addresses":               AnnotationAddresses,
	"purelb.io/service-group":           AnnotationAddressPool,
	"purelb.io/allow-shared-ip":         AnnotationAllowSharedIP,
}

// mostIgnored limits the annotations that are reported, because each causes an event.
const mostIgnored = 5

// IgnoredAnnotation is a request of a Service that has no effect.
type IgnoredAnnotation struct {
	Name   string
	Why    string // names the annotation
	Remedy string
}

func (i IgnoredAnnotation) String() string { return i.Why + ": " + i.Remedy }

// Ignored returns the annotations of a Service that have no effect.
func Ignored(svc *corev1.Service) (out []IgnoredAnnotation) {
	for name := range svc.Annotations {
		word, ours := strings.CutPrefix(name, prefix)
		switch instead, other := others[name]; {
		case ours && !slices.Contains(known, name):
			out = append(out, IgnoredAnnotation{name, beforeUnknown + name + afterUnknown, insteadOf(word)})
		case other && svc.Annotations[instead] == "" && svc.Spec.LoadBalancerIP == "":
			out = append(out, IgnoredAnnotation{name, name + afterForeign, "use " + instead})
		}
	}
	slices.SortFunc(out, func(x, y IgnoredAnnotation) int { return strings.Compare(x.Why, y.Why) })
	return out[:min(len(out), mostIgnored)]
}

// insteadOf proposes the annotation whose name, or that of its equivalents, contains a word, or is contained in it.
func insteadOf(word string) string {
	plain := strings.NewReplacer("-", "", "_", "").Replace
	word = strings.ToLower(plain(word))
	best, fewest := "", 100 // the number of letters that differ
	for _, ours := range known {
		for _, name := range append([]string{ours}, equivalents[ours]...) {
			_, name, _ = strings.Cut(strings.ToLower(plain(name)), "/")
			differ := max(len(name)-len(word), len(word)-len(name))
			if len(word) > 3 && differ < fewest && (strings.Contains(name, word) || strings.Contains(word, name)) {
				best, fewest = ours, differ
			}
		}
	}
	if best == "" {
		return "remove it, or use one of " + strings.Join(requests, ", ")
	}
	return "use " + best
}
