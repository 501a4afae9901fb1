package e2etest

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/internal/tools/metricsdoc"
)

// scrape gets the metrics of all pods of a program, with a token unless it is empty. It returns the concatenated bodies, and
// the status code, which must be the same for all pods.
func scrape(ctx context.Context, program, port, scheme, token string) (status int, body string, err error) {
	pods, err := kube.CoreV1().Pods(install.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=" + program})
	if err != nil {
		return 0, "", err
	}
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DialContext: cluster.Dialer("n1"), DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // the certificate is self-signed
	}}
	for _, p := range pods.Items {
		if p.DeletionTimestamp != nil {
			continue
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+net.JoinHostPort(p.Status.PodIP, port)+"/metrics", nil)
		if err != nil {
			return 0, "", err
		}
		if token != "" {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		resp, err := client.Do(req)
		if err != nil {
			return 0, "", err
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return 0, "", err
		}
		if status != 0 && status != resp.StatusCode {
			return 0, "", fmt.Errorf("pod %s answers %d, another %s %d", p.Name, resp.StatusCode, program, status)
		}
		status, body = resp.StatusCode, body+string(text)
	}
	return status, body, nil
}

var ports = map[string]string{metricsdoc.Controller: "7480", metricsdoc.Speaker: "7481"}

// The reference contains every metric of the running programs, with its type and labels.
func TestAllMetricsAreDocumented(t *testing.T) {
	belongsTo(t, lightPart)
	sample := regexp.MustCompile(`(?m)^(herald_\w+?)(_bucket|_sum|_count)?(?:\{(.*)\})? \S+$`)
	label := regexp.MustCompile(`(\w+)="`)
	for program, port := range ports {
		all, err := metricsdoc.Of(program)
		if err != nil {
			t.Fatal(err)
		}
		_, body, err := scrape(t.Context(), program, port, "http", "")
		if err != nil {
			t.Fatal(err)
		}
		seen := sample.FindAllStringSubmatch(body, -1)
		if len(seen) < len(all) {
			t.Errorf("the %s has only %d series", program, len(seen))
		}
		for _, s := range seen {
			var labels []string
			for _, l := range label.FindAllStringSubmatch(s[3], -1) {
				if l[1] != "le" {
					labels = append(labels, l[1])
				}
			}
			slices.Sort(labels)
			if !slices.ContainsFunc(all, func(m metricsdoc.Metric) bool {
				whole := m.Name == s[1]+s[2] && m.Type != "histogram"
				part := m.Name == s[1] && m.Type == "histogram" && s[2] != ""
				return (whole || part) && slices.Equal(m.Labels, labels) && strings.Contains(body, "# TYPE "+m.Name+" "+m.Type+"\n")
			}) {
				t.Errorf("this series of the %s is not in the reference, or has other labels or another type there: %s", program, s[0])
			}
		}
	}
}

// With config/metrics-auth, only users with the ClusterRole herald-metrics-reader can read metrics.
func TestMetricsRequirePermission(t *testing.T) {
	needsContainers(t, "TokenReviews")
	manifest, err := exec.CommandContext(t.Context(), "go", "tool", "kustomize", "build", filepath.Join(root, "config", "metrics-auth")).Output()
	if err != nil {
		t.Fatal(err)
	}
	rbac, err := os.ReadFile(filepath.Join(root, "config", "metrics-auth", "rbac.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if err := install.Herald(ctx, cluster, kube, root); err != nil {
			t.Fatal(err)
		}
		remove(t, rbac)
		waitForGossip(t)
	})
	// This waits until the pods are ready, which shows that the kubelet's probes work over TLS and without a token.
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := install.Manifest(ctx, cluster, kube, manifest); err != nil {
		t.Fatal(err)
	}
	tokenOf := func(name string) string {
		accounts := kube.CoreV1().ServiceAccounts("default")
		account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if _, err := accounts.Create(t.Context(), account, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { accounts.Delete(context.Background(), name, metav1.DeleteOptions{}) })
		r, err := accounts.CreateToken(t.Context(), name, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return r.Status.Token
	}
	allowed, other := tokenOf("prometheus"), tokenOf("other")
	apply(t, []byte(`
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus-reads-herald}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: herald-metrics-reader}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: default}]
`))
	for program, port := range ports {
		for _, c := range []struct {
			name, token string
			status      int
			body        string // a part of it
		}{
			{"no token", "", http.StatusUnauthorized, "a bearer token is needed"},
			{"an invalid token", "guess", http.StatusUnauthorized, "the token is not valid"},
			{"a user without permission", other, http.StatusForbidden, "system:serviceaccount:default:other may not get /metrics"},
			{"a user with permission", allowed, http.StatusOK, "herald_build_info{"},
		} {
			within(t, 30*time.Second, func(ctx context.Context) error { // the API server reads the binding late, and programs cache a denial
				status, body, err := scrape(ctx, program, port, "https", c.token)
				if err == nil && (status != c.status || !strings.Contains(body, c.body)) {
					err = fmt.Errorf("%s, %s: %d %.200s, want %d %q", program, c.name, status, body, c.status, c.body)
				}
				return err
			})
		}
	}
}
