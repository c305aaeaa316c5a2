package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// refresh does what the timer of a live page does every five seconds.
func (b *browser) refresh() {
	b.eval(`document.getElementById("live").dispatchEvent(new Event("refresh"))`)
}

// seesRefreshed is sees without the wait for that timer.
func (b *browser) seesRefreshed(want ...string) {
	b.t.Helper()
	eventually(b.t, func() string {
		b.refresh()
		return b.eval("document.body.innerText")
	}, want...)
}

func (b *browser) lacks(part string) {
	b.t.Helper()
	if text := b.eval("document.body.innerText"); strings.Contains(text, part) {
		b.t.Fatalf("the page contains %q: %.3000s", part, text)
	}
}

// tablesFit requires that no column is out of view.
func (b *browser) tablesFit() {
	b.t.Helper()
	const cut = `[...document.querySelectorAll(".scroll")].filter(e => e.scrollWidth > e.clientWidth).
		map(e => location.pathname + " by " + (e.scrollWidth - e.clientWidth) + " pixels: " + e.innerText)`
	if found := b.eval(cut); found != "" {
		b.t.Errorf("a table is cut off at %s", found)
	}
}

// exportsWhatItShows compares the export with the rows of the page.
func (b *browser) exportsWhatItShows(s *visitor, rows int) {
	b.t.Helper()
	shown := strings.Fields(b.eval(`[...document.querySelectorAll(".record")].map(e => e.dataset.partition + "@" + e.dataset.offset).join(" ")`))
	link := b.eval(`[...document.querySelectorAll("a")].find(e => e.innerText === "Export").href`)
	var saved []string
	for _, r := range recordsOf(s.get(strings.TrimPrefix(link, s.base)).want(200)) {
		saved = append(saved, fmt.Sprint(r.ID.Partition, "@", r.ID.Offset))
	}

	slices.Sort(shown)
	slices.Sort(saved)
	if len(shown) != rows || !slices.Equal(shown, saved) {
		b.t.Errorf("want %d rows; the page shows %v, and the export has %v", rows, shown, saved)
	}
}

func TestLivePagesThroughAnOutage(t *testing.T) {
	t.Parallel()
	c := site.Start(t, 3, "sluice.balancer.enable=false", "offsets.topic.num.partitions=3")
	c.Healthy()
	c.Sluice("topic create single -p 3 -r 1")
	long := strings.Repeat("long_name.", 20)
	c.Sluice("topic create " + long + " -p 3 -r 3 -c cleanup.policy=compact,delete -c index.keys=key")
	c.Sluice("produce "+long+" -k k", "v")
	c.Sluice("group seek g --to start --topic " + long)
	s, b := newVisitor(t, "http://"+c.Brokers[0].HTTP()), newBrowser(t, "http://"+c.Brokers[0].HTTP())
	producer := c.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	produceToAll := func(value string) {
		for p := range int32(3) {
			site.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "single", Partition: p, Value: []byte(value)}).FirstErr())
		}
	}
	produceToAll("old")
	for _, path := range []string{"/topics", "/brokers", "/groups/detail?name=g", "/topics/" + long + "/groups"} {
		b.open(path)
		b.tablesFit()
	}

	b.open("/")
	b.seesRefreshed("Healthy.", "3 of 3")
	eventually(t, func() string { // A new notice, such as one about late samples, ends the selection.
		state := b.eval(`"paused " + document.getElementById("paused").checkVisibility() + ", selected " + getSelection()`)
		b.eval(`getSelection().selectAllChildren(document.querySelector("#live .notice"))`)
		b.refresh()
		return state
	}, "paused true, selected Healthy.")
	c.Brokers[2].Kill()
	b.seesRefreshed("Degraded.", "2 of 3")

	s.await("/topics/single", "Some records are missing", " 2 records")
	b.open("/topics/single")
	b.click("#tail")
	b.sees("Live: 0 new", "Some records are missing")
	c.Start(3)
	b.sees("The tail now includes partition")
	b.lacks("Some records are missing")
	b.lacks("offline")
	produceToAll("new")
	b.sees("Live: 3 new")

	b.open("/")
	b.seesRefreshed("Healthy.")
	b.brokerIsDown.Store(true)
	c.Brokers[0].Kill()
	b.seesRefreshed("Not up to date.")
	b.lacks("Healthy.")
}

func TestTailFollowsThePage(t *testing.T) {
	t.Parallel()
	c, s := startSingle(t)
	c.Sluice("topic create t -p 2")
	b := newBrowser(t, s.base)
	b.open("/topics/t")
	b.click("#tail")
	c.Sluice("produce t", "a", "b", "c")
	b.sees("Live: 3 new")
	b.exportsWhatItShows(s, 3)

	c.Produce("t", 0, 60)
	b.open("/topics/t")
	b.click("#tail")
	c.Sluice("produce t", "wanted", "other")
	b.sees("Live: 2 new")
	b.click("#tail")
	c.Sluice("produce t", "after the pause")
	b.exportsWhatItShows(s, 52)

	b.fill("filter=value = 'wanted'")
	b.navigates(chromedp.Click(chromedp.CSS("#tail")))
	b.sees("Live")
	c.Sluice("produce t", "other", "wanted")
	b.sees("Live: 1 new")
	b.lacks("other")
	b.exportsWhatItShows(s, 2)

	b.eval(`document.querySelector("[name=filter]").select()`)
	run(b, chromedp.KeyEvent("value = 'other'"))
	b.press("Save as view")
	if filter := b.eval(`document.querySelector("[name=filter]").value`); filter != "value = 'other'" {
		t.Errorf("the view gets the filter %q", filter)
	}
}
