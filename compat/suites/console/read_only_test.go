package console

import "testing"

func TestReadOnlyConsole(t *testing.T) {
	t.Parallel()
	c, s := startSingle(t, "sluice.http.read.only=true")
	c.Sluice("topic create t -p 1")
	c.Sluice("produce t", "first")
	b := newBrowser(t, s.base)
	b.open("/topics")
	b.sees("Read-only")
	b.lacks("Create topic")

	b.press("t")
	b.fill("filter=value <> 'hidden'")
	b.press("Search")
	b.click("#tail")
	c.Sluice("produce t", "hidden", "second")
	b.sees("Live: 1 new", "second")
	b.exportsWhatItShows(s, 2)
	b.click(".record summary")
	b.sees("Permalink")
	for _, change := range []string{"Produce", "Purge", "Delete", "Save as view"} {
		b.lacks(change)
	}
	b.inspect("read-only")

	b.open("/topics/t/purge")
	b.sees("read-only (sluice.http.read.only)")
	b.lacks("to confirm")
}
