package assembly

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// methodUnusable is the peer method that reports an offline replica to its leader. The response is empty.
const methodUnusable uint16 = 0x203

const (
	// healFirst delays the first report, because the offline replica may have been the leader.
	healFirst = 200 * time.Millisecond
	healEvery = time.Second
	// reportTimeout bounds one report.
	reportTimeout = 4 * time.Second
)

// unusableReplica is the request of methodUnusable.
type unusableReplica struct {
	Topic     [16]byte
	Partition int32
	Replica   uint64
	Damaged   bool // the replica is corrupt; otherwise a restart may bring it back
}

// healer gets corrupt replicas re-replicated (G18). It keeps reporting the offline local replicas to their leaders
// until the metadata has replaced them.
type healer struct {
	b      *Broker
	ctx    context.Context
	cancel context.CancelFunc

	busy sync.Mutex // held while reporting
	// unopened holds the replica ids that were reported because they failed to open. It is guarded by busy.
	unopened map[kafkaproto.PartitionID]uint64
	overfull overfullReplicas // its state is guarded by busy

	mu    sync.Mutex
	timer clock.Timer // nil if no report is due
}

func newHealer(b *Broker) *healer {
	h := &healer{b: b, unopened: make(map[kafkaproto.PartitionID]uint64), overfull: overfullReplicas{b: b}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// schedule arms the next round of reports unless one is due already.
func (h *healer) schedule(after time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer == nil && h.ctx.Err() == nil {
		h.timer = h.b.o.Clock.AfterFunc(after, h.round)
	}
}

func (h *healer) round() {
	h.busy.Lock()
	defer h.busy.Unlock()
	h.mu.Lock()
	h.timer = nil // a replica that fails from here on schedules another round
	h.mu.Unlock()
	if h.ctx.Err() != nil {
		return
	}
	if h.reportOffline()+h.reportUnopened()+h.overfull.discardOne(h.ctx) > 0 {
		h.schedule(healEvery)
	}
	h.reportFindings()
}

// close waits for a running round.
func (h *healer) close() {
	h.cancel()
	h.mu.Lock()
	if h.timer != nil {
		h.timer.Stop()
	}
	h.mu.Unlock()
	h.busy.Lock()
	defer h.busy.Unlock()
}

// reportOffline reports the open replicas that are offline and returns their number.
func (h *healer) reportOffline() (left int) {
	for _, p := range h.b.Engine.All() {
		if h.ctx.Err() == nil && p.Unusable() {
			left++
			_ = h.report(p.ID(), p.Replica(), p.Damaged() && p.Condemn() == nil) // the next round retries
		}
	}
	return left
}

// reportUnopened reports the replicas that failed to open and returns their number. A replica that has opened since is
// reported once more, which makes its leader probe it again.
func (h *healer) reportUnopened() (left int) {
	failed, _ := h.b.partitions.retry.status()
	ctl := h.b.peers.controller.Load()
	if ctl == nil {
		return len(failed)
	}
	closed := make(map[kafkaproto.PartitionID]bool)
	for _, s := range failed {
		at := slices.IndexFunc(s.Replicas, func(r engine.Replica) bool { return r.Node == ctl.NodeID() })
		if len(s.Replicas) > 1 && at >= 0 && h.b.Engine.ByID(s.ID) == nil {
			closed[s.ID], h.unopened[s.ID] = true, s.Replicas[at].ID
		}
	}
	// A fixed order keeps simulations repeatable.
	for _, id := range slices.SortedFunc(maps.Keys(h.unopened), func(a, b kafkaproto.PartitionID) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	}) {
		err := h.report(id, h.unopened[id], false)
		if !closed[id] && (err == nil || ctl.Image().TopicByID(id.Topic) == nil) {
			delete(h.unopened, id)
		}
	}
	return len(h.unopened)
}

// report notifies the leader of a partition, unless that is this broker.
func (h *healer) report(id kafkaproto.PartitionID, replica uint64, corrupt bool) error {
	c := h.b.peers
	lead, ok := c.member.Leader(id)
	if ok && lead.Node == c.self() {
		return nil
	}
	if !ok || h.ctx.Err() != nil {
		return kafkaproto.Faultf(kerr.LeaderNotAvailable, "%s has no known leader", id)
	}
	body, err := binary.Append(nil, binary.BigEndian, unusableReplica{id.Topic, id.Partition, replica, corrupt})
	if err == nil {
		ctx, cancel := context.WithTimeout(h.ctx, reportTimeout)
		_, err = c.member.CallPeer(ctx, lead.Node, methodUnusable, body)
		cancel()
	}
	if err != nil {
		h.b.o.Logger.Debug("failed to report an offline replica", "partition", id.String(), "leader", lead.Node, "error", err)
	}
	return err
}

// handle serves methodUnusable on the leader, which then counts the replica as out of sync. It asks the controller to
// replace a corrupt replica, but only once the other replicas hold all committed data.
func (h *healer) handle(_ context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	var u unusableReplica
	if size, err := binary.Decode(body, binary.BigEndian, &u); err != nil || size != len(body) {
		return nil, kafkaproto.Corruptf("malformed report of an offline replica (%d bytes)", len(body))
	}
	ctl, id := h.b.peers.controller.Load(), kafkaproto.PartitionID{Topic: u.Topic, Partition: u.Partition}
	if ctl == nil {
		return nil, errNotRunning
	}
	p, t := h.b.Engine.ByID(id), ctl.Image().TopicByID(id.Topic)
	if p == nil || !p.Leadership().Ready || t == nil || int(u.Partition) >= len(t.Partitions) {
		return nil, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", id)
	}
	if r, ok := t.Partitions[u.Partition].ReplicaOn(from); !ok || r.ID != u.Replica {
		return nil, nil // already replaced; the sender's metadata is stale
	}
	if !u.Damaged {
		p.Unfit(u.Replica)
		return nil, nil
	}
	log := h.b.o.Logger.With("partition", p.TP().String(), "broker", from, "replica", u.Replica)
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
	return nil, nil
}
