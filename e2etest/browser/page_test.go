package browser

import (
	"bufio"
	"bytes"
	"flag"
	"image"
	"image/png"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli"
	"heraldlb.io/herald/internal/cli/report/reporttest"
	"heraldlb.io/herald/internal/cli/web"
	"heraldlb.io/herald/internal/kube/kubetest"
)

var update = flag.Bool("update", false, "write the screenshots to docs/images")

// serveUI runs heraldctl ui for a fake cluster until the end of the test, and returns the page's URL.
func serveUI(t testing.TB, api *kubetest.API) (url string) {
	t.Helper()
	t.Setenv("KUBECONFIG", os.DevNull)
	out, w := io.Pipe()
	go func() {
		defer w.Close()
		cli.Run(t.Context(), cli.Env{Args: []string{"heraldctl", "ui", "--no-open", "--server", api.URL()}, In: strings.NewReader(""), Out: w, Err: os.Stderr, Now: func() time.Time { return now }})
	}()
	lines := bufio.NewReader(out)
	url, err := lines.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, lines) }()
	return strings.TrimSpace(url)
}

// The page looks like the screenshots in docs/images, which the documentation uses, and has no accessibility problems.
func TestScreenshots(t *testing.T) {
	url := serveUI(t, mixedCluster(t))
	for _, view := range []struct{ name, query, scheme string }{
		{"ui", "", "light"}, // in the README
		{"ui-dark", "", "dark"},
		{"ui-address", "?address=10.1.0.3", "light"},
		{"ui-node", "?node=worker-1", "light"},
	} {
		t.Run(view.name, func(t *testing.T) {
			p := Open(t, url+view.query, 1100, view.scheme)
			Do(p, chromedp.WaitVisible(chromedp.CSS("#connection")))
			p.Accessible()
			p.looksLike(view.name)
		})
	}
}

// The first screen of a large cluster with problems names the Services that clients cannot reach, also on a phone.
func TestScreenshotsOfProblems(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.html")
	out, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	if err := web.Write(out, reporttest.LargeCluster(now)); err != nil {
		t.Fatal(err)
	}
	for name, width := range map[string]int64{"ui-problems": 1100, "ui-problems-phone": 390} {
		t.Run(name, func(t *testing.T) {
			p := Open(t, "file://"+file, width, "light")
			Do(p, chromedp.WaitVisible(chromedp.CSS("#causes")))
			p.Accessible()
			p.fits(width)
			p.looksLike(name)
		})
	}
}

// brokenTexts is a script that returns the addresses and times that take more than one line.
const brokenTexts = `(() => {
	const broken = [], texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	while (texts.nextNode()) {
		for (const m of texts.currentNode.data.matchAll(/\d+(\.\d+){3}|[0-9a-f]+(:+[0-9a-f]+)+/g)) {
			const range = document.createRange();
			range.setStart(texts.currentNode, m.index);
			range.setEnd(texts.currentNode, m.index + m[0].length);
			if (new Set([...range.getClientRects()].map(r => r.top)).size > 1) broken.push(m[0]);
		}
	}
	return broken;
})()`

func TestPageFitsEachScreenWithoutBreakingAddresses(t *testing.T) {
	const longest = "2001:db8:8888:8888:8888:8888:8888:8888"
	api, name := mixedCluster(t), strings.Repeat("w", 63)
	addService(t, api, name, "Holds "+longest+" from pool lan", v1beta1.ResultRefused, longest)
	creator(t, api)("events", `{apiVersion: events.k8s.io/v1, kind: Event, metadata: {namespace: git, name: long},
eventTime: "2026-01-02T11:59:00.000000Z", reportingController: heraldlb.io/controller, reason: NotReachable, type: Warning,
regarding: {kind: Service, namespace: git, name: %s}, note: %q}`, name, strings.Repeat(longest+" refuses connections. ", 5))
	url := serveUI(t, api)
	p := Open(t, url, 390, "light")
	for _, query := range []string{"", "?address=" + longest, "?node=worker-3", "?search=10.1"} {
		Do(p, chromedp.Navigate(url+query))
		for _, width := range []int64{390, 768, 1060, 1360, 1920} {
			Do(p, chromedp.EmulateViewport(width, 900))
			p.fits(width)
			if broken := Eval[[]string](p, brokenTexts); len(broken) > 0 {
				t.Errorf("%q on a screen of %d pixels breaks %v", query, width, broken)
			}
		}
	}
}

func TestEachServiceHasOneRow(t *testing.T) {
	api := mixedCluster(t)
	addService(t, api, "typo", "Holds 10.1.0.19 from pool lan", v1beta1.ResultRefused, "10.1.0.19")
	text := Open(t, serveUI(t, api), 1360, "light").Text()
	for _, want := range []string{
		"Ports Changed git/typo Unreachable Refused 10.1.0.19 worker-3 ARP 80/TCP", // the first one
		"git/wiki Reachable 10.0.2.229 worker-3 ARP wiki-git.lan 80/TCP",
		"git/pages Reachable 10.0.1.1 worker-1 node address 10.0.1.2 worker-2 node address 80/TCP",
		"shop/checkout Reachable 10.2.0.1 worker-1, worker-2 and 3 more BGP 443/TCP",
		"Connections survive moves",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
}

// fits checks that users need not scroll sideways.
func (p *Page) fits(width int64) {
	p.Helper()
	if wide := Eval[int64](p, "document.documentElement.scrollWidth"); wide > width {
		p.Errorf("the page is %d pixels wide on a screen of %d", wide, width)
	}
}

// looksLike compares the page with a screenshot in docs/images.
func (p *Page) looksLike(name string) {
	p.Helper()
	got := Do(p, chromedp.CaptureScreenshot())
	file := filepath.Join("..", "..", "docs", "images", name+".png")
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			p.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		p.Fatal(err)
	}
	if !similar(p, want, got) {
		actual := filepath.Join(os.TempDir(), "herald-"+name+".png")
		_ = os.WriteFile(actual, got, 0o644)
		p.Errorf("the page looks like %s, want %s: if the change is intended, run make screenshots", actual, file)
	}
}

// similar reports whether two PNG images look the same. It compares the mean brightness of small squares, because machines
// render fonts slightly differently.
func similar(t testing.TB, x, y []byte) bool {
	t.Helper()
	const square, maxDifference = 16, 24
	var images [2]image.Image
	for i, b := range [][]byte{x, y} {
		var err error
		if images[i], err = png.Decode(bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
	}
	a, b := images[0], images[1]
	if a.Bounds() != b.Bounds() {
		return false
	}
	mean := func(p image.Image, left, top int) (sum int) {
		for dx := range square {
			for dy := range square {
				r, g, b, _ := p.At(left+dx, top+dy).RGBA()
				sum += int(r+g+b) / 3 >> 8
			}
		}
		return sum / square / square
	}
	for left := 0; left+square <= a.Bounds().Dx(); left += square {
		for top := 0; top+square <= a.Bounds().Dy(); top += square {
			if d := mean(a, left, top) - mean(b, left, top); d > maxDifference || d < -maxDifference {
				return false
			}
		}
	}
	return true
}

// This benchmark opens the page for 300 nodes with 5,000 addresses. It measures the time until the first paint, the browser's
// heap, and heraldctl's CPU time while an address changes each second.
func BenchmarkLargeCluster(b *testing.B) {
	api := fakeCluster(b, 300, 5000)
	program := filepath.Join(b.TempDir(), "heraldctl")
	if out, err := exec.Command("go", "build", "-o", program, "../../heraldctl").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	cmd := exec.CommandContext(b.Context(), program, "ui", "--no-open", "--server", api.URL())
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	url, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		b.Fatal(err)
	}
	var paint, heap, cpu float64
	rounds := 0
	for b.Loop() {
		p := Open(b, strings.TrimSpace(url), 1100, "light")
		paint += Eval[float64](p, `new Promise(done => new PerformanceObserver(seen => done(seen.getEntries()[0].startTime)).observe({type: "paint", buffered: true}))`)
		if text := p.Text(); !strings.Contains(text, "5000 with their addresses") || !strings.Contains(text, "worker-300") {
			b.Fatalf("the page shows %.500s", text)
		}
		before := cpuTime(b, cmd.Process.Pid)
		const changes = 10
		for i := range changes {
			api.EditAnnouncementSlice("worker-1-0", func(s *v1beta1.AnnouncementSlice) { s.Announcements[i].Since = metav1.NowMicro() })
			time.Sleep(time.Second)
		}
		cpu += (cpuTime(b, cmd.Process.Pid) - before) / changes
		heap += Eval[float64](p, `performance.memory.usedJSHeapSize`)
		rounds++
	}
	b.ReportMetric(paint/float64(rounds), "ms/paint")
	b.ReportMetric(heap/float64(rounds)/(1<<20), "MiB/heap")
	b.ReportMetric(100*cpu/float64(rounds), "%CPU")
}

// cpuTime returns the CPU time that a process has used, in seconds.
func cpuTime(t testing.TB, pid int) float64 {
	t.Helper()
	const scheduler = 2 // the ID of a process's clock contains its process ID: clock_getcpuclockid(3)
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduler), &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Nano()).Seconds()
}
