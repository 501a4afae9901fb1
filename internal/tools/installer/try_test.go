package main

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/tools/oci/images"
)

// make lifecycle causes the first three with containerd, and follows the advice.
func TestEachFailedPullHasItsOwnRemedy(t *testing.T) {
	const request = `failed to do request: Head "https://r.lan:5000/v2/herald-speaker/manifests/sha256:401403": `
	remedies := map[string]string{
		request + "http: server gave HTTP response to HTTPS client":                                  `server = "http://r.lan:5000"`,
		request + "tls: failed to verify certificate: x509: certificate signed by unknown authority": "ca_file",
		"authorization failed: no basic auth credentials":                                            "PULL_SECRET=",
		request + "dial tcp: lookup r.lan: no such host":                                             "resolve and reach r.lan:5000",
		request + "x509: certificate has expired":                                                    "Check the settings",
	}
	n := node("n1", "linux", "amd64")
	n.Status.NodeInfo.ContainerRuntimeVersion = "cri-o://1.34.0"
	p := &plan{manifest: &manifest{}, nodes: []corev1.Node{n}, form: images.Form{Registry: "r.lan:5000/me"}}
	for message, want := range remedies {
		pod := corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}}
		waiting := &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: message}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: waiting}}}
		got := p.trial(nil).progress([]corev1.Pod{pod})
		if len(got.failures) != 1 || !strings.HasPrefix(got.failures[0], "node n1 (cri-o 1.34.0)") {
			t.Errorf("%s: the failures are %q", message, got.failures)
		}
		for _, remedy := range remedies {
			if strings.Contains(got.remedy, remedy) != (remedy == want) {
				t.Errorf("want only %q in\n%s", want, got.remedy)
			}
		}
	}
}
