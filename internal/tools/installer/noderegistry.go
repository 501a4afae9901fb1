package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/tools/oci"
)

//go:embed noderegistry.yaml
var registryManifest string

const (
	defaultRegistryImage = "docker.io/library/registry:3"

	registryNamespace = "herald-images"
	registryName      = "herald-registry"
	registryPods      = "app.kubernetes.io/name=" + registryName
	registryUser      = "installer"
	pushPort          = 7486

	// parallelPushes is the number of nodes that get an image at the same time, all through the API server.
	parallelPushes = 4
)

// nodeRegistry is a registry on the loopback interface of each node, where containerd needs no TLS. Each has its own copy
// of the images, so that no node depends on another one or on the network of pods.
type nodeRegistry struct {
	cluster  *cluster
	password string
	settings string       // their checksum, which pods have as a label
	pods     []corev1.Pod // one for each ready node
}

// startNodeRegistry applies the registry's manifest, and waits until it runs on some nodes. An empty image is the same as before.
func startNodeRegistry(ctx context.Context, c *cluster, image string, nodes []corev1.Node, out io.Writer) (*nodeRegistry, error) {
	var (
		namespace corev1.Namespace
		secret    corev1.Secret
		installed appsv1.DaemonSet
	)
	err := cmp.Or(
		readIfExists(ctx, c.core, "", "namespaces", registryNamespace, &namespace),
		readIfExists(ctx, c.core, registryNamespace, "secrets", registryName, &secret),
		readIfExists(ctx, c.apps, registryNamespace, "daemonsets", registryName, &installed))
	if err != nil {
		return nil, err
	}
	if namespace.Name != "" && !isInstallers(&namespace) {
		return nil, fmt.Errorf("namespace %s exists, but make install has not created it: delete it, or name a REGISTRY", registryNamespace)
	}
	if containers := installed.Spec.Template.Spec.Containers; image == "" && containers != nil {
		image = containers[0].Image
	}
	image = cmp.Or(image, defaultRegistryImage)
	fmt.Fprintf(out, "Images:    in a registry on each node, at 127.0.0.1, ports 7485 and 7486. For this, namespace %s\n"+
		"           has a Secret and a DaemonSet with the image %s. make uninstall removes it.\n\n", registryNamespace, image)

	r := &nodeRegistry{cluster: c, password: cmp.Or(string(secret.Data["password"]), rand.Text())}
	r.settings = fmt.Sprintf("%.8x", sha256.Sum256([]byte(registryManifest+image+r.password)))
	if err := r.apply(ctx, image); err != nil {
		return nil, err
	}
	if err := r.replaceFailingPods(ctx, nodes); err != nil {
		return nil, err
	}
	return r, await(ctx, "nodes that run the registry", out, func() (progress, error) { return r.findPods(ctx, nodes) })
}

func (r *nodeRegistry) apply(ctx context.Context, image string) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(r.password), bcrypt.MinCost) // a random password cannot be guessed
	if err != nil {
		return err
	}
	values := map[string]string{
		"image": image, "settings": r.settings, "password": r.password, "htpasswd": registryUser + ":" + string(hash),
	}
	text := os.Expand(registryManifest, func(key string) string { return strconv.Quote(values[key]) })
	objects, err := parseObjects([]byte(text))
	if err != nil {
		return err
	}
	return r.cluster.apply(ctx, objects...)
}

// replaceFailingPods deletes the pods that the kubelet would try again only after minutes. The user may have removed the cause.
func (r *nodeRegistry) replaceFailingPods(ctx context.Context, nodes []corev1.Node) error {
	pods, err := r.cluster.pods(ctx, registryNamespace, registryPods)
	for _, pod := range pods {
		fails := !kube.PodReady(&pod) && (report.CannotPull(&pod) || crashes(&pod))
		if fails && isOnReadyNode(&pod, nodes) { // a node that is down keeps its copy
			err = errors.Join(err, r.cluster.deletePod(ctx, &pod, 1))
		}
	}
	return err
}

// findPods finds the pods that are ready and up to date. Others would be replaced, and lose what they were given.
func (r *nodeRegistry) findPods(ctx context.Context, nodes []corev1.Node) (progress, error) {
	pods, err := r.cluster.pods(ctx, registryNamespace, registryPods+",heraldlb.io/settings="+r.settings)
	if err != nil {
		return progress{}, err
	}
	r.pods = nil
	p := progress{total: len(nodes), remedy: "See kubectl -n " + registryNamespace + " describe daemonsets,pods"}
	for _, n := range nodes {
		i := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == n.Name && pod.DeletionTimestamp == nil })
		if i < 0 {
			p.waits = append(p.waits, "node "+n.Name+" has no pod of the registry yet")
			continue
		}
		pod := &pods[i]
		switch state := "node " + n.Name + ": " + report.PodState(pod); {
		case kube.PodReady(pod):
			r.pods = append(r.pods, *pod)
		case report.CannotPull(pod):
			p.failures = append(p.failures, state)
			p.remedy = "Nodes must pull this image without a login. Name a copy that they reach in REGISTRY_IMAGE=, " +
				"or see docs/install.md#other-ways-for-the-images"
		case crashes(pod):
			p.failures = append(p.failures, state)
			p.remedy = "Its ports must be free. See kubectl -n " + registryNamespace + " logs --all-containers " + pod.Name
		default:
			p.waits = append(p.waits, state)
		}
	}
	p.done, p.finished = len(r.pods), len(r.pods) == len(nodes)
	return p, nil
}

// check lets all ready nodes pull an empty image, which needs no build.
func (r *nodeRegistry) check(ctx context.Context, p *plan, out io.Writer) error {
	const ref = report.NodeRegistry + "/empty:1"
	image := oci.Image{Ref: ref, Entrypoint: []string{"/empty"}, Files: []oci.File{{Path: "/empty", Mode: 0o755}}, Gzip: true}
	var all []oci.Image
	for _, arch := range p.architectures {
		image.Architecture = arch
		all = append(all, image)
	}
	empty, err := oci.Assemble(all...)
	if err != nil {
		return err
	}
	pinned, err := r.Push(ctx, ref, empty)
	if err != nil {
		return err
	}
	t := p.trial(references{"empty": pinned})
	t.namespace, t.onlyPull = registryNamespace, true
	return t.run(ctx, r.cluster, out)
}

// Push implements pusher.
func (r *nodeRegistry) Push(ctx context.Context, ref string, a oci.Artifact) (pinned string, err error) {
	digest, err := a.Digest()
	if err != nil {
		return "", err
	}
	pushes, ctx := errgroup.WithContext(ctx)
	pushes.SetLimit(parallelPushes)
	for _, pod := range r.pods {
		pushes.Go(func() error {
			if err := r.pushTo(ctx, &pod, ref, a); err != nil {
				return fmt.Errorf("push to node %s: %w\nThe node must have free disk space, and this must work: "+
					"kubectl -n %s port-forward %s %d", pod.Spec.NodeName, err, pod.Namespace, pod.Name, pushPort)
			}
			return nil
		})
	}
	return ref + "@" + digest.String(), pushes.Wait()
}

func (r *nodeRegistry) pushTo(ctx context.Context, pod *corev1.Pod, ref string, a oci.Artifact) error {
	ctx, cancel := context.WithTimeout(ctx, stallPatience)
	defer cancel()
	local, err := r.cluster.forward(ctx, pod, pushPort)
	if err != nil {
		return err
	}
	tag, err := name.NewTag(local + strings.TrimPrefix(ref, report.NodeRegistry))
	if err != nil {
		return err
	}
	login := &authn.Basic{Username: registryUser, Password: r.password}
	return remote.Push(tag, a, remote.WithContext(ctx), remote.WithAuth(login), remote.WithTransport(withoutTLS{}))
}

// hasNodeRegistry reports whether the installer has created the registry's namespace.
func hasNodeRegistry(ctx context.Context, c *cluster) (bool, error) {
	var namespace corev1.Namespace
	err := readIfExists(ctx, c.core, "", "namespaces", registryNamespace, &namespace)
	return isInstallers(&namespace), err
}

// removeUnusedRegistry removes the registry from the nodes after the user has changed to another one.
func removeUnusedRegistry(ctx context.Context, c *cluster, s *report.Snapshot, out io.Writer) error {
	if slices.ContainsFunc(s.Workloads, func(w report.Workload) bool { return w.HasImage(report.NodeRegistry + "/") }) {
		return nil
	}
	if exists, err := hasNodeRegistry(ctx, c); !exists {
		return err
	}
	fmt.Fprintln(out, "deleting namespace", registryNamespace+": its registry is no longer used")
	return c.deleteNamespace(ctx, registryNamespace)
}
