package api

import (
	"context"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxUnreplicated bounds the records with acks=0 that a leader has appended and not yet committed. Raft sends a follower only
// a few batches beyond its last sync, so the rest has one copy. Three leaders replicate this much within a shutdown's wait,
// on volumes of 125 MiB/s.
const maxUnreplicated = 256 << 20

// unreplicated holds back producers with acks=0 in place of admission. Such a producer takes whatever waits in its socket
// for stored, so it waits only when running further ahead would put more of its records at risk.
//
// A partition may hold a quarter of what is free. That leaves room for the others, and stays below the 64 MiB beyond which
// a leader rejects batches.
type unreplicated struct {
	mu    sync.Mutex
	of    map[*engine.Partition]int64
	total int64
	room  *outcome // is set when bytes are freed; nil if nobody waits
}

// add counts bytes if the partition has room or force is set. Otherwise it returns what to wait for.
func (u *unreplicated) add(p *engine.Partition, bytes int64, force bool) (room *outcome) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if free := maxUnreplicated - u.total; u.of[p] >= free/4 && !force {
		if u.room == nil {
			u.room = newOutcome()
		}
		return u.room
	}

	if u.of == nil {
		u.of = make(map[*engine.Partition]int64)
	}
	u.of[p] += bytes
	u.total += bytes
	return nil
}

func (u *unreplicated) free(p *engine.Partition, bytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.total -= bytes
	u.of[p] -= bytes
	if u.of[p] == 0 {
		delete(u.of, p)
	}
	u.wakeLocked()
}

func (u *unreplicated) wake() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.wakeLocked()
}

func (u *unreplicated) wakeLocked() {
	if u.room != nil {
		u.room.set(nil)
		u.room = nil
	}
}

// ends returns the end of the log for each partition that has such records.
func (u *unreplicated) ends() map[*engine.Partition]kafkaproto.Offset {
	u.mu.Lock()
	defer u.mu.Unlock()

	ends := make(map[*engine.Partition]kafkaproto.Offset, len(u.of))
	for p := range u.of {
		ends[p] = p.LogEnd()
	}
	return ends
}

// AwaitReplication waits until the records with acks=0 that were appended before the call are committed. It returns how many
// partitions still have such records when ctx ends, or when the broker leads none of them any more.
func (b *Broker) AwaitReplication(ctx context.Context) int {
	ends := b.unreplicated.ends()
	for {
		var leads bool
		for p, end := range ends {
			if p.HighWatermark() >= end {
				delete(ends, p)
			} else if p.Leadership().Leading {
				leads = true
			}
		}

		if !leads || task.Sleep(ctx, b.Clock, lastRetryPause) != nil {
			return len(ends)
		}
	}
}

// awaitReplicas is awaitTurn for a batch with acks=0. With one replica it never waits.
func (op *produceOp) awaitReplicas(p *engine.Partition, weight int64) (a permit) {
	if p.SoleVoter() {
		return a
	}

	b, u := op.b, &op.b.unreplicated
	a = permit{unreplicated: u, partition: p, bytes: weight}
	if u.add(p, weight, false) == nil {
		return a
	}

	a.waited = true
	b.Engine.Push()
	began := b.Clock.Steady()
	patience := maxTurnWait - b.Clock.Now().Sub(op.r.Received)
	overdue := newOutcome()
	defer b.Clock.AfterFunc(patience, func() {
		overdue.set(nil)
		u.wake()
	}).Stop()

	for room := u.add(p, weight, false); room != nil; {
		force := overdue.isSet() || !op.r.block(room.done)
		room = u.add(p, weight, force)
	}

	b.Stats.produceWaits.admission.Add(int64(b.Clock.Steady() - began))
	return a
}
