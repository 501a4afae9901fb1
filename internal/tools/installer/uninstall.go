package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"heraldlb.io/herald/internal/cli"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

// releasePatience is how long a controller gets to take back the addresses. heraldctl cleanup removes those that are left.
const releasePatience = 30 * time.Second

// uninstall carries out docs/uninstall.md. It finds objects by their labels, so it also removes those of other builds,
// and can be repeated.
func uninstall(ctx context.Context, o options, out io.Writer) error {
	c, s, err := connect(ctx, o.context, "", out)
	if err != nil {
		return err
	}
	namespaces, err := namespacesToDelete(ctx, c, s)
	if err != nil {
		return unchanged(err)
	}
	printLosses(out, s, namespaces)
	if !o.yes && !confirmed(ctx, "Uninstall Herald from context "+s.Cluster+"?", os.Stdin, out) {
		return unchanged(errors.New("the answer was not yes. In scripts, add YES=1"))
	}

	// Without pools, speakers withdraw their routes and remove their rules.
	deleteKinds := func() ([]string, error) { return c.deleteAll(ctx, "", definitions) }
	if err := awaitRemoval(ctx, "kinds that are gone, with their objects", out, deleteKinds); err != nil {
		return err
	}
	awaitRelease(ctx, c, s)

	// Speakers need their permissions to learn that they are uninstalled.
	if _, err := c.deleteAll(ctx, s.Namespace, workloads); err != nil {
		return err
	}
	pods := func() ([]string, error) { return c.endingPods(ctx, s.Namespace, report.PodSelector) }
	if err := awaitRemoval(ctx, "pods that have ended", out, pods); err != nil {
		return err
	}
	cleanup := cli.Env{Args: []string{"heraldctl", "cleanup", "--context", s.Cluster}, Out: out, Err: os.Stderr, Now: time.Now}
	if cli.Run(ctx, cleanup) != cli.ExitOK {
		return errors.New("heraldctl cleanup has failed: remove the cause, and run make uninstall again")
	}
	if err := deleteTheRest(ctx, c, s.Namespace, namespaces, out); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nHerald is uninstalled from context %s.\n", s.Cluster)
	if release := s.HelmRelease(); release != "" && !slices.Contains(namespaces, s.Namespace) {
		fmt.Fprintf(out, "Helm still lists its release. If that contains only Herald, run:\n"+
			"  helm uninstall %s --namespace %s --kube-context %s\n", release, s.Namespace, s.Cluster)
	}
	return nil
}

// namespacesToDelete returns those of Herald and its registry, unless others use them.
func namespacesToDelete(ctx context.Context, c *cluster, s *report.Snapshot) (names []string, err error) {
	for _, w := range s.Workloads {
		if w.IsHerald() && w.Namespace != s.Namespace {
			return nil, fmt.Errorf("namespace %s has another Herald, which would lose its configuration and permissions: "+
				"delete its Deployment and DaemonSet first", w.Namespace)
		}
	}
	var namespace corev1.Namespace
	if err := readIfExists(ctx, c.core, "", "namespaces", s.Namespace, &namespace); err != nil {
		return nil, err
	}
	strangers, err := c.pods(ctx, s.Namespace, "app.kubernetes.io/name!=herald,"+labelComponent+"!="+imageCheck)
	if err != nil {
		return nil, err
	}
	if isHeralds(&namespace) && len(strangers) == 0 {
		names = append(names, s.Namespace)
	}
	exists, err := hasNodeRegistry(ctx, c)
	if exists {
		names = append(names, registryNamespace)
	}
	return names, err
}

// isHeralds reports whether a namespace was made for Herald. kustomize labels any namespace that it is given.
func isHeralds(n *corev1.Namespace) bool {
	ofKubernetes := n.Name == metav1.NamespaceDefault || strings.HasPrefix(n.Name, "kube-")
	return n.Name == defaultNamespace || n.Labels[labelPartOf] == "herald" && !ofKubernetes
}

func printLosses(out io.Writer, s *report.Snapshot, namespaces []string) {
	if s.Deployment == nil {
		fmt.Fprintln(out, "\nHerald does not run here. This deletes what is left of it:")
	} else {
		fmt.Fprintln(out, "\nThis deletes:")
	}
	fmt.Fprintln(out, "  Herald's programs, permissions and CustomResourceDefinitions, with all pools, advertisements and peers")
	for _, name := range namespaces {
		fmt.Fprintf(out, "  namespace %s, with everything in it\n", name)
	}
	if lines := served(s.Services); lines != nil {
		fmt.Fprintf(out, "\nThese Services lose their addresses:\n  %s\n\n", strings.Join(lines, "\n  "))
	} else {
		fmt.Fprint(out, "\nNo Service has an address from Herald.\n\n")
	}
}

// served returns a line for each Service that has addresses from Herald.
func served(services []corev1.Service) (lines []string) {
	for _, svc := range services {
		var addresses []string
		for _, ingress := range svc.Status.LoadBalancer.Ingress {
			addresses = append(addresses, ingress.IP)
		}
		if addresses != nil && (kube.WroteIngress(&svc) || len(service.AddressesOf(&svc).Assigned()) > 0) {
			lines = append(lines, svc.Namespace+"/"+svc.Name+"  "+strings.Join(addresses, ", "))
		}
	}
	return lines
}

// confirmed asks a question, and reports whether the answer is yes.
func confirmed(ctx context.Context, question string, in io.Reader, out io.Writer) bool {
	fmt.Fprint(out, question, " Type yes: ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n') // the end of the input is an answer too
		answer <- strings.TrimSpace(line)
	}()
	select {
	case a := <-answer:
		fmt.Fprintln(out)
		return strings.EqualFold(a, "yes")
	case <-ctx.Done():
		return false
	}
}

// awaitRelease waits for some time until the controller has taken back all addresses, if it can.
func awaitRelease(ctx context.Context, c *cluster, s *report.Snapshot) {
	if s.FromConfigMap || s.Deployment == nil || s.Deployment.Status.ReadyReplicas == 0 {
		return
	}
	_ = wait.PollUntilContextTimeout(ctx, lookEvery, releasePatience, false, func(ctx context.Context) (bool, error) {
		var all corev1.ServiceList
		err := c.core.Get().Resource("services").Param("fieldSelector", "spec.type=LoadBalancer").Do(ctx).Into(&all)
		return err == nil && served(all.Items) == nil, nil
	})
}

// deleteTheRest deletes Herald's objects in its namespace and in the cluster, and some namespaces.
func deleteTheRest(ctx context.Context, c *cluster, heralds string, namespaces []string, out io.Writer) error {
	if _, err := c.deleteAll(ctx, heralds, inNamespace); err != nil {
		return err
	}
	for _, name := range namespaces {
		if err := c.deleteNamespace(ctx, name); err != nil {
			return err
		}
	}
	if _, err := c.deleteAll(ctx, "", inCluster); err != nil { // last, because connect finds the namespace by a binding
		return err
	}
	return awaitRemoval(ctx, "namespaces that are gone", out, func() ([]string, error) { return c.endingNamespaces(ctx, namespaces) })
}
