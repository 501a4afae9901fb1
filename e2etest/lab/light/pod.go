package light

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// ContainerEnv is an environment variable of each container's process, with the container's name.
const ContainerEnv = "HERALD_LAB_CONTAINER"

const (
	// probeAtFirst is the probe interval of a container that has just started. It grows until the container has been ready once, so that the probes of
	// 100 nodes leave them time to start.
	probeAtFirst = 50 * time.Millisecond
	// restartDelay is the time between the end of a container and its next start.
	restartDelay = time.Second
)

// pod is a running pod.
type pod struct {
	*corev1.Pod
	kubelet *kubelet
	ns      []namespace.Handle // empty with hostNetwork
	ips     []netip.Addr
	ending  context.Context // done when the pod has been deleted
	end     context.CancelFunc

	mu     sync.Mutex
	status []corev1.ContainerStatus
}

func (k *kubelet) newPod(p *corev1.Pod) *pod {
	runs := &pod{Pod: p, kubelet: k, ips: k.Addresses}
	runs.ending, runs.end = context.WithCancel(context.Background())
	for _, c := range p.Spec.Containers {
		runs.status = append(runs.status, corev1.ContainerStatus{Name: c.Name, Image: c.Image})
	}
	return runs
}

// run runs the containers until the pod is deleted.
func (p *pod) run(ctx context.Context) {
	if !p.Spec.HostNetwork {
		name, err := namespace.NewUTS(p.Name)
		if err == nil {
			p.ns = []namespace.Handle{name}
			var net namespace.Handle
			net, p.ips, err = p.kubelet.network.connect()
			p.ns = append(p.ns, net)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "pod %s: %v\n", p.Name, err)
			return
		}
		defer namespace.Close(p.ns)
	}
	var containers sync.WaitGroup
	for i := range p.Spec.Containers {
		containers.Go(func() { p.runContainer(ctx, i) })
	}
	containers.Wait()
	if !p.Spec.HostNetwork {
		if err := p.kubelet.network.disconnect(p.ips); err != nil {
			fmt.Fprintf(os.Stderr, "pod %s: %v\n", p.Name, err)
		}
	}
	p.kubelet.removePod(ctx, p.Pod)
}

// runContainer runs a container, and restarts it until the pod ends.
func (p *pod) runContainer(ctx context.Context, i int) {
	for starts := int32(0); ; starts++ {
		ended, process, err := p.start(&p.Spec.Containers[i])
		if err != nil {
			p.update(ctx, i, func(s *corev1.ContainerStatus) {
				s.Ready, s.State = false, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CreateContainerError", Message: err.Error()}}
			})
			<-p.ending.Done()
			return
		}
		p.update(ctx, i, func(s *corev1.ContainerStatus) {
			s.RestartCount, s.Ready, s.State = starts, false, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}
		})
		alive, stop := context.WithCancel(ctx)
		go p.probe(alive, i)
		go p.keepAlive(alive, &p.Spec.Containers[i], process)
		select {
		case err = <-ended:
			stop()
		case <-p.ending.Done():
			p.terminate(process, ended)
			stop()
			return
		}
		p.update(ctx, i, func(s *corev1.ContainerStatus) {
			s.Ready, s.State = false, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: fmt.Sprint(err)}}
		})
		select {
		case <-time.After(restartDelay):
		case <-p.ending.Done():
			return
		}
	}
}

func (p *pod) terminate(process *os.Process, ended <-chan error) {
	grace := 30 * time.Second
	if s := p.Spec.TerminationGracePeriodSeconds; s != nil {
		grace = time.Duration(*s) * time.Second
	}
	_ = process.Signal(syscall.SIGTERM) // it may have ended already
	select {
	case <-ended:
	case <-time.After(grace):
		_ = process.Kill()
		<-ended
	}
}

// start starts a container's program.
func (p *pod) start(c *corev1.Container) (<-chan error, *os.Process, error) {
	program, ok := p.kubelet.Programs[c.Image]
	if !ok {
		return nil, nil, fmt.Errorf("this lab has no program for image %s: it runs no containers", c.Image)
	}
	if len(c.Command) > 0 {
		program = filepath.Join(filepath.Dir(program), filepath.Base(c.Command[0]))
	}
	for _, m := range c.VolumeMounts {
		if err := os.MkdirAll(m.MountPath, 0o755); err != nil {
			return nil, nil, err
		}
	}
	log, err := os.OpenFile(logFile(p.kubelet.Logs, p.Pod, c.Name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	argv := slices.Concat(p.kubelet.Start, []string{program}, c.Command[min(1, len(c.Command)):], c.Args)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", log, log
	// Linux gives each session a share of the cores, as it does the control group of a real container. On a busy machine, a
	// container that starts would otherwise keep the node's other containers waiting for up to a second.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Env = []string{ContainerEnv + "=" + c.Name, "PATH=" + os.Getenv("PATH"), "KUBERNETES_SERVICE_HOST=" + p.kubelet.API.Addr().String(), fmt.Sprintf("KUBERNETES_SERVICE_PORT=%d", p.kubelet.API.Port())}
	for _, e := range c.Env {
		value := e.Value
		if e.ValueFrom != nil && e.ValueFrom.FieldRef != nil {
			value = p.field(e.ValueFrom.FieldRef.FieldPath)
		}
		cmd.Env = append(cmd.Env, e.Name+"="+value)
	}
	ended, err := namespace.Start(p.ns, cmd)
	return ended, cmd.Process, err
}

// field returns a field of the downward API.
func (p *pod) field(path string) string {
	switch path {
	case "metadata.name":
		return p.Name
	case "metadata.namespace":
		return p.Namespace
	case "spec.nodeName":
		return p.Spec.NodeName
	case "status.hostIP":
		return p.kubelet.Addresses[0].String()
	case "status.podIP":
		return p.ips[0].String()
	}
	return ""
}

// probe updates whether a container is ready, until ctx is done.
func (p *pod) probe(ctx context.Context, i int) {
	c := &p.Spec.Containers[i]
	check := func(context.Context) error { return nil }
	wait, tolerated := 10*time.Second, 3
	if r := c.ReadinessProbe; r != nil && r.HTTPGet != nil {
		check = p.httpCheck(c, r)
		if r.PeriodSeconds > 0 {
			wait = time.Duration(r.PeriodSeconds) * time.Second
		}
		if r.FailureThreshold > 0 {
			tolerated = int(r.FailureThreshold)
		}
	}
	wasReady, started := false, time.Now()
	for failures := 0; ctx.Err() == nil; {
		if check(ctx) == nil {
			failures, wasReady = 0, true
		} else {
			failures++
		}
		if ctx.Err() != nil {
			return
		}
		p.update(ctx, i, func(s *corev1.ContainerStatus) { s.Ready = failures == 0 || s.Ready && failures < tolerated })
		pause := wait
		if !wasReady {
			pause = min(max(probeAtFirst, time.Since(started)/8), wait)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func get(ctx context.Context, client *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		return errors.New(resp.Status)
	}
	return nil
}

func portOf(c *corev1.Container, port intstr.IntOrString) uint16 {
	for _, p := range c.Ports {
		if port.Type == intstr.String && p.Name == port.StrVal {
			return uint16(p.ContainerPort)
		}
	}
	return uint16(port.IntValue())
}

// update changes the status of a container, and writes the pod's status if that makes a difference.
func (p *pod) update(ctx context.Context, i int, change func(*corev1.ContainerStatus)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.status[i]
	change(&p.status[i])
	if is := p.status[i]; is.Ready != was.Ready || is.State != was.State {
		p.report(ctx)
	}
}

// correctStatus writes the pod's status again if the API server has a different one, for example because the node was
// NotReady.
func (p *pod) correctStatus(ctx context.Context, stored *corev1.Pod) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if stored.Status.Phase == corev1.PodRunning && podReady(stored) != p.ready() {
		p.report(ctx)
	}
}

func (p *pod) ready() bool {
	for _, s := range p.status {
		if !s.Ready {
			return false
		}
	}
	return true
}

// report writes the pod's status. It is called with the lock held, so that the newest status is written last.
func (p *pod) report(ctx context.Context) {
	status := corev1.PodStatus{Phase: corev1.PodRunning, HostIP: p.kubelet.Addresses[0].String(), PodIP: p.ips[0].String(), ContainerStatuses: p.status}
	for _, ip := range p.ips {
		status.PodIPs = append(status.PodIPs, corev1.PodIP{IP: ip.String()})
	}
	is := corev1.ConditionFalse
	if p.ready() {
		is = corev1.ConditionTrue
	}
	for _, t := range []corev1.PodConditionType{corev1.PodScheduled, corev1.PodInitialized} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: t, Status: corev1.ConditionTrue})
	}
	for _, t := range []corev1.PodConditionType{corev1.ContainersReady, corev1.PodReady} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: t, Status: is, LastTransitionTime: metav1.Now()})
	}
	for ctx.Err() == nil {
		_, err := patch(ctx, p.kubelet.api.Resource(podResource).Namespace(p.Namespace), p.Name, apiserver.Object{"status": status}, "status")
		if err == nil || !temporary(err) {
			return
		}
		time.Sleep(restartDelay)
	}
}
