package apiserver

import (
	"encoding/json"
	"net/http"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
)

// selects returns a function that reports whether an object matches the selectors of a list or watch request.
func selects(r *http.Request, req request) (func(Object) bool, error) {
	selector, err := fields.ParseSelector(r.URL.Query().Get("fieldSelector"))
	if err != nil {
		return nil, err
	}
	labeled, err := labels.Parse(r.URL.Query().Get("labelSelector"))
	if err != nil {
		return nil, err
	}
	return func(obj Object) bool {
		if obj == nil || req.Namespace != "" && Field(obj, "metadata", "namespace") != req.Namespace || req.Name != "" && Field(obj, "metadata", "name") != req.Name {
			return false
		}
		meta, _ := obj["metadata"].(Object)
		marks, _ := meta["labels"].(Object)
		has := labels.Set{}
		for k := range marks {
			has[k] = Field(marks, k)
		}
		if !labeled.Matches(has) {
			return false
		}
		return selector.Matches(fields.Set{
			"spec.type":          Field(obj, "spec", "type"),
			"spec.clusterIP":     Field(obj, "spec", "clusterIP"),
			"metadata.name":      Field(obj, "metadata", "name"),
			"metadata.namespace": Field(obj, "metadata", "namespace"),
			"nodeName":           Field(obj, "nodeName"),
			"spec.nodeName":      Field(obj, "spec", "nodeName"),
			// Fields of events, for kubectl describe.
			"involvedObject.kind":      Field(obj, "regarding", "kind"),
			"involvedObject.name":      Field(obj, "regarding", "name"),
			"involvedObject.namespace": Field(obj, "regarding", "namespace"),
			"involvedObject.uid":       Field(obj, "regarding", "uid"),
		})
	}, nil
}

func (s *Server) list(w http.ResponseWriter, r *http.Request, req request) {
	wanted, err := selects(r, req)
	if err != nil {
		fail(w, http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error())
		return
	}
	s.mu.Lock()
	kind, _ := s.kind(req.Resource)
	items := []Object{}
	for _, obj := range s.all(req.Resource) {
		if wanted(obj) {
			items = append(items, obj)
		}
	}
	version := s.version
	delete(s.restored, req.Resource)
	s.mu.Unlock()
	meta := Object{"resourceVersion": strconv.FormatInt(max(version, 1), 10)}
	respond(w, http.StatusOK, s.listOf(r, req, kind, meta, items))
	s.mu.Lock()
	s.lists[req.Resource]++
	s.mu.Unlock()
}

// watch streams changes since the requested version. With sendInitialEvents, or without a version, it first sends all
// objects.
func (s *Server) watch(w http.ResponseWriter, r *http.Request, req request) {
	wanted, err := selects(r, req)
	if err != nil {
		fail(w, http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error())
		return
	}
	from, err := strconv.ParseInt(r.URL.Query().Get("resourceVersion"), 10, 64)
	s.mu.Lock()
	all := err != nil || r.URL.Query().Get("sendInitialEvents") == "true"
	if all {
		delete(s.restored, req.Resource)
	}
	gone := !all && (s.restored[req.Resource] || s.forgotten > 0 && from > 0 && from < s.history[0].version-1)
	kind, _ := s.kind(req.Resource)
	s.mu.Unlock()
	if gone {
		fail(w, http.StatusGone, metav1.StatusReasonExpired, "there is no such version")
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	view := s.viewOf(r, req)
	send := func(what string, obj Object) {
		if data, err := json.Marshal(Object{"type": what, "object": obj}); err == nil {
			w.Write(append(data, '\n')) // if the client has disconnected, the request's context ends
		}
	}

	s.mu.Lock()
	if all {
		for _, obj := range s.all(req.Resource) {
			if wanted(obj) {
				send("ADDED", view(obj))
			}
		}
		from = s.version
		send("BOOKMARK", Object{"kind": kind.Kind, "apiVersion": kind.groupVersion(), "metadata": Object{
			"resourceVersion": strconv.FormatInt(max(from, 1), 10),
			"annotations":     Object{metav1.InitialEventsAnnotationKey: "true"},
		}})
	}
	s.mu.Unlock()
	s.sendChanges(r, req, from, wanted, func(what string, obj Object) { send(what, view(obj)) }, w.(http.Flusher).Flush)
}

// sendChanges sends all changes after a version, until the client disconnects.
func (s *Server) sendChanges(r *http.Request, req request, from int64, wanted func(Object) bool, send func(what string, obj Object), flush func()) {
	changed, stop := s.Follow(req.Resource)
	defer stop()
	for next := 0; ; { // the number of changes sent so far, including those no longer in history
		s.mu.Lock()
		if next > 0 && next < s.forgotten {
			s.mu.Unlock()
			return // too slow: the client will resume from a version that is no longer available, and list again
		}
		pending := s.history[min(max(next-s.forgotten, 0), len(s.history)):]
		next = s.forgotten + len(s.history)
		s.mu.Unlock()
		for _, c := range pending {
			if c.resource != req.Resource || c.version <= from {
				continue
			}
			was, is := wanted(c.before), wanted(c.after)
			switch {
			case !was && is:
				send("ADDED", c.after)
			case was && is:
				send("MODIFIED", c.after)
			case was:
				// Like the API server, send the last state that matched, with the version of the change.
				send("DELETED", withVersion(c.before, c.version))
			}
		}
		flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		case <-s.done:
			return
		}
	}
}
