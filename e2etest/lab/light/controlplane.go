package light

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// ControlPlane is the configuration of the control plane.
type ControlPlane struct {
	Listen string
	// Cert, Key and ClientCA are files. Clients may do everything if they have a certificate of ClientCA, or the token
	// in the file Token.
	Cert, Key, ClientCA, Token string
	// Services4 and Services6 are the ranges of cluster IPs. The first address of each is the API server's.
	Services4, Services6 netip.Prefix
	// State is the file that keeps all objects while the control plane does not run.
	State string
	// Logs is the directory in which kubelets store the output of containers.
	Logs string
}

// Run serves the API and runs the controllers until ctx is done.
func (c ControlPlane) Run(ctx context.Context) error {
	api := apiserver.New()
	api.Admit = (&admission{services4: c.Services4, services6: c.Services6}).admit
	if state, err := os.Open(c.State); err == nil {
		defer state.Close()
		if err := api.Load(state); err != nil {
			return fmt.Errorf("read %s: %w", c.State, err)
		}
	}
	for _, name := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem, corev1.NamespaceNodeLease} {
		if api.Get(apiserver.Ref{Resource: "namespaces", Name: name}) != nil {
			continue
		}
		if err := api.Create("namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelMetadataName: name}}}); err != nil {
			return err
		}
	}
	ca, err := os.ReadFile(c.ClientCA)
	if err != nil {
		return err
	}
	token, err := os.ReadFile(c.Token)
	if err != nil {
		return err
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(ca)
	server := &http.Server{
		Handler:     authenticate("Bearer "+string(token), c.withLogs(api)),
		TLSConfig:   &tls.Config{ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients},
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	go controllers{api}.run(ctx)
	failed := make(chan error, 1)
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return err
	}
	go func() { failed <- server.ServeTLS(listener, c.Cert, c.Key) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		api.Close()
		return errors.Join(server.Close(), c.save(api))
	}
}

func (c ControlPlane) save(api *apiserver.Server) error {
	state, err := os.Create(c.State)
	if err != nil {
		return err
	}
	return errors.Join(api.Save(state), state.Close())
}

func authenticate(token string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.VerifiedChains) == 0 && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte(token)) == 0 {
			http.Error(w, `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Unauthorized", "code": 401}`, http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// withLogs handles kubectl logs, and passes all other requests to the API server.
func (c ControlPlane) withLogs(api *apiserver.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/") // api/v1/namespaces/NAMESPACE/pods/NAME/log
		if len(parts) != 7 || parts[4] != "pods" || parts[6] != "log" {
			api.ServeHTTP(w, r)
			return
		}
		var pod corev1.Pod
		if obj := api.Get(apiserver.Ref{Resource: "pods", Namespace: parts[3], Name: parts[5]}); obj == nil || apiserver.Decode(obj, &pod) != nil {
			http.Error(w, "no such pod", http.StatusNotFound)
			return
		}
		container := r.URL.Query().Get("container")
		for i := range pod.Spec.Containers {
			if container == "" || container == pod.Spec.Containers[i].Name {
				http.ServeFile(w, r, logFile(c.Logs, &pod, pod.Spec.Containers[i].Name))
				return
			}
		}
		http.Error(w, "no such container", http.StatusNotFound)
	})
}

func logFile(dir string, pod *corev1.Pod, container string) string {
	return filepath.Join(dir, fmt.Sprintf("pod-%s-%s-%s.log", pod.Namespace, pod.Name, container))
}

// controllers reconcile all objects after each change of one that they depend on.
type controllers struct{ *apiserver.Server }

func (c controllers) run(ctx context.Context) {
	tick := time.NewTicker(time.Second) // a node that stops sending heartbeats changes no object
	defer tick.Stop()
	// Not Leases: 100 nodes renew them 40 times a second.
	changed, stop := c.Follow("nodes", "pods", "deployments", "daemonsets", "services", "endpointslices")
	defer stop()
	var nodes nodeMonitor
	for {
		nodes.watch(c, time.Now())
		c.runWorkloads()
		c.writeEndpoints()
		c.collectGarbage()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
		}
	}
}

// collectGarbage deletes objects whose owner is gone.
func (c controllers) collectGarbage() {
	uids := map[string]bool{}
	owned := map[apiserver.Ref]string{}
	for _, resource := range c.Resources() {
		for _, obj := range c.All(resource) {
			meta := obj["metadata"].(apiserver.Object)
			uids[apiserver.Field(meta, "uid")] = true
			if owners, _ := meta["ownerReferences"].([]any); len(owners) > 0 && meta["deletionTimestamp"] == nil {
				owned[apiserver.Ref{Resource: resource, Namespace: apiserver.Field(meta, "namespace"), Name: apiserver.Field(meta, "name")}] = apiserver.Field(owners[0].(apiserver.Object), "uid")
			}
		}
	}
	for ref, owner := range owned {
		if !uids[owner] {
			_ = c.Delete(ref) // already deleted is fine
		}
	}
}

// list returns all objects of a resource, decoded. It skips those that do not decode, because the API server does not
// validate objects.
func list[T any](s *apiserver.Server, resource string) []*T {
	var out []*T
	for _, obj := range s.All(resource) {
		into := new(T)
		if err := apiserver.Decode(obj, into); err == nil {
			out = append(out, into)
		}
	}
	return out
}

// edit updates an object or its status, unless the update would change nothing.
func edit[T any](s *apiserver.Server, ref apiserver.Ref, change func(*T)) {
	_ = s.Edit(ref, func(old apiserver.Object) (apiserver.Object, error) { // already deleted is fine
		typed := new(T)
		if err := apiserver.Decode(old, typed); err != nil {
			return nil, err
		}
		change(typed)
		return apiserver.Encode(typed)
	})
}
