package redrive

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
)

// Progress is the state of one partition of a dead-letter topic.
type Progress struct {
	End int64 // of the log
	// finished includes the offsets before the log start. metadata is the stored form of those after the first gap.
	finished Ranges
	metadata string
}

// Pending returns the offsets that were neither redriven nor discarded.
func (p Progress) Pending() Ranges { return below(p.End).without(p.finished) }

// offset returns the first offset that is not finished.
func (p Progress) offset() int64 {
	if len(p.finished) == 0 || p.finished[0].From > 0 {
		return 0
	}
	return p.finished[0].To
}

// finish returns the progress after more offsets. Finishing the oldest ones never lengthens the metadata, so that is
// possible even at the broker's size limit.
func (p Progress) finish(offsets Ranges) Progress {
	next := Progress{End: p.End, finished: RangesOf(slices.Concat(p.finished, offsets)...)}
	passed := below(next.offset())
	next.metadata = next.finished.without(passed).encode()
	if len(offsets.without(passed)) == 0 && len(p.metadata) < len(next.metadata) {
		next.metadata = p.metadata
	}
	return next
}

// ReadProgress returns the committed progress of each partition of an existing topic.
func ReadProgress(ctx context.Context, cl retry.Client, topic, group string) ([]Progress, error) {
	return readProgress(ctx, cl, newLogs(cl.Client), Options{Topic: topic, Group: group}, false)
}

// readProgress with stable set waits for the transactions of the group to end.
func readProgress(ctx context.Context, cl retry.Client, l *logs, o Options, stable bool) (all []Progress, err error) {
	t, err := l.topic(ctx, o.Topic)
	if err != nil {
		return nil, err
	}
	err = cl.Do(ctx, func(reader *kgo.Client) error {
		adm := kadm.NewClient(reader)
		starts, startErr := adm.ListStartOffsets(ctx, o.Topic)
		ends, endErr := adm.ListEndOffsets(ctx, o.Topic)
		if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
			return fmt.Errorf("offsets of topic %s: %w", o.Topic, err)
		}
		// The request names each partition, because one for all offsets omits a first offset that is part of a transaction.
		asked := kmsg.OffsetFetchRequestGroupTopic{Topic: o.Topic, TopicID: t.id}
		all = nil
		for n := range int32(len(ends[o.Topic])) {
			all = append(all, Progress{End: ends[o.Topic][n].Offset, finished: below(starts[o.Topic][n].Offset)})
			asked.Partitions = append(asked.Partitions, n)
		}
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group, group.Topics = o.Group, []kmsg.OffsetFetchRequestGroupTopic{asked}
		resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{group}, RequireStable: stable}).RequestWith(ctx, reader)
		if err == nil {
			err = addCommitted(all, resp)
		}
		if err != nil {
			return fmt.Errorf("offsets of group %q: %w", o.Group, groupadmin.ExplainDenial(err, "Describe", o.Group))
		}
		return nil
	})
	return all, err
}

func addCommitted(all []Progress, resp *kmsg.OffsetFetchResponse) (err error) {
	for _, g := range resp.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, committed := range t.Partitions {
				metadata := *cmp.Or(committed.Metadata, new(""))
				later, decodeErr := decodeRanges(metadata)
				err = cmp.Or(err, kerr.ErrorForCode(committed.ErrorCode), decodeErr)
				if committed.Partition < 0 || int(committed.Partition) >= len(all) {
					continue
				}
				p := &all[committed.Partition]
				if p.finished = RangesOf(slices.Concat(p.finished, below(committed.Offset), later)...); len(later) > 0 {
					p.metadata = metadata
				}
			}
		}
	}
	return err
}
