package service

import "fmt"

// Reason is the CamelCase reason why a Service does not get what it requests. It is the reason of ConditionAllocated.
type Reason string

// Reasons why a request is refused whatever the pools contain. Package ipam has the others.
const (
	// InvalidAddress means that a requested address is not an IP address.
	InvalidAddress Reason = "InvalidAddress"
	// TooManyAddresses means that more than MaxAddresses are requested.
	TooManyAddresses Reason = "TooManyAddresses"
	// ConflictingAddresses means that two fields of the Service request different addresses.
	ConflictingAddresses Reason = "ConflictingAddresses"
	// FamilyMismatch means that a requested address has a family that the Service does not have.
	FamilyMismatch Reason = "FamilyMismatch"
	// InvalidPool means that the requested pool has an invalid name.
	InvalidPool Reason = "InvalidPool"
	// InvalidNamespace means that a namespace to share with has an invalid name.
	InvalidNamespace Reason = "InvalidNamespace"
	// ServedByOther means that another client wrote the addresses in the Service's status.
	ServedByOther Reason = "ServedByOther"
)

// Refusal is the reason why a Service does not get everything that it requests.
type Refusal struct {
	Reason Reason
	// Message is a clause with the cause and the solution. It does not change while the cause exists.
	Message string
}

func refuse(reason Reason, format string, args ...any) *Refusal {
	return &Refusal{reason, fmt.Sprintf(format, args...)}
}

// quotedLength is how much of a user's text a message repeats. An annotation may have 256 KiB, an event's note 1 KiB.
const quotedLength = 64

// Quote returns a user's text in quotation marks, shortened if it is long.
func Quote(s string) string {
	if len(s) <= quotedLength {
		return fmt.Sprintf("%q", s)
	}
	return fmt.Sprintf("%q...", s[:quotedLength])
}
