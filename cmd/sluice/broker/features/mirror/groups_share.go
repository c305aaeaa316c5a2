package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/groupstore"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	async "github.com/sluicelog/sluice/kafkaproto/task"
)

// startOffsets is the protocol of share groups. It does not expose the acknowledgements above a start offset.
type startOffsets struct{ *groupCopy }

// sharePartition is the start offset and the lag that the source reports. Either is -1 if it is unknown.
type sharePartition struct{ start, lag int64 }

// resumeAt returns the highest start offset that skips no unfinished record, and how many finished offsets follow it.
// The copy's end must have been read before the source. exact is false if fewer may be finished.
func (p sharePartition) resumeAt(logStart, end int64) (offset, finished int64, exact bool) {
	switch {
	case p.start < 0: // Kafka stores no start offset before the first acknowledgement
		return logStart, 0, true
	case p.lag == 0: // Kafka's stored start offset trails the acknowledgements
		return max(p.start, end), 0, true
	case p.lag < 0:
		return p.start, max(end-p.start, 0), false
	}
	return p.start, max(end-p.start-p.lag, 0), true
}

func (c startOffsets) readSource(ctx context.Context, id string, found *notes) (mirrored positions, started bool, err error) {
	described, started, err := c.describe(ctx, id)
	var idle []kafkaproto.TopicPartition
	for tp, p := range described {
		if p.start < 0 {
			idle = append(idle, tp)
		}
	}
	if err != nil {
		return nil, false, explain(err)
	}
	slices.SortFunc(idle, func(a, b kafkaproto.TopicPartition) int { return cmp.Compare(a.Topic, b.Topic) })
	starts, err := c.r.source.offsets(ctx, logStart, idle...)
	if err != nil {
		return nil, false, err
	}
	mirrored = make(positions)
	for tp, p := range described {
		offset, finished, exact := p.resumeAt(int64(starts[tp]), int64(c.ends[tp]))
		switch mirrored[tp] = (groupPosition{offset: offset}); {
		case p.start < 0 && offset < int64(c.ends[tp]):
			found.repeatf(tp.Topic, id, "partition %d: it has no start offset on the source, so it receives all records from offset %d", tp.Partition, offset)
		case finished > 0 && exact:
			found.repeatf(tp.Topic, id, "partition %d: %d finished offsets after offset %d are delivered again", tp.Partition, finished, offset)
		case finished > 0:
			found.repeatf(tp.Topic, id, "partition %d: any finished offsets after offset %d are delivered again", tp.Partition, offset)
		}
	}
	return mirrored, started, nil
}

// describe returns every copied partition of the topics that a group consumes, including those that the source omits.
func (c startOffsets) describe(ctx context.Context, id string) (all map[kafkaproto.TopicPartition]sharePartition, started bool, err error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: id}}}
	resp, err := req.RequestWith(ctx, c.r.source)
	if err != nil {
		return nil, false, err
	}
	all = make(map[kafkaproto.TopicPartition]sharePartition)
	img := c.r.image.Load()
	for _, g := range resp.Groups {
		err, started = cmp.Or(err, unlessMissing(kerr.ErrorForCode(g.ErrorCode))), started || len(g.Topics) > 0
		for _, t := range g.Topics {
			if local := img.Topic(t.Topic); local != nil {
				for n := range img.Source(local).Partitions {
					all[kafkaproto.TopicPartition{Topic: t.Topic, Partition: int32(n)}] = sharePartition{start: -1, lag: -1}
				}
			}
			for _, p := range t.Partitions {
				tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				if _, copied := c.ends[tp]; copied {
					all[tp], err = sharePartition{p.StartOffset, p.Lag}, cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	maps.DeleteFunc(all, func(tp kafkaproto.TopicPartition, _ sharePartition) bool {
		_, copied := c.ends[tp]
		return !copied
	})
	return all, started, err
}

func (c startOffsets) readLocal(ctx context.Context, id string) (positions, error) {
	stored, err := async.Await(ctx, func(done func(map[kafkaproto.PartitionID]share.Position, error)) { c.r.o.Shares.Positions(id, done) })
	all := make(positions, len(stored))
	for partition, p := range stored {
		local := groupPosition{offset: int64(p.Start), writer: bySeekOrCopy}
		switch {
		case p.Advanced:
			local.writer = byConsumer
		case p.Copied:
			local.writer = byMirror
		case p.Sought:
			local.writer = byUnmarked
		case c.marks:
			local.writer = byStartOrCopy
		}
		if t := c.r.image.Load().TopicByID(partition.Topic); t != nil {
			all[kafkaproto.TopicPartition{Topic: t.Name, Partition: partition.Partition}] = local
		}
	}
	return all, err
}

func (c startOffsets) write(ctx context.Context, id string, changes positions) error {
	return groupstore.SetStarts(ctx, c.r.o.Shares, id, changes.list())
}
