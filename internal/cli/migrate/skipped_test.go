package migrate

import (
	"strings"
	"testing"
)

func TestEachGuessAndEachSkippedRequestHasARemark(t *testing.T) {
	const (
		request = "lbipam.cilium.io/ips: 192.0.2.101"
		skipped = "this request for an address was neither converted nor checked"
		gateway = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: g}, spec: "
	)
	for _, c := range []struct {
		product          Product
		file, text, want string // want is empty if the file is summarized with others
	}{
		{cilium, "values.yaml", "ingress:\n  annotations:\n    " + request, "values.yaml:3: check: lbipam.cilium.io/ips: " + skipped},
		{metalLB, "values.yaml", "service: {loadBalancerIP: 192.0.2.7}", skipped},
		{metalLB, "values.yaml", "annotations: {metallb.io/address-pool: lan}", skipped},
		{pureLB, "values.yaml", "annotations: {purelb.io/addresses: 192.0.2.7}", skipped},
		{kubeVIP, "values.yaml", "annotations: {kube-vip.io/loadbalancerIPs: '${IP}'}", skipped},
		{cilium, "values.yaml", "service:\n  loadBalancerIP: ''\n  # " + request + "\nother: {loadBalancerIP: null}", ""},
		{cilium, "template.yaml", "{{- if .Values.x }}\nannotations:\n  " + request + "\n{{- end }}", skipped},
		{cilium, "kustomization.yaml", "patches:\n- patch: |\n    annotations:\n      " + request, skipped},
		{cilium, "options.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: o}, data: {service: '{" + request + "}'}}", skipped},
		{cilium, "gateway.yaml", gateway + "{infrastructure: {parametersRef: {kind: ConfigMap, name: o}}}}", "ConfigMap o may request"},
		{cilium, "gateway.yaml", gateway + "{addresses: [{value: 192.0.2.7}]}}", "namespace default is assumed"},
		{cilium, "service.yaml", "{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {type: LoadBalancer}}", "default is assumed"},
		{kubeVIP, "service.yaml", "{apiVersion: v1, kind: Service, spec: {type: LoadBalancer}, " +
			"metadata: {name: s, namespace: n, annotations: {kube-vip.io/hwaddr: '02:00:5e:00:53:01'}}}", "another MAC address"},
	} {
		inputs := []Input{{Name: ".lint.yaml", Text: "repos: []", Found: true}, {Name: c.file, Text: c.text, Found: true}}
		got := remarks(c.product.convert(inputs))
		if !strings.Contains(got, c.want) || strings.Contains(got, c.file) != (c.want != "") {
			t.Errorf("for %s, want %q in:\n%s", c.text, c.want, got)
		}
	}
}
