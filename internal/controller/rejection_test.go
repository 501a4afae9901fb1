package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// The errors are those of a real API server.
func TestRejectedWriteIsReportedWithItsRemedy(t *testing.T) {
	answer := func(code int32, reason metav1.StatusReason, message string) error {
		return &apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: code, Reason: reason, Message: message}}
	}
	services := schema.GroupResource{Resource: "services"}
	const denied = `admission webhook "policy.example.com" denied the request: no`
	for _, c := range []struct {
		name   string
		err    error
		remedy string // empty if the write is only repeated
	}{
		{"a missing permission", apierrors.NewForbidden(services, "shop", errors.New(`User "system:serviceaccount:herald-system:herald-controller" cannot patch resource "services/status" in API group "" in the namespace "web"`)), "repeat the command"},
		{"a webhook", answer(http.StatusBadRequest, "", denied), "this admission webhook permit"},
		{"a webhook that answers with the status of a conflict", answer(http.StatusConflict, metav1.StatusReasonConflict, denied), "this admission webhook permit"},
		{"a webhook that answers with an internal error", answer(http.StatusInternalServerError, "", denied), "this admission webhook permit"},
		{"a webhook that does not answer", apierrors.NewInternalError(errors.New(`failed calling webhook "policy.example.com": failed to call webhook: Post "https://policy.web.svc:443/": context deadline exceeded`)), "failurePolicy"},
		{"an admission policy", answer(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, `services "shop" is forbidden: ValidatingAdmissionPolicy 'status' with binding 'all' denied request: no`), "this ValidatingAdmissionPolicy permit"},
		{"an exceeded quota", apierrors.NewForbidden(schema.GroupResource{Resource: "configmaps"}, "herald-status", errors.New("exceeded quota: few, requested: count/configmaps=1")), "admission control"},
		{"full annotations", apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "shop", field.ErrorList{field.TooLong(field.NewPath("metadata", "annotations"), "", 262144)}), "shorten the field"},
		{"CustomResourceDefinitions of another release", apierrors.NewInvalid(schema.GroupKind{Group: "heraldlb.io", Kind: "IPAddressPool"}, "lan", field.ErrorList{field.Required(field.NewPath("status", "ipv4", "free"), "")}), "apply the CustomResourceDefinitions"},
		{"an object that is too large", apierrors.NewRequestEntityTooLargeError("limit is 3145728"), "shorten the object"},
		{"a conflict", apierrors.NewConflict(services, "shop", errors.New("the object has been modified")), ""},
		{"an overloaded API server", apierrors.NewTooManyRequests("later", 1), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tries atomic.Int32
				reported := 0
				q := queueForTest(t, func(q *testQueue, s queueKey) {
					q.write(t.Context(), s, "", nil, func(context.Context) error {
						tries.Add(1)
						return fmt.Errorf("write the status of Service web/shop: %w", c.err)
					})
				})
				q.refused = func(_ queueKey, err error) {
					reported++
					if note := withRemedy("the status is out of date", err); c.remedy == "" || !strings.Contains(note, c.remedy) || !strings.Contains(note, c.err.Error()) {
						t.Errorf("reported as %q", note)
					}
				}
				q.Add(service1("web", 1))
				q.until(func() bool { return tries.Load() == 3 })
				if want := min(len(c.remedy), 1); reported != want {
					t.Errorf("reported %d times, want %d", reported, want)
				}
			})
		})
	}
}

// The class of an existing Service cannot be changed, so only the load balancers can avoid the conflict.
func TestRemedyForTwoLoadBalancersDependsOnTheClass(t *testing.T) {
	svc := &corev1.Service{}
	if got := replacedBy(svc, "192.0.2.1"); !strings.Contains(got, "Let only one of them serve Services without a class (--lb-class).") {
		t.Errorf("without a class: %s", got)
	}
	svc.Spec.LoadBalancerClass = new("example.com/lb")
	if got := replacedBy(svc, "192.0.2.1"); !strings.Contains(got, `Let only one of them serve class "example.com/lb" (--lb-class).`) {
		t.Errorf("with a class: %s", got)
	}
}
