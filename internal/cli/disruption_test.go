package cli

import (
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// withSCTP serves testdata/cluster.yaml, in which Service web has an SCTP port.
func withSCTP(t *testing.T) *kubetest.API {
	return clusterOf(t, func(o *unstructured.Unstructured) {
		if o.GetKind() == "Service" && o.GetName() == "web" {
			o.Object["spec"].(map[string]any)["ports"] = []any{map[string]any{"port": 3868, "protocol": "SCTP"}}
		}
	})
}

func TestCommandsSayWhatTheyBreakAndKeepTheirExitCodes(t *testing.T) {
	const broken = " the SCTP associations of Service default/web at 192.0.2.100: steering does not keep SCTP\n"
	for args, want := range map[string]string{
		"move 192.0.2.100 --to n2 --timeout 1s": "warning: the move breaks" + broken,
		"drain n1":                              "warning: the drain breaks" + broken,
		"drain n1 --wait --timeout 1s":          "warning: the drain breaks" + broken,
		"simulate --drain n1":                   "warning  This would break" + broken,
		"simulate --drain n1 -o json":           `"traffic": "SCTP associations"`,
		"explain service web":                   "Disruptions of 192.0.2.100: a move of the address breaks SCTP associations",
	} {
		virtual.Run(t, args, func(t *testing.T) {
			plain, got := run(t, cluster(t), strings.Fields(args)...), run(t, withSCTP(t), strings.Fields(args)...)
			if !strings.Contains(got.out+got.err, want) || got.code != plain.code {
				t.Errorf("exit %d, want %d and %q:\n%s%s", got.code, plain.code, want, got.err, got.out)
			}
			if plain.err != "" || strings.Contains(plain.out, "SCTP") {
				t.Errorf("with only TCP:\n%s%s", plain.err, plain.out)
			}
		})
	}
}

func TestDrainNeedsNoPrediction(t *testing.T) {
	for resource, want := range map[string]string{
		"speakers": "of default/web is unknown, because the Speakers could not be read",
		"services": "",
	} {
		virtual.Run(t, resource, func(t *testing.T) {
			api := withSCTP(t)
			refuse(http.StatusForbidden, resource)(api)
			got := run(t, api, "drain", "n1")
			if got.code != ExitOK || !strings.Contains(got.err, want) || api.Node("n1").Annotations["heraldlb.io/drain"] != "true" {
				t.Errorf("exit %d, want %q: %s%s", got.code, want, got.err, got.out)
			}
		})
	}
}
