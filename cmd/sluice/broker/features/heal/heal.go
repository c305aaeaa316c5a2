package heal

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// Feature does not run on a single-node broker.
var Feature = host.Feature{Name: "the repair of replicas", Phase: host.BeforePartitions, Start: start}

// methodUnusable reports an offline replica to its leader.
var methodUnusable = host.Method[unusableReplica, struct{}]{
	ID: 0x203, Request: host.Binary[unusableReplica](), Response: host.Binary[struct{}](), Timeout: reportTimeout,
}

const (
	// healFirst delays the first report, because the offline replica may have been the leader.
	healFirst = 200 * time.Millisecond
	healEvery = time.Second
	// reportTimeout bounds one report.
	reportTimeout = 4 * time.Second
	// reportsAtOnce overlaps the round trips for the many replicas of a lost disk. It is a quarter of the calls that a
	// connection carries at once.
	reportsAtOnce = 32
)

// unusableReplica is the request of methodUnusable.
type unusableReplica struct {
	Topic     [16]byte
	Partition int32
	Replica   uint64
	Damaged   bool // the replica is corrupt; otherwise a restart may bring it back
}

type healer struct {
	host.Quiet
	env  *host.Env
	wake func(time.Duration)

	// Only the loop uses these.
	unopened map[kafkaproto.PartitionID]uint64 // the replica ids that were reported because they failed to open
	overfull overfullReplicas
}

func start(env *host.Env) host.Part {
	if !env.Peers.Clustered() {
		return nil
	}
	h := &healer{env: env, unopened: make(map[kafkaproto.PartitionID]uint64), overfull: overfullReplicas{env: env}}
	h.wake = env.Tasks.Loop(h.round)
	methodUnusable.Handle(env.Peers, func(_ context.Context, from kafkaproto.NodeID, u unusableReplica) (struct{}, error) {
		return struct{}{}, h.replace(from, u)
	})
	methodOverfull.Handle(env.Peers, func(_ context.Context, from kafkaproto.NodeID, req overfullReplica) (struct{}, error) {
		return struct{}{}, h.overfull.check(from, req)
	})
	return h
}

// ReplicaFailed is called when a local replica goes offline or fails to open. It does not block.
func ReplicaFailed(parts *host.Parts) { wake(parts, healFirst) }

// DiskFull is called when a local replica lacks the space to catch up. It does not block.
func DiskFull(parts *host.Parts) { wake(parts, healEvery) }

func wake(parts *host.Parts, within time.Duration) {
	if h := host.Find[*healer](parts); h != nil {
		h.wake(within)
	}
}

func (h *healer) round(ctx context.Context) time.Duration {
	if h.reportOffline(ctx)+h.reportUnopened(ctx)+h.overfull.discardOne(ctx) > 0 {
		return healEvery
	}
	return task.Idle
}

// reportOffline reports the open replicas that are offline and returns their number.
func (h *healer) reportOffline(ctx context.Context) (left int) {
	offline := slices.DeleteFunc(h.env.Engine.All(), func(p *engine.Partition) bool { return !p.Unusable() })
	workers := min(len(offline), reportsAtOnce)
	task.Parallel(ctx, workers, func(first int) {
		for i := first; i < len(offline) && ctx.Err() == nil; i += workers {
			p := offline[i]
			_ = h.report(ctx, p.ID(), p.Replica(), p.Damaged() && p.Condemn() == nil) // the next round retries
		}
	})
	return len(offline)
}

// reportUnopened reports the replicas that failed to open and returns their number. A replica that has opened since is
// reported once more, which makes its leader probe it again.
func (h *healer) reportUnopened(ctx context.Context) (left int) {
	failed, _ := h.env.Unopened()
	closed := make(map[kafkaproto.PartitionID]bool)
	for _, s := range failed {
		at := slices.IndexFunc(s.Replicas, func(r engine.Replica) bool { return r.Node == h.env.Peers.Self() })
		if len(s.Replicas) > 1 && at >= 0 && h.env.Engine.ByID(s.ID) == nil {
			closed[s.ID], h.unopened[s.ID] = true, s.Replicas[at].ID
		}
	}
	// A fixed order keeps simulations repeatable.
	for _, id := range slices.SortedFunc(maps.Keys(h.unopened), func(a, b kafkaproto.PartitionID) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	}) {
		err := h.report(ctx, id, h.unopened[id], false)
		if !closed[id] && (err == nil || h.env.Controller.Image().TopicByID(id.Topic) == nil) {
			delete(h.unopened, id)
		}
	}
	return len(h.unopened)
}

// report notifies the leader of a partition, unless that is this broker.
func (h *healer) report(ctx context.Context, id kafkaproto.PartitionID, replica uint64, corrupt bool) error {
	leader, _, ok := h.env.Peers.Leader(id)
	if ok && leader == h.env.Peers.Self() {
		return nil
	}
	if !ok || ctx.Err() != nil {
		return kafkaproto.Faultf(kerr.LeaderNotAvailable, "%s has no known leader", id)
	}
	_, err := methodUnusable.Call(ctx, h.env.Peers, leader, unusableReplica{id.Topic, id.Partition, replica, corrupt})
	if err != nil {
		h.env.Logger.Debug("failed to report an offline replica", "partition", id.String(), "leader", leader, "error", err)
	}
	return err
}

// replace serves methodUnusable on the leader, which then counts the replica as out of sync. It asks the controller to
// replace a corrupt replica, but only once the other replicas hold all committed data.
func (h *healer) replace(from kafkaproto.NodeID, u unusableReplica) error {
	ctl, id := h.env.Controller, kafkaproto.PartitionID{Topic: u.Topic, Partition: u.Partition}
	p, t := h.env.Engine.ByID(id), ctl.Image().TopicByID(id.Topic)
	if p == nil || !p.Leadership().Ready || t == nil || int(u.Partition) >= len(t.Partitions) {
		return kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", id)
	}
	if r, ok := t.Partitions[u.Partition].ReplicaOn(from); !ok || r.ID != u.Replica {
		return nil // already replaced; the sender's metadata is stale
	}
	if !u.Damaged {
		p.Unfit(u.Replica)
		return nil
	}
	log := h.env.Logger.With("partition", p.TP().String(), "broker", from, "replica", u.Replica)
	replaced := func(_ meta.Result, err error) {
		if err != nil { // the broker reports the replica again
			log.Debug("failed to replace a corrupt replica", "error", err)
			return
		}
		log.Warn("re-replicating a corrupt or outdated replica; unless it was restored or recovered, check that broker's disk")
	}
	p.WhenSpare(u.Replica, func(err error) {
		if err != nil {
			replaced(nil, err)
			return
		}
		ctl.Submit(meta.ReplaceReplica{Partition: id, Replica: u.Replica}, replaced)
	})
	return nil
}
