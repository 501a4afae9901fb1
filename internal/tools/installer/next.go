package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/problem"
)

// poolFile is where the installer writes its suggestion of a first pool.
const poolFile = "dist/pool.yaml"

// dhcpSample is a pool with DHCP and its advertisement.
const dhcpSample = "config/samples/dhcp.yaml"

// advise prints the next step in a cluster with Herald. If it has no pool, advise suggests one in a file.
func advise(s *report.Snapshot, kubeContext, file string, out io.Writer) error {
	var contextFlag string
	if kubeContext != "" {
		contextFlag = " --context " + kubeContext
	}
	heraldctl := "bin/heraldctl" + contextFlag
	if s.Namespace != defaultNamespace {
		heraldctl += " --herald-namespace " + s.Namespace
	}
	for _, excluded := range findings(s, problem.CheckEligible) {
		fmt.Fprintln(out, "warning:", excluded)
	}
	switch {
	case s.Observes():
		fmt.Fprintf(out, "\nIt only observes. Next, convert the other load balancer's configuration (docs/migration.md):\n  %s migrate --help\n", heraldctl)
		return nil
	case len(s.Resources.Pools) > 0:
		fmt.Fprintf(out, "\nNext, check your Services:\n  %s status\n", heraldctl)
		return nil
	}
	ranges := suggestRanges(s)
	if len(ranges) == 0 {
		fmt.Fprintln(out, "\nNext, create a pool (docs/first-service.md). The nodes' subnets are too small to suggest one: use BGP, or another network.")
		return nil
	}
	text := poolText(s, ranges)
	fmt.Fprintf(out, "\nNext, give it addresses. These are in the nodes' subnet:\n\n%s\n", indent(text))
	switch existing, err := os.ReadFile(file); {
	case errors.Is(err, fs.ErrNotExist):
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			return err
		}
	case err != nil:
		return err
	case string(existing) != text: // the user may have edited it
		fmt.Fprintf(out, "warning: %s exists with other content, and was not replaced\n", file)
	}
	fmt.Fprintf(out, "Herald cannot know whether they are free. Edit %s if other hosts use them or a DHCP server assigns them, then run:\n"+
		"  kubectl%s apply -f %[1]s\n", file, contextFlag)
	if !s.FromConfigMap {
		fmt.Fprintf(out, "If you do not know which addresses are free, "+
			"let your DHCP server choose them instead (docs/dhcp.md):\n  kubectl%s apply -f %s\n", contextFlag, dhcpSample)
	}
	return nil
}

// poolText returns the configuration that announces some ranges by ARP and NDP.
func poolText(s *report.Snapshot, ranges []string) string {
	objects := `apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan}
spec:
  addresses:
  - ` + strings.Join(ranges, "\n  - ") + `
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan}
spec:
  ipAddressPools: [lan]
`
	if !s.FromConfigMap {
		return objects
	}
	name := report.Setting(s.Deployment.Spec.Template.Spec, "config-map", "herald-config")
	const configMap = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: %s}\ndata:\n  config.yaml: |\n%s"
	return fmt.Sprintf(configMap, name, s.Namespace, indent(objects))
}

func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString("    " + line)
	}
	return b.String()
}
