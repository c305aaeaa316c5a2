package console

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// browser drives one tab of Chromium. A script error or a violation of the content security policy fails the test.
type browser struct {
	t    *testing.T
	ctx  context.Context
	base string
	// brokerIsDown permits the errors that the browser and htmx log for a refused connection.
	brokerIsDown atomic.Bool
}

func newBrowser(t *testing.T, base string, more ...chromedp.ExecAllocatorOption) *browser {
	path, err := exec.LookPath(cmp.Or(os.Getenv("SLUICE_CHROMIUM"), "chromium"))
	if err != nil && os.Getenv("CI") == "" {
		cluster.SkipUnlessRequired(t, "install Chromium or set SLUICE_CHROMIUM: %v", err)
	}
	site.Must(t, err)
	opts := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(path), chromedp.StartTimeout(site.Patience), chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
	}
	for _, flag := range strings.Fields(`headless hide-scrollbars disable-gpu disable-quic no-first-run disable-background-networking
		disable-component-update disable-sync disable-dev-shm-usage disable-extensions no-proxy-server`) {
		opts = append(opts, chromedp.Flag(flag, true))
	}
	ctx, stop := chromedp.NewExecAllocator(context.Background(), append(opts, more...)...)
	ctx, closeTab := chromedp.NewContext(ctx)
	var listening sync.WaitGroup
	t.Cleanup(func() {
		closeTab()
		stop()
		listening.Wait()
	})
	site.Must(t, chromedp.Do(ctx, chromedp.EmulateViewport(1280, 800)))
	b := &browser{t: t, ctx: ctx, base: strings.TrimSuffix(base, "/")}
	messages := chromedp.Console(ctx)
	listening.Go(func() {
		for m, err := range messages {
			if err == nil && b.brokerIsDown.Load() && (strings.Contains(m.Text, "net::ERR_") || strings.Contains(m.Text, "htmx:")) {
				continue
			}
			if err == nil && !strings.Contains(m.Text, "the server responded with a status") && (m.Type == "error" || m.Type == "exception") {
				t.Errorf("browser console: %s", m.Text)
			}
		}
	})
	return b
}

func run[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, site.Patience)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	site.Must(b.t, err)
	return result
}

func (b *browser) eval(script string) string {
	b.t.Helper()
	return run(b, chromedp.Evaluate[string]("String("+script+")"))
}

func (b *browser) open(path string) { run(b, chromedp.Navigate(b.base+path)) }

func (b *browser) sees(want ...string) {
	b.t.Helper()
	eventually(b.t, func() string { return b.eval("document.body.innerText") }, want...)
}

// seesAfterReload is sees for a page that replaces itself, which makes a running script fail.
func (b *browser) seesAfterReload(want ...string) {
	b.t.Helper()
	eventually(b.t, func() string {
		text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		if err != nil {
			return err.Error()
		}
		return text
	}, want...)
}

func (b *browser) click(selector string) {
	b.t.Helper()
	run(b, chromedp.Click(chromedp.CSS(selector)))
}

func (b *browser) navigates(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, site.Patience)
	defer cancel()
	_, err := chromedp.RunResponse(ctx, action)
	site.Must(b.t, err)
}

// press activates the first visible link or button with the text, and waits for the next page.
func (b *browser) press(text string) {
	b.t.Helper()
	b.sees(text)
	b.navigates(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
		`[...document.querySelectorAll("a, button")].find(e => e.checkVisibility() && e.innerText.trim() === %q).click()`, text)))
}

// fill sets fields that are given as name=value.
func (b *browser) fill(fields ...string) {
	b.t.Helper()
	for _, f := range fields {
		name, value, _ := strings.Cut(f, "=")
		b.eval(fmt.Sprintf(`(e => { e.value = %q; e.dispatchEvent(new Event("change", {bubbles: true})) })(document.querySelector("main [name='%s']"))`,
			value, name))
	}
}

// logIn uses only the keyboard.
func (b *browser) logIn(user, password string) {
	b.navigates(chromedp.Steps(chromedp.Focus(chromedp.CSS("[name=user]")), chromedp.KeyEvent(user+"\t"+password+"\r")))
}

const defects = `[
	document.documentElement.scrollWidth > innerWidth && "the page scrolls sideways",
	document.querySelector("img[onerror], body script, [hx-post]") && "text became markup",
	document.querySelectorAll("h1").length !== 1 && "the page needs one heading",
	[...document.querySelectorAll("input:not([type=hidden]), select, textarea")].some(e => !e.labels.length) && "a field has no label",
	[...document.querySelectorAll("a, button, th")].some(e => !e.textContent.trim()) && "a control or column has no name",
	performance.getEntriesByType("resource").some(e => !e.name.startsWith(location.origin)) && "a request left the broker",
].filter(Boolean)`

// inspect checks the current page at phone and desktop width.
func (b *browser) inspect(name string) {
	b.t.Helper()
	for _, width := range []int64{390, 1280} {
		run(b, chromedp.EmulateViewport(width, 800))
		if found := b.eval(defects); found != "" {
			b.t.Errorf("%s at %d pixels: %s", name, width, found)
		}
		if dir := os.Getenv("SLUICE_SCREENSHOTS"); dir != "" {
			for _, theme := range []string{"dark", "light"} {
				b.eval(fmt.Sprintf("document.documentElement.dataset.theme = %q", theme))
				site.Must(b.t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, width, theme)), run(b, chromedp.CaptureScreenshot()), 0o644))
			}
		}
	}
}
