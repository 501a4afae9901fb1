package service

import (
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/text"
)

// The message of ConditionAllocated is the only one that programs read, because a Service's status has no field for
// these facts. This file has its only writer and its only reader. docs/status.md describes the format:
//
//	True:  Holds ADDRESSES[; REFUSAL][; IGNORED]...
//	False: REFUSAL[; IGNORED]...[; keeps ADDRESSES]
//
// With addresses of nodes, the status does not matter:
//
//	Uses addresses of nodes: ADDRESSES[; REFUSAL][; IGNORED]...
//	Holds ADDRESSES; uses addresses of nodes: ADDRESSES[; REFUSAL][; IGNORED]...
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
	// alsoUsesNodes follows the addresses after Holds, if the Service has both kinds.
	alsoUsesNodes = separator + "uses addresses of nodes: "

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
	// Addresses are those that Herald assigned, even if the status no longer contains them.
	Addresses Addresses
	// Replaced means that Herald had assigned addresses, and another client has replaced them.
	Replaced bool
	// Ignored are the names of the annotations that have no effect.
	Ignored []string
}

// AllocationMessage returns the message of ConditionAllocated. allocated is the condition's status. The refusal can be
// nil if that is true.
func AllocationMessage(allocated bool, addresses Addresses, refusal *Refusal, ignored []IgnoredAnnotation) string {
	clauses := ""
	if refusal != nil {
		clauses += separator + refusal.Message
	}
	for _, annotation := range ignored {
		clauses += separator + annotation.String()
	}
	virtual, onNodes := addresses.From(Virtual), addresses.From(OnNode)
	switch {
	case len(onNodes) > 0 && len(virtual) > 0:
		return Holds + FormatAddresses(virtual) + alsoUsesNodes + FormatAddresses(onNodes) + clauses
	case len(onNodes) > 0:
		return usesNodes + FormatAddresses(onNodes) + clauses
	case allocated:
		// The first clause must not look like a list of addresses.
		return Holds + FormatAddresses(virtual) + strings.Replace(clauses, alsoUsesNodes, separator+usesNodes, 1)
	}
	message := escape(text.Sentence(strings.TrimPrefix(clauses, separator)))
	if len(virtual) > 0 {
		message += keeps + FormatAddresses(virtual)
	}
	return message
}

// escape changes the words after which readers expect addresses, because refusals repeat what users wrote.
func escape(clauses string) string {
	for _, words := range []string{Holds, usesNodes} {
		if rest, found := strings.CutPrefix(clauses, words); found {
			clauses = strings.ToLower(words) + rest
		}
	}
	return strings.ReplaceAll(clauses, keeps, `\x3b`+keeps[1:]) // the semicolon, as in a quoted string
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

// parseAllocation reads a ConditionAllocated.
func parseAllocation(c *metav1.Condition) (a Allocation) {
	clauses := c.Message
	// cut reads the addresses after these words, if the remaining clauses begin with them.
	cut := func(words string, origin Origin) bool {
		rest, found := strings.CutPrefix(clauses, words)
		if found {
			list, _, _ := strings.Cut(rest, separator)
			a.Addresses, clauses = append(a.Addresses, parseAddresses(list, origin)...), rest[len(list):]
		}
		return found
	}
	switch i := strings.LastIndex(clauses, keeps); {
	case cut(Holds, Virtual):
		cut(alsoUsesNodes, OnNode)
	case cut(usesNodes, OnNode):
	case i >= 0:
		clauses, a.Addresses = clauses[:i], parseAddresses(clauses[i+len(keeps):], Virtual)
	}
	a.Replaced = c.Reason == string(ServedByOther) && strings.Contains(clauses, inPlace)
	a.Ignored = parseIgnored(clauses)
	return a
}

// parseAddresses reads the result of FormatAddresses. It returns nil for any other text, such as the end of a user's
// text that an earlier release did not escape.
func parseAddresses(list string, origin Origin) Addresses {
	var all Addresses
	from := 0 // the first address whose pool is still unknown
	for more := true; more; {
		var word string
		word, list = cutWord(list)
		addr, err := netip.ParseAddr(word)
		if err != nil {
			return nil
		}
		all = append(all, Held{Addr: addr, Origin: origin})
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
