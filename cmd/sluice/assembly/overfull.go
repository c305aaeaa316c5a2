package assembly

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/engine"
)

// methodOverfull is the peer method that asks a leader whether an overfull replica may be discarded. An empty response
// means yes.
const methodOverfull uint16 = 0x204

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

// overfullReplicas frees a full disk by giving up tiered replicas that can neither catch up nor evict. The healer then
// gets them re-replicated.
type overfullReplicas struct {
	b       *Broker
	next    int           // the rank by size of the replica to ask about first
	pauseTo time.Duration // monotonic
}

// discardOne discards the largest replica whose leader agrees, and returns the number of overfull replicas.
func (o *overfullReplicas) discardOne(ctx context.Context) int {
	all := slices.DeleteFunc(o.b.Engine.All(), func(p *engine.Partition) bool { _, overfull := p.Overfull(); return !overfull })
	if len(all) == 0 || o.b.o.Clock.Steady() < o.pauseTo {
		return len(all)
	}
	slices.SortStableFunc(all, func(a, b *engine.Partition) int { return cmp.Compare(b.Size(), a.Size()) })
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if o.next >= len(all) {
		o.next = 0
	}
	for _, p := range all[o.next:min(o.next+maxDiscardRequests, len(all))] {
		if o.next++; o.discard(ctx, p) {
			o.next, o.pauseTo = 0, o.b.o.Clock.Steady()+discardPause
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
	if !overfull || lead.Leader < 0 {
		return false
	}
	body, err := binary.Append(nil, binary.BigEndian, overfullReplica{id.Topic, id.Partition, p.Replica(), lead.Epoch, end})
	if err == nil {
		_, err = o.b.peers.member.CallPeer(ctx, lead.Leader, methodOverfull, body)
	}
	if err != nil {
		o.b.o.Logger.Debug("keeping a replica on a full disk", "partition", p.TP().String(), "leader", lead.Leader, "error", err)
	}
	var discarded bool
	err = o.b.Gate.Pass("the replica of "+p.TP().String(), gate.Copy("the other replicas", err), func() error {
		discarded = p.Discard(lead.Epoch, end)
		return nil
	})
	return err == nil && discarded
}

// handle serves methodOverfull on the leader. It changes nothing.
func (o *overfullReplicas) handle(_ context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	var req overfullReplica
	if size, err := binary.Decode(body, binary.BigEndian, &req); err != nil || size != len(body) {
		return nil, kafkaproto.Corruptf("malformed request to discard a replica (%d bytes)", len(body))
	}
	ctl, id := o.b.peers.controller.Load(), kafkaproto.PartitionID{Topic: req.Topic, Partition: req.Partition}
	if ctl == nil {
		return nil, errNotRunning
	}
	p, t := o.b.Engine.ByID(id), ctl.Image().TopicByID(id.Topic)
	if p == nil || t == nil || int(req.Partition) >= len(t.Partitions) {
		return nil, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", id)
	}
	state := t.Partitions[req.Partition]
	r, assigned := state.ReplicaOn(from)
	if !assigned || r.ID != req.Replica || !r.State.Wanted() || r.State == meta.ReplicaActive && !state.Settled() {
		return nil, kafkaproto.Faultf(kerr.ReassignmentInProgress, "the controller would not replace replica %d of %s now", req.Replica, p.TP())
	}
	if err := o.b.Tiering().CheckDiscard(p, req.End); err != nil {
		return nil, err
	}
	return nil, p.CheckDiscard(req.Replica, req.Epoch, req.End)
}
