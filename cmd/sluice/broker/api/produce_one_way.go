package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// HasOneWayWriters reports whether unread requests with acks=0 may have records for a partition. That holds for all
// partitions of a topic, because a producer may stay with one of them for long.
func (b *Broker) HasOneWayWriters(p *engine.Partition) bool {
	t, err := b.topic(p.TP().Topic, [16]byte{}, false)
	return err == nil && t.Stats.oneWay.Load()
}

// droppedByShutdown reports whether a batch has found its partition gone while a shutdown reads the connection. That happens to
// a topic whose first batch with acks=0 was still in the socket.
func (op *produceOp) droppedByShutdown() bool {
	for _, t := range op.resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.NotLeaderForPartition.Code {
				return op.r.Conn.DropFromBacklog()
			}
		}
	}
	return false
}

// AwaitReplication waits until the records that no response has waited for are committed or forwarded. It returns how many
// partitions still have uncommitted ones when ctx ends, or when none of them is led here or can elect a successor.
func (b *Broker) AwaitReplication(ctx context.Context) int {
	for {
		closed, open, leaderless := b.Engine.Unreplicated()
		led := closed + open
		if led+b.Forwarder.Queues() == 0 || task.Sleep(ctx, b.Clock, lastRetryPause) != nil {
			return led + leaderless
		}
	}
}
