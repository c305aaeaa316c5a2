package console

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// focusedControl names the element with the focus by its label or text, if the user can see that it has the focus.
const focusedControl = `(e => {
	const box = e.getBoundingClientRect();
	const shown = e.matches(":focus-visible") && getComputedStyle(e).outlineStyle !== "none" && box.width > 1 && box.top < innerHeight;
	return shown ? (e.labels?.[0]?.querySelector("span") ?? e).textContent.trim().replace(/\s+/g, " ") : "";
})(document.activeElement)`

// tabTo presses Tab until the control with a name has the focus.
func (b *browser) tabTo(want string) {
	b.t.Helper()
	var passed []string
	for range 80 {
		run(b, chromedp.KeyEvent("\t"))
		name := b.eval(focusedControl)
		if name == want {
			return
		}
		passed = append(passed, name)
	}
	b.t.Fatalf("the Tab key does not reach %q, only %q", want, passed)
}

// keyIn types into the next control with a name.
func (b *browser) keyIn(name, keys string) {
	b.t.Helper()
	b.tabTo(name)
	run(b, chromedp.KeyEvent(keys))
}

// enter activates the next control with a name, and waits for the next page.
func (b *browser) enter(name string) {
	b.t.Helper()
	b.tabTo(name)
	b.navigates(chromedp.KeyEvent("\r"))
}

func TestKeyboardAlone(t *testing.T) {
	t.Parallel()
	_, s := startSingle(t)
	b := newBrowser(t, s.base)
	b.open("/")
	b.enter("Topics")
	b.keyIn("Skip to content", "\r")
	b.enter("Create topic")
	b.keyIn("Name", "orders")
	b.enter("Create topic")
	b.sees("Created topic orders")

	b.enter("Produce record")
	b.keyIn("Value", `{"total":7}`)
	b.enter("Produce record")
	b.keyIn("Live tail", " ")
	s.post("/topics/orders/produce", `value={"total":8}`).want(200)
	b.sees("Live: 1 new")
	b.keyIn("Export", "\t\r") // The newest record follows.
	b.sees("Paused", `"total": 8`)
	b.enter("Permalink")

	b.enter("Topics")
	b.tabTo("orders")
	s.post("/topics-new", "name=indexed", "settings=index.keys=key").want(200)
	b.seesRefreshed("indexed")
	if name := b.eval(focusedControl); name != "orders" {
		t.Fatalf("a refresh has moved the focus to %q", name)
	}
	b.navigates(chromedp.KeyEvent("\r"))

	b.enter("Delete")
	b.keyIn("Type orders to confirm", "orders")
	b.navigates(chromedp.KeyEvent("\r"))
	b.sees("Deleted topic orders")
}
