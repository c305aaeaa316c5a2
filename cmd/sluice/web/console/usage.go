package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// historyBlocks lists the client history, filtered by the search box.
func historyBlocks(r *request, q uses.Query) []block {
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	l, err := clients.List(ctx, r.client, q)
	if err != nil {
		return []block{notice{warn, "The recent clients are unknown.", errorText(err)}}
	}

	heads := []string{"Client ID", "Principal", "Host", "Listener", "Last request", "Rate", "Bytes"}
	if q.Topic != "" {
		heads = slices.Insert(heads, 4, "Operation")
	}
	t := newTable("Recent clients", heads...)
	t.Empty = r.nothing("No recent client is known", "")
	rows := slices.DeleteFunc(l.Rows, func(row clients.Line) bool { return !r.matches(row.Texts()...) || (r.has("open") && row.Open() == "") })
	for _, row := range paginate(r, t, rows) {
		cells := []cell{
			long(cmp.Or(row.Client(), absent)).noting(row.Library()), long(row.User()), text(cmp.Or(row.Host, absent)),
			text(row.Listener).noting(row.Open()), text(timestamp(row.LastMs)), number(byteRate(float64(row.BytesPerSec))), number(size(row.Bytes)),
		}
		if q.Topic != "" {
			cells = slices.Insert(cells, 4, text(row.Action()).noting(row.Resource))
		}
		t.add(cells...)
	}
	return []block{t, coverageNotice(l.Coverage)}
}

func openListeners(all []cluster.OpenListener) []block {
	t := newTable("Open listeners", "Listener", "Needs", "Latest clients")
	t.Actions = []link{to("All their clients", "/clients?open=on")}
	for _, l := range all {
		t.add(long(l.Name).noting(l.Place()), text(l.Lacks()), long(l.Latest()))
	}
	return t.unlessEmpty()
}

func coverageNotice(c clients.Coverage) notice {
	n := notice{info, "", strings.Join(c.Notes(), " ")}
	if len(c.Missing) > 0 {
		n.Tone = warn
	}
	return n
}

func unusedTopics(r *request) (*page, error) {
	p := &page{
		Title: "Unused topics", Subtitle: "No client is known to have written or read their records in the last 32 days.",
		Crumbs: []link{to("Topics", "/topics")}, Toolbar: r.searchBox("Filter topics"),
	}
	idle, err := clients.Unused(r.ctx, r.client, clients.Month)
	if err != nil {
		return p, err
	}

	t := newTable("", "Name", "Last use", "State")
	t.Empty = r.nothing("No topic is known to be unused", "")
	for _, topic := range paginate(r, t, slices.DeleteFunc(idle.Topics, func(t clients.IdleTopic) bool { return !r.matches(t.Name) })) {
		// The tab of records would read them, which is a use.
		t.add(linked(topic.Name, topicURL(topic.Name)+"/groups"), text(timestamp(cmp.Or(topic.LastMs, -1))), long(topic.Verdict()))
	}
	return p.add(coverageNotice(idle.Coverage), t), nil
}
