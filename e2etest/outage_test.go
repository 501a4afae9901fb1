package e2etest

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

// After an outage of the API server, the heartbeats of all nodes are late, and Kubernetes takes their pods for lost. They are not.
func TestPodsAreReadyAgainAfterAnOutageOfTheAPIServer(t *testing.T) {
	belongsTo(t, timersPart)
	if !*light {
		t.Skip("tests the light lab: run it with -light")
	}
	t.Parallel()
	own := install.Own(t, root, "e2e-outage", lab.Options{Light: true, Nodes: 1})
	if err := own.App(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := own.Lab.StopAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(22 * time.Second) // a node may be silent for 20 s
	again := metav1.Now().Rfc3339Copy()
	if err := own.Lab.StartAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	within(t, 20*time.Second, func(ctx context.Context) error {
		pods, err := own.Kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=testapp"})
		if err != nil {
			return err
		}
		for _, p := range pods.Items {
			for _, c := range p.Status.Conditions {
				if c.Type == corev1.PodReady && (c.Status != corev1.ConditionTrue || c.LastTransitionTime.Before(&again)) {
					return fmt.Errorf("pod %s: Ready is %s since %s, want True since the API server is back", p.Name, c.Status, c.LastTransitionTime)
				}
			}
		}
		return nil
	})
}
