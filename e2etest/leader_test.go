package e2etest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/long"
)

// leader returns the holder identity of the controllers' Lease, and the pod of this controller.
func leader(ctx context.Context) (identity string, pod *corev1.Pod, err error) {
	lease, err := kube.CoordinationV1().Leases(install.Namespace).Get(ctx, install.Controller, metav1.GetOptions{})
	if err != nil {
		return "", nil, err
	}
	if lease.Spec.HolderIdentity == nil || *lease.Spec.HolderIdentity == "" {
		return "", nil, errors.New("no controller is the leader")
	}
	identity = *lease.Spec.HolderIdentity
	name, _, _ := strings.Cut(identity, "_")
	pod, err = kube.CoreV1().Pods(install.Namespace).Get(ctx, name, metav1.GetOptions{})
	return identity, pod, err
}

// processOf returns the process ID of a pod's first container on this machine.
func processOf(pod *corev1.Pod) (pid int, err error) {
	first := slices.IndexFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Name == pod.Spec.Containers[0].Name })
	if first < 0 {
		return 0, fmt.Errorf("pod %s has no status of its first container", pod.Name)
	}
	c := pod.Status.ContainerStatuses[first]
	_, id, _ := strings.Cut(c.ContainerID, "://")
	files, err := filepath.Glob("/proc/[0-9]*/cgroup")
	for _, file := range files {
		group, err := os.ReadFile(file)
		if err == nil && id != "" && strings.Contains(string(group), id) {
			return strconv.Atoi(filepath.Base(filepath.Dir(file)))
		}
	}
	return 0, errors.Join(err, fmt.Errorf("container %s %s has no process", c.Name, id))
}

// restartController deletes the pods of the controller and waits until new ones are ready.
func restartController(t *testing.T) {
	t.Helper()
	if _, err := cluster.Kubectl(t.Context(), "delete", "pod", "--namespace="+install.Namespace, "--selector=app.kubernetes.io/component=controller"); err != nil {
		t.Fatal(err)
	}
	within(t, time.Minute, func(ctx context.Context) error {
		return install.DeploymentReady(ctx, kube, install.Namespace, install.Controller)
	})
}

// The leader is killed while it assigns addresses, the controllers are replaced, and the API server is restarted. No Service
// ever loses an address, and no address is assigned twice. The tests of internal/controller and internal/kube/leader are the
// quick form.
func TestAddressesSurviveControllerFailures(t *testing.T) {
	long.Only(t)
	needsContainers(t, "an API server that can be killed during a write")
	const name, waiting, more = "group", 200, 25
	within(t, time.Minute, func(ctx context.Context) error {
		return install.DeploymentReady(ctx, kube, install.Namespace, install.Controller)
	})
	pool := func(drain bool) []byte {
		return poolManifest(name, fmt.Sprintf(`addresses: ["10.99.0.0/22", "2001:db8:99::/112"], drain: %v`, drain))
	}
	apply(t, pool(true))
	watcher := watchServices(t, groupLabel+"="+name)
	t.Cleanup(func() { deleteServices(t, name) })
	start := time.Now()
	createServices(t, name, name, 0, waiting)
	t.Logf("created %d Services in %v", waiting, time.Since(start))

	// They all wait, because the pool is draining. The leader dies after it has assigned addresses to some of them.
	var killed string
	var pid int
	within(t, 20*time.Second, func(ctx context.Context) error {
		identity, pod, err := leader(ctx)
		if err == nil {
			killed = identity
			pid, err = processOf(pod)
		}
		return err
	})
	reapply(t, pool(false))
	watcher.waitForServed(t, waiting/10, 20*time.Second)
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	died := time.Now()
	// The last writes of the leader may arrive late. After them, nothing changes until there is a new leader.
	var before int
	within(t, 30*time.Second, func(ctx context.Context) error {
		before = watcher.count()
		identity, _, err := leader(ctx)
		if err == nil && identity == killed {
			err = fmt.Errorf("%s, which was killed, still holds the Lease", killed)
		}
		return err
	})
	elected := time.Since(died)
	if before >= waiting {
		t.Fatalf("all %d Services had addresses when the leader died: the test is too slow", before)
	}
	watcher.waitForServed(t, before+1, 20*time.Second)
	next := time.Since(died)
	watcher.waitForServed(t, waiting, 20*time.Second)
	t.Logf("the leader died after %d of %d Services; a new leader was elected after %v, the next Service had addresses after %v, and all after %v",
		before, waiting, elected, next, time.Since(died))

	restarted := time.Now()
	createServices(t, name, name, waiting, more)
	restartController(t)
	createServices(t, name, name, waiting+more, more)
	watcher.waitForServed(t, waiting+2*more, 30*time.Second)
	t.Logf("both controllers were replaced, and %d further Services got addresses, in %v", 2*more, time.Since(restarted))

	stopAPIServer(t)()
	back := time.Now()
	createServices(t, name, name, waiting+2*more, more)
	watcher.waitForServed(t, waiting+3*more, 30*time.Second)
	t.Logf("%d Services got addresses %v after the restart of the API server", more, time.Since(back))
	watcher.check(t)
}
