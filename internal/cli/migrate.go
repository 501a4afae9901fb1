package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"heraldlb.io/herald/internal/cli/migrate"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/controller"
)

func (a *app) migrate() *cobra.Command {
	var files, products []string
	for _, p := range migrate.Products() {
		products = append(products, p.Name)
	}
	var dir string
	cmd := &cobra.Command{
		Use:   "migrate " + strings.Join(products, "|") + " [-f FILE...]",
		Short: "Convert the configuration of another load balancer",
		Long: `Convert the configuration of another load balancer, and the requests of its Services and Gateways,
to Herald's objects. The input is read from the cluster or from files. The cluster is not changed.

The objects are written to standard output, or to files with --dir. Everything that cannot be converted or needs a check is listed on
standard error.`,
		Example:   "heraldctl migrate metallb --dir herald",
		ValidArgs: products,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || !slices.Contains(products, args[0]) {
				return usageError{fmt.Errorf("specify what to convert: %s", strings.Join(products, ", "))}
			}
			if len(args) > 1 && len(files) == 0 {
				return usageError{errors.New("specify files with -f")}
			}
			files = append(files, args[1:]...) // -f a b c, as a shell expands -f *.yaml
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			p := migrate.Products()[slices.Index(products, args[0])]
			inputs, err := a.migrationInputs(cmd.Context(), p, files)
			if err != nil {
				return err
			}
			r := p.Convert(inputs, predictAssignments)
			if err := cmp.Or(a.writeMigration(r, dir), a.reportMigration(r)); err != nil {
				return err
			}
			return attention(!r.Complete())
		},
	}
	cmd.Flags().StringSliceVarP(&files, "filename", "f", nil, "`file`, or directory with its subdirectories, to read instead of the cluster; can be repeated; - is standard input")
	cmd.Flags().StringVar(&dir, "dir", "", "`directory` in which to write pools.yaml, layer2.yaml, bgp.yaml and annotate.sh")
	return cmd
}

// predictAssignments runs the controller's code on the result of a migration.
func predictAssignments(c migrate.Cluster) map[types.NamespacedName]migrate.Assignment {
	objects := controller.Cluster{Namespaces: c.Namespaces, Services: c.Services}
	survey := controller.NewSurvey("", c.Config, c.Resources, objects)
	all := map[types.NamespacedName]migrate.Assignment{}
	for _, svc := range c.Services {
		key := types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
		leases, refusal := survey.Holding(key)
		assignment := migrate.Assignment{Refusal: refusal}
		for _, lease := range leases {
			assignment.Addresses = append(assignment.Addresses, lease.Addr)
		}
		all[key] = assignment
	}
	return all
}

// migrationInputs reads files, or the cluster if there are none.
func (a *app) migrationInputs(ctx context.Context, p migrate.Product, files []string) ([]migrate.Input, error) {
	if len(files) > 0 {
		data, err := readFiles(a.In, files, true)
		if err != nil {
			return nil, err
		}
		var inputs []migrate.Input
		for _, name := range slices.Sorted(maps.Keys(data)) {
			inputs = append(inputs, migrate.Input{Name: name, Text: data[name], Found: name != "stdin" && !slices.Contains(files, name)})
		}
		return inputs, nil
	}
	_, cfg, err := a.client()
	if err != nil {
		return nil, err
	}
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("find the API server: %w", err)
	}
	inputs, err := inputsOf(ctx, client, p)
	if err != nil {
		return nil, err
	}
	gateways, err := gatewayInputs(ctx, client, a.Err)
	return append(inputs, gateways...), err
}

// gatewayInputs reads the Gateways, if the cluster has the Gateway API. Without the permission, it only warns: their
// Services show most of what they request.
func gatewayInputs(ctx context.Context, client dynamic.Interface, warnings io.Writer) ([]migrate.Input, error) {
	objects, err := objectsOf(ctx, client, migrate.Gateways)
	switch {
	case apierrors.IsForbidden(err):
		fmt.Fprintf(warnings, "%s: cluster: permission to list %s denied, so only the Services of Gateways were "+
			"read: if the cluster has Gateways, request it\n", migrate.Check, migrate.Gateways.GroupResource())
	case err != nil && !apierrors.IsNotFound(err):
		return nil, clarify("read gateways", err)
	}
	var inputs []migrate.Input
	for _, o := range objects {
		inputs = append(inputs, migrate.Input{Name: "cluster", Object: o.Object})
	}
	return inputs, nil
}

// inputsOf reads the objects that can contain a product's configuration. Resources that the API server does not serve are skipped.
func inputsOf(ctx context.Context, client dynamic.Interface, p migrate.Product) ([]migrate.Input, error) {
	var inputs []migrate.Input
	configured := false
	done := map[schema.GroupResource]bool{}
	for _, r := range p.Resources {
		if r.Name == "" && done[r.GroupResource()] {
			continue
		}
		objects, err := objectsOf(ctx, client, r)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, clarify("read "+r.Resource, err)
		}
		done[r.GroupResource()] = true
		configured = configured || r.Resource != "services" && len(objects) > 0
		for _, o := range objects {
			inputs = append(inputs, migrate.Input{Name: "cluster", Object: o.Object})
		}
	}
	if !configured {
		return nil, fmt.Errorf("no configuration of %s found in the cluster: specify files with -f, or another --context", p.Title)
	}
	return inputs, nil
}

func objectsOf(ctx context.Context, client dynamic.Interface, r migrate.Resource) ([]unstructured.Unstructured, error) {
	in := client.Resource(r.GroupVersionResource).Namespace(r.Namespace)
	if r.Name != "" {
		o, err := in.Get(ctx, r.Name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		return []unstructured.Unstructured{*o}, nil
	}
	list, err := in.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// writeMigration prints the objects, or writes them and the annotations to files in a directory.
func (a *app) writeMigration(r migrate.Result, dir string) error {
	if dir == "" {
		_, err := io.WriteString(a.Out, migrate.Documents(r.Objects))
		return err
	}
	objects := map[string][]migrate.Object{}
	for _, o := range r.Objects {
		objects[o.File()] = append(objects[o.File()], o)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err // contains the name of the directory
	}
	for _, name := range []string{migrate.FilePools, migrate.FileLayer2, migrate.FileBGP} {
		if err := create(dir, name, migrate.Documents(objects[name])); err != nil {
			return err
		}
	}
	return create(dir, "annotate.sh", r.Script())
}

// create writes a new file. It does not replace existing ones, which may have been edited.
func create(dir, name, text string) error {
	if text == "" {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists and may have been edited: specify another directory with --dir", filepath.Join(dir, name))
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func (a *app) reportMigration(r migrate.Result) error {
	for _, f := range r.Remarks {
		parts := slices.DeleteFunc([]string{string(f.Level), f.Place(), f.About(), f.Message}, func(part string) bool { return part == "" })
		if _, err := fmt.Fprintln(a.Err, oneLine(strings.Join(parts, ": "))); err != nil {
			return err
		}
	}
	annotated := report.Count(len(r.Services), "Service")
	if len(r.Gateways) > 0 {
		annotated += " and " + report.Count(len(r.Gateways), "Gateway")
	}
	_, err := fmt.Fprintf(a.Err, "%s created, %s to annotate, %s to read above\n",
		report.Count(len(r.Objects), "object"), annotated, report.Count(len(r.Remarks), "line"))
	return err
}
