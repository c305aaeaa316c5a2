package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

func groupURL(name string) string { return address("/groups/detail", "name", name) }

func groupState(state string) badge {
	return badge{state, cmp.Or(map[string]tone{"Stable": good, "Empty": neutral, "Dead": neutral}[state], warn)}
}

func groupList(r *request) (*page, error) {
	p := &page{Title: "Groups", Live: true, Toolbar: r.searchBox("Filter groups", sortField("lag"),
		field{Name: "internal", Label: "Show internal groups", Type: checkbox})}
	all, err := groups.List(r.ctx, r.client)
	if err != nil && len(all) == 0 && !coverage.IsGap(err) {
		return p, err
	} else if err != nil {
		p.add(notice{warn, "Groups may be missing.", errorText(err)})
	}
	all = slices.DeleteFunc(all, func(g groups.Group) bool { return !r.matches(g.Name) || g.Auxiliary() && !r.has("internal") })
	measured := all
	if !r.has("sort") {
		measured = paginate(r, &table{}, all)
	}
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	if err := groups.AddLag(ctx, r.client, measured); err != nil {
		p.add(notice{warn, "Some lag is not available.", errorText(err)})
	}
	if r.has("sort") {
		slices.SortStableFunc(all, groups.Group.CompareLag)
	}
	return p.addGroupTable(r, all), nil
}

func topicGroups(r *request) (*page, error) {
	p, d, err := topicPage(r)
	if err != nil {
		return nil, err
	}
	views, viewsErr := topics.Views(r.ctx, r.client)
	t := newTable("Views", "View", "Filter", "Groups")
	shown := paginate(r, t, views[d.Name])
	readers, err := groups.OfTopics(r.ctx, r.client, append([]string{d.Name}, shown...))
	if p.Live = true; err != nil && readers == nil && !coverage.IsGap(err) {
		return p, err
	} else if err != nil {
		p.add(notice{warn, "Groups may be missing.", errorText(err)})
	}
	p.addGroupTable(r, readers[d.Name])
	p.add(historyBlocks(r, uses.Query{Topic: d.Name})...)
	if viewsErr != nil {
		p.add(notice{warn, "Views may be missing.", errorText(viewsErr)})
	}
	if len(shown) == 0 {
		return p, nil
	}
	details, err := topics.Describe(r.ctx, r.client, shown, topics.Include{})
	for _, view := range details {
		names := cell{Class: "wrap", Text: "none"}
		for _, g := range readers[view.Name] {
			names.Text, names.Links = "", append(names.Links, to(visible(g.Name), groupURL(g.Name)))
		}
		t.add(linked(view.Name, topicURL(view.Name)), code(topicSetting(&view, config.ViewFilter)), names)
	}
	return p.add(t), err
}

// addGroupTable charts the lag in the request's topic, or in all topics.
func (p *page) addGroupTable(r *request, all []groups.Group) *page {
	t := newTable("", "Group", "State", "Protocol", "Coordinator", "Members", "Cause of lag", "Lag")
	t.Empty = r.nothing("No groups yet", "A group appears when a consumer joins it or commits an offset.")
	shown, q := paginate(r, t, all), activity.Query{Slots: sparkSlots}
	for _, g := range shown {
		q.Groups = append(q.Groups, g.Name)
	}
	report := r.activity(q)
	report.Series = slices.DeleteFunc(report.Series, func(s activity.Series) bool { return r.topic() != "" && s.Topic != r.topic() })
	causes := lagCauses(r, shown)
	for _, g := range shown {
		t.add(linked(cmp.Or(g.Name, `""`), groupURL(g.Name)), badged(groupState(g.State)), text(strings.ToLower(g.Type)),
			text("Broker "+digits(g.Coordinator)), number(optional(g.Members, count)), causes[g.Name],
			trend(optional(g.Lag, count), lagSeries(report, g.Name)))
	}
	p.warnIfPartial(report)
	return p.add(t)
}

// lagCauses returns the causes of the groups with the most lag, and for other groups with lag a link to their page.
func lagCauses(r *request, shown []groups.Group) map[string]cell {
	cells := make(map[string]cell)
	causes := groups.Causes(r.ctx, r.client, shown, r.now)
	for _, g := range shown {
		switch cause, explained := causes[g.Name]; {
		case cause.Kind != "":
			cells[g.Name] = badged(badge{cause.Label(), causeTone(cause)})
		case explained:
			cells[g.Name] = text(cause.Label())
		case g.MayLag():
			cells[g.Name] = cell{Text: "Explain", URL: groupURL(g.Name)}
		}
	}
	return cells
}

// groupPage returns the heading and tabs that all pages of a group share.
func groupPage(r *request) *page {
	name := r.get("name")
	at := func(path string) string { return address("/groups/"+path, "name", name) }
	return &page{
		Title: name, Crumbs: []link{to("Groups", "/groups")}, Tabs: r.tabs(to("Progress", at("detail")), to("Settings", at("settings"))),
		Actions: r.changes(to("Delete offsets", at("delete-offsets")), to("Delete", at("delete")).as(danger), seekLink(name)),
	}
}

func seekLink(group string) link {
	return to("Reset offsets", address("/groups/seek", "name", group)).as(primary)
}

func describeGroup(r *request) (*groups.Detail, *activity.Report, error) {
	names := []string{r.get("name")}
	details, err := groups.Describe(r.ctx, r.client, names, r.now)
	if err != nil {
		return nil, nil, err
	}
	g, q := &details[0], activity.Query{Groups: names, Slots: activity.Slots, Progress: true}
	if g.Type == string(groupadmin.Share) {
		q.Topics, q.InFlightTopics = g.Topics(), g.Topics()
	}
	return g, r.activity(q), nil
}

func groupDetail(r *request) (*page, error) {
	g, report, err := describeGroup(r)
	if err != nil {
		return nil, err
	}
	p := groupPage(r)
	p.Live, p.Badges = true, []badge{{g.Type, neutral}}
	if g.IsQueue() { // Its group is deleted with it.
		p.Actions = r.changes(deleteQueueLink(g.Name), seekLink(g.Name))
	}
	if g.Type == string(groupadmin.Share) {
		p.Actions = append([]link{to("Open queue", queueURL(g.Name))}, p.Actions...)
	}
	var largest int64
	var oldest *int64
	lag := stat{Label: "Lag", Value: count(g.Lag), Note: noun(g.Lag, "offset")}
	for _, l := range g.Partitions {
		if largest = max(largest, l.Lag); l.LagMs != nil && (l.Lag > 0 || g.Lag == 0) {
			oldest = new(max(orZero(oldest), *l.LagMs))
		}
		if l.Denied {
			lag.Note, lag.Tone = "without topics that you may not describe", warn
		} else if l.End < 0 {
			lag.Note, lag.Tone = "without unavailable partitions", warn
		}
	}
	t := newTable("Partitions", "Topic", "Partition", "Committed", "End", "Lag", "Time lag", "Member")
	t.Empty = empty{"No offsets", "The group has no assignment and no committed offset."}
	for _, l := range paginate(r, t, g.Partitions) {
		t.add(lagTopicCell(l), number(digits(l.Partition)), unreadCell(l), knownOffset(l.End), lagCell(l, largest),
			number(optional(l.LagMs, duration)), long(cmp.Or(l.Member, absent)))
	}
	p.warnIfPartial(report)
	g.Explain(report, r.now)
	progress := g.Progress
	return p.add(causeNotice(progress.Cause)...).add(remedyButtons(r, g)...).add(problemNotices(g)...).add(stats{
		{Label: "State", Value: g.State, Tone: groupState(g.State).Tone, Note: "coordinated by broker " + digits(g.Coordinator)},
		{Label: "Members", Value: count(len(g.Members)), Note: g.Protocol}, lag,
		{Label: "Time lag", Value: optional(oldest, duration), Note: "age of the oldest unread record"},
	}, progressStats(r, g, progress), columns{
		newChart("Lag", r.slot(), compact, series{"Offsets", lagSeries(report, g.Name)}),
		newChart("Rates", r.slot(), recordRate, series{"Produced", report.Coverage.Only(progress.ProducedSeries)},
			series{"Consumed", progress.ConsumedSeries}),
	}, t, memberTable(r, g)).add(rebalanceTable(g).unlessEmpty()...), nil
}

func causeNotice(c groups.Cause) []block {
	if c.Kind == "" {
		return nil
	}
	return []block{notice{causeTone(c), c.Title(), c.Text}}
}

// remedyButtons leads from the cause to the members or the transaction that the group waits for.
func remedyButtons(r *request, g *groups.Detail) []block {
	var all buttons
	if len(g.Progress.Silent) > 0 {
		all = r.changes(removeSilentLink(g.Name))
	}

	waits := func(l groups.Lag) bool { return l.BlockedBy != nil && l.BlockedBy.Reached }
	if i := slices.IndexFunc(g.Partitions, waits); i >= 0 && g.Progress.Kind == "blocked" && !r.console.o.NoTransactions {
		all = append(all, to("Show the open transaction", address("/transactions", "q", g.Partitions[i].BlockedBy.TransactionalID)))
	}

	if len(all) == 0 {
		return nil
	}
	return []block{all}
}

func causeTone(c groups.Cause) tone {
	tones := map[string]tone{"measuring": info, "catching_up": info, "blocked": bad, "records_deleted": bad}
	return cmp.Or(tones[c.Kind], warn)
}

func progressStats(r *request, g *groups.Detail, p *groups.Progress) stats {
	consumed, produced := stat{Label: "Consumed", Value: absent}, stat{Label: "Produced", Value: absent}
	if p.SampledMs > 0 {
		note := "over " + duration(p.SampledMs)
		consumed.Value, consumed.Note, produced.Value, produced.Note = recordRate(p.Consumed), note, recordRate(p.Produced), note
	}
	if g.Type == string(groupadmin.Share) {
		return stats{consumed, produced}
	}
	last := stat{Label: "Last commit", Value: absent}
	if ms := p.LastCommitMs; ms > 0 {
		last.Value, last.Note = duration(r.now.UnixMilli()-ms)+" ago", timestamp(ms)
	}
	return stats{consumed, produced, last}
}

func lagCell(l groups.Lag, largest int64) cell {
	if l.End < 0 {
		return gauge(absent, 0, 1)
	}
	return gauge(count(l.Lag), l.Lag, largest)
}

// unreadCell links to the first record that a group has not read.
func unreadCell(l groups.Lag) cell {
	c := knownOffset(l.Committed)
	if l.Committed < 0 {
		c.Text = "none"
	}
	c.URL = address(topicURL(l.Topic), "from", "offset", "partition", digits(l.Partition), "offset", digits(max(l.Committed, 0)))
	return c
}

func lagTopicCell(l groups.Lag) cell {
	c := linked(l.Topic, topicURL(l.Topic))
	if b := l.BlockedBy; b != nil {
		c.Note = fmt.Sprintf("Open transaction %s at offset %d", b.TransactionalID, b.Offset)
	}
	return c
}

// memberTable lists the members, and after them the unused member ids.
func memberTable(r *request, g *groups.Detail) *table {
	t := newTable("Members", "Client ID", "Member ID", "Host", "Partitions", "")
	t.Empty = empty{"No members", "No consumer is running in this group."}
	for _, m := range paginate(r, t, g.Leavers()) {
		host := text(m.Host)
		if m.SilentMs > 0 {
			host = host.noting(m.Status())
		}
		t.add(long(m.ClientID).noting(m.InstanceID), code(m.ID), host, number(count(m.Partitions)),
			actionCell(r.changes(to("Remove", address("/groups/remove-members", "name", g.Name, "member", m.ID)))))
	}
	return t
}

func rebalanceTable(g *groups.Detail) *table {
	t := newTable("Last rebalances", "Time", "Took", "Member", "Cause")
	for _, r := range g.Rebalances {
		took := optional(r.DurationMs, duration)
		if r.Running {
			took = "running"
		}
		t.add(text(timestamp(r.AtMs)), number(took), long(cmp.Or(r.Member(), absent)), long(r.Text()).noting(r.Remedy))
	}
	return t
}
