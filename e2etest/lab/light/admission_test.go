package light

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestSessionAffinityGetsTheDefaultsOfKubernetes(t *testing.T) {
	lasts := func(seconds int32) *corev1.SessionAffinityConfig {
		return &corev1.SessionAffinityConfig{ClientIP: &corev1.ClientIPConfig{TimeoutSeconds: &seconds}}
	}
	for _, tc := range []struct {
		name        string
		affinity    corev1.ServiceAffinity
		given, want *corev1.SessionAffinityConfig
	}{
		{"ClientIP lasts three hours", corev1.ServiceAffinityClientIP, nil, lasts(10800)},
		{"an empty configuration is completed", corev1.ServiceAffinityClientIP, &corev1.SessionAffinityConfig{}, lasts(10800)},
		{"a timeout stays", corev1.ServiceAffinityClientIP, lasts(60), lasts(60)},
		{"without affinity, the timeout is removed", "", lasts(60), nil},
	} {
		svc := corev1.Service{Spec: corev1.ServiceSpec{SessionAffinity: tc.affinity, SessionAffinityConfig: tc.given}}
		completeService(&svc)
		if got := svc.Spec.SessionAffinityConfig; !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}
