package api

import (
	"context"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// HasOneWayWriters reports whether unread requests with acks=0 may have records for a partition. That holds for all
// partitions of a topic, because a producer may stay with one of them for long.
func (b *Broker) HasOneWayWriters(p *engine.Partition) bool {
	t, err := b.topic(p.TP().Topic, [16]byte{}, false)
	return err == nil && t.Stats.oneWay.Load()
}

// AwaitReplication waits until the records with acks=0 or acks=1 are committed. It returns how many partitions still have
// such records when ctx ends, or when the broker leads none of them any more.
func (b *Broker) AwaitReplication(ctx context.Context) int {
	for {
		led, leaderless := b.Engine.Unreplicated()
		if led == 0 || task.Sleep(ctx, b.Clock, lastRetryPause) != nil {
			return led + leaderless
		}
	}
}
