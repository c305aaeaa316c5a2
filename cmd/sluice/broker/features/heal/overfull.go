package heal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/engine"
)

// methodOverfull asks a leader whether an overfull replica may be discarded. A response without an error means yes.
var methodOverfull = host.Method[overfullReplica, struct{}]{
	ID: 0x204, Request: host.Binary[overfullReplica](), Response: host.Binary[struct{}](), Timeout: reportTimeout,
}

const (
	// discardPause lets one replica's space become free before the next replica is discarded.
	discardPause = 5 * time.Second
	// maxDiscardRequests bounds the requests of one round.
	maxDiscardRequests = 32
)

// overfullReplica is the request of methodOverfull.
type overfullReplica struct {
	Topic     [16]byte
	Partition int32
	Replica   uint64
	Epoch     kafkaproto.LeaderEpoch
	End       kafkaproto.Offset
}

// uploader is the part that knows whether object storage can do without a replica.
type uploader interface {
	CheckDiscard(p *engine.Partition, end kafkaproto.Offset) error
}

// overfullReplicas frees a full disk by giving up tiered replicas that can neither catch up nor evict. The healer then
// gets them re-replicated.
type overfullReplicas struct {
	env     *host.Env
	next    int           // the rank by size of the replica to ask about first
	pauseTo time.Duration // monotonic
}

// discardOne discards the largest replica whose leader agrees, and returns the number of overfull replicas.
func (o *overfullReplicas) discardOne(ctx context.Context) int {
	all := slices.DeleteFunc(o.env.Engine.All(), func(p *engine.Partition) bool { _, overfull := p.Overfull(); return !overfull })
	if len(all) == 0 || o.env.Clock.Steady() < o.pauseTo {
		return len(all)
	}
	slices.SortStableFunc(all, func(a, b *engine.Partition) int { return cmp.Compare(b.Size(), a.Size()) })
	ctx, cancel := task.WithTimeout(ctx, o.env.Clock, reportTimeout)
	defer cancel()
	if o.next >= len(all) {
		o.next = 0
	}
	for _, p := range all[o.next:min(o.next+maxDiscardRequests, len(all))] {
		if o.next++; o.discard(ctx, p) {
			o.next, o.pauseTo = 0, o.env.Clock.Steady()+discardPause
			break
		}
		if ctx.Err() != nil {
			break
		}
	}
	return len(all)
}

func (o *overfullReplicas) discard(ctx context.Context, p *engine.Partition) bool {
	id, lead := p.ID(), p.Leadership()
	end, overfull := p.Overfull()
	if !overfull || lead.Leader < 0 || lead.Leader == o.env.Peers.Self() {
		return false
	}
	_, err := methodOverfull.Call(ctx, o.env.Peers, lead.Leader, overfullReplica{id.Topic, id.Partition, p.Replica(), lead.Epoch, end})
	if err != nil {
		o.env.Logger.Debug("keeping a replica on a full disk", "partition", p.TP().String(), "leader", lead.Leader, "error", err)
	}
	var discarded bool
	err = o.env.Gate.Pass("the replica of "+p.TP().String(), gate.Copy("the other replicas", err), func() error {
		discarded = p.Discard(lead.Epoch, end)
		return nil
	})
	return err == nil && discarded
}

// check serves methodOverfull on the leader. It changes nothing.
func (o *overfullReplicas) check(from kafkaproto.NodeID, req overfullReplica) error {
	ctl, id := o.env.Controller, kafkaproto.PartitionID{Topic: req.Topic, Partition: req.Partition}
	p, t := o.env.Engine.ByID(id), ctl.Image().TopicByID(id.Topic)
	if p == nil || t == nil || int(req.Partition) >= len(t.Partitions) {
		return kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", id)
	}
	state := t.Partitions[req.Partition]
	r, assigned := state.ReplicaOn(from)
	if !assigned || r.ID != req.Replica || !r.State.Wanted() || r.State == meta.ReplicaActive && !state.Settled() {
		return kafkaproto.Faultf(kerr.ReassignmentInProgress, "the controller would not replace replica %d of %s now", req.Replica, p.TP())
	}
	if uploads := host.Find[uploader](o.env.Parts); uploads != nil {
		if err := uploads.CheckDiscard(p, req.End); err != nil {
			return err
		}
	}
	return p.CheckDiscard(req.Replica, req.Epoch, req.End)
}
