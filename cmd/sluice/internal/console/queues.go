package console

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/redrive"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/browse"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groups"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/queues"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/settings"
)

// maxRedrive keeps a redrive within the time of one request.
const maxRedrive = 10_000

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
	all, err := queues.List(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	t := newTable("", "Share group", "State", "Dead-letter topic", "In flight", "Dead-lettered", "Backlog")
	t.Empty = r.nothing("No queues yet", "A share group consumes a topic as a work queue. Start one with sluice consume TOPIC --share -g NAME.")
	shown := paginate(r, t, slices.DeleteFunc(all, func(q queues.Queue) bool { return !r.matches(q.Name) }))
	query := activity.Query{Slots: sparkSlots}
	for _, q := range shown {
		query.Groups = append(query.Groups, q.Name)
	}
	report := r.activity(query)
	for _, q := range shown {
		total, letters := queueTotal(report, q.Name), text(absent)
		if q.DeadLetterTopic != "" {
			letters = linked(q.DeadLetterTopic, topicURL(q.DeadLetterTopic))
		}
		t.add(linked(q.Name, queueURL(q.Name)), badged(groupState(q.State)), letters, number(count(total.InFlight)),
			number(count(total.DeadLetters)), trend(optional(q.Lag, count), report.GroupLag(q.Name)))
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
	t := newTable("Partitions", "Topic", "Partition", "Start offset", "Backlog", "In flight", "Redeliveries", "Dead-lettered")
	t.Empty = empty{"No partitions", "No consumer of this group has fetched records yet."}
	for _, l := range paginate(r, t, g.Partitions) {
		var live activity.QueuePartition
		for _, q := range report.Queues {
			if q.Topic == l.Topic && q.Partition == l.Partition {
				live = q
			}
		}
		t.add(unreadCell(l), number(digits(l.Partition)), knownOffset(l.Committed), lagCell(l, g.Lag), number(count(live.InFlight)),
			number(count(live.Redeliveries)), number(count(live.DeadLetters)))
	}
	total := queueTotal(report, g.Name)
	p.warnIfPartial(report)
	p.add(stats{
		{Label: "Backlog", Value: count(g.Lag), Note: "unfinished records"},
		{Label: "In flight", Value: count(total.InFlight), Note: "with " + plural(len(g.Members), "consumer")},
		{Label: "Oldest unacknowledged", Value: duration(total.OldestMs)},
		{Label: "Dead-lettered", Value: count(total.DeadLetters), Note: "since the last leader change", Tone: warn.when(total.DeadLetters > 0)},
	}, newChart("Backlog", r.slot(), compact, series{"Records", report.GroupLag(g.Name)}), t, inFlight(r, g, report))
	topic, err := deadLetterTopic(r)
	if topic == "" || r.console.o.NoRecords {
		return p, err
	}
	p.Actions = append(p.Actions, r.changes(to("Redrive", address("/queues/redrive", "name", g.Name)).as(primary))...)
	return p.add(deadLetters(r, topic)), nil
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

func deadLetters(r *request, topic string) block {
	found, err := browse.Read(r.ctx, r.client, browse.Query{Topic: topic, NewestFirst: true, Limit: 10, ScanFor: time.Second})
	if err != nil {
		return notice{warn, "Dead letters are not available.", errorText(err)}
	}
	t := newTable("Latest dead letters in "+topic, "Time (UTC)", "Key", "Origin", "Group", "Deliveries", "Reason")
	t.Actions = []link{to("Browse all", topicURL(topic))}
	t.Empty = empty{"No dead letters", "Records appear here when they are rejected or reach the delivery limit."}
	for _, rec := range found.Records {
		about := map[string]string{}
		for _, h := range rec.Headers {
			if name, ok := strings.CutPrefix(h.Key, "__dlq.errors."); ok {
				about[name] = shorten(string(h.Value), previewBytes)
			}
		}
		t.add(cell{Text: timestamp(rec.Timestamp), URL: r.recordActions(&rec)[0].URL}, code(r.payload(rec.Key, "keys", inList).Preview),
			text(about["topic"]+"/"+about["partition"]+"@"+about["offset"]), text(about["group"]), number(about["delivery.count"]),
			long(about["message"]))
	}
	return t
}

func redriveQueue(r *request) (*dialog, error) {
	topic, err := deadLetterTopic(r)
	if topic == "" {
		return nil, cmp.Or(err, service.Errorf(service.NotFound, "group %q has no dead-letter topic", r.get("name")))
	}
	return &dialog{title: "Redrive dead letters", back: to(r.get("name"), queueURL(r.get("name"))), plan: func() (*change, error) {
		var planned redrive.Result
		if !r.confirmed() {
			planned, err = queues.Redrive(r.ctx, r.client, redrive.Options{Topic: topic, Limit: maxRedrive, DryRun: true})
			if errors.Is(err, redrive.ErrUnrecoverable) {
				err = fmt.Errorf("%w; sluice redrive --skip-missing skips such dead letters", err)
			}
			if err != nil {
				return nil, err
			}
		}
		c := &change{}
		shown, err := pin(r, c, planned.Records)
		t, total := redriveTable(shown)
		if total <= 0 {
			return nil, cmp.Or(err, service.Errorf(service.NotFound, "topic %s has no dead letters that are still to be redriven", topic))
		}
		c.warning = "This produces " + plural(total, "record") + " from " + topic + " again. Every group that reads a destination receives them."
		if total == maxRedrive {
			c.warning += " Repeat the redrive for further records, or use sluice redrive."
		}
		c.effect, c.apply = []block{t}, func() error {
			result, err := queues.Redrive(r.ctx, r.client, redrive.Options{Topic: topic, Limit: total})
			_, sent := redriveTable(result.Records)
			c.done = "Redrove " + plural(sent, "record") + "."
			return err
		}
		return c, err
	}}, nil
}

func redriveTable(byTopic map[string]int64) (t *table, total int64) {
	t = newTable("", "Destination", "Records")
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		t.add(long(topic), number(count(byTopic[topic])))
		total += byTopic[topic]
	}
	return t, total
}
