// Package registry pushes images and charts with the user's credentials, and says what to do if a registry refuses.
package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"heraldlb.io/herald/internal/tools/oci"
)

// The environment variables that replace the login of Docker or Podman.
const (
	envUser     = "REGISTRY_USER"
	envPassword = "REGISTRY_PASSWORD"
)

// answerTimeout is how long Check waits for a registry.
const answerTimeout = 20 * time.Second

// Registry is a registry's host, with the user's credentials for it.
type Registry struct {
	options []name.Option
	host    name.Registry
	auth    authn.Authenticator
}

// Open finds the credentials for a registry. It does not connect yet. Registries at localhost or at private addresses
// may use HTTP without TLS, and with plainHTTP all may.
func Open(ctx context.Context, path string, plainHTTP bool) (*Registry, error) {
	r := &Registry{options: []name.Option{name.StrictValidation}}
	if plainHTTP {
		r.options = append(r.options, name.Insecure)
	}
	repository, err := name.NewRepository(path+"/herald", r.options...)
	if err != nil || strings.Contains(path+"/", "//") || path == "localhost" {
		return nil, fmt.Errorf("REGISTRY=%s is not the name of a registry: "+
			"write its host and a path in lower case, as in REGISTRY=registry.example.com/herald", path)
	}
	if isDockerHub(path) && strings.Count(path, "/") != 1 {
		return nil, fmt.Errorf("REGISTRY=%s cannot be used, because Docker Hub has no paths below an account: "+
			"write REGISTRY=docker.io/USER", path)
	}
	r.host = repository.Registry
	if user := os.Getenv(envUser); user != "" {
		r.auth = &authn.Basic{Username: user, Password: os.Getenv(envPassword)}
		return r, nil
	}
	if r.auth, err = authn.Resolve(ctx, authn.DefaultKeychain, repository); err != nil {
		return nil, fmt.Errorf("read your login for %s: %w; %s", r.host, err, r.howToLogIn())
	}
	return r, nil
}

func isDockerHub(path string) bool {
	host, _, _ := strings.Cut(path, "/")
	return host == "docker.io" || strings.HasSuffix(host, ".docker.io")
}

// ChartRepository returns the name of Herald's chart in a registry, without a tag.
func ChartRepository(path string) string {
	if isDockerHub(path) {
		return path + "/herald"
	}
	return path + "/charts/herald"
}

// Host returns the host of the registry, with its port.
func (r *Registry) Host() string { return r.host.Name() }

// Resolve implements authn.Keychain.
func (r *Registry) Resolve(authn.Resource) (authn.Authenticator, error) { return r.auth, nil }

// Login returns the user's name and password for the registry.
func (r *Registry) Login(ctx context.Context) (user, password string, err error) {
	login, err := authn.Authorization(ctx, r.auth)
	if err != nil {
		return "", "", fmt.Errorf("read your login for %s: %w", r.host, err)
	}
	if login.Username == "" || login.Password == "" {
		return "", "", fmt.Errorf("you have no user name and password for %s", r.host)
	}
	return login.Username, login.Password, nil
}

// Check returns an error unless the user may push to a repository of the registry. It stores nothing.
func (r *Registry) Check(ctx context.Context, repository string) error {
	ref, err := name.NewTag(repository+":check", r.options...)
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() { result <- remote.CheckPushPermission(ref, r, remote.DefaultTransport) }() // it takes no context
	select {
	case err = <-result:
	case <-time.After(answerTimeout):
		err = fmt.Errorf("%w after %v", os.ErrDeadlineExceeded, answerTimeout)
	case <-ctx.Done():
		err = ctx.Err()
	}
	return r.clarify(ctx, repository, err)
}

// LacksTLS reports whether the registry answers only by plain HTTP.
func (r *Registry) LacksTLS(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answer, err := transport.Ping(ctx, r.host, remote.DefaultTransport)
	return err == nil && answer.Insecure
}

// Push stores an artifact with a tag, and returns its reference with the digest.
func (r *Registry) Push(ctx context.Context, ref string, a oci.Artifact) (pinned string, err error) {
	tag, err := name.NewTag(ref, r.options...)
	if err != nil {
		return "", err
	}
	digest, err := a.Digest()
	if err != nil {
		return "", err
	}
	if err := remote.Push(tag, a, remote.WithContext(ctx), remote.WithAuth(r.auth)); err != nil {
		return "", r.clarify(ctx, ref, err)
	}
	return ref + "@" + digest.String(), nil
}

// Unclaimed returns an error if a tag already names something else than an artifact.
func (r *Registry) Unclaimed(ctx context.Context, ref string, a oci.Artifact) error {
	tag, err := name.NewTag(ref, r.options...)
	if err != nil {
		return err
	}
	digest, err := a.Digest()
	if err != nil {
		return err
	}
	there, err := remote.Head(tag, remote.WithContext(ctx), remote.WithAuth(r.auth))
	var refusal *transport.Error
	switch {
	case errors.As(err, &refusal) && refusal.StatusCode < http.StatusInternalServerError:
		return nil // for a repository that does not exist yet, some registries answer 401 or 403 instead of 404
	case err != nil:
		return r.clarify(ctx, ref, err)
	case there.Digest != digest:
		return fmt.Errorf("%s is published already, with other content: release another version", ref)
	}
	return nil
}

// clarify adds the meaning and a solution to an error of a push. It returns nil for nil.
func (r *Registry) clarify(ctx context.Context, ref string, err error) error {
	var (
		refusal     *transport.Error
		certificate *tls.CertificateVerificationError
		network     net.Error
	)
	status := 0
	if errors.As(err, &refusal) {
		status = refusal.StatusCode
	}
	denied := status == http.StatusUnauthorized || status == http.StatusForbidden
	var why string
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &certificate):
		why = "has a certificate that this machine does not trust: add its authority to those of the system"
	case denied && r.auth == authn.Anonymous:
		why = "needs a login: " + r.howToLogIn()
	case denied:
		why = "refuses your user name and password, or their access to this path: correct REGISTRY, or " + r.howToLogIn()
	case status != 0:
		why = "refuses the request: check that REGISTRY names a registry, and a project that exists there"
	case errors.Is(err, http.ErrSchemeMismatch):
		why = "uses HTTP without TLS: add PLAIN_HTTP=1 if you trust the network"
	case errors.As(err, &network):
		why = "does not answer: check the host and port in REGISTRY"
	default:
		return fmt.Errorf("push to %s: %w", ref, err)
	}
	return fmt.Errorf("cannot push to %s: registry %s %s\n  cause: %w", ref, r.host, why, err)
}

func (r *Registry) howToLogIn() string {
	return fmt.Sprintf("run docker login %s, or set the environment variables %s and %s", r.host, envUser, envPassword)
}
