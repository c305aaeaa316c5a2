package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// historyBlocks lists the clients of the topic that a query names.
func historyBlocks(r *request, q uses.Query) []block {
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	l, err := clients.OfTopic(ctx, r.client, q.Topic)
	if ops.KindOf(err) == ops.Denied {
		return nil
	}
	return listingBlocks(r, q, l, err)
}

// readPage reads the records of a topic's page. Those that appear without a search are only a look, so that opening
// it does not make the topic used.
func (r *request) readPage(q browse.Query) (*browse.Page, error) {
	if r.http.URL.RawQuery != "" {
		return browse.Read(r.ctx, r.client, q)
	}

	look, err := r.client.With(kgo.ClientID(uses.LookClientID))
	if err != nil {
		return nil, err
	}
	defer look.Close()
	return browse.Read(r.ctx, look, q)
}

// listingBlocks shows the result of a query for the client history, filtered by the search box.
func listingBlocks(r *request, q uses.Query, l clients.Listing, err error) []block {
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
		if q.Topic != "" && row.Group() != "" { // Another column would not fit.
			cells[1].Note = "group " + row.Group()
		}
		t.add(cells...)
	}
	return []block{t, coverageNotice(l.Coverage)}
}

func openListeners(all []cluster.OpenListener) []block {
	t := newTable("Open listeners", "Listener", "Accepts clients with", "Latest clients")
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

// unusedCriteria reads the toolbar of unusedTopics.
func unusedCriteria(r *request) (c clients.Criteria, err error) {
	if c.Period, err = units.ParseDuration(cmp.Or(r.get("for"), "32d")); err != nil {
		return c, invalid("the period is invalid: %v", err)
	}
	if c.Tolerated, err = units.ParseDuration(cmp.Or(r.get("gaps"), "0")); err != nil {
		return c, invalid("the tolerated gaps are invalid: %v", err)
	}
	return c, nil
}

func unusedTopics(r *request) (*page, error) {
	period := field{Name: "for", Label: "Period", Unlabelled: true, Choices: []choice{
		{"", "For 32 days"}, {"14d", "For 14 days"}, {"7d", "For 7 days"}, {"1d", "For 1 day"}, {"1h", "For 1 hour"},
	}}
	gaps := field{Name: "gaps", Label: "Tolerated gaps", Unlabelled: true, Choices: []choice{
		{"", "Tolerate no gaps"}, {"1m", "Tolerate gaps of 1 min"}, {"10m", "Tolerate gaps of 10 min"}, {"1h", "Tolerate gaps of 1 h"},
	}}
	p := &page{
		Title: "Unused topics", Subtitle: "No client is known to have written or read their records in the period.",
		Crumbs: []link{to("Topics", "/topics")}, Toolbar: r.searchBox("Filter topics", period, gaps),
	}
	criteria, err := unusedCriteria(r)
	if err != nil {
		return p, err
	}
	idle, err := clients.Unused(r.ctx, r.client, criteria)
	if err != nil {
		return p, err
	}

	t := newTable("", "Name", "Last use", "State")
	t.Empty = r.nothing("No topic is known to be unused", "")
	for _, topic := range paginate(r, t, slices.DeleteFunc(idle.Topics, func(t clients.IdleTopic) bool { return !r.matches(t.Name) })) {
		t.add(linked(topic.Name, topicURL(topic.Name)+"/groups"), text(timestamp(cmp.Or(topic.LastMs, -1))), long(topic.Verdict()))
	}
	return p.add(coverageNotice(idle.Coverage), t), nil
}
