package acked

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// offsetFetchVersion names topics by id, so offsets of a deleted topic never count for its successor.
const offsetFetchVersion = 10

// methodOffsets reads the committed offsets of one group, without their metadata strings and as with history.ProofTag.
var methodOffsets = host.Method[*kmsg.OffsetFetchRequest, *kmsg.OffsetFetchResponse]{
	ID: 0x410, Request: bodyOf(kmsg.NewPtrOffsetFetchRequest), Response: bodyOf(kmsg.NewPtrOffsetFetchResponse), Timeout: 5 * time.Second,
}

func bodyOf[M interface {
	SetVersion(int16)
	AppendTo([]byte) []byte
	ReadFrom([]byte) error
}](create func() M) host.Codec[M] {
	return host.Codec[M]{
		Encode: func(m M) ([]byte, error) {
			m.SetVersion(offsetFetchVersion)
			return m.AppendTo(nil), nil
		},
		Decode: func(body []byte) (M, error) {
			m := create()
			m.SetVersion(offsetFetchVersion)
			return m, m.ReadFrom(body)
		},
	}
}

// read returns the positions of a group of any type in the given partitions.
func (r *Retention) read(ctx context.Context, group string, partitions []kafkaproto.PartitionID) (Positions, error) {
	positions, err := r.committed(ctx, group, partitions)
	if err != nil || r.env.Controller.Image().Topic(meta.ShareGroupState) == nil {
		return positions, err
	}
	starts, err := task.Await(ctx, func(done func(map[kafkaproto.PartitionID]share.Position, error)) {
		r.env.Shares.StoredPositions(group, done)
	})
	for id, p := range starts {
		positions[id] = append(positions[id], position{Position: history.Position{Offset: p.Start, Epoch: p.Epoch}, share: true})
	}
	return positions, err
}

func (r *Retention) committed(ctx context.Context, group string, partitions []kafkaproto.PartitionID) (Positions, error) {
	offsets := r.env.Controller.Image().Topic(meta.ConsumerOffsets)
	if offsets == nil {
		return Positions{}, nil
	}
	shard := coord.PartitionOf(group, int32(len(offsets.Partitions)))
	coordinator, _, ok := r.env.Peers.Leader(kafkaproto.PartitionID{Topic: offsets.ID, Partition: shard})
	if !ok {
		return nil, kerr.CoordinatorNotAvailable
	}
	resp, err := methodOffsets.Call(ctx, r.env.Peers, coordinator, requestFor(group, partitions))
	if err != nil {
		return nil, err
	}
	return positionsOf(resp)
}

func (r *Retention) serveOffsets(ctx context.Context, _ kafkaproto.NodeID, req *kmsg.OffsetFetchRequest) (*kmsg.OffsetFetchResponse, error) {
	for n := range req.Groups {
		req.Groups[n].UnknownTags.Set(history.ProofTag, nil)
	}
	return task.Await(ctx, func(done func(*kmsg.OffsetFetchResponse, error)) {
		r.env.Groups.OffsetFetch(req, func(resp *kmsg.OffsetFetchResponse) {
			for _, g := range resp.Groups {
				for _, t := range g.Topics {
					for i := range t.Partitions {
						t.Partitions[i].Metadata = nil
					}
				}
			}
			done(resp, nil)
		})
	})
}

func requestFor(group string, partitions []kafkaproto.PartitionID) *kmsg.OffsetFetchRequest {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	for i, id := range partitions {
		if i == 0 || id.Topic != partitions[i-1].Topic {
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{TopicID: id.Topic})
		}
		t := &g.Topics[len(g.Topics)-1]
		t.Partitions = append(t.Partitions, id.Partition)
	}
	return &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{g}}
}

func positionsOf(resp *kmsg.OffsetFetchResponse) (Positions, error) {
	positions := Positions{}
	for _, g := range resp.Groups {
		if g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code { // a share group has no committed offsets
			return nil, kerr.ErrorForCode(g.ErrorCode)
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					at := history.Position{Offset: kafkaproto.Offset(p.Offset), Epoch: kafkaproto.LeaderEpoch(p.LeaderEpoch)}
					positions[kafkaproto.PartitionID{Topic: t.TopicID, Partition: p.Partition}] = []position{{Position: at}}
				}
			}
		}
	}
	return positions, nil
}
