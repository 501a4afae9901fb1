package main

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"heraldlb.io/herald/internal/cli/report"
)

// pullFailure is a reason for which a node cannot pull. Runtimes report it only as text, so an unknown text must do no harm.
type pullFailure struct {
	signs   *regexp.Regexp
	meaning string
	remedy  string // HOST is the registry
}

const moreSettings = "See docs/install.md#settings-of-nodes"

var (
	plainHTTP = &pullFailure{
		regexp.MustCompile(`HTTP response to HTTPS client|does not look like a TLS handshake`),
		"it refuses a registry without TLS",
		`Allow plain HTTP on each node:
  containerd: write /etc/containerd/certs.d/HOST/hosts.toml (config_path must name certs.d)
                server = "http://HOST"
                [host."http://HOST"]
  k3s, RKE2:  add this to registries.yaml in /etc/rancher/k3s or /etc/rancher/rke2, and restart it
                mirrors: {"HOST": {endpoint: ["http://HOST"]}}
  CRI-O:      write /etc/containers/registries.conf.d/herald.conf, and reload it
                registry = [{location = "HOST", insecure = true}]
` + moreSettings,
	}
	privateCA = &pullFailure{
		regexp.MustCompile(`signed by unknown authority`),
		"it does not trust the registry's certificate",
		`Copy the certificate of its CA to /etc/ssl/registry-ca.crt on each node, and name it:
  containerd: write /etc/containerd/certs.d/HOST/hosts.toml (config_path must name certs.d)
                [host."https://HOST"]
                ca = "/etc/ssl/registry-ca.crt"
  k3s, RKE2:  add this to registries.yaml in /etc/rancher/k3s or /etc/rancher/rke2, and restart it
                configs: {"HOST": {tls: {ca_file: /etc/ssl/registry-ca.crt}}}
  CRI-O:      copy it to /etc/containers/certs.d/HOST/ca.crt
` + moreSettings,
	}
	noLogin = &pullFailure{
		regexp.MustCompile(`(?i)unauthorized|403 Forbidden|authorization failed|authentication required|access denied|no basic auth`),
		"the registry needs a valid login",
		"", // it depends on the installation, and not on the runtime
	}
	unreachable = &pullFailure{
		regexp.MustCompile(`dial tcp|i/o timeout`),
		"it cannot connect to the registry",
		"Nodes must resolve and reach HOST themselves: they do not use the cluster's DNS, and localhost is the node",
	}
	unknownFailure = &pullFailure{nil, "it cannot pull the image", "Check the settings of the container runtime for HOST. " + moreSettings}
)

// pullFailureIn returns the reason that the message of a runtime gives.
func pullFailureIn(message string) *pullFailure {
	for _, f := range []*pullFailure{plainHTTP, privateCA, noLogin, unreachable} {
		if f.signs.MatchString(message) {
			return f
		}
	}
	return unknownFailure
}

// remedyFor returns what to do on nodes, and how to do without it.
func (f *pullFailure) remedyFor(host string) string {
	otherwise := ". Or use REGISTRY=none, which needs no setting with containerd"
	if host == report.NodeRegistry {
		otherwise = ". Or name a registry with TLS in REGISTRY="
	}
	return strings.ReplaceAll(f.remedy, "HOST", host) + otherwise
}

func isLoopback(hostAndPort string) bool {
	host := (&url.URL{Host: hostAndPort}).Hostname()
	addr, _ := netip.ParseAddr(host)
	return host == "localhost" || addr.IsLoopback()
}
