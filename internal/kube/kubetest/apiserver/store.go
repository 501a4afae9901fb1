package apiserver

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// maxHistory is the minimum number of changes that are kept for watches that resume from an earlier version. Clients
// that need older ones list again.
const maxHistory = 20_000

// store contains the objects and their recent changes. The server's lock protects it.
type store struct {
	version   int64
	objects   map[string]map[string]Object // by resource, then by namespace/name
	history   []change
	forgotten int                                   // how many changes were removed from history
	followers map[string]map[chan struct{}]struct{} // by resource, see Follow
}

// change is one write. before is nil for a new object, after for a deleted one.
type change struct {
	resource      string
	version       int64
	before, after Object
}

func newStore() store {
	return store{objects: map[string]map[string]Object{}, followers: map[string]map[chan struct{}]struct{}{}}
}

// all returns the objects of a resource, sorted by namespace and name.
func (s *store) all(resource string) []Object {
	objects := s.objects[resource]
	out := make([]Object, 0, len(objects))
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		out = append(out, objects[key])
	}
	return out
}

// put stores an object, or removes it if after is nil, and notifies the watches.
func (s *store) put(ref Ref, after Object) {
	before := s.objects[ref.Resource][ref.key()]
	s.version++
	if after == nil {
		delete(s.objects[ref.Resource], ref.key())
	} else {
		if s.objects[ref.Resource] == nil {
			s.objects[ref.Resource] = map[string]Object{}
		}
		s.objects[ref.Resource][ref.key()] = after
	}
	s.history = append(s.history, change{ref.Resource, s.version, before, after})
	if len(s.history) >= 2*maxHistory {
		s.history = slices.Clone(s.history[maxHistory:])
		s.forgotten += maxHistory
	}
	s.notify(ref.Resource)
	if len(s.history)%(maxHistory/2) == 0 { // watches of other resources must not fall behind the history
		s.notifyAll()
	}
}

func (s *store) notify(resource string) {
	for changed := range s.followers[resource] {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

func (s *store) notifyAll() {
	for resource := range s.followers {
		s.notify(resource)
	}
}

// Version returns the resource version of the last change.
func (s *Server) Version() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strconv.FormatInt(s.version, 10)
}

// Follow returns a channel that receives a value after objects of these resources have changed, until stop is called.
func (s *Server) Follow(resources ...string) (changed <-chan struct{}, stop func()) {
	follower := make(chan struct{}, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, resource := range resources {
		if s.followers[resource] == nil {
			s.followers[resource] = map[chan struct{}]struct{}{}
		}
		s.followers[resource][follower] = struct{}{}
	}
	return follower, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, resource := range resources {
			delete(s.followers[resource], follower)
		}
	}
}

// Get returns the current version of an object, or nil if it does not exist.
func (s *Server) Get(ref Ref) Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[ref.Resource][ref.key()]
}

// All returns the objects of a resource, sorted by namespace and name.
func (s *Server) All(resource string) []Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all(resource)
}

// Resources returns the resources that have objects.
func (s *Server) Resources() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Create stores a new object and keeps its status and creationTimestamp, if any.
func (s *Server) Create(resource string, obj any) error {
	o, err := Encode(obj)
	if err != nil {
		return err
	}
	namespace, name := Field(o, "metadata", "namespace"), Field(o, "metadata", "name")
	return s.locked(func() (int, any) {
		return s.create(request{Ref: Ref{Resource: resource, Namespace: namespace, Name: name}}, o)
	})
}

// Put creates or replaces an object without checking or copying its content. Objects can therefore share large values, also as
// json.RawMessage. Put completes the object's metadata, which must exist.
func (s *Server) Put(ref Ref, obj Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kind, _ := s.kind(ref.Resource)
	obj["kind"], obj["apiVersion"] = kind.Kind, kind.groupVersion()
	meta := obj["metadata"].(Object)
	meta["name"], meta["namespace"], meta["uid"] = ref.Name, ref.Namespace, "uid-"+ref.key()
	meta["resourceVersion"] = strconv.FormatInt(s.version+1, 10)
	s.put(ref, obj)
}

// Edit updates an object or its status. The function edit may modify the copy that it gets.
func (s *Server) Edit(ref Ref, edit func(Object) (Object, error)) error {
	return s.locked(func() (int, any) { return s.update(request{Ref: ref}, edit) })
}

// Delete removes an object. One with finalizers gets a deletionTimestamp and is removed with the last finalizer.
func (s *Server) Delete(ref Ref) error {
	return s.locked(func() (int, any) { return s.delete(request{Ref: ref}) })
}

// locked calls f with the lock held, and converts a status of failure to an error.
func (s *Server) locked(f func() (int, any)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, result := f(); result != nil {
		if failed, is := result.(*metav1.Status); is {
			return fmt.Errorf("%s: %s", failed.Reason, failed.Message)
		}
	}
	return nil
}

// Restore calls change and restarts the resource versions, as when a backup of the API server's database is restored.
// Watches of a resource are rejected until a client has listed it again.
func (s *Server) Restore(change func()) {
	change()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version, s.history, s.forgotten = 0, nil, 0
	for _, resource := range slices.Sorted(maps.Keys(s.objects)) {
		for key, obj := range s.objects[resource] {
			s.version++
			s.objects[resource][key] = withVersion(obj, s.version)
		}
		s.restored[resource] = true
	}
	s.notifyAll()
}

// saved is the JSON that Save writes and Load reads.
type saved struct {
	Version int64
	Objects map[string]map[string]Object
	Applied map[string]Object
}

// Save writes all objects.
func (s *Server) Save(w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return json.NewEncoder(w).Encode(saved{s.version, s.objects, s.applied})
}

// Load reads the objects that another server has saved. Watches of that server's clients must start again.
func (s *Server) Load(r io.Reader) error {
	var from saved
	if err := json.NewDecoder(r).Decode(&from); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version, s.objects, s.applied = from.Version, from.Objects, from.Applied
	s.history, s.forgotten = []change{{version: s.version + 1}}, 1
	s.version++
	return nil
}

func (s *Server) create(req request, obj Object) (int, any) {
	meta, ok := obj["metadata"].(Object)
	if !ok {
		return reject(http.StatusBadRequest, metav1.StatusReasonBadRequest, "the object has no metadata")
	}
	if prefix := Field(meta, "generateName"); prefix != "" && Field(meta, "name") == "" {
		meta["name"] = fmt.Sprintf("%s%05x", prefix, s.version+1)
	}
	if req.Name = Field(meta, "name"); req.Name == "" {
		return reject(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, "metadata.name: Required value")
	}
	if req.Namespace != "" {
		meta["namespace"] = req.Namespace
	}
	if s.objects[req.Resource][req.key()] != nil {
		return reject(http.StatusConflict, metav1.StatusReasonAlreadyExists, fmt.Sprintf("%s %q already exists", req.Resource, req.Name))
	}
	if Field(meta, "creationTimestamp") == "" {
		meta["creationTimestamp"] = now()
	}
	meta["uid"] = fmt.Sprintf("uid-%d", s.version+1)
	meta["generation"] = 1
	if code, result := s.admit(req, nil, obj); result != nil {
		return code, result
	}
	return http.StatusCreated, s.commit(req, obj)
}

func (s *Server) update(req request, edit func(Object) (Object, error)) (int, any) {
	old := s.objects[req.Resource][req.key()]
	if old == nil {
		return reject(http.StatusNotFound, metav1.StatusReasonNotFound, notFound(req.Ref))
	}
	next, err := edit(clone(old))
	if err != nil {
		return reject(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error())
	}
	meta, ok := next["metadata"].(Object)
	if !ok {
		return reject(http.StatusBadRequest, metav1.StatusReasonBadRequest, "the object has no metadata")
	}
	if v := Field(meta, "resourceVersion"); v != "" && v != Field(old, "metadata", "resourceVersion") {
		return reject(http.StatusConflict, metav1.StatusReasonConflict, "the object has been modified")
	}
	switch {
	case req.Subresource == "status":
		next["spec"] = old["spec"]
	case old["status"] != nil:
		next["status"] = clone(old["status"].(Object)) // a response to a client may still use the old one
		if req.Resource == "services" && Field(next, "spec", "type") != "LoadBalancer" {
			delete(next["status"].(Object), "loadBalancer")
		}
	}
	for _, fixed := range []string{"name", "namespace", "uid", "creationTimestamp"} {
		if was, has := old["metadata"].(Object)[fixed]; has {
			meta[fixed] = was
		}
	}
	if reflect.DeepEqual(old, next) {
		return http.StatusOK, old
	}
	if code, result := s.admit(req, old, next); result != nil {
		return code, result
	}
	return http.StatusOK, s.commit(req, next)
}

func (s *Server) delete(req request) (int, any) {
	obj := s.objects[req.Resource][req.key()]
	if obj == nil {
		return reject(http.StatusNotFound, metav1.StatusReasonNotFound, notFound(req.Ref))
	}
	if _, finalized := obj["metadata"].(Object)["finalizers"]; !finalized {
		s.put(req.Ref, nil)
		return http.StatusOK, obj
	}
	if Field(obj, "metadata", "deletionTimestamp") != "" {
		return http.StatusOK, obj
	}
	obj = clone(obj)
	obj["metadata"].(Object)["deletionTimestamp"] = now()
	return http.StatusOK, s.commit(req, obj)
}

func (s *Server) admit(req request, before, after Object) (int, any) {
	if s.Admit != nil {
		if err := s.Admit(s.all, req.Resource, before, after); err != nil {
			return reject(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, fmt.Sprintf("%s %q is invalid: %v", req.Resource, req.Name, err))
		}
	}
	return 0, nil
}

// commit stores an object with the next resource version. If its deletion is pending and it has no finalizer left,
// commit removes it.
func (s *Server) commit(req request, obj Object) Object {
	before := s.objects[req.Resource][req.key()]
	kind, _ := s.kind(req.Resource)
	obj["kind"], obj["apiVersion"] = kind.Kind, kind.groupVersion()
	meta := obj["metadata"].(Object)
	if before != nil && req.Subresource == "" {
		generation, _ := before["metadata"].(Object)["generation"].(float64)
		meta["generation"] = generation + 1
	}
	if req.Resource == "services" {
		meta["managedFields"] = managed(req, before, obj)
	}
	if finalizers, _ := meta["finalizers"].([]any); len(finalizers) == 0 {
		delete(meta, "finalizers")
		if Field(meta, "deletionTimestamp") != "" {
			s.put(req.Ref, nil)
			return before
		}
	}
	obj = withVersion(obj, s.version+1)
	s.put(req.Ref, obj)
	return obj
}

func reject(code int, reason metav1.StatusReason, message string) (int, any) {
	return code, status(code, reason, message)
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }

// Field returns a string field of an object, or "" if it is missing.
func Field(obj Object, path ...string) string {
	for _, p := range path[:len(path)-1] {
		obj, _ = obj[p].(Object)
	}
	s, _ := obj[path[len(path)-1]].(string)
	return s
}

// Encode converts a typed object to JSON.
func Encode(obj any) (out Object, err error) {
	data, err := json.Marshal(obj)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(data, &out)
	return out, err
}

// Decode converts JSON to a typed object.
func Decode(obj Object, into any) error {
	data, err := json.Marshal(obj)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

func clone(obj Object) Object {
	out, err := Encode(obj)
	if err != nil {
		panic(fmt.Sprintf("JSON that was decoded does not encode: %v", err))
	}
	return out
}

// withVersion returns a copy of an object with another resource version.
func withVersion(obj Object, version int64) Object {
	out := clone(obj)
	out["metadata"].(Object)["resourceVersion"] = strconv.FormatInt(version, 10)
	return out
}
