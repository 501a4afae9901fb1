package e2etest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
	herald "heraldlb.io/herald/internal/kube"
)

// readToken returns the token of the service account in one of Herald's pods. err is the error of the pod's lookup.
func readToken(t *testing.T, pod *corev1.Pod, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	pid, err := processOf(pod)
	if err != nil {
		t.Fatal(err)
	}
	token, err := os.ReadFile(fmt.Sprintf("/proc/%d/root/var/run/secrets/kubernetes.io/serviceaccount/token", pid))
	if err != nil {
		t.Fatal(err)
	}
	return string(token)
}

// speakerToken returns the token of a node's speaker.
func speakerToken(t *testing.T, node string) string {
	t.Helper()
	pod, err := speakerPod(t.Context(), node)
	return readToken(t, pod, err)
}

// The token of a speaker can write only the Speaker and the AnnouncementSlices of its own node.
func TestSpeakerWritesOnlyItsOwnObjects(t *testing.T) {
	needsContainers(t, "admission policies")
	serviceOn(t, "own", 81, "n2") // so that n2 has a slice
	admin := client(t, "")
	var other v1beta1.AnnouncementSlice
	within(t, 15*time.Second, func(ctx context.Context) error {
		found, err := announcementSlices(ctx, admin, "n2")
		if err == nil && len(found) == 0 {
			err = errors.New("n2 has no slice")
		}
		if err == nil {
			other = found[0]
		}
		return err
	})
	unbound, err := kube.CoreV1().ServiceAccounts(install.Namespace).CreateToken(t.Context(), install.Speaker, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	n1, noPod := client(t, speakerToken(t, "n1")), client(t, unbound.Status.Token)
	// With dryRun=All, the API server checks each request and writes nothing.
	// An update is repeated if the running speaker has written the object meanwhile.
	put := func(c *herald.Client, node string) error {
		return retry.RetryOnConflict(retry.DefaultRetry, func() error {
			const resource = herald.ResourceAnnouncementSlices
			var s v1beta1.AnnouncementSlice
			if err := admin.Herald.Get().Resource(resource).Name(other.Name).Do(t.Context()).Into(&s); err != nil {
				t.Fatal(err)
			}
			s.NodeName = node
			return c.Herald.Put().Resource(resource).Name(s.Name).Param("dryRun", "All").Body(&s).Do(t.Context()).Error()
		})
	}
	post := func(c *herald.Client, name, node string, finalizers ...string) error {
		s := &v1beta1.AnnouncementSlice{NodeName: node}
		s.Name, s.Finalizers = name, finalizers
		return c.Herald.Post().Resource(herald.ResourceAnnouncementSlices).Param("dryRun", "All").Body(s).Do(t.Context()).Error()
	}
	del := func(c *herald.Client, resource, name string) error {
		return c.Herald.Delete().Resource(resource).Name(name).Param("dryRun", "All").Do(t.Context()).Error()
	}
	status := func(c *herald.Client, node string) error {
		return retry.RetryOnConflict(retry.DefaultRetry, func() error {
			s, err := speaker(t.Context(), admin, node)
			if err != nil {
				t.Fatal(err)
			}
			update := c.Herald.Put().Resource(herald.ResourceSpeakers).Name(node).SubResource("status")
			return update.Param("dryRun", "All").Body(s).Do(t.Context()).Error()
		})
	}
	kept := metav1.ObjectMeta{Name: "n1", Finalizers: []string{"example.com/keep"}}
	for _, tc := range []struct {
		name string
		err  error
		want string // a part of the message; empty if the request is allowed
	}{
		{"create a slice of its own node", post(n1, "n1-99", "n1"), ""},
		{"update its own Speaker", status(n1, "n1"), ""},
		{"update a slice of another node", put(n1, "n2"), "can write only AnnouncementSlices with this nodeName"},
		{"change the node of another node's slice to its own", put(n1, "n1"), "can write only AnnouncementSlices with this nodeName"},
		{"create a slice of another node", post(n1, "n2-99", "n2"), "can write only AnnouncementSlices with this nodeName"},
		{"create a slice with the name of another node", post(n1, "n2-99", "n1"), "named n1- and a number"},
		{"create more than 10,000 slices", post(n1, "n1-10000", "n1"), "a number from 0 to 9999"},
		{"create a second slice with the same number", post(n1, "n1-099", "n1"), "a number from 0 to 9999"},
		{"create a slice with a finalizer", post(n1, "n1-99", "n1", "example.com/keep"), "cannot add finalizers"},
		{"create its Speaker with a finalizer", n1.Herald.Post().Resource(herald.ResourceSpeakers).Param("dryRun", "All").
			Body(&v1beta1.Speaker{ObjectMeta: kept}).Do(t.Context()).Error(), "cannot add finalizers"},
		{"update the Speaker of another node", status(n1, "n2"), "can write only the Speaker with the same name"},
		{"delete a slice of another node", del(n1, herald.ResourceAnnouncementSlices, other.Name), "can write only AnnouncementSlices with this nodeName"},
		{"delete the Speaker of another node", del(n1, herald.ResourceSpeakers, "n2"), "can write only the Speaker with the same name"},
		{"create a slice with a token that belongs to no pod", post(noPod, "n1-99", "n1"), "this token contains no node name"},
	} {
		if (tc.want == "") != (tc.err == nil) || tc.err != nil && !(apierrors.IsForbidden(tc.err) && strings.Contains(tc.err.Error(), tc.want)) {
			t.Errorf("%s: %v, want %q", tc.name, tc.err, tc.want)
		}
	}
}

// The tokens of Herald's programs allow exactly the requests in these lists. The test sends every kind of request that the
// API server offers, without effect.
func TestTokenPermissions(t *testing.T) {
	needsContainers(t, "permissions")
	// Kubernetes allows these to every service account.
	everyAccount := []string{
		"get clustertrustbundles.certificates.k8s.io", "list clustertrustbundles.certificates.k8s.io",
		"create selfsubjectaccessreviews.authorization.k8s.io", "create selfsubjectrulesreviews.authorization.k8s.io",
		"create selfsubjectreviews.authentication.k8s.io",
	}
	configuration := []string{
		"list bfdprofiles.heraldlb.io", "list bgpadvertisements.heraldlb.io", "list bgppeers.heraldlb.io",
		"list communities.heraldlb.io", "list ipaddresspools.heraldlb.io", "list l2advertisements.heraldlb.io",
	}
	t.Run("the speaker cannot change Services, Nodes, Secrets or configuration", func(t *testing.T) {
		token := speakerToken(t, "n1")
		checkAllowed(t, allowedRequests(t, token), everyAccount, configuration, []string{
			"list services", "list nodes", "list nodesummaries.heraldlb.io", "list endpointslices.discovery.k8s.io", "list secrets in herald-system", "list daemonsets.apps in herald-system",
			"get pods in herald-system", "create events.events.k8s.io",
			// Only for its own node: TestSpeakerWritesOnlyItsOwnObjects.
			"list speakers.heraldlb.io", "create speakers.heraldlb.io", "delete speakers.heraldlb.io", "update speakers/status.heraldlb.io",
			"list announcementslices.heraldlb.io", "create announcementslices.heraldlb.io", "update announcementslices.heraldlb.io",
			"delete announcementslices.heraldlb.io",
		})
	})
	t.Run("the controller", func(t *testing.T) {
		_, pod, err := leader(t.Context())
		token := readToken(t, pod, err)
		checkAllowed(t, allowedRequests(t, token), everyAccount, configuration, []string{
			"list endpointslices.discovery.k8s.io",
			"list services", "get services", "patch services/status", "list nodes", "list namespaces",
			"list speakers.heraldlb.io", "list announcementslices.heraldlb.io",
			"list nodesummaries.heraldlb.io", "create nodesummaries.heraldlb.io", "update nodesummaries.heraldlb.io",
			"patch bfdprofiles/status.heraldlb.io", "patch bgpadvertisements/status.heraldlb.io", "patch bgppeers/status.heraldlb.io",
			"patch communities/status.heraldlb.io", "patch ipaddresspools/status.heraldlb.io", "patch l2advertisements/status.heraldlb.io",
			"list pods", "patch pods/status", "list leases.coordination.k8s.io",
			"create events.events.k8s.io",
			"create leases.coordination.k8s.io in herald-system",
			"get leases.coordination.k8s.io herald-controller in herald-system", "update leases.coordination.k8s.io herald-controller in herald-system",
			"create secrets in herald-system", "get secrets herald-gossip in herald-system",
		})
		t.Run("can change only the status and one annotation of Services", func(t *testing.T) {
			services := clientWithToken(t, token).CoreV1().Services("default")
			patch := func(patch string) (*corev1.Service, error) {
				return services.Patch(t.Context(), "kubernetes", types.MergePatchType, []byte(patch), metav1.PatchOptions{DryRun: []string{"All"}}, "status")
			}
			before, err := services.Get(t.Context(), "kubernetes", metav1.GetOptions{}) // every cluster has this one
			if err != nil {
				t.Fatal(err)
			}
			after, err := patch(`{"metadata":{"annotations":{"heraldlb.io/pool":"lan"}},"spec":{"externalIPs":["192.0.2.66"],"selector":{"app":"other"}}}`)
			if err != nil {
				t.Fatal(err)
			}
			if after.Annotations["heraldlb.io/pool"] != "lan" || len(after.Spec.ExternalIPs) > 0 || len(after.Spec.Selector) != len(before.Spec.Selector) {
				t.Errorf("a patch of the status changed more than the status and the annotation: %+v", after)
			}
			for _, p := range []struct{ patch, want string }{
				{`{"metadata":{"labels":{"a":"b"}}}`, "cannot change labels"},
				{`{"metadata":{"finalizers":["a/b"]}}`, "cannot change labels, finalizers"},
				{`{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"gone","uid":"0"}]}}`, "cannot change labels, finalizers or owners"},
				{`{"metadata":{"annotations":{"a":"b"}}}`, "can change only the annotations heraldlb.io/pool"},
			} {
				if _, err := patch(p.patch); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), p.want) {
					t.Errorf("%s: %v, want %q", p.patch, err, p.want)
				}
			}
		})
		t.Run("can change only the condition Ready of pods, with one reason", func(t *testing.T) {
			found, err := kube.CoreV1().Pods(metav1.NamespaceDefault).List(t.Context(), metav1.ListOptions{LabelSelector: "app=testapp"})
			if err != nil || len(found.Items) == 0 {
				t.Fatalf("%d pods, %v", len(found.Items), err)
			}
			pods := clientWithToken(t, token).CoreV1().Pods(metav1.NamespaceDefault)
			for _, p := range []struct{ patch, want string }{
				{`{"status":{"conditions":[{"type":"Ready","status":"False","reason":"HeraldNodeUnreachable","message":"m"}]}}`, ""},
				{`{"status":{"conditions":[{"type":"Ready","status":"False","reason":"Other"}]}}`, "can set the condition Ready of pods only to False with the reason HeraldNodeUnreachable"},
				{`{"status":{"conditions":[{"type":"ContainersReady","status":"False"}]}}`, "can change only the condition Ready in the status of a pod"},
				{`{"status":{"conditions":[{"type":"example.com/gate","status":"True"}]}}`, "can change only the condition Ready in the status of a pod"},
				{`{"status":{"podIP":"192.0.2.66","podIPs":[{"$patch":"replace"},{"ip":"192.0.2.66"}]}}`, "can change only the condition Ready in the status of a pod"},
				{`{"status":{"message":"m"}}`, "can change only the condition Ready in the status of a pod"},
				{`{"metadata":{"labels":{"app":"other"}}}`, "cannot change metadata of pods"},
				{`{"metadata":{"annotations":{"a":"b"}}}`, "cannot change metadata of pods"},
				{`{"metadata":{"finalizers":["a/b"]}}`, "cannot change metadata of pods"},
			} {
				_, err := pods.Patch(t.Context(), found.Items[0].Name, types.StrategicMergePatchType, []byte(p.patch), metav1.PatchOptions{DryRun: []string{"All"}}, "status")
				if (p.want == "") != (err == nil) || err != nil && !(apierrors.IsForbidden(err) && strings.Contains(err.Error(), p.want)) {
					t.Errorf("%s: %v, want %q", p.patch, err, p.want)
				}
			}
		})
	})
}

// checkAllowed fails the test unless the allowed requests are exactly those in the lists.
func checkAllowed(t *testing.T, allowed []string, lists ...[]string) {
	t.Helper()
	want := slices.Concat(lists...)
	for _, a := range allowed {
		if !slices.Contains(want, a) {
			t.Errorf("the token unexpectedly allows: %s", a)
		}
	}
	for _, w := range want {
		if !slices.Contains(allowed, w) {
			t.Errorf("the token does not allow: %s", w)
		}
	}
}

// apiRequest is a request to the API server.
type apiRequest struct {
	verb, resource string // the resource with its group
	name           string // of the object; empty for the collection, or for an object that does not exist
	namespace      string // empty for cluster-wide resources
	path           string
}

func (a apiRequest) String() string {
	words := []string{a.verb, a.resource}
	if a.name != "" {
		words = append(words, a.name)
	}
	return strings.Join(words, " ")
}

// clientWithToken returns a client that authenticates only with a token.
func clientWithToken(t *testing.T, token string) kubernetes.Interface {
	t.Helper()
	c, err := kubernetes.NewForConfig(restConfig(t, token))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// allowedRequests sends all apiRequests with a token, and returns those that the API server does not forbid. If a request is
// allowed in only one of the two namespaces, its name includes the namespace. Writes are dry runs and change nothing.
func allowedRequests(t *testing.T, token string) (allowed []string) {
	t.Helper()
	requests := apiRequests(t)
	api := clientWithToken(t, token).CoreV1().RESTClient()
	var mu sync.Mutex
	namespacesOf := map[string][]string{} // by allowed request
	var group errgroup.Group
	group.SetLimit(8)
	for _, a := range requests {
		group.Go(func() error {
			method := map[string]string{"get": "GET", "list": "GET", "create": "POST", "update": "PUT", "patch": "PATCH", "delete": "DELETE", "deletecollection": "DELETE"}[a.verb]
			req := api.Verb(method).AbsPath(a.path)
			if method != "GET" {
				req = req.Param("dryRun", "All").Body([]byte("{}")).SetHeader("Content-Type", "application/json")
			} else {
				req = req.Param("limit", "1")
			}
			if method == "PATCH" {
				req = req.SetHeader("Content-Type", string(types.MergePatchType))
			}
			err := req.Do(t.Context()).Error()
			if apierrors.IsForbidden(err) && strings.Contains(err.Error(), fmt.Sprintf("cannot %s resource", a.verb)) {
				return nil
			}
			if apierrors.IsUnauthorized(err) {
				return fmt.Errorf("%v: the API server does not accept the token: %w", a, err)
			}
			mu.Lock()
			defer mu.Unlock()
			namespacesOf[a.String()] = append(namespacesOf[a.String()], a.namespace)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	for request, namespaces := range namespacesOf {
		if len(namespaces) == 1 && namespaces[0] != "" {
			request += " in " + namespaces[0]
		}
		allowed = append(allowed, request)
	}
	slices.Sort(allowed)
	t.Logf("%d of %d requests are allowed: %s", len(allowed), len(requests), strings.Join(allowed, "; "))
	return allowed
}

// apiRequests returns a request for every verb, except watch, of every resource and subresource of the API server. Namespaced
// resources have one in the namespace default and one in Herald's.
func apiRequests(t *testing.T) (all []apiRequest) {
	t.Helper()
	// The objects for which roles of Herald contain a resourceName.
	named := map[string]string{"leases.coordination.k8s.io": "herald-controller", "secrets": "herald-gossip"}
	_, lists, err := kube.Discovery().ServerGroupsAndResources()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{} // permissions are the same for all versions of a group
	for _, list := range lists {
		gv, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			t.Fatal(err)
		}
		root := "/apis/" + list.GroupVersion
		if gv.Group == "" {
			root = "/api/" + gv.Version
		}
		for _, r := range list.APIResources {
			full := r.Name
			if gv.Group != "" {
				full += "." + gv.Group
			}
			if seen[full] {
				continue
			}
			seen[full] = true
			namespaces := []string{""}
			if r.Namespaced {
				namespaces = []string{metav1.NamespaceDefault, install.Namespace}
			}
			resource, sub, _ := strings.Cut(r.Name, "/")
			for _, namespace := range namespaces {
				collection := root
				if namespace != "" {
					collection += "/namespaces/" + namespace
				}
				collection += "/" + resource
				for _, verb := range r.Verbs {
					a := apiRequest{verb: verb, resource: full, namespace: namespace, path: collection + "/nothing"}
					switch {
					case verb == "watch":
						continue
					case sub != "":
						a.path += "/" + sub
					case verb == "list" || verb == "create" || verb == "deletecollection":
						a.path = collection
					case named[full] != "":
						byName := a
						byName.name, byName.path = named[full], collection+"/"+named[full]
						all = append(all, byName)
					}
					all = append(all, a)
				}
			}
		}
	}
	if len(all) < 500 {
		t.Fatalf("discovery found only %d requests", len(all))
	}
	return all
}
