package histories

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/wait"
)

// finishing is how long the old pods of a rollout terminate before the judges look. They stop being ready after three seconds,
// and Herald needs some more to find a pod gone.
const finishing = 8 * time.Second

// rollOut replaces all pods. The old ones go on answering until endOldPods.
func (c *cluster) rollOut(step plan.Step) {
	c.oldPods = map[string]io.Closer{}
	for node, p := range c.pods {
		client := http.Client{Transport: &http.Transport{DialContext: c.lab.Dialer(node)}}
		request, err := http.NewRequestWithContext(c.Context(), http.MethodGet, "http://"+httpAddress(p)+"/linger", nil)
		c.check(err)
		response, err := client.Do(request)
		c.check(err)
		c.oldPods[p.Name] = response.Body
	}
	c.allowPodsOn(step.After.Pods...)
	c.kubectl("rollout", "restart", "deployment/testapp")
	c.waitForPods(step.After.Pods)
	time.Sleep(finishing)
}

// endOldPods lets the old pods of a rollout finish, and waits until they are gone.
func (c *cluster) endOldPods() {
	for _, request := range c.oldPods {
		request.Close()
	}
	c.kubectl(slices.AppendSeq([]string{"delete", "pod", "--ignore-not-found"}, maps.Keys(c.oldPods))...)
}

func httpAddress(p corev1.Pod) string {
	return net.JoinHostPort(p.Status.PodIP, fmt.Sprint(app.HTTPPort))
}

// movePod deletes the pod on a node, and waits until it has ended and its replacement on another node is ready.
func (c *cluster) movePod(step plan.Step) {
	old := c.pods[step.Nodes[0]].Name
	if step.For > 0 {
		c.allowPodsOn()
		c.kubectl("delete", "pod", old)
		time.Sleep(step.For)
		c.allowPodsOn(step.To)
	} else {
		c.allowPodsOn(step.To)
		c.kubectl("delete", "pod", old)
	}
	c.waitForPods([]string{step.To})
}

// allowPodsOn sets the nodes on which new pods can start. Running pods stay.
func (c *cluster) allowPodsOn(nodes ...string) {
	c.kubectl("label", "node", "--all", podLabel+"-")
	if len(nodes) > 0 {
		c.kubectl(slices.Concat([]string{"label", "node"}, nodes, []string{podLabel + "=yes"})...)
	}
}

// readPods updates pods and caller.
func (c *cluster) readPods(ctx context.Context) error {
	list, err := c.kube.CoreV1().Pods(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	c.pods = map[string]corev1.Pod{}
	for _, p := range list.Items {
		if p.Labels["app"] == callerName {
			c.caller = p
		} else if c.oldPods[p.Name] == nil {
			c.pods[p.Spec.NodeName] = p
		}
	}
	return nil
}

func ready(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// waitForPods waits until each of some nodes has a ready pod of the Services.
func (c *cluster) waitForPods(nodes []string) {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error {
		if err := c.readPods(ctx); err != nil {
			return err
		}
		for _, node := range nodes {
			if !ready(c.pods[node]) {
				return fmt.Errorf("node %s has no ready pod; pods are on %v", node, slices.Sorted(maps.Keys(c.pods)))
			}
		}
		return nil
	})
}
