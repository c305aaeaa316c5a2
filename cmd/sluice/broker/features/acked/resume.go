package acked

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// methodResume returns where a group continues in each partition, or -1 if the broker does not lead it. The records from
// there on are unfinished, so the broker starts their delay again.
var methodResume = host.Method[[]resumption, []kafkaproto.Offset]{
	ID: 0x411, Request: host.JSON[[]resumption](), Response: host.JSON[[]kafkaproto.Offset](), Timeout: time.Second,
}

// resumption is a position in a request of methodResume. Its offset is -1 if the group has none. If the log has lost
// records after its epoch, the group continues at the first of them.
type resumption struct {
	Topic     [16]byte               `json:"topic"`
	Partition int32                  `json:"partition"`
	Offset    kafkaproto.Offset      `json:"offset"`
	Epoch     kafkaproto.LeaderEpoch `json:"epoch"`
}

// Resume is group.Options.Resume (K8). Without an offset a consumer starts at the end by default, and its first commit would delete
// all that it has skipped. Sarama does the same below the log start, without a fetch. Both cases therefore get the log start.
// If the leader does not respond, a commit stays as it is, and a missing one becomes 0, from where Fetch continues (K9).
func (r *Retention) Resume(all []group.Start, done func()) {
	if r == nil || r.env.Controller.Image().FeatureLevel() < feature.Level8 {
		done()
		return
	}
	asked, at := make(map[kafkaproto.NodeID][]resumption), make(map[kafkaproto.NodeID][]int)
	for i, s := range all {
		all[i].Offset = max(s.Offset, 0)
		if leader, _, known := r.env.Peers.Leader(s.Partition); known {
			asked[leader] = append(asked[leader], resumption{s.Partition.Topic, s.Partition.Partition, s.Offset, s.IntactThrough})
			at[leader] = append(at[leader], i)
		}
	}
	leaders := slices.Sorted(maps.Keys(asked))
	ask := func(ctx context.Context) {
		task.Parallel(ctx, len(leaders), func(n int) {
			offsets, _ := methodResume.Call(ctx, r.env.Peers, leaders[n], asked[leaders[n]]) // A failure changes no offset.
			for j, i := range at[leaders[n]] {
				if j < len(offsets) && offsets[j] >= 0 {
					all[i].Offset = offsets[j]
				}
			}
		})
		done()
	}
	if !r.env.Tasks.Go(ask) {
		done()
	}
}

// Rewound reports the new start offsets of a listed share group to the replicas, and then calls done (K7). Their rounds
// would miss the reset if the group finished the records again first. A replica that does not respond keeps the earlier times.
func (r *Retention) Rewound(req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse, done func()) {
	var starts []resumption
	var nodes []kafkaproto.NodeID
	for i := 0; r != nil && i < len(resp.Topics); i++ {
		t := r.env.Controller.Image().TopicByID(resp.Topics[i].TopicID)
		if !slices.Contains(r.groupsOf(t), req.GroupID) || t.Settings(r.env.Config).AckedDelay == 0 {
			continue
		}
		for j, p := range req.Topics[i].Partitions {
			if resp.Topics[i].Partitions[j].ErrorCode == 0 {
				starts = append(starts, resumption{t.ID, p.Partition, kafkaproto.Offset(p.StartOffset), kafkaproto.NoEpoch})
				nodes = r.withLiveReplicas(nodes, t, p.Partition)
			}
		}
	}
	report := func(ctx context.Context) {
		methodResume.CallAll(ctx, r.env.Peers, nodes, starts)
		done()
	}
	if len(nodes) == 0 || !r.env.Tasks.Go(report) {
		done()
	}
}

func (r *Retention) serveResume(_ context.Context, _ kafkaproto.NodeID, all []resumption) ([]kafkaproto.Offset, error) {
	offsets := make([]kafkaproto.Offset, len(all))
	for i, q := range all {
		p := r.env.Engine.ByID(kafkaproto.PartitionID{Topic: q.Topic, Partition: q.Partition})
		if offsets[i] = -1; p == nil {
			continue
		}
		if r.delays.rewind(p.ID(), q.Offset); !p.Serving() {
			continue
		}
		if q.Epoch > 0 && q.Epoch < p.LeaderEpoch() {
			q.Offset = min(q.Offset, p.HistoryEnd(q.Epoch))
		}
		offsets[i] = max(q.Offset, p.LogStart())
	}
	return offsets, nil
}
