package e2etest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	herald "heraldlb.io/herald/internal/kube"
)

// testUserAgent is the user agent of tests, which distinguishes them from Herald's programs when they use their tokens.
const testUserAgent = "e2etest"

// client returns a client for Herald's custom resources. It uses a token, or the administrator's certificate if that is empty.
func client(t *testing.T, token string) *herald.Client {
	t.Helper()
	c, err := herald.NewClient(restConfig(t, token), testUserAgent)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// restConfig returns the configuration of a client with a token, or with the administrator's certificate if that is empty.
func restConfig(t *testing.T, token string) *rest.Config {
	t.Helper()
	cfg, err := cluster.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		cfg = rest.AnonymousClientConfig(cfg)
		cfg.BearerToken = token
	}
	cfg.UserAgent = testUserAgent
	return cfg
}

// speaker returns the Speaker object of a node.
func speaker(ctx context.Context, c *herald.Client, node string) (*v1beta1.Speaker, error) {
	s := &v1beta1.Speaker{}
	return s, c.Herald.Get().Resource(herald.ResourceSpeakers).Name(node).Do(ctx).Into(s)
}

// announcementSlices returns the AnnouncementSlices of a node.
func announcementSlices(ctx context.Context, c *herald.Client, node string) ([]v1beta1.AnnouncementSlice, error) {
	list := &v1beta1.AnnouncementSliceList{}
	err := c.Herald.Get().Resource(herald.ResourceAnnouncementSlices).Param("fieldSelector", "nodeName="+node).Do(ctx).Into(list)
	return list.Items, err
}

// Speakers, AnnouncementSlices, conditions and events show what is announced where, and the reason if it is not announced.
func TestAnnouncementsAreReported(t *testing.T) {
	belongsTo(t, lightPart)
	admin := client(t, "")
	addrs := serviceOn(t, "shown", 79, "n1")
	if out, err := cluster.Kubectl(t.Context(), "wait", "--for=condition=heraldlb.io/Announced", "--timeout=20s", "service/shown"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, a := range addrs {
		waitForAnnouncedCondition(t, "shown", metav1.ConditionTrue, "Announced", a.String()+" is announced by L2 from node n1")
	}
	t.Run("Speakers and AnnouncementSlices", func(t *testing.T) {
		for _, node := range cluster.Nodes() {
			within(t, 15*time.Second, func(ctx context.Context) error {
				s, err := speaker(ctx, admin, node)
				if err != nil {
					return err
				}
				st := s.Status
				if !meta.IsStatusConditionTrue(st.Conditions, v1beta1.SpeakerReady) || !meta.IsStatusConditionTrue(st.Conditions, v1beta1.SpeakerServicePathHealthy) ||
					st.Gossip.Members != int32(nodes) || st.Version == "" || !slices.ContainsFunc(st.Interfaces, func(i v1beta1.SpeakerInterface) bool {
					return i.Name == "eth0" && i.ARP && i.NDP && slices.Contains(i.Subnets, "192.0.2.0/24")
				}) {
					return fmt.Errorf("speaker %s has status %+v", node, st)
				}
				own, err := announcementSlices(ctx, admin, node)
				if err != nil {
					return err
				}
				found := 0
				for _, one := range own {
					for _, a := range one.Announcements {
						if a.Name == "shown" && a.Role == v1beta1.RoleOwner && slices.Equal(a.Interfaces, []string{"eth0"}) {
							found++
						}
					}
				}
				if want := map[bool]int{true: 2}[node == "n1"]; found != want {
					return fmt.Errorf("the slices of %s have %d announcements of the Service, want %d", node, found, want)
				}
				return nil
			})
		}
	})
	t.Run("an address on an interface of another node", func(t *testing.T) {
		if err := ipAddress("n2", "add", addrs[0]); err != nil {
			t.Fatal(err)
		}
		deleteAddress := sync.OnceValue(func() error { return ipAddress("n2", "del", addrs[0]) })
		t.Cleanup(func() { _ = deleteAddress() }) // the test checks its error below
		if text := waitForEvent(t, "Node", "n2", "KernelAnswers"); !strings.Contains(text, addrs[0].String()) {
			t.Errorf("event %q does not contain %s", text, addrs[0])
		}
		lists := func(n int) func(context.Context) error {
			return func(ctx context.Context) error {
				s, err := speaker(ctx, admin, "n2")
				if err == nil && len(s.Status.KernelAddresses) != n {
					err = fmt.Errorf("speaker n2 lists %v, want %d", s.Status.KernelAddresses, n)
				}
				return err
			}
		}
		within(t, 15*time.Second, lists(1))
		if err := deleteAddress(); err != nil {
			t.Fatal(err)
		}
		within(t, 15*time.Second, lists(0))
	})
	t.Run("the reason if no node announces an address", func(t *testing.T) {
		service(t, app.Service{Name: "unserved", Selects: "nothing"})
		waitForAnnouncedCondition(t, "unserved", metav1.ConditionFalse, "NoEndpoints", "Service default/unserved has no ready endpoint")
		apply(t, append(dualStackPool("unseen", 80), l2Advertisement("unseen", `interfaces: [eth9]`)...))
		serviceFromPool(t, "unseen", "unseen")
		waitForAnnouncedCondition(t, "unseen", metav1.ConditionFalse, "NoEligibleNode", "n1, n2, n3: no usable interface for the address (NoInterface)")
	})
	t.Run("BGP sessions", func(t *testing.T) {
		apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterPort, "")...))
		svc := serviceFromPool(t, "heard", "routed")
		waitForNextHops(t, addresses(svc)[0], cluster.Nodes()...)
		waitForAnnouncedCondition(t, "heard", metav1.ConditionTrue, "Announced", "is announced by BGP")
		waitForEvent(t, "BGPPeer", "router", "SessionEstablished")
		within(t, 15*time.Second, func(ctx context.Context) error { // the condition is True as soon as one node announces the address
			s, err := speaker(ctx, admin, "n2")
			if err == nil && (len(s.Status.Sessions) != 1 || s.Status.Sessions[0].State != "Established" || s.Status.Sessions[0].Address != "192.0.2.1") {
				err = fmt.Errorf("speaker n2 has sessions %+v, want one with 192.0.2.1", s.Status.Sessions)
			}
			return err
		})
	})
}

// The Speaker and the AnnouncementSlices of a node are deleted with the Node, and created again with it.
func TestReportsAreDeletedWithNode(t *testing.T) {
	belongsTo(t, lightPart)
	const node = "n3"
	serviceOn(t, "gone", 82, node)
	admin := client(t, "")
	if err := cluster.Kill(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	killed := true
	t.Cleanup(func() {
		if killed {
			restore(t, cluster.Start, node)
		}
		waitForNode(t, node)
	})
	if err := kube.CoreV1().Nodes().Delete(t.Context(), node, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	within(t, 20*time.Second, func(ctx context.Context) error {
		_, err := speaker(ctx, admin, node)
		left, listErr := announcementSlices(ctx, admin, node)
		if listErr == nil && !apierrors.IsNotFound(err) || len(left) > 0 {
			return fmt.Errorf("objects of %s still exist: get its Speaker: %v; %d AnnouncementSlices", node, err, len(left))
		}
		return listErr
	})
	restore(t, cluster.Start, node)
	killed = false
	within(t, time.Minute, func(ctx context.Context) error {
		s, err := speaker(ctx, admin, node)
		if err != nil {
			return err
		}
		n, err := kube.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
		if err == nil && (s.OwnerReferences[0].UID != n.UID || !meta.IsStatusConditionTrue(s.Status.Conditions, v1beta1.SpeakerReady)) {
			err = fmt.Errorf("the Speaker has the owner %s, want Node %v, and the conditions %+v", s.OwnerReferences[0].UID, n.UID, s.Status.Conditions)
		}
		return err
	})
}
