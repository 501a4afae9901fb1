package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Sharing contains what decides whether two Services may share an address.
type Sharing struct {
	// Key is chosen by the user. Services share an address only if they have the same key. An empty key means no sharing.
	Key string

	// Namespace is the Service's own. Namespaces are the others whose Services may share its address, sorted. AnyNamespace
	// permits all.
	Namespace    string
	Namespaces   []string
	AnyNamespace bool

	// Ports are the Service's ports, sorted.
	Ports []Port

	// Local means that only nodes with an endpoint deliver traffic, so Services that share the address need the same pods.
	Local bool

	// Selector is the Service's selector in a canonical form, or empty.
	Selector string
}

// Port is a port of a Service.
type Port struct {
	Protocol corev1.Protocol
	Number   int32
}

func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Protocol) }

// ComparePorts compares ports by number, then by protocol.
func ComparePorts(x, y Port) int {
	return cmp.Or(cmp.Compare(x.Number, y.Number), strings.Compare(string(x.Protocol), string(y.Protocol)))
}

// Ports returns the ports of a Service, sorted.
func Ports(svc *corev1.Service) (all []Port) {
	for _, p := range svc.Spec.Ports {
		all = append(all, Port{cmp.Or(p.Protocol, corev1.ProtocolTCP), p.Port})
	}
	slices.SortFunc(all, ComparePorts)
	return all
}

// sharingOf returns the sharing rules in a Service's spec and annotations.
func sharingOf(svc *corev1.Service) (Sharing, *Refusal) {
	s := Sharing{
		Namespace: svc.Namespace,
		Local:     svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
	}
	if _, s.Key = annotation(svc, AnnotationAllowSharedIP); s.Key == "" {
		return s, nil // the other fields have no effect without a key
	}
	s.Selector = labels.Set(svc.Spec.Selector).String()
	s.Ports = Ports(svc)
	name, value := annotation(svc, AnnotationAllowSharedNamespaces)
	if value == "" {
		return s, nil
	}
	var fault *Refusal
	for entry := range strings.SplitSeq(value, ",") {
		entry = strings.TrimSpace(entry)
		switch {
		case entry == "*":
			s.AnyNamespace = true
		case fault == nil && len(validation.IsDNS1123Label(entry)) > 0: // only the first fault is reported; other invalid names match nothing
			fault = refuse(InvalidNamespace, "%s names %s, which is not a valid namespace: use names separated by commas, or * for every namespace", name, Quote(entry))
		default:
			s.Namespaces = append(s.Namespaces, entry)
		}
	}
	slices.Sort(s.Namespaces)
	s.Namespaces = slices.Compact(s.Namespaces)
	return s, fault
}

// Equal reports whether two Services have the same sharing rules.
func (s *Sharing) Equal(other *Sharing) bool {
	return s.Key == other.Key && s.Namespace == other.Namespace && s.AnyNamespace == other.AnyNamespace && s.Local == other.Local &&
		s.Selector == other.Selector && slices.Equal(s.Namespaces, other.Namespaces) && slices.Equal(s.Ports, other.Ports)
}

// With reports whether two Services may share an address. SamePods decides whether they do without a request for it.
func (s *Sharing) With(other *Sharing) bool {
	if s.Key == "" || s.Key != other.Key {
		return false
	}
	_, clash := s.commonPort(other)
	return !clash && s.sameSelector(other) && s.admits(other) && other.admits(s)
}

// Obstacle returns the reason why two Services may not share an address, as a clause about the other one, or an empty text.
func (s *Sharing) Obstacle(other *Sharing) string {
	port, clash := s.commonPort(other)
	switch {
	case s.Key == "":
		return "and this Service has no annotation " + AnnotationAllowSharedIP
	case other.Key == "":
		return "which has no annotation " + AnnotationAllowSharedIP
	case s.Key != other.Key:
		return fmt.Sprintf("whose sharing key is %s, not %s", Quote(other.Key), Quote(s.Key))
	case clash:
		return fmt.Sprintf("which also uses port %v", port)
	case !s.sameSelector(other):
		return "which selects other pods (with externalTrafficPolicy Local, both must have the same selector)"
	case !s.admits(other):
		return fmt.Sprintf("whose namespace %s is not in this Service's annotation %s", other.Namespace, AnnotationAllowSharedNamespaces)
	case !other.admits(s):
		return fmt.Sprintf("which does not list namespace %s in its annotation %s", s.Namespace, AnnotationAllowSharedNamespaces)
	default:
		return ""
	}
}

func (s *Sharing) commonPort(other *Sharing) (Port, bool) {
	for i, j := 0, 0; i < len(s.Ports) && j < len(other.Ports); {
		switch c := ComparePorts(s.Ports[i], other.Ports[j]); {
		case c == 0:
			return s.Ports[i], true
		case c < 0:
			i++
		default:
			j++
		}
	}
	return Port{}, false
}

// SamePods reports whether each node that can serve one of the Services can also serve the other. With policy Local, that
// requires the same pods: the same selector in the same namespace. For Services in two namespaces, only their owners know
// whether each node has pods of both, so they must request the address.
func (s *Sharing) SamePods(other *Sharing) bool {
	return !s.Local && !other.Local || s.Namespace == other.Namespace && s.sameSelector(other)
}

// sameSelector reports whether two Services can have the same pods, or pods on the same nodes. Without a selector this is
// unknown.
func (s *Sharing) sameSelector(other *Sharing) bool {
	return !s.Local && !other.Local || s.Selector != "" && s.Selector == other.Selector
}

func (s *Sharing) admits(other *Sharing) bool {
	if s.Namespace == other.Namespace || s.AnyNamespace {
		return true
	}
	_, named := slices.BinarySearch(s.Namespaces, other.Namespace)
	return named
}
