package kernels

import (
	"bytes"
	"context"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

func useIPVS(t *testing.T) {
	c := newCluster(t, lab.Options{ProxyMode: "ipvs"})
	c.runPodOn("n2")
	c.serve()
	c.allSteer()
	c.speakers("on nodes with IPVS", func(s v1beta1.SpeakerStatus) bool { return s.IPVS })
	c.moveTo("n1")

	t.Log("a rolling update of the application loses no new connection")
	var clients []*probe.Connector
	for _, a := range c.addrs {
		clients = append(clients, probe.Connect(t.Context(), probe.ConnectConfig{
			Dial: c.Lab.Dialer(lab.Client), Address: netip.AddrPortFrom(a, 80).String(), Interval: 100 * time.Millisecond}))
	}
	c.runPodOn("n3")
	for _, client := range clients {
		wait.Within(c, patience, func(ctx context.Context) error { return client.Wait(ctx, 5) })
		r := client.Stop()
		if t.Log(r); len(r.Failures) > 0 || len(r.Nodes) != 2 {
			t.Errorf("want answers of both pods, and no failure: %v", r.Failures)
		}
	}

	t.Log("connections through n1 survive a move, and a rolling update of Herald")
	areAlive := c.hold()
	c.moveTo("n3")
	areAlive()
	_, err := c.Lab.Kubectl(t.Context(), "--namespace", install.Namespace, "rollout", "restart", "daemonset/"+install.Speaker)
	c.must(err)
	wait.Within(c, patience, func(ctx context.Context) error { return install.Ready(ctx, c.Kube, 3) })
	c.allSteer()
	areAlive()
	c.isHealthy()

	t.Log("n2 dies with the addresses and a second pod: this pod leaves the Service, and the connections go on")
	c.moveTo("n2")
	second := app.Deployment{Name: "second", Replicas: 1, NodeSelector: map[string]string{"kubernetes.io/hostname": "n2"}}
	c.must(c.Lab.Apply(t.Context(), bytes.ReplaceAll(second.Manifest(), []byte(`app: "second"`), []byte("app: testapp"))))
	for _, node := range c.Lab.Nodes() {
		const podOfN2 = "0AF402" // 10.244.2.0/24
		wait.Within(c, patience, func(context.Context) error {
			return c.run(node, "", "grep", "-E", podOfN2+".* Masq +1 ", "/proc/net/ip_vs")
		})
	}
	died := time.Now()
	c.must(c.Lab.Kill(t.Context(), "n2"))
	c.ownedBy("n1", "n3")
	c.answers()
	const beforeNotReady = 15 * time.Second // after that, the pod leaves the Service without Herald
	if took := time.Since(died); took > beforeNotReady {
		t.Errorf("new connections work after %v, want at most %v", took, beforeNotReady)
	}
	areAlive()

	t.Log("n1 shuts down, and resets clients that send nothing")
	c.moveTo("n1")
	c.answers()
	var silent []*probe.Holder
	for _, a := range c.addrs {
		h, err := probe.Hold(t.Context(), probe.HoldConfig{
			Dial: probe.WithoutKeepAlive(c.Lab.Dialer(lab.Remote)), Address: netip.AddrPortFrom(a, app.EchoPort).String(), Count: 5})
		c.must(err)
		defer h.Stop()
		silent = append(silent, h)
	}
	c.must(c.heraldctl("drain", "n1", "--wait", "--ignore-connections"))
	c.must(c.Lab.Shutdown(t.Context(), "n1"))
	for _, h := range silent {
		wait.For(t, "all clients know", func() bool { return len(h.Report().Breaks) == 5 })
	}
}
