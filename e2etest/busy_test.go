package e2etest

import (
	"context"
	"flag"
	"testing"

	"heraldlb.io/herald/e2etest/lab"
)

var busy = flag.Duration("busy", 0, "how long tests keep twice as many threads busy as there are cores; 0 skips these tests")

func TestBusyNodesKeepTheirRoutes(t *testing.T) {
	belongsTo(t, longPart)
	if *busy == 0 {
		t.Skip("takes long: set its duration with -busy, as make test-long does")
	}
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterBFDPort, "default")...))
	svc := serviceFromPool(t, "busy", "routed")
	address := addresses(svc)[0]
	waitForNextHops(t, address, cluster.Nodes()...)
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, `herald_bfd_detection_time_seconds\{peer="router"\} 0\.9`)
	}
	w, checkPods := watchNextHops(t, address), expectNoPodsMarked(t)
	ctx, stop := context.WithTimeout(t.Context(), *busy)
	defer stop()
	if err := cluster.Busy(ctx); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	checkPods()
	changes, err := w.Stop()
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range changes[1:] {
		t.Errorf("after %s, the router's next hops changed from %v to %v", c.At.Sub(changes[0].At), changes[i].NextHops, c.NextHops)
	}
	if want := len(cluster.Nodes()); len(changes[0].NextHops) != want {
		t.Errorf("the router had %d next hops at the start, want %d", len(changes[0].NextHops), want)
	}
}
