package cli

import (
	"bufio"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/service"
)

// serving runs heraldctl ui until the end of the test, and returns the URL of the page.
func serving(t *testing.T, api *kubetest.API, flags ...string) (url string) {
	t.Helper()
	out, said := io.Pipe()
	done := make(chan int, 1)
	env := envOf(t, api, append([]string{"ui", "--no-open"}, flags...)...)
	env.Out = said
	go func() {
		done <- Run(t.Context(), env)
		said.Close()
	}()
	t.Cleanup(func() {
		if code := <-done; code != ExitOK {
			t.Errorf("exit code %d", code)
		}
	})
	lines := bufio.NewReader(out)
	url, err := lines.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, lines) }()
	return strings.TrimSpace(url)
}

func get(t *testing.T, url string, edit func(*http.Request)) (code int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	edit(r)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

var tags = regexp.MustCompile(`<[^>]*>`)

// plain returns the text of a page.
func plain(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(page, " "))), " ")
}

func TestPageContainsTheOutputOfCommands(t *testing.T) {
	api := cluster(t)
	url := serving(t, api)
	same := func(*http.Request) {}
	_, page := get(t, url, same)
	said := plain(page)
	for _, args := range [][]string{{"status", "-o", "json"}, {"events", "-o", "json"}} {
		var all any
		if err := json.Unmarshal([]byte(run(t, api, args...).out), &all); err != nil {
			t.Fatal(err)
		}
		sentences := 0
		each(all, func(key, text string) {
			if key != "message" && key != "remedy" && key != "note" && key != "why" {
				return
			}
			if sentences++; text != "" && !strings.Contains(said, strings.Join(strings.Fields(text), " ")) {
				t.Errorf("heraldctl %s prints %q, and the page does not", args[0], text)
			}
		})
		if sentences < 2 {
			t.Errorf("heraldctl %s: only %d sentences were checked", args[0], sentences)
		}
	}
	_, page = get(t, url+"?address=192.0.2.101", same)
	if !strings.Contains(plain(page), "What happened to 192.0.2.101") {
		t.Error("an address is not explained")
	}
	for address, movable := range map[string]bool{"192.0.2.101": true, "198.51.100.0": false} { // the second one is announced by BGP
		if _, page := get(t, url+"?address="+address, same); strings.Contains(page, "heraldctl move "+address) != movable {
			t.Errorf("the page of %s suggests to move it: %v", address, !movable)
		}
	}
	_, page = get(t, url+"?node=n2", same)
	if !strings.Contains(plain(page), "192.0.2.101 of default/local") || !strings.Contains(page, "heraldctl drain n2 --wait") {
		t.Error("the effect of removing a node is missing")
	}
}

func TestSearchFindsServicesWithoutAddresses(t *testing.T) {
	url := serving(t, cluster(t))
	_, page := get(t, url+"?search=SHOP/b", func(*http.Request) {})
	if said := plain(page); !strings.Contains(said, "shop/back Pending PoolExhausted") || strings.Contains(said, "192.0.2.100 n1") {
		t.Errorf("the page is %s", said)
	}
	_, page = get(t, url+"?service=shop/back", func(*http.Request) {})
	if said := plain(page); !strings.Contains(said, "Service shop/back") || !strings.Contains(said, "What happened to shop/back") {
		t.Errorf("the Service is not explained: %s", said)
	}
}

// If the configuration is a ConfigMap, speakers write no status objects. Predictions are impossible without them.
func TestPageWithoutStatusObjects(t *testing.T) {
	api := fromConfigMap(t)
	configure(api, "")
	api.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}})
	svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", Annotations: map[string]string{service.AnnotationPool: "lan"}}}
	svc.Spec.Type = corev1.ServiceTypeLoadBalancer
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.1 from pool lan"}}
	api.Create("services", svc)
	_, page := get(t, serving(t, api)+"?node=n1", func(*http.Request) {})
	said := plain(page)
	if want := "If node n1 were gone Unknown, because the AnnouncementSlices could not be read."; !strings.Contains(said, want) || strings.Contains(said, "lost: 0") || strings.Contains(said, "192.0.2.1 is not announced") {
		t.Errorf("want %q:\n%s", want, said)
	}
}

// each visits the strings in a JSON value with their keys.
func each(value any, visit func(key, text string)) {
	switch v := value.(type) {
	case map[string]any:
		for key, child := range v {
			if text, is := child.(string); is {
				visit(key, text)
			}
			each(child, visit)
		}
	case []any:
		for _, child := range v {
			each(child, visit)
		}
	}
}

func TestPageShowsChanges(t *testing.T) {
	api := cluster(t)
	url := serving(t, api)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"live", nil)
	if err != nil {
		t.Fatal(err)
	}
	live, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer live.Body.Close()
	lines := bufio.NewScanner(live.Body)
	lines.Buffer(nil, 1<<20)
	until := func(id, want string) {
		t.Helper()
		for lines.Scan() {
			data, is := strings.CutPrefix(lines.Text(), "data: ")
			var u struct{ ID, HTML string }
			if is && json.Unmarshal([]byte(data), &u) == nil && u.ID == id && strings.Contains(plain(u.HTML), want) {
				return
			}
		}
		t.Fatalf("no update of %s contains %s: %v", id, want, lines.Err())
	}
	until("services", "192.0.2.100 n1 ARP")
	api.EditAnnouncementSlice("n1-0", func(s *v1beta1.AnnouncementSlice) { s.Announcements = s.Announcements[1:] })
	api.EditAnnouncementSlice("n2-0", func(s *v1beta1.AnnouncementSlice) {
		moved := s.Announcements[0]
		moved.Name, moved.Address = "web", "192.0.2.100"
		s.Announcements = append(s.Announcements, moved)
	})
	until("services", "192.0.2.100 n2 ARP")
}

func TestLivePageReadsTheSamePartsAsASavedOne(t *testing.T) {
	t.Setenv("KUBECONFIG", os.DevNull)
	server := httptest.NewTLSServer(cluster(t).Server) // only with TLS does the API server have a certificate
	t.Cleanup(server.Close)
	a := &app{Env: Env{Now: func() time.Time { return noon }}}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	a.connection.flags(flags)
	if err := flags.Parse([]string{"--server", server.URL, "--insecure-skip-tls-verify"}); err != nil {
		t.Fatal(err)
	}
	saved, _, err := a.snapshot(t.Context(), shown)
	if err != nil {
		t.Fatal(err)
	}
	f, err := a.follow(t.Context(), shown)
	if err != nil {
		t.Fatal(err)
	}
	live, _ := f.Snapshot()
	if len(saved.APIServers) == 0 {
		t.Error("the API server's certificate was not read")
	}
	want, got := reflect.ValueOf(*saved), reflect.ValueOf(*live)
	for i := range want.NumField() {
		name := want.Type().Field(i).Name
		if got.Field(i).IsZero() && !want.Field(i).IsZero() && name != "Source" { // not on the page
			t.Errorf("the live page lacks %s", name)
		}
	}
}

// Other websites in the browser and other users of the machine cannot read the page.
func TestPageRequiresTheSecretURL(t *testing.T) {
	url := serving(t, cluster(t))
	base := url[:strings.LastIndex(strings.TrimSuffix(url, "/"), "/")+1]
	for name, c := range map[string]struct {
		url  string
		edit func(*http.Request)
	}{
		"without the secret":    {base, func(*http.Request) {}},
		"with another secret":   {base + "guess/", func(*http.Request) {}},
		"under another name":    {url, func(r *http.Request) { r.Host = "evil.example" }},
		"under a similar name":  {url, func(r *http.Request) { r.Host = "localhost.evil.example" }},
		"the directory of code": {url + "page.html", func(*http.Request) {}},
	} {
		if code, body := get(t, c.url, c.edit); code < 400 || strings.Contains(body, "192.0.2.100") {
			t.Errorf("%s: status %d: %.100s", name, code, body)
		}
	}
	if _, body := get(t, url, func(r *http.Request) { r.Host = "localhost:8080" }); !strings.Contains(body, "forward the same port: ssh -L ") {
		t.Errorf("a user whose ssh forwards another port reads %q", body)
	}
}

// Other users can see the arguments of processes, so the browser reads the URL from a private file.
func TestBrowserArgumentsContainNoSecret(t *testing.T) {
	home, bin := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	told := filepath.Join(bin, "told")
	if err := os.WriteFile(filepath.Join(bin, "xdg-open"), []byte("#!/bin/sh\ncd \"${0%/*}\" && echo \"$*\" > new && mv new told"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // after the command has ended
		if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
			t.Errorf("files after the end: %v, %v", left, err)
		}
	})
	url := serving(t, cluster(t), "--no-open=false")
	var arguments []byte
	wait.For(t, "the browser is opened", func() (opened bool) {
		var err error
		arguments, err = os.ReadFile(told)
		return err == nil
	})
	file := strings.TrimSpace(string(arguments))
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("the browser was started with %q: %v", file, err)
	}
	if !strings.Contains(string(page), "url="+url+`"`) {
		t.Errorf("the file does not lead to %s: %s", url, page)
	}
	for _, path := range []string{file, filepath.Dir(file)} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("other users can read %s: %v", path, info.Mode())
		}
	}
}

func TestSavedPageLoadsNoOtherFiles(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "herald.html")
		if got := run(t, cluster(t), "ui", "--snapshot", file); got.code != ExitOK {
			t.Fatal(got.err)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		page, otherFile := string(text), regexp.MustCompile(`(?i)src=|href="[^#]|<script|url\(`)
		if !strings.Contains(plain(page), "192.0.2.100 n1 ARP") || otherFile.MatchString(page) || strings.Contains(page, "hunter2") {
			t.Errorf("the page is\n%s", page)
		}
	})
}
