package console

import (
	"cmp"
	"math"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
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
		lock, lockErr := r.duration("lock", "time for a job")
		backoff, backoffErr := r.duration("backoff", "first delay")
		maxBackoff, maxBackoffErr := r.duration("max_backoff", "longest delay")
		keep, keepErr := r.duration("keep_finished", "time to keep finished jobs")
		spec := queues.Spec{
			Topic: topic, KeyOrder: r.has("key_order"), DelayHeader: strings.TrimSpace(r.get("delay_header")), MaxDeliveries: int(deliveries),
			MaxHeld: int(held), Lock: orZero(lock), Backoff: backoff, MaxBackoff: orZero(maxBackoff), KeepFinished: keep,
		}
		c := &change{warning: warningText(specWarnings(r, topic)), next: queueURL(topic.Name)}
		c.apply = func() error {
			q, err := queues.Create(r.ctx, r.client, spec, false)
			c.done = map[bool]string{false: "Created", true: "Found the existing"}[q.Existed] + " queue " + q.Name + " with " +
				plural(q.Partitions, "partition") + ", " + plural(q.Replicas, "replica") + " and the dead-letter topic " + q.DeadLetterTopic + "."
			if q.Warning != "" {
				c.done += " The " + q.Warning + "."
			}
			return err
		}
		return c, cmp.Or(err, deliveriesErr, heldErr, lockErr, backoffErr, maxBackoffErr, keepErr)
	}
	return d, nil
}

func replayQueue(r *request) (*dialog, error) {
	name := r.get("name")
	d := &dialog{
		title: "Replay jobs", about: "Run the kept jobs again. Stop the queue's workers first.", back: to(name, queueURL(name)), submit: "Preview",
		fields: []field{
			{Name: "since", Label: "Jobs added since", Choices: []choice{{"time", "A time"}, {"start", "The oldest kept job"}}},
			{Name: "time", Label: "Time", When: "since=time", Example: "2h or 2026-01-31T13:00:00Z"},
		},
	}
	d.plan = func() (*change, error) {
		c := &change{done: "The jobs will run again. Start the workers."}
		since, malformed := r.position(r.get("since"))
		since, err := pin(r, c, since) // Pinned offsets could pass a job that has become unfinished since the preview.
		if err = cmp.Or(malformed, err); err != nil {
			return nil, err
		}
		plan, err := queues.PlanReplay(r.ctx, r.client, name, since, false)
		if err != nil {
			return r.groupObstacle(err), err
		}

		c.warning = "This replays " + plan.Jobs() + ", including those that became dead letters."
		if earlier := plan.Earlier(); earlier != "" {
			c.warning += " It repeats " + earlier + "."
		}
		if warning := plan.Warning(); warning != "" {
			c.warning += " " + sentence(warning)
		}

		t := newTable("", "Partition", "Start now", "New start", "New backlog")
		for _, m := range firstPage(t, plan.Moves) {
			t.add(text(digits(m.Partition)), knownOffset(m.From), knownOffset(m.To), number(upTo(m.End-m.To)))
		}
		c.effect = []block{t}
		c.apply = func() error { return plan.Apply(r.ctx, r.client) }
		return c, nil
	}
	return d, nil
}

func replayLink(name string) link { return to("Replay", address("/queues/replay", "name", name)) }

func deleteQueueLink(name string) link {
	return to("Delete queue", address("/queues/delete", "name", name)).as(danger)
}

func deleteQueue(r *request) (*dialog, error) {
	name := r.get("name")
	d := &dialog{
		title: "Delete queue", about: "Stop the queue's producers and workers first.", back: to(name, queueURL(name)), submit: "Preview",
		fields: []field{{Name: "force", Label: "Delete it even if it has unfinished jobs, pending dead letters or other readers", Type: checkbox}},
	}
	d.plan = func() (*change, error) {
		force := r.has("force")
		loss, err := queues.PlanDelete(r.ctx, r.client, name, force)
		if err != nil {
			return r.groupObstacle(err), err
		}

		c := &change{
			warning: "This deletes queue " + name + ": " + loss.Summary() + ".", typed: name, done: "Deleted queue " + name + ".", next: "/queues",
			apply: func() error { return queues.Delete(r.ctx, r.client, name, force) },
		}
		if len(loss.Tiered) > 0 {
			c.adviseUndo(r, objects.DeletedTopic, loss.Tiered...)
		}
		if warning := loss.Warning(); warning != "" {
			c.effect = []block{notice{Tone: warn, Text: sentence(warning)}}
		}
		return c, unchanged(r, c, "queue", loss.Scope())
	}
	return d, nil
}
