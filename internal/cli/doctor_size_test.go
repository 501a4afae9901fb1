package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestDoctorReadsEndpointSlicesOnlyIfTheSteeringContainerCouldBeTooSmall(t *testing.T) {
	for limit, want := range map[string]bool{"256Mi": false, "32Mi": true} {
		api := clusterOf(t, func(obj *unstructured.Unstructured) {
			if obj.GetKind() == "DaemonSet" {
				steering := map[string]any{"name": "steering", "resources": map[string]any{"limits": map[string]any{"memory": limit}}}
				_ = unstructured.SetNestedSlice(obj.Object, []any{steering}, "spec", "template", "spec", "containers")
			}
		})
		var read atomic.Bool
		api.Fault(func(r *http.Request) int {
			read.CompareAndSwap(false, strings.HasSuffix(r.URL.Path, "/endpointslices"))
			return 0
		})
		out := run(t, api, "doctor").out
		if warns := strings.Contains(out, "MemoryLimitLow"); read.Load() != want || warns != want {
			t.Errorf("with a limit of %s, doctor reads EndpointSlices: %t, and warns: %t", limit, read.Load(), warns)
		}
	}
}
