package service

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/text"
)

// The message of ConditionAllocated is the only one that programs read, because a Service's status has no field for
// these facts. This file has its only writer and its only reader. docs/status.md describes the format:
//
//	True:  Holds ADDRESSES[; REFUSAL][; IGNORED]...
//	False: REFUSAL[; IGNORED]...[; keeps ADDRESSES]
//	with addresses of nodes: Uses addresses of nodes: ADDRESSES[; REFUSAL][; IGNORED]...
//
// The following texts must never change. Releases read each other's messages during an upgrade, and on the way back.
const (
	// Holds begins the message if the condition is True.
	Holds     = "Holds "
	separator = "; "
	keeps     = separator + "keeps "
	// usesNodes begins it if the addresses are those of nodes. Earlier releases find no address in such a message, so
	// they announce none.
	usesNodes = "Uses addresses of nodes: "

	// ADDRESSES: "192.0.2.1 and 2001:db8::1 from pool lan"
	and      = " and "
	fromPool = " from pool "

	// REFUSAL has this after the name of the client that replaced Herald's addresses.
	inPlace = " in place of Herald's"

	// IGNORED has these around the name of the annotation. A colon and the remedy follow.
	beforeUnknown = "Herald has no annotation "
	afterUnknown  = " for Services"
	afterForeign  = " is a request to another load balancer"
)

// Allocation contains the facts in the message of ConditionAllocated.
type Allocation struct {
	// Addresses are those that Herald assigned.
	Addresses []Held
	// OnNodes are the addresses of nodes that Herald lets the Service use. They must never be announced.
	OnNodes []Held
	// Replaced means that Herald had assigned addresses, and another client has replaced them.
	Replaced bool
	// Ignored are the names of the annotations that have no effect.
	Ignored []string
}

// AllocationMessage returns the message of ConditionAllocated. allocated is the condition's status. The refusal can be
// nil if that is true.
func AllocationMessage(allocated bool, addresses []Held, refusal *Refusal, ignored []IgnoredAnnotation) string {
	var clauses []string
	if allocated {
		clauses = append(clauses, Holds+FormatAddresses(addresses))
	}
	if refusal != nil {
		clauses = append(clauses, refusal.Message)
	}
	for _, annotation := range ignored {
		clauses = append(clauses, annotation.String())
	}
	message := strings.Join(clauses, separator)
	if allocated {
		return message
	}
	message = escape(text.Sentence(message))
	if len(addresses) > 0 {
		message += keeps + FormatAddresses(addresses)
	}
	return message
}

// OnNodesMessage returns the message of ConditionAllocated for a Service that uses addresses of nodes.
func OnNodesMessage(addresses []Held, refusal *Refusal, ignored []IgnoredAnnotation) string {
	return usesNodes + strings.TrimPrefix(AllocationMessage(true, addresses, refusal, ignored), Holds)
}

// escape changes the words after which readers expect addresses, because refusals repeat what users wrote.
func escape(refusal string) string {
	if rest, found := strings.CutPrefix(refusal, Holds); found {
		refusal = strings.ToLower(Holds) + rest
	}
	return strings.ReplaceAll(refusal, keeps, `\x3b`+keeps[1:]) // the semicolon, as in a quoted string
}

// FormatAddresses returns addresses with their pools, such as "192.0.2.1 and 2001:db8::1 from pool lan".
func FormatAddresses(all []Held) string {
	var b strings.Builder
	for i, h := range all {
		if i > 0 {
			b.WriteString(and)
		}
		b.WriteString(h.Addr.String())
		if i == len(all)-1 || all[i+1].Pool != h.Pool {
			b.WriteString(fromPool + h.Pool)
		}
	}
	return b.String()
}

// RefuseServedByOther returns the refusal for a Service whose addresses another client wrote. replaced means that
// Herald had assigned addresses before.
func RefuseServedByOther(addresses []string, client string, replaced bool, remedy string) *Refusal {
	if replaced {
		client += inPlace
	}
	const format = "%s in status.loadBalancer was written by %s, so Herald ignores the Service: " +
		"to let Herald serve it, %s"
	return refuse(ServedByOther, format, strings.Join(addresses, and), client, remedy)
}

// AllocationOf reads a Service's ConditionAllocated. The result is empty if the Service has none.
func AllocationOf(svc *corev1.Service) Allocation {
	c := Condition(svc)
	if c == nil {
		return Allocation{}
	}
	var a Allocation
	clauses := c.Message
	if rest, found := strings.CutPrefix(c.Message, Holds); found {
		var list string
		list, clauses, _ = strings.Cut(rest, separator)
		a.Addresses = parseAddresses(list)
	} else if rest, found := strings.CutPrefix(c.Message, usesNodes); found {
		var list string
		list, clauses, _ = strings.Cut(rest, separator)
		a.OnNodes = parseAddresses(list)
	} else if i := strings.LastIndex(c.Message, keeps); i >= 0 {
		clauses, a.Addresses = c.Message[:i], parseAddresses(c.Message[i+len(keeps):])
	}
	a.Replaced = c.Reason == string(ServedByOther) && strings.Contains(clauses, inPlace)
	a.Ignored = parseIgnored(clauses)
	return a
}

// parseAddresses reads the result of FormatAddresses. It returns nil for any other text, such as the end of a user's
// text that an earlier release did not escape.
func parseAddresses(list string) []Held {
	var all []Held
	from := 0 // the first address whose pool is still unknown
	for more := true; more; {
		var word string
		word, list = cutWord(list)
		addr, err := netip.ParseAddr(word)
		if err != nil {
			return nil
		}
		all = append(all, Held{Addr: addr, Given: true})
		if rest, found := strings.CutPrefix(list, fromPool); found {
			for word, list = cutWord(rest); from < len(all); from++ {
				all[from].Pool = word
			}
		}
		list, more = strings.CutPrefix(list, and)
	}
	if list != "" {
		return nil
	}
	return all
}

// cutWord cuts a text before its first space.
func cutWord(s string) (word, rest string) {
	word, _, _ = strings.Cut(s, " ")
	return word, s[len(word):]
}

// parseIgnored returns the names of the annotations in the last clauses.
func parseIgnored(clauses string) (names []string) {
	for _, clause := range slices.Backward(strings.Split(clauses, separator)) {
		name, rest := cutWord(strings.TrimPrefix(clause, beforeUnknown))
		ignored := strings.HasPrefix(rest, afterUnknown+":") || strings.HasPrefix(rest, afterForeign+":")
		if !ignored || strings.Contains(clause, `"`) { // only a refusal quotes a user's text
			break
		}
		names = slices.Insert(names, 0, name)
	}
	return names
}
