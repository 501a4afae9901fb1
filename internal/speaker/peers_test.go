package speaker

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// A session keeps its last valid settings while an object that its BGPPeer refers to is missing.
func TestReferencesStayInForce(t *testing.T) {
	routers := &fakeBGP{}
	l := speakingLoop(t, routers, false)
	speaks := partOf[*bgpPart](l)
	now := l.cluster.Take()
	all, none := now.Config, &config.Config{}
	node := func(annotations map[string]string) {
		n := readyNode("n1", "192.0.2.11")
		n.Annotations = annotations
		now.Nodes = nodesOf(n)
	}
	secret := func(password string) { now.Passwords = map[string]cluster.Password{"missing": {Text: password}} }
	noSecret := func() { now.Passwords = map[string]cluster.Password{"missing": {Missing: true}} }
	reading := func() { now.Passwords = map[string]cluster.Password{} }
	for _, c := range []struct {
		when   string
		do     func()
		want   string // the peer that has a Secret
		reason string
	}{
		{"without its Secret a new peer waits", func() {}, "", "SecretNotFound"},
		{"the Secret is there", func() { secret("one") }, "64512 one", ""},
		{"while a Secret is being read, nothing is reported", reading, "64512 one", ""},
		{"the Secret is gone", noSecret, "64512 one", "SecretNotFound"},
		{"it is back with a wrong key", func() { secret("") }, "64512 one", "SecretInvalid"},
		{"it is right", func() { secret("two") }, "64512 two", ""},
		{"the Node's annotation is gone", func() { node(nil) }, "64512 two", "NodeValueInvalid"},
		{"and the Secret too", noSecret, "64512 two", "SecretNotFound"},
		{"both are back, with other values", func() { secret("three"); node(map[string]string{"asn": "64599"}) }, "64599 three", ""},
		{"the BGPPeer is removed", func() { now.Config = none }, "", ""},
		{"and made anew without its Secret", func() { now.Config = all; noSecret() }, "", "SecretNotFound"},
	} {
		c.do()
		l.cluster.(*Given).Give(now)
		l.step()
		got := ""
		for _, p := range l.published.peers {
			if p.Name == "locked" {
				got = fmt.Sprint(p.MyASN, " ", p.Password)
			}
			if p.RouterID.String() != "192.0.2.99" {
				t.Errorf("%s: peer %s has router ID %v, want the one that the BGPPeer locked gives the node", c.when, p.Name, p.RouterID)
			}
		}
		if got != c.want {
			t.Errorf("%s: the peer is %q, want %q", c.when, got, c.want)
		}
		speaks.sessions = nil
		for _, name := range routers.peers {
			speaks.sessions = append(speaks.sessions, bgp.Session{Peer: name, State: bgp.Established})
		}
		reasons := []string{}
		for _, s := range speaks.status() {
			if s.Peer == "locked" {
				reasons = append(reasons, s.Reason)
			}
		}
		if c.want+c.reason != "" && !slices.Equal(reasons, []string{c.reason}) {
			t.Errorf("%s: the status of the session says %q, want %q once", c.when, reasons, c.reason)
		}
	}
}

func TestSessionsStartOnceThePasswordsAreRead(t *testing.T) {
	for _, c := range []struct {
		name        string
		secret      string        // of the only BGPPeer
		delay       time.Duration // of the API server
		least, most time.Duration
		passwords   map[string]cluster.Password
	}{
		{"a peer has a password", "tor", time.Second, time.Second, 2 * time.Second, map[string]cluster.Password{"tor": {Text: "x"}}},
		{"none has", "", time.Second, 0, 0, map[string]cluster.Password{}},
		{"the API server does not answer", "tor", time.Hour, time.Second, 10 * time.Second, map[string]cluster.Password{"tor": {Unreadable: true}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api, peer := kubetest.New(t), router("tor", "198.51.100.1")
				if c.secret != "" {
					peer.Spec.PasswordSecret = &v1beta1.SecretReference{Name: c.secret}
				}
				api.Create("bgppeers", peer)
				api.Create("secrets", &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "tor"}, Data: map[string][]byte{"password": []byte("x\n")}})
				caches := reads(t, api)
				api.Fault(func(*http.Request) int { time.Sleep(c.delay); return 0 })
				began := time.Now()
				caches.ReadSecrets(t.Context(), "herald-system")
				if took := time.Since(began); took < c.least || took > c.most {
					t.Errorf("waited %v, want %v to %v", took, c.least, c.most)
				}
				if got := caches.Take().Passwords; !reflect.DeepEqual(got, c.passwords) {
					t.Errorf("the passwords are %v, want %v", got, c.passwords)
				}
				api.Fault(nil)
				time.Sleep(2 * time.Hour) // the last answers arrive
			})
		})
	}
}

func TestSpeakerReadsOnlyTheSecretsThatPeersName(t *testing.T) {
	// One of client-go's handlers compares the test's clock with the real one, and would sleep for years.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = nil
	defer func() { utilruntime.ErrorHandlers = handlers }()
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var allowed atomic.Value // the only Secret that the Role names
		allowed.Store("tor")
		api.Fault(func(r *http.Request) int {
			named := r.URL.Query().Get("fieldSelector") == "metadata.name="+allowed.Load().(string)
			if strings.HasSuffix(r.URL.Path, "/secrets") && !named {
				return http.StatusForbidden
			}
			return 0
		})
		addPeer := func(name, address string) {
			peer := router(name, address)
			peer.Spec.PasswordSecret = &v1beta1.SecretReference{Name: name}
			api.Create("bgppeers", peer)
		}
		addSecret := func(name string) {
			meta := metav1.ObjectMeta{Namespace: "herald-system", Name: name}
			api.Create("secrets", &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"password": []byte("of " + name)}})
		}
		caches := reads(t, api)
		caches.ReadSecrets(t.Context(), "herald-system")

		type passwords = map[string]cluster.Password
		tor := cluster.Password{Text: "of tor"}
		for _, step := range []struct {
			name string
			do   func()
			want passwords
		}{
			{"a peer names a Secret", func() { addPeer("tor", "198.51.100.1") }, passwords{"tor": {Missing: true}}},
			{"the Secret is created", func() { addSecret("tor") }, passwords{"tor": tor}},
			{"the Role lacks the Secret of another peer", func() { addPeer("spine", "198.51.100.2") },
				passwords{"tor": tor, "spine": {Unreadable: true}}},
			{"the first peer is deleted", func() { api.Delete("bgppeers", "", "tor") }, passwords{"spine": {Unreadable: true}}},
			{"the Role is corrected", func() { allowed.Store("spine") }, passwords{"spine": {Missing: true}}},
			{"the Secret is created", func() { addSecret("spine") }, passwords{"spine": {Text: "of spine"}}},
		} {
			step.do()
			var news cluster.News
			for minute := time.After(time.Minute); minute != nil; {
				select {
				case <-caches.Changed():
					news.Add(caches.Take())
				case <-minute:
					minute = nil
				}
			}
			if !maps.Equal(news.Passwords, step.want) {
				t.Errorf("%s: the passwords are %v, want %v", step.name, news.Passwords, step.want)
			}
		}
	})
}
