package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

var (
	only4     = []corev1.IPFamily{corev1.IPv4Protocol}
	only6     = []corev1.IPFamily{corev1.IPv6Protocol}
	fourFirst = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	sixFirst  = []corev1.IPFamily{corev1.IPv6Protocol, corev1.IPv4Protocol}
)

// pools parses pools. They are separated by semicolons, and consist of a name, a colon, ranges and options:
//
//	lan: 192.0.2.1-192.0.2.4 2001:db8::/64 priority=1 quota=2 drain; dmz: 203.0.113.0/24 manual
//
// A pool without ranges is not in force, unless it has the option dhcp with its maxLeases.
func pools(tb testing.TB, s string) []config.Pool {
	tb.Helper()
	var r config.Resources
	var idle []config.Pool
	prefixes := map[string]netip.Prefix{}
	for entry := range strings.SplitSeq(s, ";") {
		if strings.TrimSpace(entry) == "" {
			continue
		}
		name, rest, _ := strings.Cut(strings.TrimSpace(entry), ":")
		if words, prefix, ok := strings.Cut(rest, " in="); ok {
			rest, prefixes[name] = words, netip.MustParsePrefix(prefix)
		}
		p := poolObject(tb, name, rest)
		if len(p.Spec.Addresses) == 0 && p.Spec.DHCP == nil {
			idle = append(idle, config.Pool{Name: name, Addresses: &netipx.IPSet{}})
			continue
		}
		r.Pools = append(r.Pools, p)
	}
	cfg, problems := config.New(r)
	if len(problems) > 0 {
		tb.Fatalf("pools %q: %v", s, problems)
	}
	return config.WithPrefixes(append(cfg.Pools, idle...), prefixes)
}

func poolObject(tb testing.TB, name, rest string) *v1beta1.IPAddressPool {
	tb.Helper()
	p := &v1beta1.IPAddressPool{}
	p.Name = name
	choice := &v1beta1.ServiceAllocation{}
	for word := range strings.FieldsSeq(rest) {
		option, value, _ := strings.Cut(word, "=")
		switch option {
		case "manual":
			off := false
			p.Spec.AutoAssign = &off
		case "avoid":
			p.Spec.AvoidBuggyIPs = true
		case "renumber":
			p.Annotations = map[string]string{config.AnnotationRenumber: "true"}
		case "drain":
			p.Spec.Drain = true
		case "dhcp":
			p.Spec.DHCP = &v1beta1.PoolDHCP{MaxLeases: new(int32(number(tb, value)))}
		case "exclude":
			p.Spec.Exclude = append(p.Spec.Exclude, value)
		case "quota":
			n := int32(number(tb, value))
			p.Spec.NamespaceQuota = &n
		case "priority":
			choice.Priority = int32(number(tb, value))
		case "namespaces":
			choice.Namespaces = strings.Split(value, ",")
		case "namespaceLabels":
			choice.NamespaceSelectors = []metav1.LabelSelector{selector(value)}
		case "labels":
			choice.ServiceSelectors = []metav1.LabelSelector{selector(value)}
		default:
			p.Spec.Addresses = append(p.Spec.Addresses, word)
		}
	}
	p.Spec.ServiceAllocation = choice
	return p
}

func selector(value string) metav1.LabelSelector {
	return metav1.LabelSelector{MatchLabels: labelsFrom(value)}
}

func labelsFrom(value string) labels.Set {
	key, value, _ := strings.Cut(value, "=")
	return labels.Set{key: value}
}

func number(tb testing.TB, s string) int {
	tb.Helper()
	n, err := strconv.Atoi(s)
	if err != nil {
		tb.Fatal(err)
	}
	return n
}

// key parses namespace/name. The default namespace is web.
func key(s string) types.NamespacedName {
	namespace, name, both := strings.Cut(s, "/")
	if !both {
		namespace, name = "web", s
	}
	return types.NamespacedName{Namespace: namespace, Name: name}
}

var origins = map[string]service.Origin{"found": service.Foreign, "held": service.Virtual}

// request parses a Service's request, which consists of a name, families and options:
//
//	shop/cart 46 pool=lan address=192.0.2.7 key=k ports=80,53/UDP selector=app=cart local with=web labels=tier=front
//
// The families are 4, 6, 46 or 64; with a question mark one of both is enough. held= lists addresses that Herald assigned, with their
// pools, as in 192.0.2.1@lan,2001:db8::1. found= lists those that another client assigned, and restored= those
// in the annotation of a Service from a backup.
func request(tb testing.TB, s string) service.Request {
	tb.Helper()
	words := strings.Fields(s)
	req := service.Request{Key: key(words[0])}
	req.Sharing.Namespace = req.Key.Namespace
	for _, word := range words[1:] {
		option, value, _ := strings.Cut(word, "=")
		switch option {
		case "none", "4", "6", "46", "64", "46?", "64?":
			req.Families = map[string][]corev1.IPFamily{"4": only4, "6": only6, "46": fourFirst, "64": sixFirst}[strings.TrimSuffix(option, "?")]
			req.AllFamilies = !strings.HasSuffix(option, "?")
		case "pool":
			req.Pools = strings.Split(value, ",")
		case "address":
			for a := range strings.SplitSeq(value, ",") {
				req.Addresses = append(req.Addresses, netip.MustParseAddr(a))
			}
		case "held", "found":
			for h := range strings.SplitSeq(value, ",") {
				addr, pool, _ := strings.Cut(h, "@")
				req.Held = append(req.Held, service.Held{Addr: netip.MustParseAddr(addr), Pool: pool, Origin: origins[option]})
			}
		case "restored":
			for a := range strings.SplitSeq(value, ",") {
				req.Restored = append(req.Restored, service.Held{Addr: netip.MustParseAddr(a)})
			}
		case "key":
			req.Sharing.Key = value
		case "ports":
			for p := range strings.SplitSeq(value, ",") {
				n, protocol, _ := strings.Cut(p, "/")
				req.Sharing.Ports = append(req.Sharing.Ports, service.Port{Protocol: corev1.Protocol(cmp.Or(protocol, "TCP")), Number: int32(number(tb, n))})
			}
			slices.SortFunc(req.Sharing.Ports, service.ComparePorts)
		case "selector":
			req.Sharing.Selector = value
		case "local":
			req.Sharing.Local = true
		case "with":
			req.Sharing.AnyNamespace = value == "*"
			req.Sharing.Namespaces = slices.Sorted(strings.SplitSeq(value, ","))
		case "labels":
			req.Labels = labelsFrom(value)
		case "fault":
			req.Fault = &service.Refusal{Reason: service.InvalidAddress, Message: "no address"}
		default:
			tb.Fatalf("request %q: unknown option %q", s, word)
		}
	}
	return req
}

func leases(ls service.Addresses) string {
	var out []string
	for _, l := range ls {
		out = append(out, l.Addr.String()+"@"+l.Pool)
	}
	return strings.Join(out, " ")
}

func spellResult(r Result) string {
	out := []string{leases(r.Addresses)}
	if len(r.Unwanted) > 0 {
		out = append(out, "leaving "+leases(r.Unwanted))
	}
	if r.Refusal != nil {
		out = append(out, string(r.Refusal.Reason))
	}
	return strings.TrimSpace(strings.Join(out, " "))
}

func spellCounts(a *Allocator) string {
	var out []string
	for _, c := range a.Counts() {
		s := fmt.Sprintf("%s/%s %d of %v, %v left", c.Pool, strings.ToLower(string(c.Family)), c.Assigned, c.Total, c.Available)
		if c.Outside > 0 {
			s += fmt.Sprintf(", %d outside", c.Outside)
		}
		if c.Reserved > 0 {
			s += fmt.Sprintf(", %d reserved", c.Reserved)
		}
		if c.Draining {
			s += ", draining"
		}
		out = append(out, s)
	}
	return strings.Join(out, "; ")
}

// name formats a key without the namespace web.
func name(k types.NamespacedName) string { return strings.TrimPrefix(k.String(), "web/") }

func names(keys []types.NamespacedName) string {
	var out []string
	for _, k := range keys {
		out = append(out, name(k))
	}
	return strings.Join(out, " ")
}

// tell runs steps on a new allocator.
func tell(t *testing.T, steps []step) {
	t.Helper()
	a := New()
	for _, s := range steps {
		if got := do(t, a, s.command); got != s.want {
			t.Fatalf("%s (%s):\ngot  %q\nwant %q", s.sentence, s.command, got, s.want)
		}
	}
}

// do runs a command of a story on an allocator, and returns the result as text.
func do(tb testing.TB, a *Allocator, command string) string {
	tb.Helper()
	verb, rest, _ := strings.Cut(command, " ")
	words := strings.Fields(rest)
	switch verb {
	case "pools": // returns withdrawn addresses
		var out []string
		for k, ls := range a.SetPools(pools(tb, rest)) {
			out = append(out, name(k)+": "+leases(ls))
		}
		slices.Sort(out)
		return strings.Join(out, "; ")
	case "restart":
		*a = *New()
		return ""
	case "namespace":
		if len(words) < 2 {
			a.SetNamespace(words[0], nil)
		} else {
			a.SetNamespace(words[0], labelsFrom(words[1]))
		}
		return ""
	case "delete-namespace":
		a.DeleteNamespace(rest)
		return ""
	case "use": // returns Services that have to allocate again; ID service:name is a Service, rival:name one of another Herald, request:name has OnRequest
		user := User{ID: words[0], Name: words[0], OnRequest: strings.HasPrefix(words[0], "request:")}
		if rival, ok := strings.CutPrefix(words[0], "rival:"); ok {
			user.Service, user.Rival = key(rival), true
		} else if own, ok := strings.CutPrefix(words[0], "service:"); ok {
			user.Service = key(own)
		}
		var addrs []netip.Addr
		for _, word := range words[1:] {
			addrs = append(addrs, netip.MustParseAddr(word))
		}
		return names(a.Use(user, addrs))
	case "reserved":
		var out []string
		for _, r := range a.Reserved()[rest] {
			out = append(out, fmt.Sprintf("%v %s", r.Addr, r.User))
		}
		return strings.Join(out, "; ")
	case "allocate":
		return spellResult(a.Allocate(request(tb, rest)))
	case "seat": // returns refused addresses
		var out []string
		for _, u := range a.Seat(request(tb, rest)) {
			s := fmt.Sprintf("%v %s", u.Held.Addr, u.Reason)
			if u.Holder.Name != "" {
				s += " " + name(u.Holder)
			}
			if u.User != "" {
				s += " " + u.User
			}
			out = append(out, s)
		}
		return strings.Join(out, "; ")
	case "release":
		return leases(a.Release(key(rest)))
	case "return":
		return fmt.Sprint(a.ReleaseAddress(key(words[0]), netip.MustParseAddr(words[1])))
	case "cancel":
		a.Cancel(key(rest))
		return ""
	case "serve": // returns the retried Services in order
		var out []string
		for k, r, ok := a.Serve(); ok; k, r, ok = a.Serve() {
			out = append(out, name(k)+": "+spellResult(r))
		}
		return strings.Join(out, "; ")
	case "holders":
		return names(a.Holders(netip.MustParseAddr(rest)))
	case "held":
		return leases(a.Held(key(rest)))
	case "orders":
		var out []string
		for _, o := range a.Orders() {
			out = append(out, o.Pool+": "+names(o.Services))
		}
		return strings.Join(out, "; ")
	case "supply":
		addr := netip.MustParseAddr(words[1])
		if r, ok := a.Supply(key(words[0]), addr); ok {
			return spellResult(r)
		}
		return "refused: " + a.Obstacle(addr)
	case "bypass":
		if r, ok := a.Bypass(key(words[0])); ok {
			return spellResult(r)
		}
		return "refused"
	case "replace":
		return names(a.Replace(netip.MustParseAddr(words[0]), netip.MustParseAddr(words[1])))
	case "counts":
		return spellCounts(a)
	case "waiting":
		return fmt.Sprint(a.Waiting())
	default:
		tb.Fatalf("unknown command %q", command)
		return ""
	}
}
