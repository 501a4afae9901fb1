package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"heraldlb.io/herald/internal/cli/report"
)

// namespaced makes a command accept --all-namespaces. With --namespace, its result is about one namespace: see
// inNamespace.
func (a *app) namespaced(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVarP(&a.everywhere, "all-namespaces", "A", false,
		"all namespaces: the default, unless -n selects one")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return widenSelection(cmd, a) }
	return cmd
}

// widenSelection selects all namespaces if --namespace names Herald's own, and that has no Service of type
// LoadBalancer. Users of kubectl type this by habit, and an empty result would tell their scripts that all is well.
func widenSelection(cmd *cobra.Command, a *app) error {
	namespace := a.selected()
	if namespace == "" {
		return nil
	}
	client, _, err := a.client()
	if err != nil {
		return nil // the command reports this after it has checked its flags
	}
	var widen bool
	err = a.impatiently(func() (err error) {
		widen, err = hasOnlyHerald(cmd.Context(), client, namespace, a.herald)
		return err
	})
	if err != nil && !apierrors.IsForbidden(err) { // a tenant may be unable to read Deployments
		return clarify("read namespace "+namespace, err)
	}
	if !widen {
		return nil
	}
	a.everywhere = true
	if !cmd.Flags().Changed("herald-namespace") {
		a.herald = namespace
	}
	fmt.Fprintf(a.Err, "showing all namespaces, because %s is Herald's own and has no Service of type LoadBalancer: "+
		"select the namespace of your Services with -n, or all with -A\n", namespace)
	return nil
}

// hasOnlyHerald reports whether a namespace has Herald and no Service of type LoadBalancer. Herald is where it is
// expected, and where its controller is.
func hasOnlyHerald(ctx context.Context, client *apiClient, namespace, expected string) (bool, error) {
	if namespace != expected {
		_, err := readObject[appsv1.Deployment](ctx, client.Apps, namespace, "deployments", controllerName)
		if apierrors.IsNotFound(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	var found corev1.ServiceList
	err := client.Core.Get().Namespace(namespace).Resource("services").
		Param("fieldSelector", "spec.type"+ofTypeLoadBalancer).Do(ctx).Into(&found)
	return err == nil && len(found.Items) == 0, err
}

// selected returns the namespace that the user has selected with --namespace, or an empty text for all. That of
// the context does not count.
func (a *app) selected() string {
	if a.everywhere {
		return ""
	}
	return a.overrides.Context.Namespace
}

// inNamespace returns the selected part of the cluster.
func (a *app) inNamespace(s *report.Snapshot) *report.Snapshot {
	if namespace := a.selected(); namespace != "" {
		return s.In(namespace)
	}
	return s
}
