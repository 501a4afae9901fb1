package config

import (
	"cmp"
	"fmt"
	"slices"
)

// Kinds of objects that a Problem can concern.
const (
	KindIPAddressPool    = "IPAddressPool"
	KindL2Advertisement  = "L2Advertisement"
	KindBGPAdvertisement = "BGPAdvertisement"
	KindBGPPeer          = "BGPPeer"
	KindBFDProfile       = "BFDProfile"
	KindCommunity        = "Community"
	// KindConfigMap is the kind for problems in a document, which may not contain an object.
	KindConfigMap = "ConfigMap"
)

// Conditions that a Problem sets to False.
const (
	// ConditionAccepted is False if the object is rejected.
	ConditionAccepted = "Accepted"
	// ConditionResolvedRefs is False if the object refers to another one that is not in force or not suitable. Its other parts
	// are in force.
	ConditionResolvedRefs = "ResolvedRefs"
	// ConditionStorable is in no status. A Problem has it if only an API server would reject the object. From a ConfigMap, the object
	// is in force.
	ConditionStorable = "Storable"
)

// Reasons of problems.
const (
	ReasonInvalidAddresses    = "InvalidAddresses"
	ReasonInvalidSelector     = "InvalidSelector"
	ReasonInvalidValue        = "InvalidValue"
	ReasonConflictingFields   = "ConflictingFields" // fields of one object that exclude each other
	ReasonInvalidDocument     = "InvalidDocument"   // in a ConfigMap
	ReasonConfigMapNotFound   = "ConfigMapNotFound" // the ConfigMap with the configuration
	ReasonPoolInUse           = "PoolInUse"         // but missing in the ConfigMap
	ReasonDuplicateName       = "DuplicateName"     // of two documents in a ConfigMap
	ReasonOverlap             = "Overlap"
	ReasonConflict            = "Conflict" // with an object in force
	ReasonPoolNotFound        = "PoolNotFound"
	ReasonPeerNotFound        = "PeerNotFound"
	ReasonBFDProfileNotFound  = "BFDProfileNotFound"
	ReasonCommunityNotFound   = "CommunityNotFound"
	ReasonAggregateBeyondPool = "AggregateBeyondPool"
	ReasonNodeValueInvalid    = "NodeValueInvalid" // of a Node, for a BGPPeer
	ReasonDHCPUnsupported     = "DHCPUnsupported"  // with a ConfigMap or BGP
)

// Problem is one problem of an object, with a message for its author.
type Problem struct {
	Kind, Name string
	Field      string // path of the field, for example spec.addresses[2]
	Condition  string
	Reason     string // CamelCase
	Message    string // a sentence with the cause and the solution
}

// Error implements error. The text contains the object and the field.
func (p Problem) Error() string {
	return fmt.Sprintf("%s %s: %s", p.Kind, p.Name, p.Text())
}

// Text returns the message with the field, if there is one.
func (p Problem) Text() string {
	if p.Field == "" {
		return p.Message
	}
	return p.Field + ": " + p.Message
}

// sortProblems sorts problems by kind and name. It keeps the order of an object's problems.
func sortProblems(problems []Problem) {
	slices.SortStableFunc(problems, func(x, y Problem) int {
		return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Name, y.Name))
	})
}

// validator collects the problems of one object.
type validator struct {
	kind, name string
	problems   *[]Problem
	refused    bool
}

// refuse reports a problem because of which the object is omitted from the Config.
func (v *validator) refuse(field, reason, format string, args ...any) {
	v.refused = true
	v.add(field, ConditionAccepted, reason, format, args...)
}

// unresolved reports a reference that cannot be resolved. The object is not rejected.
func (v *validator) unresolved(field, reason, format string, args ...any) {
	v.add(field, ConditionResolvedRefs, reason, format, args...)
}

func (v *validator) add(field, condition, reason, format string, args ...any) {
	*v.problems = append(*v.problems, Problem{v.kind, v.name, field, condition, reason, fmt.Sprintf(format, args...)})
}
