package main

import (
	"fmt"
	"io"
	"strings"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/problem"
)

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
	taken, err := setAside(file, s, out)
	if err != nil {
		return err
	}
	ranges := suggestRanges(s, taken)
	if len(ranges) == 0 {
		fmt.Fprintln(out, "\nNext, create a pool (docs/first-service.md). The nodes' subnets are too small to suggest one: use BGP, or another network.")
		return nil
	}
	text, err := writePool(file, s, poolText(s, ranges))
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\nNext, give it addresses. %s has these:\n\n%s\n", file, indent(text))
	fmt.Fprintf(out, "Herald cannot know whether they are free. Edit %s if other hosts use them or a DHCP server assigns them, then run:\n"+
		"  kubectl%s apply -f %[1]s\n", file, contextFlag)
	if !s.FromConfigMap {
		fmt.Fprintf(out, "If you do not know which addresses are free, "+
			"let your DHCP server choose them instead (docs/dhcp.md):\n  kubectl%s apply -f %s\n", contextFlag, dhcpSample)
	}
	return nil
}

// helmCommand returns the command that follows make push.
func helmCommand(s *report.Snapshot, p *plan, kubeContext string) string {
	helm := "helm install herald charts/herald --values " + valuesFile + " --namespace " + s.Namespace
	switch {
	case s.HelmRelease() != "":
		helm = s.FillIn(problem.UpgradeClonedChart)
	case p.upgrade:
		helm += " --take-ownership --force-conflicts"
	default:
		helm += " --create-namespace"
	}
	if kubeContext != "" {
		helm += " --kube-context " + kubeContext
	}
	if p.pullSecret != "" {
		helm += " --set 'image.pullSecrets[0].name=" + p.pullSecret + "'"
	}
	return helm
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
