package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

func queueURL(name string) string { return address("/queues/detail", "name", name) }

// queueTotal adds up the partitions of a share group.
func queueTotal(report *activity.Report, group string) (total activity.QueuePartition) {
	for _, p := range report.Queues {
		if p.Group == group {
			total.InFlight += p.InFlight
			total.Redeliveries += p.Redeliveries
			total.DeadLetters += p.DeadLetters
			total.OldestMs = max(total.OldestMs, p.OldestMs)
		}
	}
	return total
}

func queueList(r *request) (*page, error) {
	p := &page{Title: "Queues", Live: true, Toolbar: r.searchBox("Filter queues")}
	p.Actions = r.changes(to("Create queue", "/queues/create").as(primary))
	all, err := queues.List(r.ctx, r.client)
	if err != nil && len(all) == 0 && !coverage.IsGap(err) {
		return p, err
	} else if err != nil {
		p.add(notice{warn, "Queues may be missing.", errorText(err)})
	}
	t := newTable("", "Share group", "State", "Dead-letter topic", "In flight", "Pending dead letters", "Backlog")
	t.Empty = r.nothing("No queues yet", "A share group consumes a topic as a work queue.")
	shown := paginate(r, t, slices.DeleteFunc(all, func(q queues.Queue) bool { return !r.matches(q.Name) }))
	query := activity.Query{Slots: sparkSlots}
	for _, q := range shown {
		query.Groups = append(query.Groups, q.Name)
	}
	report := r.activity(query)
	if err := queues.AddState(r.ctx, r.client, shown); err != nil {
		p.add(notice{warn, "Stuck queues may not be marked.", sentence(err.Error())})
	}
	for _, q := range shown {
		total, letters := queueTotal(report, q.Name), text(absent)
		if q.DeadLetterTopic != "" {
			letters = linked(q.DeadLetterTopic, topicURL(q.DeadLetterTopic))
		}
		state := badged(groupState(q.State))
		if q.Stuck() {
			state.Badges = append(state.Badges, badge{"Stuck", bad})
		}
		t.add(linked(q.Name, queueURL(q.Name)), state, letters, number(count(total.InFlight)),
			number(optional(q.PendingDeadLetters, count)), trend(optional(q.Lag, upTo), lagSeries(report, q.Name)))
	}
	p.warnIfPartial(report)
	return p.add(t), nil
}

func deadLetterTopic(r *request) (string, error) {
	name := r.get("name")
	values, err := settings.Values(r.ctx, r.client, []settings.Resource{settings.Group(name)}, "errors.deadletterqueue.topic.name")
	return values[name], err
}

func queueDetail(r *request) (*page, error) {
	g, report, err := describeGroup(r)
	if err != nil {
		return nil, err
	}
	if g.Type != string(groupadmin.Share) {
		return r.redirect(groupURL(g.Name))
	}
	p := &page{Title: g.Name, Crumbs: []link{to("Queues", "/queues")}, Live: true, Actions: []link{
		to("Members and offsets", groupURL(g.Name)), to("Settings", address("/groups/settings", "name", g.Name)),
	}}
	if slices.Contains(g.Topics(), g.Name) {
		p.Actions = append(p.Actions, r.changes(replayLink(g.Name))...)
	}
	if g.IsQueue() {
		p.Actions = append(p.Actions, r.changes(deleteQueueLink(g.Name))...)
	}
	t := newTable("Partitions", "Topic", "Partition", "Start offset", "Backlog", "In flight", "Redeliveries", "Dead-lettered", "Counted since")
	t.Empty = empty{"No partitions", "No consumer of this group has fetched records yet."}
	for _, l := range paginate(r, t, g.Partitions) {
		var live activity.QueuePartition
		for _, q := range report.Queues {
			if q.Topic == l.Topic && q.Partition == l.Partition {
				live = q
			}
		}
		backlog := lagCell(l, g.Lag)
		if l.End >= 0 {
			backlog.Text = upTo(l.Lag)
		}
		row := []cell{lagTopicCell(l), number(digits(l.Partition)), unreadCell(l), backlog, number(count(live.InFlight))}
		t.add(append(row, countCells(live)...)...)
	}
	total := queueTotal(report, g.Name)
	topic, err := deadLetterTopic(r)
	letters := readLetterState(r, topic)
	p.warnIfPartial(report)
	g.Explain(report, r.now)
	rate := stat{Label: "Job rate", Value: absent}
	if g.Progress.SampledMs > 0 {
		rate.Value, rate.Note = recordRate(g.Progress.Consumed), "finished, and "+recordRate(g.Progress.Produced)+" added"
	}
	p.add(problemNotices(g)...).add(stats{
		{Label: "Backlog", Value: upTo(g.Lag), Note: noun(g.Lag, "unfinished record")},
		{Label: "In flight", Value: count(total.InFlight), Note: "with " + plural(len(g.Members), "consumer")},
		{Label: "Oldest unacknowledged", Value: duration(total.OldestMs)},
		rate, letters.stat(),
	}, columns{
		newChart("Backlog", r.slot(), compact, series{"Offsets", lagSeries(report, g.Name)}),
		newChart("Jobs", r.slot(), recordRate, series{"Added", report.Coverage.Only(g.Progress.ProducedSeries)},
			series{"Finished", report.Coverage.Only(g.Progress.ConsumedSeries)}),
	}, t, inFlight(r, g, report))
	if topic == "" || r.console.o.NoRecords {
		return p, err
	}
	p.Actions = append(p.Actions, r.changes(to("Redrive", address("/queues/redrive", "name", g.Name)).as(primary))...)
	return p.add(latestLetters(r, letters)), nil
}

// countCells returns a partition's counts and when they began. Only its leader has them, from when it opens the partition.
func countCells(p activity.QueuePartition) []cell {
	if p.Group == "" {
		return []cell{number(absent), number(absent), number(absent)}
	}

	since := "its leader's start"
	if p.CountedMs > 0 {
		since = duration(p.CountedMs) + " ago"
	}
	return []cell{number(count(p.Redeliveries)), number(count(p.DeadLetters)), number(since)}
}

func problemNotices(g *groups.Detail) (notices []block) {
	for _, problem := range g.Problems {
		severity := bad
		if problem.IsRisk() {
			severity = warn
		}
		notices = append(notices, notice{severity, sentence(problem.Text), sentence(problem.Remedy)})
	}
	return notices
}

// inFlight lists the acquired records whose locks expire first.
func inFlight(r *request, g *groups.Detail, report *activity.Report) *table {
	t := newTable("In-flight records", "Topic", "Partition", "Offset", "Deliveries", "Consumer", "Member", "Lock expires in")
	t.Empty = empty{"No records in flight", "Records appear here from their delivery until they are acknowledged or their lock expires."}
	records := report.InFlight
	slices.SortStableFunc(records, func(a, b activity.InFlightRecord) int { return cmp.Compare(a.ExpiresInMs, b.ExpiresInMs) })
	records = records[:min(len(records), activity.MaxInFlight)]
	clients := map[string]string{}
	for _, m := range g.Members {
		clients[m.ID] = shorten(m.ClientID, previewBytes)
	}
	for _, rec := range paginate(r, t, records) {
		offset := number(digits(rec.Offset))
		if !r.console.o.NoRecords {
			offset.URL = address(topicURL(rec.Topic)+"/record", "partition", digits(rec.Partition), "offset", digits(rec.Offset))
		}
		t.add(long(rec.Topic), number(digits(rec.Partition)), offset, number(count(int64(rec.Deliveries))),
			long(cmp.Or(clients[rec.Member], absent)), code(rec.Member), number(duration(rec.ExpiresInMs)))
	}
	if total := queueTotal(report, g.Name).InFlight; len(records) == activity.MaxInFlight && total > activity.MaxInFlight {
		t.Footer += " whose locks expire first; " + count(total) + " are in flight"
	}
	return t
}
