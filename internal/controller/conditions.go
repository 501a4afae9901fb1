package controller

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/text"
)

// conditionAvailable is True while a pool has an address for a new Service.
const conditionAvailable = "Available"

// Reasons of configuration objects' conditions, in addition to those of package config.
const (
	reasonAccepted           = "Accepted"
	reasonResolvedRefs       = "ResolvedRefs"
	reasonAddressesAvailable = "AddressesAvailable"
	reasonFamilyExhausted    = "FamilyExhausted"
	reasonNotAccepted        = "NotAccepted"
)

// statusOf returns the desired status of a configuration object. counts and reserved, the addresses that others use,
// are for pools.
func statusOf(kind string, problems []config.Problem, counts []ipam.Count, reserved []ipam.Reserved) v1beta1.IPAddressPoolStatus {
	accepted := conditionOf(config.ConditionAccepted, reasonAccepted, "The object is accepted", problems)
	if limits := conditionOf(config.ConditionStorable, "", "", problems).Message; limits != "" && accepted.Status == metav1.ConditionTrue {
		accepted.Message += ", but an API server would reject it: " + limits
	}
	out := v1beta1.IPAddressPoolStatus{Conditions: []metav1.Condition{accepted}}
	switch kind {
	case config.KindIPAddressPool:
		free := available(accepted.Status, counts)
		free.Message += spellPrefix(counts) + spellReserved(reserved) + spellOutside(counts)
		out.Conditions = append(out.Conditions, free)
		for _, r := range reserved {
			if r.User == outsideHost && len(out.UsedByHosts) < v1beta1.MaxUsedByHosts {
				out.UsedByHosts = append(out.UsedByHosts, r.Addr.String())
			}
		}
		for _, n := range counts {
			switch {
			case n.Empty():
			case n.Family == corev1.IPv4Protocol:
				out.IPv4 = addressCounts(n)
			default:
				out.IPv6 = addressCounts(n)
			}
		}
	case config.KindL2Advertisement, config.KindBGPAdvertisement, config.KindBGPPeer: // these kinds refer to other objects
		out.Conditions = append(out.Conditions, conditionOf(config.ConditionResolvedRefs, reasonResolvedRefs, "All references are resolved", problems))
	}
	return out
}

func addressCounts(n ipam.Count) *v1beta1.AddressCounts {
	return &v1beta1.AddressCounts{
		Total: n.Total.String(), Assigned: int64(n.Assigned), Available: n.Available.String(), Outside: int64(n.Outside),
	}
}

// conditionOf returns a condition that is False if a problem concerns it, and True otherwise.
func conditionOf(condition, good, message string, problems []config.Problem) metav1.Condition {
	c := metav1.Condition{Type: condition, Status: metav1.ConditionTrue, Reason: good, Message: message}
	var faults []string
	for _, p := range problems {
		if p.Condition != condition {
			continue
		}
		if len(faults) == 0 {
			c.Status, c.Reason = metav1.ConditionFalse, p.Reason
		}
		faults = append(faults, p.Text())
	}
	if len(faults) > 0 {
		c.Message = shorten(faults)
	}
	return c
}

// reservedNamed is how many of the addresses that others use a pool's condition lists.
const reservedNamed = 3

// spellReserved returns the text about addresses that a pool does not assign because others use them.
func spellReserved(all []ipam.Reserved) string {
	if len(all) == 0 {
		return ""
	}
	var named []string
	for _, r := range all[:min(len(all), reservedNamed)] {
		named = append(named, fmt.Sprintf("%v (%s)", r.Addr, r.User))
	}
	if more := len(all) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return "; not assigned because they are used elsewhere: " + strings.Join(named, ", ")
}

// spellOutside returns the text about Services that keep an address which the pool no longer contains.
func spellOutside(counts []ipam.Count) string {
	outside := 0
	for _, n := range counts {
		outside += n.Outside - n.Outdated
	}
	if outside == 0 {
		return ""
	}
	return fmt.Sprintf("; Services keep addresses that it no longer contains (%d): %s moves them",
		outside, config.RenumberCommand(counts[0].Pool))
}

// spellPrefix returns the text about the prefix that a pool takes from the nodes.
func spellPrefix(counts []ipam.Count) string {
	for _, n := range counts {
		if !n.Prefix.IsValid() {
			continue
		}
		text := fmt.Sprintf("; the prefix of its host parts is %v", n.Prefix)
		if n.Outdated > 0 {
			text += fmt.Sprintf(", and %d addresses with an earlier prefix stay until no node has that", n.Outdated)
		}
		return text
	}
	return ""
}

// maxMessage is the API's limit for a condition's message, in bytes.
const maxMessage = 32 << 10

// shorten joins faults, within the limits of a condition's message.
func shorten(faults []string) string {
	const most = 20
	if more := len(faults) - most; more > 0 {
		faults = append(slices.Clone(faults[:most]), fmt.Sprintf("and %d more faults", more))
	}
	text := strings.Join(faults, "; ")
	if len(text) > maxMessage {
		text = strings.ToValidUTF8(text[:maxMessage], "")
	}
	return text
}

// available returns a pool's condition Available. So that not each assignment causes a write, its message changes only when a
// family runs out of addresses or has some again.
func available(accepted metav1.ConditionStatus, counts []ipam.Count) metav1.Condition {
	c := metav1.Condition{Type: conditionAvailable, Status: metav1.ConditionFalse}
	// If the newest version of a pool is rejected, an earlier one may still be in force and have addresses.
	inForce := slices.ContainsFunc(counts, func(n ipam.Count) bool { return n.Total.Sign() > 0 || n.AwaitsPrefix })
	if accepted != metav1.ConditionTrue && !inForce {
		c.Reason, c.Message = reasonNotAccepted, "The pool is not accepted: see the condition Accepted"
		return c
	}
	var exhausted []string
	reason := ipam.PoolExhausted
	for _, n := range counts {
		switch {
		case n.Free():
			c.Status = metav1.ConditionTrue
		case n.Draining:
			c.Reason, c.Message = string(ipam.PoolDraining), "The pool is draining: it assigns no new addresses"
			return c
		case n.Refusal != nil:
			c.Reason, c.Message = string(n.Refusal.Reason), text.Sentence(n.Refusal.Message)
			return c
		case n.AwaitsPrefix && n.Total.Sign() == 0:
			exhausted, reason = append(exhausted, ipam.NoPrefix), ipam.PrefixUnknown
		case n.Total.Sign() > 0:
			exhausted = append(exhausted, ipam.AllInUse(n.Total, n.Family, n.Source))
		}
	}
	switch {
	case c.Status == metav1.ConditionFalse:
		c.Reason = string(reason)
		c.Message = text.Sentence(strings.Join(exhausted, ", "))
	case len(exhausted) > 0:
		c.Reason = reasonFamilyExhausted
		c.Message = text.Sentence(strings.Join(exhausted, ", "))
	default:
		c.Reason, c.Message = reasonAddressesAvailable, "The pool has addresses for new Services"
	}
	return c
}
