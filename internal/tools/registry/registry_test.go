package registry

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/empty"

	"heraldlb.io/herald/e2etest/registrytest"
)

func TestCheckSaysWhatIsWrong(t *testing.T) {
	private := registrytest.Start(t, false)
	website := httptest.NewServer(http.NotFoundHandler())
	defer website.Close()
	selfSigned := httptest.NewTLSServer(http.NotFoundHandler())
	defer selfSigned.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	// The library uses HTTP without being asked only for 127.0.0.1.
	plain, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip(err)
	}
	private.Serve(plain)

	const right = registrytest.Password
	for _, c := range []struct {
		name, host        string
		login, inVariable string // passwords
		plainHTTP         bool
		want              string
	}{
		{name: "after docker login", host: private.Host, login: right},
		{name: "variables replace a login", host: private.Host, login: "old", inVariable: right},
		{name: "no login", host: private.Host, want: "needs a login: run docker login " + private.Host},
		{name: "wrong password", host: private.Host, login: "old", want: "refuses your user name and password"},
		{name: "wrong port", host: closed.Listener.Addr().String(), want: "does not answer"},
		{name: "no registry", host: website.Listener.Addr().String(), want: "check that REGISTRY names a registry"},
		{name: "unknown authority", host: selfSigned.Listener.Addr().String(), want: "does not trust"},
		{name: "no TLS", host: plain.Addr().String(), inVariable: right, want: "PLAIN_HTTP=1"},
		{name: "no TLS, as allowed", host: plain.Addr().String(), inVariable: right, plainHTTP: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("DOCKER_CONFIG", private.LogIn(t, c.login))
			t.Setenv(envUser, "")
			if c.inVariable != "" {
				t.Setenv(envUser, registrytest.User)
				t.Setenv(envPassword, c.inVariable)
			}
			r, err := Open(t.Context(), c.host+"/herald", c.plainHTTP)
			if err != nil {
				t.Fatal(err)
			}
			err = r.Check(t.Context(), c.host+"/herald/herald-speaker")
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

func TestInterruptIsNoFaultOfTheRegistry(t *testing.T) {
	t.Setenv(envUser, "nobody")
	ctx, cancel := context.WithCancel(t.Context())
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer slow.Close()
	host := slow.Listener.Addr().String()
	r, err := Open(ctx, host, false)
	if err == nil {
		_, err = r.Push(ctx, host+"/herald:1", empty.Image)
	}
	if err != context.Canceled {
		t.Errorf("the error is %v", err)
	}
}

func TestRegistryNeedsAHost(t *testing.T) {
	t.Setenv(envUser, "nobody") // so that no helper for credentials runs
	for path, valid := range map[string]bool{
		"registry.example.com/herald": true, "registry.example.com:5000": true, "localhost:5000/a/b": true, "docker.io/alice": true,
		"": false, "localhost": false, "alice": false, "alice/herald": false, "docker.io": false, "docker.io/alice/herald": false,
		"https://registry.example.com/herald": false, "registry.example.com/herald/": false, "registry.example.com/Alice": false,
	} {
		if _, err := Open(t.Context(), path, false); (err == nil) != valid {
			t.Errorf("%q: error %v", path, err)
		}
	}
}
