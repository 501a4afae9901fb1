package controller

import (
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
)

// remedyFor returns what users can do about a write that the API server rejects, as a clause. It is empty if repeating the write
// is enough. Webhooks choose the status code of their answer, so only the text identifies them.
func remedyFor(err error) string {
	says := func(part string) bool { return strings.Contains(err.Error(), part) }
	var status apierrors.APIStatus
	isHeralds := errors.As(err, &status) && status.Status().Details != nil && status.Status().Details.Group == v1beta1.GroupVersion.Group
	switch {
	case says("admission webhook") && says("denied the request"):
		return "let this admission webhook permit the writes of Herald's controller"
	case says("failed calling webhook"):
		return "repair this admission webhook, or set its failurePolicy to Ignore"
	case says("ValidatingAdmissionPolicy"):
		return "let this ValidatingAdmissionPolicy permit the writes of Herald's controller"
	case apierrors.IsForbidden(err) && says(" cannot "):
		return problem.Reinstall + ", which grants its controller this permission"
	case apierrors.IsForbidden(err):
		return "let the API server's admission control permit the writes of Herald's controller"
	case apierrors.IsInvalid(err) && isHeralds:
		return "apply the CustomResourceDefinitions of this release, or correct the field"
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return "correct or shorten the field"
	case apierrors.IsRequestEntityTooLargeError(err):
		return "shorten the object"
	default:
		return ""
	}
}

// withRemedy adds to the effect of a rejected write what to do about it, and the error. The remedy comes first, because events cut
// long texts.
func withRemedy(effect string, err error) string {
	return fmt.Sprintf("%s. To fix this, %s. The API server's answer: %v", effect, remedyFor(err), err)
}
