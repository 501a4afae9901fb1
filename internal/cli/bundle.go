package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/cmdline"
)

const (
	// Limits for each log in a bundle.
	logLines = 20_000
	logBytes = 4 << 20
)

func (a *app) bundle() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "support-bundle",
		Short: "Collect data for maintainers in one file, without secrets",
		Long: `Collect diagnostic data in one .tar.gz file: Herald's objects, workloads, events and logs, the Services of type LoadBalancer
with their endpoints, the nodes, and the output of status and doctor.

No Secrets are read. The settings and logs of other containers, headers of health probes and other programs' annotations are left
out. Review the file before you share it: it contains names and addresses of your cluster.`,
		Example: "heraldctl support-bundle -f bundle.tar.gz",
		Args:    takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			files, err := a.collect(cmd.Context())
			if err != nil {
				return err
			}
			data, err := archive(files, a.Now())
			if err != nil {
				return fmt.Errorf("make the bundle: %w", err)
			}
			if file == stdin {
				_, err = a.Out.Write(data)
				return err
			}
			f, err := createPrivate(file)
			if err != nil {
				return err
			}
			_, err = f.Write(data)
			if err = errors.Join(err, f.Close()); err != nil {
				return fmt.Errorf("write the bundle: %w", err)
			}
			_, err = fmt.Fprintf(a.Out, "%s: %s, %d KiB\n", file, report.Count(len(files), "file"), len(data)>>10)
			return err
		},
	}
	cmd.Flags().StringVarP(&file, "filename", "f", "herald-support.tar.gz", "`file` to write; - is standard output")
	return cmd
}

// createPrivate creates or empties a file, which only its owner can read afterwards.
func createPrivate(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err // contains the name of the file
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() { // not /dev/null
		err = f.Chmod(0o600) // the file may have existed
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

type entry struct {
	name string
	data []byte
}

// collect returns the files of a bundle. unread.yaml lists what could not be read.
func (a *app) collect(ctx context.Context) ([]entry, error) {
	s, client, err := a.everything(ctx, endpointSlices, namespaces, events)
	if err != nil {
		return nil, err
	}
	var files []entry
	for _, f := range []struct {
		name  string
		value any
	}{
		{"doctor.yaml", report.Diagnose(s)}, {"status.yaml", report.StatusOf(s)}, {"announcements.yaml", report.WithNodes(s, report.Filter{})},
		{"configuration.yaml", s.Resources}, {"speakers.yaml", s.Speakers}, {"announcementslices.yaml", s.AnnouncementSlices},
		{"services.yaml", s.Services}, {"endpointslices.yaml", s.EndpointSlices}, {"nodes.yaml", s.Nodes},
		{"events.yaml", report.Events(s, "", false)}, {"deployment.yaml", s.Deployment}, {"daemonset.yaml", s.DaemonSet}, {"pods.yaml", s.Pods},
		{"lease.yaml", s.Lease}, {"unread.yaml", s.Unread},
		{"heraldctl.yaml", map[string]string{"version": cmdline.Version(), "commit": cmdline.Commit(), "time": s.Now.UTC().String(), "configuration": s.Source}},
	} {
		data, err := document(f.value)
		if err != nil {
			return nil, fmt.Errorf("write %s: %w", f.name, err)
		}
		files = append(files, entry{f.name, data})
	}
	for _, p := range s.Pods {
		files = append(files, logs(ctx, client, p)...)
	}
	return files, nil
}

// logs returns the logs of Herald's containers in a pod, and of their previous instances.
func logs(ctx context.Context, client *apiClient, p corev1.Pod) []entry {
	var out []entry
	for _, c := range p.Status.ContainerStatuses {
		if !ownContainer(c.Name) {
			continue
		}
		for _, previous := range []bool{false, true} {
			if previous && c.RestartCount == 0 {
				continue
			}
			data, err := client.Core.Get().Namespace(p.Namespace).Resource("pods").Name(p.Name).SubResource("log").
				Param("container", c.Name).Param("previous", strconv.FormatBool(previous)).Param("timestamps", "true").
				Param("tailLines", strconv.Itoa(logLines)).Param("limitBytes", strconv.Itoa(logBytes)).DoRaw(ctx)
			name := "logs/" + p.Name + "." + c.Name
			if previous {
				name += ".previous"
			}
			if err != nil {
				name, data = name+".error", []byte(err.Error())
			}
			out = append(out, entry{name + ".log", data})
		}
	}
	return out
}

// document returns a value as YAML, without texts that can contain passwords.
func document(value any) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // large integers stay as they are
	if err := decoder.Decode(&tree); err != nil {
		return nil, err
	}
	redact(tree)
	return yaml.Marshal(tree)
}

const leftOut = "(left out)"

func redact(tree any) {
	switch v := tree.(type) {
	case []any:
		for _, item := range v {
			redact(item)
		}
	case map[string]any:
		for _, field := range []string{"managedFields", "httpHeaders", "exec"} { // the last two of probes and lifecycle hooks
			delete(v, field)
		}
		annotations, _ := v["annotations"].(map[string]any)
		for name := range annotations {
			if !strings.HasPrefix(name, "heraldlb.io/") {
				annotations[name] = leftOut
			}
		}
		for _, field := range []string{"containers", "initContainers", "ephemeralContainers"} {
			containers, _ := v[field].([]any)
			for _, c := range containers {
				if c, ok := c.(map[string]any); ok {
					redactContainer(c)
				}
			}
		}
		for _, item := range v {
			redact(item)
		}
	}
}

// ownContainer reports whether a container of Herald's pods has this name in the manifests. Others were added, for example by a service mesh.
func ownContainer(name any) bool {
	return name == "controller" || name == "speaker" || name == "steering"
}

// redactContainer keeps Herald's settings. Of other programs, also those that start Herald, it keeps only what cannot contain a password.
func redactContainer(c map[string]any) {
	if !ownContainer(c["name"]) || c["command"] != nil {
		maps.DeleteFunc(c, func(field string, _ any) bool {
			return !slices.Contains([]string{"name", "image", "ports", "resources", "restartPolicy", "securityContext"}, field)
		})
		return
	}
	args, _ := c["args"].([]any)
	for i := range args {
		arg, _ := args[i].(string)
		if name, _, _ := strings.Cut(arg, "="); !strings.HasPrefix(arg, "-") {
			args[i] = leftOut // the value of the flag before it, or no setting of Herald
		} else if secret(name) {
			args[i] = name + "=" + leftOut
		}
	}
	env, _ := c["env"].([]any)
	for _, item := range env {
		variable, _ := item.(map[string]any)
		if name, _ := variable["name"].(string); variable["value"] != nil && (!strings.HasPrefix(name, "HERALD_") || secret(name)) {
			variable["value"] = leftOut
		}
	}
}

var secretName = regexp.MustCompile(`pass|token|secret|key|cred|auth`)

// secret reports whether a setting of this name can contain a secret. Herald's own settings contain only the names of files with secrets.
func secret(name string) bool {
	name = strings.ToLower(name)
	return secretName.MatchString(name) && !strings.HasSuffix(name, "file") && !strings.HasSuffix(name, "files")
}

func archive(files []entry, now time.Time) ([]byte, error) {
	var buf bytes.Buffer
	zip := gzip.NewWriter(&buf)
	pack := tar.NewWriter(zip)
	for _, f := range files {
		if err := pack.WriteHeader(&tar.Header{Name: "herald-support/" + f.name, Mode: 0o600, Size: int64(len(f.data)), ModTime: now}); err != nil {
			return nil, err
		}
		if _, err := io.Copy(pack, bytes.NewReader(f.data)); err != nil {
			return nil, err
		}
	}
	if err := pack.Close(); err != nil {
		return nil, err
	}
	if err := zip.Close(); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}
