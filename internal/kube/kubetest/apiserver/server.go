// Package apiserver is a Kubernetes API server in memory. It supports HTTP, resource versions with conflicts, status
// subresources, watches, finalizers, the discovery and the tables that kubectl needs, and simulated faults. Unit tests
// use it through package kubetest, and light labs as their control plane.
//
// It stores objects as they are. Admit may set defaults, allocate and validate, and only HTTP clients act on objects.
// Anything that Herald does not depend on is missing. Tests that depend on the real API server need a lab with
// containers.
package apiserver

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
)

// Object is the JSON of an API object. Objects that the server has stored must not be modified.
type Object = map[string]any

// Ref identifies an object, a subresource of it, or, without a name, all objects of a resource.
type Ref struct{ Resource, Namespace, Name, Subresource string }

func (r Ref) key() string { return r.Namespace + "/" + r.Name }

// Server is the API server. All its methods are safe for concurrent use.
type Server struct {
	// Admit may complete or reject an object before it is stored; before is nil for a new one. The function all returns
	// the stored objects of a resource. Admit is called by one goroutine at a time. Set it before the server is used.
	Admit func(all func(resource string) []Object, resource string, before, after Object) error

	done chan struct{} // closed by Close, which ends all watches
	mu   sync.Mutex
	store
	defined  map[string]Kind   // by resource
	applied  map[string]Object // the last applied configuration, by resource, object and field manager
	requests []string
	lists    map[string]int
	fault    func(*http.Request) int
	writing  sync.RWMutex // read-locked from a write until written has returned
	written  func(*http.Request)
	denied   map[string]bool
	restored map[string]bool // resources that no client has listed since Restore
}

// New returns a server without objects.
func New() *Server {
	return &Server{done: make(chan struct{}), store: newStore(), defined: map[string]Kind{}, applied: map[string]Object{}, lists: map[string]int{}, denied: map[string]bool{}, restored: map[string]bool{}}
}

// Close ends all watches.
func (s *Server) Close() { close(s.done) }

// request is a parsed request.
type request struct {
	Ref
	group, version string
	manager        string // the field manager of a write
}

// parse reads /api/v1/... and /apis/GROUP/VERSION/...
func parse(r *http.Request) (request, bool) {
	req := request{manager: r.URL.Query().Get("fieldManager")}
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case len(parts) > 2 && parts[0] == "api":
		req.version, parts = parts[1], parts[2:]
	case len(parts) > 3 && parts[0] == "apis":
		req.group, req.version, parts = parts[1], parts[2], parts[3:]
	default:
		return request{}, false
	}
	if len(parts) >= 3 && parts[0] == "namespaces" && parts[2] != "status" && parts[2] != "finalize" {
		req.Namespace, parts = parts[1], parts[2:]
	}
	for i, to := range []*string{&req.Resource, &req.Name, &req.Subresource} {
		if i < len(parts) {
			*to = parts[i]
		}
	}
	return req, true
}

// Asked returns the object of a request, and the verb and the API group that a role must grant for it.
func Asked(r *http.Request) (ref Ref, verb, group string, ok bool) {
	req, ok := parse(r)
	verb = map[string]string{http.MethodGet: "get", http.MethodPost: "create", http.MethodPut: "update", http.MethodPatch: "patch", http.MethodDelete: "delete"}[r.Method]
	if req.Name == "" && verb == "get" {
		verb = "list"
		selector, _ := fields.ParseSelector(r.URL.Query().Get("fieldSelector")) // an invalid one selects nothing by name
		if selector != nil {
			req.Name, _ = selector.RequiresExactMatch("metadata.name")
		}
	}
	if r.URL.Query().Get("watch") != "" {
		verb = "watch"
	}
	return req.Ref, verb, req.group, ok
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.discover(w, r) {
		return
	}
	req, ok := parse(r)
	s.mu.Lock()
	if _, known := s.kind(req.Resource); !ok || !known {
		s.mu.Unlock()
		fail(w, http.StatusNotFound, metav1.StatusReasonNotFound, "no such resource: "+r.URL.Path)
		return
	}
	if r.Method != http.MethodGet {
		resource := strings.TrimSuffix(req.Resource+"/"+req.Subresource, "/")
		s.requests = append(s.requests, r.Method+" "+resource+" "+strings.Trim(req.key(), "/"))
		s.requests = s.requests[max(0, len(s.requests)-maxHistory):]
	}
	fault := s.fault
	s.mu.Unlock()
	if fault != nil {
		if code := fault(r); code != 0 {
			fail(w, code, reasons[code], "refused by the test")
			return
		}
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	switch {
	case r.Method == http.MethodGet && r.URL.Query().Get("watch") != "":
		s.watch(w, r, req)
	case r.Method == http.MethodGet && req.Name == "":
		s.list(w, r, req)
	case r.Method == http.MethodGet:
		obj := s.Get(req.Ref)
		if obj == nil {
			fail(w, http.StatusNotFound, metav1.StatusReasonNotFound, notFound(req.Ref))
			return
		}
		if req.Subresource == "scale" {
			obj = scale(obj)
		}
		respond(w, http.StatusOK, s.viewOf(r, req)(obj))
	default:
		s.writing.RLock()
		code, result := s.write(r, req, body)
		if s.written != nil {
			s.written(r)
		}
		s.writing.RUnlock()
		respond(w, code, result)
	}
}

// Fault makes the server call f for every request from now on. If f returns a status other than 0, the server responds
// with it and does nothing else. A nil f ends this. f runs on the server's goroutines, concurrently with the test.
func (s *Server) Fault(f func(*http.Request) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Written makes the server call f after each write, before it responds. A nil f ends this. Earlier functions have returned then.
// f runs on the server's goroutines, and may still run when the test sees the write.
func (s *Server) Written(f func(*http.Request)) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.written = f
}

// Writes returns all requests so far that could change an object, such as "PATCH services/status web/shop".
func (s *Server) Writes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// Lists returns how many list requests for a resource have been completed, without watches.
func (s *Server) Lists(resource string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lists[resource]
}

var reasons = map[int]metav1.StatusReason{
	http.StatusConflict:            metav1.StatusReasonConflict,
	http.StatusForbidden:           metav1.StatusReasonForbidden,
	http.StatusUnauthorized:        metav1.StatusReasonUnauthorized,
	http.StatusNotFound:            metav1.StatusReasonNotFound,
	http.StatusInternalServerError: metav1.StatusReasonInternalError,
	http.StatusServiceUnavailable:  metav1.StatusReasonServiceUnavailable,
}

func status(code int, reason metav1.StatusReason, message string) *metav1.Status {
	return &metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
		Status:   metav1.StatusFailure, Code: int32(code), Reason: reason, Message: message,
	}
}

func notFound(r Ref) string { return fmt.Sprintf("%s %q not found", r.Resource, r.Name) }

func fail(w http.ResponseWriter, code int, reason metav1.StatusReason, message string) {
	respond(w, code, status(code, reason, message))
}

func respond(w http.ResponseWriter, code int, obj any) {
	data, err := json.Marshal(obj)
	if err != nil {
		code, data = http.StatusInternalServerError, []byte(err.Error())
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(data)
}
