package e2etest

// The test in this file runs last, because it checks Herald's requests during all other tests.

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"heraldlb.io/herald/e2etest/install"
)

// permission allows a service account of Herald one verb on one resource.
type permission struct {
	account, verb, group, resource string // the resource with its subresource
	name                           string // of the only object; empty for all objects
	own                            bool   // only in Herald's namespace
}

func (r permission) String() string {
	words := []string{r.account, "may", r.verb, r.resource}
	if r.group != "" {
		words[3] += "." + r.group
	}
	if r.name != "" {
		words = append(words, r.name)
	}
	if r.own {
		words = append(words, "in "+install.Namespace)
	}
	return strings.Join(words, " ")
}

// covers reports whether the permission allows a request.
func (r permission) covers(e *auditv1.Event) bool {
	o := e.ObjectRef
	resource := o.Resource
	if o.Subresource != "" {
		resource += "/" + o.Subresource
	}
	return e.User.Username == accountPrefix+r.account && e.Verb == r.verb && o.APIGroup == r.group && resource == r.resource &&
		(r.name == "" || r.name == o.Name) && (!r.own || o.Namespace == install.Namespace)
}

// watch returns the permission to watch the same objects. Herald's caches need no list if the API server supports watches
// that begin with all objects.
func (r permission) watch() permission {
	r.verb = "watch"
	return r
}

// accountPrefix is the prefix of the user names of Herald's service accounts.
const accountPrefix = "system:serviceaccount:" + install.Namespace + ":"

// rarelyUsed contains the permissions that Herald does not need in these tests, and the reason for them.
var rarelyUsed = map[string]string{
	"herald-controller may get services":             "after a restore of etcd the cache shows older versions than were written",
	"herald-speaker may delete speakers.heraldlb.io": "a Node of the same name can be another one before the garbage collector has seen it",
}

// deniedPeriods contains the periods in which the API server may deny requests because of a test.
var deniedPeriods struct {
	sync.Mutex
	all []deniedPeriod
}

type deniedPeriod struct {
	group    string // of the API
	from, to time.Time
}

// allGroups matches all groups of the API, as in roles.
const allGroups = "*"

// allowDenials lets the API server deny Herald's requests for resources of a group until the function that it returns is
// called.
func allowDenials(group string) (end func()) {
	from := time.Now()
	return func() {
		deniedPeriods.Lock()
		defer deniedPeriods.Unlock()
		deniedPeriods.all = append(deniedPeriods.all, deniedPeriod{group, from, time.Now()})
	}
}

// denialAllowed reports whether the API server may have denied a request because of a test.
func denialAllowed(e *auditv1.Event) bool {
	deniedPeriods.Lock()
	defer deniedPeriods.Unlock()
	return e.ObjectRef != nil && slices.ContainsFunc(deniedPeriods.all, func(p deniedPeriod) bool {
		at := e.RequestReceivedTimestamp.Time
		return (p.group == allGroups || p.group == e.ObjectRef.APIGroup) && at.After(p.from) && at.Before(p.to)
	})
}

// Herald's programs use all of their permissions in the tests of this package, and the API server denies none of their
// requests.
func TestPermissionsMatchRequests(t *testing.T) {
	needsContainers(t, "permissions, and an audit log")
	if flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.skip").Value.String() != "" {
		t.Skip("only all tests together, or their part with containers, use all permissions")
	}
	permissions := grantedPermissions(t)
	used := map[permission]int{}
	requests, denied := 0, map[string]int{}
	for e := range auditEvents(t) {
		requests++
		if e.ResponseStatus != nil && e.ResponseStatus.Code == http.StatusForbidden {
			if !denialAllowed(e) {
				denied[fmt.Sprintf("%s: %s %s was denied: %s", strings.TrimPrefix(e.User.Username, accountPrefix), e.Verb, e.RequestURI, e.ResponseStatus.Message)]++
			}
			continue
		}
		for _, r := range permissions {
			if e.ObjectRef != nil && r.covers(e) {
				used[r]++
			}
		}
	}
	for _, request := range slices.Sorted(maps.Keys(denied)) {
		t.Errorf("%s (%d times)", request, denied[request])
	}
	for _, r := range permissions {
		reason, rare := rarelyUsed[r.String()]
		switch {
		case used[r] == 0 && rare:
			t.Logf("%s, and did not use it: %s", r, reason)
		case used[r] == 0 && (r.verb != "list" || used[r.watch()] == 0):
			t.Errorf("%s, and never uses it", r)
		}
	}
	t.Logf("%d requests used %d of %d permissions", requests, len(used), len(permissions))
}

// grantedPermissions returns the permissions of all installations in these tests: with custom resources, with a ConfigMap,
// and with protected metrics.
func grantedPermissions(t *testing.T) (all []permission) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "config", "rbac", "*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, filepath.Join(root, "config", "pods", "rbac.yaml"), filepath.Join(root, "config", "configmap", "rbac.yaml"), filepath.Join(root, "config", "metrics-auth", "rbac.yaml"))
	rules := map[string][]rbacv1.PolicyRule{} // by kind and name of the role
	var bindings []rbacv1.RoleBinding
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for documents := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096); ; {
			var doc struct {
				rbacv1.RoleBinding `json:",inline"`
				Rules              []rbacv1.PolicyRule `json:"rules"`
			}
			if err := documents.Decode(&doc); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%s: %v", f, err)
			}
			if len(doc.Subjects) > 0 {
				bindings = append(bindings, doc.RoleBinding)
			}
			rules[doc.Kind+"/"+doc.Name] = doc.Rules
		}
	}
	for _, b := range bindings {
		role, ok := rules[b.RoleRef.Kind+"/"+b.RoleRef.Name]
		if !ok {
			t.Fatalf("%s %s refers to %s %s, which does not exist", b.Kind, b.Name, b.RoleRef.Kind, b.RoleRef.Name)
		}
		for _, s := range b.Subjects {
			for _, rule := range role {
				all = append(all, expandRule(s.Name, b.Kind == "RoleBinding", rule)...)
			}
		}
	}
	return all
}

// expandRule returns a permission for each combination of verb, resource and resourceName of a rule.
func expandRule(account string, own bool, rule rbacv1.PolicyRule) (all []permission) {
	names := rule.ResourceNames
	if len(names) == 0 {
		names = []string{""}
	}
	for _, group := range rule.APIGroups {
		for _, resource := range rule.Resources {
			for _, verb := range rule.Verbs {
				for _, name := range names {
					all = append(all, permission{account, verb, group, resource, name, own})
				}
			}
		}
	}
	return all
}

// auditEvents yields all requests of Herald's programs, without those that tests sent with their tokens.
func auditEvents(t *testing.T) func(yield func(*auditv1.Event) bool) {
	t.Helper()
	f, err := os.Open(cluster.AuditLog())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return func(yield func(*auditv1.Event) bool) {
		lines := bufio.NewScanner(f)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			// If an API server is killed while it writes an event, the next one continues on the same line.
			last := max(0, bytes.LastIndex(lines.Bytes(), []byte(`{"kind":"Event","apiVersion":"audit.k8s.io/v1",`)))
			var e auditv1.Event
			if err := json.Unmarshal(lines.Bytes()[last:], &e); err != nil {
				t.Errorf("%s: %v", cluster.AuditLog(), err)
				return
			}
			program, _, _ := strings.Cut(e.UserAgent, "/")
			switch {
			case program == testUserAgent:
			case e.User.Username != accountPrefix+program:
				t.Errorf("request of the user %s with the unexpected user agent %q: %s %s", e.User.Username, e.UserAgent, e.Verb, e.RequestURI)
			case !yield(&e):
				return
			}
		}
		if err := lines.Err(); err != nil {
			t.Errorf("%s: %v", cluster.AuditLog(), err)
		}
	}
}
