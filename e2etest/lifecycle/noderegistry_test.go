package lifecycle

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/install"
)

func TestTheREADMENeedsOnlyAKubeconfigFromInstallationToRemoval(t *testing.T) {
	useOwnCluster(t, 3)
	loadWebImage(t)
	u, before := newUser(t, false), atRest(t)
	commands := strings.Split(strings.TrimSpace(block(t, "../README.md", "make install").Text), "\n")
	if len(commands) > 4 || commands[0] != "make install" {
		t.Fatalf("the README has the commands %q, want make install and at most three more", commands)
	}
	for _, command := range commands {
		u.types(command)
	}
	web := u.addresses("web")[0]
	u.answers(web)
	u.runsTheClone()
	u.strangersCannotPush()

	u.keepsServing(func() {
		u.types(newCommit)
		u.types(commands[0])
		u.runsTheClone()
	})

	u.say("all nodes lose their power")
	u.onEach(cluster.Nodes(), cluster.Kill)
	u.onEach(cluster.Nodes(), cluster.Start)
	u.answers(web)
	u.answers(u.serve("later", "lan")[0])
	u.types("timeout 5m sh -c 'until bin/heraldctl doctor >/dev/null; do sleep 1; done'")

	uninstall := strings.TrimSpace(block(t, "uninstall.md", "make uninstall").Text)
	u.isRefused("echo no | "+uninstall, "default/web  "+web.String())
	u.isRefused(uninstall, "The cluster was not changed")
	u.answers(web)
	u.types("echo yes | " + uninstall)
	if tables, err := heraldTables(t.Context()); tables != "" || err != nil {
		t.Errorf("nodes have the tables %q, %v", tables, err)
	}
	if services := u.types("kubectl get service web -o yaml --show-managed-fields"); strings.Contains(services, "herald") {
		t.Error("the Service has traces of Herald")
	}
	u.types("kubectl delete service/web service/streams service/later deployment/web")
	u.same(before)

	// Without their kinds, objects that are left in etcd cannot be seen.
	u.types("kubectl create -k config/crd && kubectl wait --for condition=Established crd --all")
	if left := u.types("kubectl get ipaddresspools,l2advertisements,speakers -o name"); left != "" {
		t.Errorf("the next installation would find %s", left)
	}
}

func (s *transcript) onEach(nodes []string, do func(ctx context.Context, node string) error) {
	s.t.Helper()
	for _, n := range nodes {
		if err := do(s.t.Context(), n); err != nil {
			s.t.Fatal(err)
		}
	}
}

// strangersCannotPush fails the test if the registry of a node takes an image from the node or from the network.
func (u *user) strangersCannotPush() {
	for port, want := range map[string]int{"7485": http.StatusMethodNotAllowed, "7486": http.StatusUnauthorized} {
		client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: cluster.Dialer("n1"), DisableKeepAlives: true}}
		answer, err := client.Post("http://127.0.0.1:"+port+"/v2/herald-speaker/blobs/uploads/", "", nil)
		if err != nil {
			u.t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			u.t.Errorf("port %s answers an upload with %s, want %d", port, answer.Status, want)
		}
		if conn, err := cluster.Dialer("client")(u.t.Context(), "tcp", net.JoinHostPort(cluster.Host("n1").IPv4.String(), port)); err == nil {
			conn.Close()
			u.t.Errorf("port %s is open to the network", port)
		}
	}
	u.isRefused("kubectl -n herald-images --as system:serviceaccount:herald-system:herald-speaker get secrets", "Forbidden")
}

func TestPodsHaveTheirImagesWhileNodesJoinRebootAndDie(t *testing.T) {
	useOwnCluster(t, 3)
	u := newUser(t, false)
	n1, n3 := []string{"n1"}, []string{"n3"}
	u.onEach(n3, cluster.Kill)
	u.types("kubectl delete node n3")
	u.types("make install")

	u.say("n3 joins")
	const generations = "kubectl get -A daemonsets -o jsonpath='{..generation}'"
	unchanged := u.types(generations)
	u.onEach(n3, cluster.Start)
	u.doctorSays("run this again in your clone of Herald: make install\n", true)
	u.followsDoctor("PodNotReady")
	u.runsTheClone()
	if now := u.types(generations); now != unchanged {
		t.Errorf("the generations of the DaemonSets changed from %s to %s", unchanged, now)
	}

	u.say("n1 dies, n2 loses the pod of its registry, and n3 reboots")
	u.onEach(n1, cluster.Kill)
	u.types("kubectl -n herald-images delete pods --field-selector spec.nodeName=n2")
	u.onEach(n3, cluster.Shutdown)
	u.onEach(n3, cluster.Start)
	u.types("kubectl wait --for condition=Ready=Unknown --timeout 2m node/n1")
	u.startsControllersOn("n2", "IfNotPresent")
	u.startsControllersOn("n3", "Always") // as if the kubelet had deleted the image

	u.types(newCommit + " && make heraldctl installer")
	u.isRefused("make install", "node n1 is not ready, so it cannot get the new images")
	u.types("make uninstall YES=1")
	without(t)
	u.isRefused("kubectl get namespace herald-images", "NotFound")
}

// startsControllersOn moves the controllers to a node, and waits until they are ready.
func (u *user) startsControllersOn(node, pullPolicy string) {
	u.t.Helper()
	u.types(`kubectl -n herald-system patch deployment herald-controller -p '{"spec": {"template": {"spec": {"nodeName": "` + node +
		`", "containers": [{"name": "controller", "imagePullPolicy": "` + pullPolicy + `"}]}}}}'`)
	u.types("kubectl -n herald-system rollout status --timeout 3m deployment/herald-controller")
}

// loadWebImage gives the nodes a replacement for the image nginx.
func loadWebImage(t *testing.T) {
	t.Helper()
	testapp, err := suite.Program(t.Context(), "./e2etest/app/testapp")
	if err == nil {
		err = cluster.LoadImages(t.Context(), install.WebImage(t, testapp))
	}
	if err != nil {
		t.Fatal(err)
	}
}
