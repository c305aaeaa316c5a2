package console

import (
	"cmp"
	"math"

	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func purgeTopic(r *request) (*dialog, error) {
	return &dialog{title: "Purge topic", back: r.topicLink(), plan: func() (*change, error) {
		return planTrim(r, nil, offsets.Position{Whence: offsets.FromEnd})
	}}, nil
}

func trimTopic(r *request) (*dialog, error) {
	d := &dialog{title: "Trim topic", about: "The remaining records keep their offsets.", back: r.topicLink(), submit: "Preview", fields: []field{
		{Name: "before", Label: "Delete the records before", Choices: []choice{{"time", "A time"}, {"offset", "An offset"}}},
		{Name: "time", Label: "Time", When: "before=time", Example: "7d or 2026-01-31T13:00:00Z", Help: "A duration counts back from now."},
		{Name: "offset", Label: "Offset", When: "before=offset", Example: "100, or -10 to keep the last 10"},
		{Name: "partition", Label: "Partition", Type: numeric, Example: "All"},
	}}
	d.plan = func() (*change, error) {
		before, positionErr := r.position(r.get("before"))
		partition, partitionErr := r.integer("partition", -1, 0, math.MaxInt32)
		if err := cmp.Or(positionErr, partitionErr); err != nil {
			return nil, err
		}
		if partition < 0 {
			return planTrim(r, nil, before)
		}
		return planTrim(r, []int32{int32(partition)}, before)
	}
	return d, nil
}

// pinnedTrim is what a confirmation deletes. Its offsets are fixed, so later writes neither join it nor void it.
type pinnedTrim struct {
	TopicID string
	Before  offsets.Position
	Trims   []topics.Trim
}

func planTrim(r *request, partitions []int32, before offsets.Position) (*change, error) {
	topic, err := describeTopic(r)
	if err != nil {
		return nil, err
	}
	trims, err := topics.PlanTrim(r.ctx, r.client, topic.Name, partitions, before)
	if err = cmp.Or(r.require(topic.Name, topics.Trimming), err); err != nil {
		return nil, err
	}

	c := &change{typed: topic.Name}
	shown, err := pin(r, c, pinnedTrim{TopicID: topic.ID, Before: before, Trims: trims})
	if shown.TopicID != topic.ID {
		return nil, cmp.Or(err, errChanged("topic"))
	}

	t := newTable("", "Partition", "Start now", "New start", "Offsets deleted")
	var total int64
	for _, trim := range shown.Trims {
		t.add(text(digits(trim.Partition)), knownOffset(trim.From), knownOffset(trim.To), number(count(trim.Deleted())))
		total += trim.Deleted()
	}
	deleted := upToPlural(total, "record")
	if shown.Before.Whence == offsets.AtTime {
		deleted += " from before " + shown.Before.Time()
	}

	const kept = ". Records that arrive after this preview are kept."
	c.warning, c.effect, c.done = "This permanently deletes "+deleted+kept, []block{t}, "Deleted "+deleted+"."
	if topic.Tiered() {
		c.warning = "This deletes " + deleted + kept
		c.adviseUndo(r, objects.DeletedRecords, topic.Name)
	}
	for _, warning := range topics.TrimWarnings(r.ctx, r.client, trims) {
		c.details = append(c.details, notice{Tone: warn, Text: sentence(warning)})
	}
	c.apply = func() error {
		_, err := topics.ApplyTrim(r.ctx, r.client, shown.Trims) // After a failure the page repeats the warning, with its advice.
		return err
	}
	return c, err
}
