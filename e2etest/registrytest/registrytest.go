// Package registrytest runs a registry for images and charts in memory, on the loopback interface. It requires a
// password.
package registrytest

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// The only login that a Registry accepts.
const User, Password = "alice", "open sesame"

// Registry is a registry that runs until its test ends.
type Registry struct {
	Host   string // with its port
	server *http.Server
}

func newStore() http.Handler { return registry.New(registry.Logger(log.New(io.Discard, "", 0))) }

// Start starts a Registry. If it is public, anybody can pull from it.
func Start(t testing.TB, public bool) *Registry {
	t.Helper()
	store := newStore()
	guarded := func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		pulls := r.URL.Path != "/v2/" && (r.Method == http.MethodGet || r.Method == http.MethodHead)
		if user == User && password == Password || public && pulls {
			store.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &Registry{Host: listener.Addr().String(), server: &http.Server{Handler: http.HandlerFunc(guarded)}}
	t.Cleanup(func() { r.server.Close() })
	r.Serve(listener)
	return r
}

// Serve also serves the registry on a listener, for example in another network namespace.
func (r *Registry) Serve(l net.Listener) { go r.server.Serve(l) }

// LogIn returns a directory for DOCKER_CONFIG, as docker login leaves it. Without a password, it contains no login.
func (r *Registry) LogIn(t testing.TB, password string) string {
	t.Helper()
	config := `{"auths": {}}`
	if password != "" {
		config = fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, r.Host, base64.StdEncoding.EncodeToString([]byte(User+":"+password)))
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// ReplaceAllWithDockerHub sends the requests of this process for any registry to one in memory, until the test ends. Like
// Docker Hub, it allows only repositories with names of the form ACCOUNT/NAME.
func ReplaceAllWithDockerHub(t testing.TB) {
	t.Setenv("REGISTRY_USER", User)
	before := remote.DefaultTransport
	t.Cleanup(func() { remote.DefaultTransport = before })
	remote.DefaultTransport = dockerHub{newStore()}
}

type dockerHub struct{ store http.Handler }

var flatName = regexp.MustCompile(`^/v2/($|[^/]+/[^/]+/(blobs|manifests)/)`)

func (h dockerHub) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	if flatName.MatchString(r.URL.Path) {
		served := r.Clone(r.Context())
		if served.Body == nil {
			served.Body = http.NoBody
		}
		h.store.ServeHTTP(answer, served)
	} else {
		answer.WriteHeader(http.StatusUnauthorized)
	}
	result := answer.Result()
	result.Request = r
	return result, nil
}
