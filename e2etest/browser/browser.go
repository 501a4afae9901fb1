// Package browser opens heraldctl's web page in Chromium, for tests.
package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"heraldlb.io/herald/e2etest/parts"
)

// timeout ends an action of the browser that hangs. The longest one computes for two seconds, and far longer on a busy machine.
const timeout = 3 * time.Minute

// Page is a page in a browser, which is open until the end of the test.
type Page struct {
	testing.TB
	tab context.Context
}

// Open opens a page in a window with a width in pixels and a preferred color scheme, light or dark. Without Chromium, it skips
// the test.
func Open(t testing.TB, url string, width int64, scheme string) *Page {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("needs a browser: install Debian's package chromium")
	}
	tab, stop := chromedp.NewContext(context.WithoutCancel(t.Context()), chromedp.WithAllocatorOptions(chromedp.ExecPath(program), chromedp.NoSandbox))
	t.Cleanup(stop)
	if err := chromedp.Do(tab); err != nil {
		t.Fatal(err)
	}
	p := &Page{t, tab}
	Do(p, chromedp.EmulateViewport(width, 900))
	Do(p, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		return err
	}))
	Do(p, chromedp.Navigate(url))
	return p
}

// For returns the same page for a subtest, which then fails on errors.
func (p *Page) For(t testing.TB) *Page { return &Page{t, p.tab} }

// Do runs an action of the browser and returns its result. It fails the test on an error.
func Do[T any](p *Page, action chromedp.Action[T]) T {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.tab, timeout)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	if err != nil {
		p.Fatal(err)
	}
	return value
}

// Eval returns the value of a JavaScript expression. If this is a promise, Eval waits for its result.
func Eval[T any](p *Page, expression string) T {
	p.Helper()
	return Do(p, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// When makes the page wait until a JavaScript condition is true, and returns a function that returns when this was.
func (p *Page) When(condition string) func() time.Time {
	p.Helper()
	const wait = `(window.conditions ??= []).push(new Promise(done => { const look = setInterval(() => { if (%s) { clearInterval(look); done(Date.now()); } }, 5); }))`
	n := Eval[int](p, fmt.Sprintf(wait, condition))
	return func() time.Time {
		p.Helper()
		return time.UnixMilli(int64(Eval[float64](p, fmt.Sprintf("window.conditions[%d]", n-1))))
	}
}

// Text returns the visible text of the page, with single spaces between words.
func (p *Page) Text() string {
	p.Helper()
	return strings.Join(strings.Fields(Eval[string](p, `document.body.innerText`)), " ")
}

// Accessible fails the test for each accessibility problem that axe-core finds.
func (p *Page) Accessible() {
	p.Helper()
	script, err := parts.Cache{Progress: func(s string) { p.Log(s) }}.Axe(p.Context())
	if err != nil {
		p.Fatal(err)
	}
	Eval[bool](p, script+"; true")
	var violations []struct {
		ID, Help string
		Nodes    []struct{ HTML, FailureSummary string }
	}
	if err := json.Unmarshal([]byte(Eval[string](p, `axe.run().then(found => JSON.stringify(found.violations))`)), &violations); err != nil {
		p.Fatal(err)
	}
	for _, v := range violations {
		p.Errorf("%s: %s, %d times, such as %.200s: %s", v.ID, v.Help, len(v.Nodes), v.Nodes[0].HTML, v.Nodes[0].FailureSummary)
	}
}
