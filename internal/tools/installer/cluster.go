package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/internal/cli"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/kube"
)

// fieldManager is that of kubectl apply --server-side. So each of the two removes the fields that the other one has
// set, and neither reports conflicts with the other.
const fieldManager = "kubectl"

// The label of objects that this program has created.
const labelManagedBy, managedByInstaller = "app.kubernetes.io/managed-by", "herald-install"

func isInstallers(o metav1.Object) bool { return o.GetLabels()[labelManagedBy] == managedByInstaller }

// cluster is the API server.
type cluster struct {
	config     *rest.Config
	core, apps rest.Interface
	anyKind    dynamic.Interface
}

// connect reads a cluster, and prints which one it is. An empty namespace is the one that has Herald, or the default.
func connect(ctx context.Context, kubeContext, namespace string, out io.Writer) (*cluster, *report.Snapshot, error) {
	s, config, err := cli.Inspect(ctx, kubeContext, cmp.Or(namespace, defaultNamespace), os.Stderr)
	if err != nil {
		return nil, nil, fmt.Errorf("%w\nmake uses the environment variable KUBECONFIG or ~/.kube/config, and CONTEXT=NAME", err)
	}
	fmt.Fprintf(out, "Context:   %s (%s, Kubernetes %s)\n", s.Cluster, config.Host, s.ServerVersion)
	c, err := newCluster(config)
	if err != nil || namespace != "" || s.Deployment != nil {
		return c, s, err
	}
	if namespace, err = c.heraldsNamespace(ctx); namespace != "" {
		s, _, err = cli.Inspect(ctx, s.Cluster, namespace, os.Stderr)
	}
	return c, s, err
}

// heraldsNamespace returns the namespace of the account that has the controller's permissions, or an empty text.
func (c *cluster) heraldsNamespace(ctx context.Context) (string, error) {
	request := c.core.Get().SetHeader("Accept", runtime.ContentTypeJSON)
	text, err := request.AbsPath("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", controllerName).DoRaw(ctx)
	var binding struct {
		Subjects []corev1.ObjectReference `json:"subjects"`
	}
	if err == nil {
		err = json.Unmarshal(text, &binding)
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return "", fmt.Errorf("read ClusterRoleBinding %s: %w", controllerName, err)
	}
	if len(binding.Subjects) == 0 {
		return "", nil
	}
	return binding.Subjects[0].Namespace, nil
}

func newCluster(config *rest.Config) (*cluster, error) {
	client, err := kube.NewClient(config, config.UserAgent)
	if err != nil {
		return nil, err
	}
	c := &cluster{config: config, core: client.Core}
	if c.apps, err = kube.GroupClient(config, appsv1.SchemeGroupVersion, appsv1.AddToScheme); err != nil {
		return nil, err
	}
	c.anyKind, err = dynamic.NewForConfig(config)
	return c, err
}

// readIfExists reads an object, or leaves it empty.
func readIfExists(ctx context.Context, group rest.Interface, namespace, resource, name string, into runtime.Object) error {
	err := group.Get().NamespaceIfScoped(namespace, namespace != "").Resource(resource).Name(name).Do(ctx).Into(into)
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("read %s/%s: %w", resource, name, err)
	}
	return nil
}

func (c *cluster) pods(ctx context.Context, namespace, selector string) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := c.core.Get().Namespace(namespace).Resource("pods").Param("labelSelector", selector).Do(ctx).Into(&list)
	return list.Items, err
}

func (c *cluster) nodes(ctx context.Context) ([]corev1.Node, error) {
	var list corev1.NodeList
	err := c.core.Get().Resource("nodes").Param("resourceVersion", "0").Do(ctx).Into(&list) // from the cache
	return list.Items, err
}

// apply applies objects in their order, on the server's side. It replaces what others have written to the same fields.
// It applies none if the API server would refuse one.
func (c *cluster) apply(ctx context.Context, objects ...*unstructured.Unstructured) error {
	for _, dryRun := range [][]string{{metav1.DryRunAll}, nil} {
		for _, o := range objects {
			resource, err := c.resourceOf(ctx, o)
			if err == nil {
				_, err = resource.Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: fieldManager, Force: true, DryRun: dryRun})
			}
			needsEarlierObject := dryRun != nil && apierrors.IsNotFound(err)
			if err != nil && !needsEarlierObject {
				return fmt.Errorf("apply %s %s: %w", o.GetKind(), o.GetName(), err)
			}
		}
	}
	return nil
}

// resourceOf asks the API server for the resource of an object. client-go's discovery would prolong the first build.
func (c *cluster) resourceOf(ctx context.Context, o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	kind := o.GroupVersionKind()
	root := "/apis"
	if kind.Group == "" {
		root = "/api"
	}
	request := c.core.Get().SetHeader("Accept", runtime.ContentTypeJSON).AbsPath(root, kind.GroupVersion().String())
	text, err := request.DoRaw(ctx)
	var served metav1.APIResourceList
	if err == nil {
		err = json.Unmarshal(text, &served)
	}
	if err != nil {
		return nil, fmt.Errorf("find the kinds of %s: %w", kind.GroupVersion(), err)
	}
	i := slices.IndexFunc(served.APIResources, func(r metav1.APIResource) bool {
		return r.Kind == kind.Kind && !strings.Contains(r.Name, "/") // not a subresource
	})
	if i < 0 {
		return nil, fmt.Errorf("the API server does not serve this kind in %s", kind.GroupVersion())
	}
	resource := c.anyKind.Resource(kind.GroupVersion().WithResource(served.APIResources[i].Name))
	if !served.APIResources[i].Namespaced {
		return resource, nil // kustomize gives a namespace to all kinds that it does not know
	}
	return resource.Namespace(cmp.Or(o.GetNamespace(), metav1.NamespaceDefault)), nil
}
