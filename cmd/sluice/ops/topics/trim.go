package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Trim advances the log start offset of a partition, which deletes the records before To.
type Trim struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from_offset"`
	To        int64  `json:"to_offset"`
	End       int64  `json:"end_offset"`
	// Tiered is true if the topic uploads its records.
	Tiered bool `json:"-"`
}

// PlanTrim resolves the new start of the given partitions, or of all. It rejects an exact offset after the end of a
// log, because a mistyped number must not empty the partition.
func PlanTrim(ctx context.Context, c *ops.Client, topic string, partitions []int32, to offsets.Position) ([]Trim, error) {
	d, err := describeForTrim(ctx, c, topic)
	if err != nil {
		return nil, err
	}
	if err := d.check(ctx, c, Trimming); err != nil {
		return nil, err
	}
	spans, err := offsets.Resolve(ctx, c, offsets.Query{Topics: []string{topic}, Partitions: partitions, Range: offsets.Range{From: to}})
	if err != nil {
		return nil, err
	}
	var plan []Trim
	for _, p := range slices.SortedFunc(maps.Keys(spans), groupadmin.ComparePartitions) {
		s := spans[p]
		if to.Whence == offsets.Exactly && to.N > s.End {
			return nil, ops.Codef(ops.Invalid, kerr.OffsetOutOfRange,
				"offset %d is after the end of %s/%d (%d); use end to delete all records, or @ before a time", to.N, topic, p.Number, s.End)
		}
		plan = append(plan, Trim{Topic: topic, Partition: p.Number, From: s.Start, To: s.From, End: s.End, Tiered: d.Tiered()})
	}
	return plan, nil
}

// Deleted bounds the number of deleted records. Some of the offsets can be markers of transactions, or compacted away.
func (t Trim) Deleted() int64 { return max(t.To-t.From, 0) }

// TieredIn returns the tiered topics that lose records by a plan.
func TieredIn(plan []Trim) (tiered []string) {
	for _, t := range plan {
		if t.Tiered && t.Deleted() > 0 && !slices.Contains(tiered, t.Topic) {
			tiered = append(tiered, t.Topic)
		}
	}
	return tiered
}

// TrimWarnings counts the records of tiered topics that a plan deletes before their upload.
func TrimWarnings(ctx context.Context, c *ops.Client, plan []Trim) []string {
	const lastUploaded = -5 // Kafka's timestamp for the last offset in object storage
	tiered := TieredIn(plan)
	if len(tiered) == 0 {
		return nil
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	uploaded, _ := c.Admin.ListOffsetsAfterMilli(ctx, lastUploaded, tiered...) // A restore lists the offsets in any case.

	var lost int64
	for _, t := range plan {
		if last, known := uploaded.Lookup(t.Topic, t.Partition); known && last.Err == nil && t.Tiered {
			lost += max(t.To-max(t.From, last.Offset+1), 0)
		}
	}
	if lost == 0 {
		return nil
	}
	return []string{"the trim includes " + wording.Count(lost, "record") +
		" that the bucket does not have yet; no restore brings back what is deleted before its upload"}
}

// ApplyTrim deletes exactly the planned records. It can be repeated after a failure. Also with an error, it returns the
// topics that may have lost records: a request that has timed out can still take effect.
func ApplyTrim(ctx context.Context, c *ops.Client, plan []Trim) (affected []string, err error) {
	starts := kadm.Offsets{}
	for _, t := range plan {
		if t.To > t.From {
			starts.AddOffset(t.Topic, t.Partition, t.To, -1)
		}
	}

	trimmed, denied := make(map[string]bool), make(map[string]bool)
	err = c.Do(ctx, func(c *ops.Client) error {
		got, err := c.Admin.DeleteRecords(ctx, starts)
		for _, r := range got.Sorted() {
			if r.Err == nil {
				trimmed[r.Topic] = true
			} else if ops.KindOf(r.Err) == ops.Denied { // An ACL or a policy applies to the whole topic.
				denied[r.Topic] = true
			}

			reason := "" // DeleteRecords has no error message.
			if errors.Is(r.Err, kerr.PolicyViolation) {
				reason = "the topic is mirrored or a view, or its cleanup.policy lacks delete"
			}
			err = cmp.Or(err, ops.Explain(fmt.Sprintf("trim %s/%d", r.Topic, r.Partition), r.Err, reason))
		}
		return err
	})

	untouched := func(topic string) bool { return denied[topic] && !trimmed[topic] }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(starts)), untouched), err
}
