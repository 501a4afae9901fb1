package e2etest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
)

// fetch returns the status code and body of a page of a node's speaker.
func fetch(ctx context.Context, node, path string) (status int, body string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	url := "http://" + netip.AddrPortFrom(cluster.Host(node).IPv4, 7481).String() + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, "", err
	}
	client := &http.Client{Transport: &http.Transport{DialContext: cluster.Dialer("client"), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), err
}

// A speaker without the gossip secret is not ready, and reports the reason. The other speakers announce all addresses. It
// becomes ready when the secret exists.
func TestSpeakerWaitsForGossipSecret(t *testing.T) {
	belongsTo(t, lightPart)
	secrets := kube.CoreV1().Secrets(install.Namespace)
	secret, err := secrets.Get(t.Context(), "herald-gossip", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := secrets.Delete(t.Context(), secret.Name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	restoreSecret := func() {
		_, err := secrets.Create(context.Background(), &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: secret.Name, Labels: secret.Labels}, Data: secret.Data}, metav1.CreateOptions{})
		if err != nil {
			t.Error(err)
		}
	}
	old, err := speakerPod(t.Context(), "n1")
	if err == nil {
		err = kube.CoreV1().Pods(install.Namespace).Delete(t.Context(), old.Name, metav1.DeleteOptions{})
	}
	if err != nil {
		restoreSecret()
		t.Fatal(err)
	}
	within(t, time.Minute, func(ctx context.Context) error {
		status, body, err := fetch(ctx, "n1", "/readyz")
		if err == nil && (status != http.StatusServiceUnavailable || !strings.Contains(body, "secret herald-gossip not found")) {
			err = fmt.Errorf("readiness of the speaker on n1: %d %q, want 503 and the name of the secret", status, body)
		}
		return err
	})
	waitForMetrics(t, "n1", "herald_gossip_ready 0")
	svc := service(t, app.Service{Name: "two-speakers", Selects: "testapp"})
	for _, a := range addresses(svc) {
		reachable(t, "client", a)
		owner(t, a)
	}
	restoreSecret()
	within(t, 20*time.Second, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
}
