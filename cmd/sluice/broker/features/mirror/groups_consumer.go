package mirror

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/groupstore"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/history"
	async "github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/salvage"
)

// offsetsByName is a version of OffsetFetch that has topic names and a list of groups.
const offsetsByName = 8

// committedOffsets is the protocol of classic, consumer and streams groups.
type committedOffsets struct{ *groupCopy }

func (c committedOffsets) readSource(ctx context.Context, id string, _ *notes) (mirrored positions, started bool, err error) {
	req, asked := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
	asked.Group = id
	asked.UnknownTags.Set(history.ProofTag, nil)
	req.Version, req.RequireStable, req.Groups = offsetsByName, c.final, []kmsg.OffsetFetchRequestGroup{asked}
	resp, err := req.RequestWith(ctx, c.r.source)
	if err != nil {
		return nil, false, explain(err)
	}
	mirrored = make(positions)
	epochs, intact := make(kadm.OffsetForLeaderEpochRequest), make(kadm.OffsetForLeaderEpochRequest)
	for _, g := range resp.Groups {
		err, started = cmp.Or(err, unlessMissing(kerr.ErrorForCode(g.ErrorCode))), started || len(g.Topics) > 0
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				if _, ok := c.ends[tp]; ok && (p.Offset >= 0 || p.ErrorCode != 0) {
					mirrored[tp] = groupPosition{offset: p.Offset, metadata: *cmp.Or(p.Metadata, new(""))}
					err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
					// A source that ignores the tag returns the committed epoch, which is always 0 for some clients.
					if p.LeaderEpoch > 0 && (c.groups[id].acked || finished.IsProgress(id, mirrored[tp].metadata)) {
						epochs.Add(t.Topic, p.Partition, p.LeaderEpoch)
					}
					through, _ := calls.Tag[calls.Empty, int32](history.ProofTag).Get(&p.UnknownTags) // without it, the proof cuts
					if through > 0 && c.r.image.Load().FeatureLevel() >= feature.Level9 && !finished.IsProgress(id, mirrored[tp].metadata) {
						intact.Add(t.Topic, p.Partition, through)
					}
				}
			}
		}
	}
	if err == nil && len(intact) > 0 {
		err = c.cutToSource(ctx, mirrored, intact, nil)
	}
	if err == nil && len(epochs) > 0 {
		err = c.cutToSource(ctx, mirrored, epochs, intact)
	}
	if err != nil {
		return nil, false, explain(err)
	}
	return mirrored, started, nil
}

// cutToSource removes from positions what the source's logs have lost since, because the copy has no epoch that would
// show it (M4). Only positions that let records be deleted are cut: some clients commit arbitrary epochs.
// If intact is nil, epochs are those through which positions are intact. Otherwise they are proofs, which only doubt those in intact.
func (c committedOffsets) cutToSource(ctx context.Context, all positions, epochs, intact kadm.OffsetForLeaderEpochRequest) error {
	found, err := kadm.NewClient(c.r.source.Client).OffsetForLeaderEpoch(ctx, epochs)
	for topic, partitions := range epochs {
		for n, epoch := range partitions {
			tp, epochEnd := kafkaproto.TopicPartition{Topic: topic, Partition: n}, found[topic][n]
			if err = cmp.Or(err, epochEnd.Err); err != nil {
				return err
			}
			if intact == nil && epochEnd.LeaderEpoch < 0 { // the log has not reached that epoch
				continue
			}
			if salvage.Bypassed(kafkaproto.LeaderEpoch(epochEnd.LeaderEpoch), kafkaproto.LeaderEpoch(epoch), math.MaxInt32) {
				epochEnd.EndOffset = -1 // the source may have returned to records that the position never described
			}
			p := all[tp]
			at := history.Position{Offset: kafkaproto.Offset(finished.End(p.offset, p.metadata)), Epoch: kafkaproto.LeaderEpoch(epoch)}
			if end := int64(at.Cut(kafkaproto.TopicID{}, kafkaproto.Offset(epochEnd.EndOffset))); intact[topic][n] > 0 {
				p.doubted = end < p.offset
			} else {
				p.offset, p.metadata = finished.Cut(p.offset, p.metadata, end)
			}
			all[tp] = p
		}
	}
	return err
}

func (c committedOffsets) readLocal(ctx context.Context, id string) (positions, error) {
	stored, err := async.Await(ctx, func(done func(map[kafkaproto.TopicPartition]group.Position, error)) { c.r.o.Groups.Positions(id, done) })
	all := make(positions, len(stored))
	for tp, p := range stored {
		local := groupPosition{offset: int64(p.Offset), metadata: p.Metadata, doubted: p.Proof == history.Doubted}
		switch {
		case p.Mirrored:
			local.writer = byMirror
		case p.Epoch >= 0:
			local.writer = byConsumer
		case c.marks:
			local.writer = byUnmarked
		}
		all[tp] = local
	}
	return all, unlessMissing(err)
}

// unlessMissing treats a group that does not exist as empty.
func unlessMissing(err error) error {
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

func (c committedOffsets) write(ctx context.Context, id string, changes positions) error {
	return groupstore.Commit(ctx, c.r.o.Groups, id, changes.list(), c.marks)
}

func (p positions) list() (all []groupstore.Position) {
	for tp, at := range p {
		all = append(all, groupstore.Position{TopicPartition: tp, Offset: at.offset, Metadata: at.metadata, Doubted: at.doubted})
	}
	return all
}
