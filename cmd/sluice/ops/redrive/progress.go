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

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/salvage"
)

// Progress is the state of one partition of a dead-letter topic.
type Progress struct {
	End int64 // of the log
	// finished includes the offsets before the log start. metadata is the stored form of those after the first gap.
	finished finished.Ranges
	metadata string
	// epoch is that of the leader which reported End. A commit carries it as the proof of what it describes.
	epoch int32
}

// Pending returns the offsets that were neither redriven nor discarded.
func (p Progress) Pending() finished.Ranges { return finished.Below(p.End).Without(p.finished) }

// offset returns the first offset that is not finished.
func (p Progress) offset() int64 {
	if len(p.finished) == 0 || p.finished[0].From > 0 {
		return 0
	}
	return p.finished[0].To
}

// finish returns the progress after more offsets. Finishing the oldest ones never lengthens the metadata, so that is
// possible even at the broker's size limit.
func (p Progress) finish(offsets finished.Ranges) Progress {
	next := Progress{End: p.End, epoch: p.epoch, finished: finished.RangesOf(slices.Concat(p.finished, offsets)...)}
	passed := finished.Below(next.offset())
	next.metadata = next.finished.Without(passed).Encode()
	if len(offsets.Without(passed)) == 0 && len(p.metadata) < len(next.metadata) {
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
			all = append(all, Progress{
				End: ends[o.Topic][n].Offset, epoch: ends[o.Topic][n].LeaderEpoch, finished: finished.Below(starts[o.Topic][n].Offset),
			})
			asked.Partitions = append(asked.Partitions, n)
		}
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group, group.Topics = o.Group, []kmsg.OffsetFetchRequestGroupTopic{asked}
		stored, err := readCommitted(ctx, reader, group, stable)
		if err != nil {
			return fmt.Errorf("offsets of group %q: %w", o.Group, groupadmin.ExplainDenial(err, "Describe", o.Group))
		}
		for n, c := range stored {
			end, err := c.validBelow(ctx, reader, kafkaproto.TopicPartition{Topic: o.Topic, Partition: int32(n)}, all[n])
			if err != nil {
				return fmt.Errorf("leader epochs of %s/%d: %w", o.Topic, n, err)
			}
			all[n] = all[n].with(c, end)
		}
		return nil
	})
	return all, err
}

// committed is the stored progress of one partition.
type committed struct {
	offset   int64
	epoch    int32
	metadata string
	later    finished.Ranges // in the metadata
}

// readCommitted returns the stored progress of one topic. Progress that a mirror, a restore or an earlier release wrote
// has no epoch of its own, and gets the one that the coordinator has noted.
func readCommitted(ctx context.Context, cl *kgo.Client, group kmsg.OffsetFetchRequestGroup, stable bool) ([]committed, error) {
	read := func() ([]committed, error) {
		resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{group}, RequireStable: stable}).RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		return committedIn(resp, len(group.Topics[0].Partitions))
	}
	unproved := func(c committed) bool { return c.epoch <= 0 && max(c.offset, c.later.End()) > 0 }
	all, err := read()
	if err != nil || !slices.ContainsFunc(all, unproved) {
		return all, err
	}
	group.UnknownTags.Set(history.ProofTag, nil)
	noted, err := read()
	for n, c := range noted {
		if unproved(all[n]) {
			all[n] = c
		}
	}
	return all, err
}

// committedIn returns the stored progress by partition.
func committedIn(resp *kmsg.OffsetFetchResponse, partitions int) (all []committed, err error) {
	all = make([]committed, partitions)
	for _, g := range resp.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				metadata := *cmp.Or(p.Metadata, new(""))
				later, decodeErr := finished.Decode(metadata)
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode), decodeErr)
				if p.Partition >= 0 && int(p.Partition) < partitions {
					all[p.Partition] = committed{p.Offset, p.LeaderEpoch, metadata, later}
				}
			}
		}
	}
	return all, err
}

// validBelow returns the offset below which the stored progress describes the log.
func (c committed) validBelow(ctx context.Context, cl *kgo.Client, tp kafkaproto.TopicPartition, log Progress) (int64, error) {
	end := min(max(c.offset, c.later.End()), log.End)
	proved := c.epoch > 0
	if !proved {
		c.epoch = log.epoch - salvage.TermGap/2 // before the latest recovery, if there was one
	}
	if end <= 0 || c.epoch < 0 || c.epoch == log.epoch {
		return end, nil
	}
	found, err := kadm.NewClient(cl).OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{tp.Topic: {tp.Partition: c.epoch}})
	epochEnd := found[tp.Topic][tp.Partition]
	if proved && salvage.Bypassed(kafkaproto.LeaderEpoch(epochEnd.LeaderEpoch), kafkaproto.LeaderEpoch(c.epoch), kafkaproto.LeaderEpoch(log.epoch)) {
		epochEnd.EndOffset = -1
	}
	position := history.Position{Offset: kafkaproto.Offset(end), Epoch: kafkaproto.LeaderEpoch(c.epoch)}
	return int64(position.Cut(kafkaproto.TopicID{}, kafkaproto.Offset(epochEnd.EndOffset))), cmp.Or(err, epochEnd.Err)
}

// with adds what the stored progress says of the offsets below end.
func (p Progress) with(c committed, end int64) Progress {
	offset, metadata := finished.Cut(c.offset, c.metadata, end)
	later := c.later.Within(finished.Below(end))
	if p.finished = finished.RangesOf(slices.Concat(p.finished, finished.Below(offset), later)...); len(later) > 0 {
		p.metadata = metadata
	}
	return p
}
