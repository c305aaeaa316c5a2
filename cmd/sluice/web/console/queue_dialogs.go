package console

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

func createQueue(r *request) (*dialog, error) {
	d := &dialog{
		title: "Create queue", back: to("Queues", "/queues"), about: "This creates a topic, a share group of the same name, and a dead-letter topic.",
		fields: []field{
			{Name: "name", Label: "Name", Required: true, Help: "Letters, digits, dots, underscores and hyphens."},
			{Name: "partitions", Label: "Partitions", Type: numeric, Example: "Broker default"},
			{Name: "replicas", Label: "Replication factor", Type: numeric, Example: "Broker default"},
			{Name: "key_order", Label: "Deliver the jobs of a key one at a time, in order", Type: checkbox},
			{Name: "lock", Label: "Time for a job", Example: "Broker default", Help: "A duration such as 45s."},
			{Name: "deliveries", Label: "Deliveries before a job becomes a dead letter", Type: numeric, Example: "Broker default"},
			{Name: "backoff", Label: "Delay before the first redelivery", Example: "1s", Help: "It doubles with each delivery. 0 removes it."},
			{Name: "max_backoff", Label: "Longest delay before a redelivery", Example: "15m"},
			{Name: "keep_finished", Label: "Time to keep finished jobs and dead letters", Example: "24h", Help: "Kept jobs can be run again. 0 deletes them at once."},
			{Name: "held", Label: "Jobs that a consumer may hold from each broker", Type: numeric, Example: "1", Help: "-1 removes the limit."},
			{Name: "delay_header", Label: "Header with a job's earliest delivery time", Example: "None"},
			{Name: "settings", Label: "Settings of the topic", Type: textarea, Example: "max.message.bytes=5MB", Help: "One name=value per line."},
		},
	}
	d.plan = func() (*change, error) {
		topic, err := r.topicSpec(map[string]string{})
		deliveries, deliveriesErr := r.integer("deliveries", 0, 1, math.MaxInt32)
		held, heldErr := r.integer("held", 0, -1, math.MaxInt32)
		duration := func(name string) time.Duration {
			d, malformed := units.ParseDuration(cmp.Or(strings.TrimSpace(r.get(name)), "0"))
			if malformed != nil {
				err = invalid("%s must be a duration such as 45s, not %.40q", name, r.get(name))
			}
			return d
		}
		given := func(name string) *time.Duration {
			if strings.TrimSpace(r.get(name)) == "" {
				return nil
			}
			return new(duration(name))
		}
		spec := queues.Spec{
			Topic: topic, KeyOrder: r.has("key_order"), DelayHeader: strings.TrimSpace(r.get("delay_header")), MaxDeliveries: int(deliveries),
			MaxHeld: int(held), Lock: duration("lock"), Backoff: given("backoff"), MaxBackoff: duration("max_backoff"),
			KeepFinished: given("keep_finished"),
		}
		c := &change{warning: noEffect(topic), next: queueURL(topic.Name)}
		c.apply = func() error {
			q, err := queues.Create(r.ctx, r.client, spec, false)
			c.done = map[bool]string{false: "Created", true: "Found the existing"}[q.Existed] + " queue " + q.Name + " with " +
				plural(q.Partitions, "partition") + ", " + plural(q.Replicas, "replica") + " and the dead-letter topic " + q.DeadLetterTopic + "."
			if q.Warning != "" {
				c.done += " The " + q.Warning + "."
			}
			return err
		}
		return c, cmp.Or(err, deliveriesErr, heldErr)
	}
	return d, nil
}

func replayQueue(r *request) (*dialog, error) {
	name := r.get("name")
	d := &dialog{
		title: "Replay jobs", about: "Run the kept jobs again. Stop the queue's workers first.", back: to(name, queueURL(name)), submit: "Preview",
		fields: []field{
			{Name: "since", Label: "Jobs added since", Choices: []choice{{"time", "A time"}, {"start", "The oldest kept job"}}},
			{Name: "time", Label: "Time", When: "since=time", Example: "-1h or 2026-01-31T13:00:00Z"},
		},
	}
	d.plan = func() (*change, error) {
		c := &change{done: "The jobs will run again. Start the workers."}
		since, malformed := r.position(r.get("since"))
		since, err := pin(r, c, since) // Pinned offsets could pass a job that has become unfinished since the preview.
		if err = cmp.Or(malformed, err); err != nil {
			return nil, err
		}
		plan, err := queues.PlanReplay(r.ctx, r.client, name, since)
		if err = cmp.Or(err, groups.RequireEmpty(r.client, plan.Group, "replay")); err != nil {
			return nil, err
		} else if len(plan.Moves) == 0 {
			return nil, invalid("queue %s has kept no job since then", name)
		}
		t := newTable("", "Partition", "Start now", "New start", "New backlog")
		for _, m := range firstPage(t, plan.Moves) {
			t.add(text(digits(m.Partition)), knownOffset(m.From), knownOffset(m.To), number(count(m.End-m.To)))
		}
		c.warning, c.effect = "Every job from the new start on runs again, including those that became dead letters.", []block{t}
		if plan.Earlier > 0 {
			c.warning += " That repeats up to " + plural(plan.Earlier, "finished job") + " from before the time, because an older job is unfinished."
		}
		if len(plan.Trimmed) > 0 {
			c.warning += " Some jobs since that time may already be deleted."
		}
		c.apply = func() error { return plan.Apply(r.ctx, r.client) }
		return c, nil
	}
	return d, nil
}
