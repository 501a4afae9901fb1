package protocols

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/wait"
)

const (
	// servers is the name of the DaemonSet, and the label of its pods and their nodes.
	servers = "servers"
	// shellImage is the image for which the lab runs sh.
	shellImage = "localhost/shell"
)

var serversLabel = map[string]string{servers: "yes"}

// createServers creates a Service for each kind of traffic, and a DaemonSet whose pods contain all servers.
func (c *cluster) createServers() {
	var containers []corev1.Container
	var ports []string
	for _, tr := range c.traffic {
		containers = append(containers, c.container(tr.name, "server"))
		ports = append(ports, fmt.Sprint(tr.port))
		_, err := c.Kube.CoreV1().Services(metav1.NamespaceDefault).Create(c.Context(), c.service(tr), metav1.CreateOptions{})
		check(c, err)
	}
	ready := c.container("ready", ports...)
	ready.ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Path: "/readyz", Port: intstr.FromInt32(app.HTTPPort)},
	}}
	_, err := c.Kube.AppsV1().DaemonSets(metav1.NamespaceDefault).Create(c.Context(), &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: servers},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: serversLabel},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: serversLabel},
				Spec:       corev1.PodSpec{NodeSelector: serversLabel, Containers: append(containers, ready)},
			},
		},
	}, metav1.CreateOptions{})
	check(c, err)
}

// container returns a container that runs a script.
func (c *cluster) container(script string, args ...string) corev1.Container {
	podName := &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}
	env := []corev1.EnvVar{{Name: "POD", ValueFrom: podName}}
	for _, variable := range c.scripts.env {
		name, value, _ := strings.Cut(variable, "=")
		env = append(env, corev1.EnvVar{Name: name, Value: value})
	}
	return corev1.Container{Name: script, Image: shellImage, Args: c.scripts.args(script, args...), Env: env}
}

func (c *cluster) service(tr traffic) *corev1.Service {
	svc := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: tr.name},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: serversLabel, LoadBalancerIP: tr.address(c.network).String(),
			ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyCluster,
		},
	}
	for _, p := range tr.protocols {
		port := corev1.ServicePort{Name: strings.ToLower(string(p)), Protocol: p, Port: tr.port, TargetPort: intstr.FromInt32(tr.port)}
		svc.Spec.Ports = append(svc.Spec.Ports, port)
	}
	return svc
}

// addPods starts a pod on each of some nodes, and waits until all are ready.
func (c *cluster) addPods(nodes ...string) {
	for _, node := range nodes {
		c.kubectl("label", "node", node, servers+"="+serversLabel[servers])
	}
	c.pods += len(nodes)
	wait.Within(c, patience, func(ctx context.Context) error {
		ds, err := c.Kube.AppsV1().DaemonSets(metav1.NamespaceDefault).Get(ctx, servers, metav1.GetOptions{})
		if err == nil && int(ds.Status.NumberReady) != c.pods {
			err = fmt.Errorf("%d of %d pods with servers are ready", ds.Status.NumberReady, c.pods)
		}
		return err
	})
}
