package assembly

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/acked"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
)

// MethodGroupOffsets is the peer method that Broker.ServeGroupOffsets handles.
const MethodGroupOffsets = acked.Method

// ackedRetention is the running parts of retention.policy=acked.
type ackedRetention struct {
	reader    *acked.Reader
	retention *acked.Retention
}

// startAckedRetention needs the coordinators.
func (b *Broker) startAckedRetention() {
	self := b.Controller.NodeID()
	o := acked.ReaderOptions{
		Self: self, Image: b.Controller.Image,
		OffsetFetch: b.API.Groups.OffsetFetch, SharePositions: b.sharePositions,
		Leader: func(id kafkaproto.PartitionID) (kafkaproto.NodeID, bool) {
			if b.peers == nil {
				return self, true
			}
			lead, ok := b.peers.member.Leader(id)
			return lead.Node, ok
		},
	}
	if b.peers != nil {
		o.Call = b.peers.member.CallPeer
	}
	if b.o.Simulation != nil {
		o.Ask = b.o.Simulation.Ask
	}
	reader := acked.NewReader(o)
	retention := acked.New(acked.Options{
		Clock: b.o.Clock, Logger: b.o.Logger.With("component", "retention"), Config: b.o.Config, Engine: b.Engine,
		Image: b.Controller.Image, Refresh: b.Controller.Refresh, Read: reader.Read, Authorizer: b.API.Authorizer,
	})
	b.acked.Store(&ackedRetention{reader, retention})
	b.Controller.Subscribe(retention.ImageChanged)
}

func (b *Broker) sharePositions(group string, done func(map[kafkaproto.PartitionID]share.Position, error)) {
	if s, running := b.coordinators.of(meta.ShareGroupState).(*share.Service); running {
		s.StoredPositions(group, done)
		return
	}
	done(nil, errNotRunning)
}

// leaderEpoch returns the latest leader epoch of a partition that this broker knows, or NoEpoch.
func (b *Broker) leaderEpoch(id kafkaproto.PartitionID) kafkaproto.LeaderEpoch {
	if p := b.Engine.ByID(id); p != nil && p.Leadership().Leading {
		return p.LeaderEpoch()
	}
	if b.peers != nil {
		if lead, ok := b.peers.member.Leader(id); ok {
			return lead.Term
		}
	}
	return kafkaproto.NoEpoch
}

func (b *Broker) stopAckedRetention() {
	if a := b.acked.Swap(nil); a != nil {
		b.closing.Store(new("acked retention"))
		a.retention.Close()
		a.reader.Close()
	}
}

// RetentionNote names the groups that block acked retention on the partitions led here, or returns "".
func (b *Broker) RetentionNote() string {
	if a := b.acked.Load(); a != nil {
		return a.retention.Note()
	}
	return ""
}

// UnfinishedDeleted returns, for each topic with acked retention, the offsets that a limit removed from the
// partitions led here before all listed groups had finished them.
func (b *Broker) UnfinishedDeleted() map[string]int64 {
	if a := b.acked.Load(); a != nil {
		return a.retention.Lost()
	}
	return nil
}

// ServeGroupOffsets handles MethodGroupOffsets without blocking, as a simulation requires.
func (b *Broker) ServeGroupOffsets(body []byte, reply func([]byte, error)) {
	if a := b.acked.Load(); a != nil {
		a.reader.Serve(body, reply)
		return
	}
	reply(nil, errNotRunning)
}

func (b *Broker) handleGroupOffsets(ctx context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
	if from < 0 { // not a member of the cluster
		return nil, errNotRunning
	}
	var response []byte
	done := make(chan error, 1)
	b.ServeGroupOffsets(body, func(encoded []byte, err error) {
		response = encoded
		done <- err
	})
	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
