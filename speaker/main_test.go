package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/speaker"
)

// processOf returns the process of n1, which has not read the API server yet.
func processOf(t *testing.T, api *kubetest.API) *process {
	client := api.Client()
	c, err := speaker.NewCluster(client, client.ConfigObjects(), "n1", false)
	if err != nil {
		t.Fatal(err)
	}
	return &process{cluster: c, parts: t.Context()}
}

func TestSpeakerThatStopsStillLearnsOfTheShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		api.Create("nodes", plannertest.Node("n1", "192.0.2.11"))
		p := processOf(t, api)
		ctx, signal := context.WithCancel(t.Context())
		if err := p.watchCluster(ctx); err != nil {
			t.Fatal(err)
		}
		signal()
		synctest.Wait()
		stops := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Message: "node is shutting down"}
		api.EditNode("n1", func(n *corev1.Node) { n.Status.Conditions = []corev1.NodeCondition{stops} })
		synctest.Wait()
		if n := p.cluster.Take().Nodes["n1"]; !n.ShutsDown() {
			t.Errorf("after the signal, the speaker has missed the kubelet's report: %+v", n)
		}
	})
}

func TestSignalEndsTheWaitForTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		defer api.Vanish()()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := processOf(t, api).watchCluster(ctx); err == nil {
			t.Error("the cluster counts as read, although the API server is silent")
		}
	})
}
