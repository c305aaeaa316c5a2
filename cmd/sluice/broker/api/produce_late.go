package api

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// lines are producers that came to partitions without a leader:
//
//	Produce ──► not led here, an election is under way ──► line ─┬─► led here ────────────────────► appended
//	                                                             └─► led by another, or too late ──► NOT_LEADER
//
// Who was sent here since this broker stands for election first need not come twice, nor ask who leads. A line keeps
// the order in which they came: who comes while there is one joins it, though the partition may have its leader by then.
type lines struct {
	n  atomic.Int32 // as many as in of
	mu sync.Mutex
	of map[kafkaproto.PartitionID]*line
}

type line struct {
	id    kafkaproto.PartitionID
	all   []late            // guarded by lines.mu; none: the line is over
	p     *engine.Partition // the replica here; nil when there is none
	watch *engine.Watcher
	calls atomic.Int32 // of serveLine since it last found nothing new
}

// late is a batch in a line. try appends it, or refuses it if it is the last time; false: it is to stay.
type late struct {
	until time.Time
	try   func(last bool) bool
}

// has tells whether producers wait for a partition.
func (l *lines) has(id kafkaproto.PartitionID) bool {
	if l.n.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of[id] != nil
}

// join puts a batch at the end of the partition's line; begun: it is a new one.
func (l *lines) join(id kafkaproto.PartitionID, x late) (at *line, begun bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of = make(map[kafkaproto.PartitionID]*line)
	}
	at = l.of[id]
	if begun = at == nil; begun {
		at = &line{id: id}
		l.of[id] = at
		l.n.Add(1)
	}
	at.all = append(at.all, x)
	return at, begun
}

// first gives who is to be served next. He stays in the line meanwhile, so that nobody overtakes him.
func (l *lines) first(at *line) (x late, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(at.all) == 0 {
		return late{}, false
	}
	return at.all[0], true
}

// leave takes the first out; over: he was the last one.
func (l *lines) leave(at *line) (over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at.all[0] = late{}
	at.all = at.all[1:]
	if over = len(at.all) == 0; over {
		delete(l.of, at.id)
		l.n.Add(-1)
	}
	return over
}

// joinsLine reports whether a batch waits before its first attempt, so that it overtakes no earlier one. With acks=0 it
// waits only behind its own connection's batches, or at the likely winner of an election: elsewhere the client would keep
// sending batches that are lost.
func (op *produceOp) joinsLine(id kafkaproto.PartitionID) bool {
	b := op.b
	switch {
	case op.acks != 0:
		return b.lines.has(id)
	case op.r.Info().awaitingLeader.Load() > 0 && b.lines.has(id):
		return true
	}
	return !b.leads(id) && b.partitionFacts(id).Likely() == b.NodeID && b.electing(id)
}

// await has a batch wait for the partition's leader. What belongs to a transaction is not appended then, as it was asked
// too early whether the partition is part of it; nor is what there is no memory to keep. leaving: this broker leads, and
// has refused the batch since it hands over.
func (op *produceOp) await(rp *kmsg.ProduceResponseTopicPartition, t *Topic, records []byte, now int64, inTxn, leaving bool) {
	op.pending.Add(1)
	rp.ErrorCode = kerr.RequestTimedOut.Code // until it is known: a disk that hangs may hold up the whole line
	b, id, kept := op.b, t.PartitionID(rp.Partition), !inTxn && op.r.Keep()
	awaiting := &op.r.Info().awaitingLeader
	awaiting.Add(1)
	b.stand(id, late{until: b.Clock.Now().Add(b.atDistance(electionPatience)), try: func(last bool) bool {
		w := written{logStart: -1, err: kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s-%d", t.Name, rp.Partition)}
		if current, err := b.topic("", t.ID, true); err == nil && t.queued > 0 { // The replica may have opened meanwhile.
			t = current
		}
		if kept {
			w = op.write(t, rp.Partition, records, now, inTxn)
			b.Engine.Push()
		}
		again := kept || leaving // else it is led here by now, and the client comes again
		if !last && again && errors.Is(w.err, kerr.NotLeaderForPartition) {
			return false
		}
		op.noteAppended() // The wait for a leader is not one for the disk.
		op.settle(rp, t, w)
		if kept {
			op.r.Release()
		}
		awaiting.Add(-1)
		op.done()
		return true
	}})
}

// leads tells whether this broker leads a partition, though it may be about to hand over.
func (b *Broker) leads(id kafkaproto.PartitionID) bool {
	p := b.Engine.ByID(id)
	return p != nil && p.Leadership().Leading
}

// stand puts a batch into the partition's line. The line is looked at when the replica here hears of a leader, and now
// and then.
func (b *Broker) stand(id kafkaproto.PartitionID, x late) {
	l, begun := b.lines.join(id, x)
	if !begun {
		return
	}
	pause := electionLook
	if l.p = b.Engine.ByID(id); l.p != nil {
		pause *= 5
		l.watch = engine.NewWatcher(func() {
			b.spawn(func() {
				l.watch.Arm()
				b.serveLine(l)
			})
		})
		l.p.Watch(l.watch)
	}
	var look func()
	look = func() {
		if b.serveLine(l); b.lines.lasts(l) {
			b.Clock.AfterFunc(pause, look)
		}
	}
	look()
}

func (l *lines) lasts(at *line) bool {
	_, ok := l.first(at)
	return ok
}

// serveLine serves those of a line whose fate is known. Of several calls at once one does it, and looks again.
func (b *Broker) serveLine(l *line) {
	if l.calls.Add(1) > 1 {
		return
	}
	for seen := int32(0); !l.calls.CompareAndSwap(seen, 0); {
		seen = l.calls.Load()
		for x, ok := b.lines.first(l); ok && b.serve(l.id, x); x, ok = b.lines.first(l) {
			if b.lines.leave(l) && l.p != nil {
				l.p.Unwatch(l.watch)
			}
		}
	}
}

// serve tells whether a producer was served, one way or the other.
func (b *Broker) serve(id kafkaproto.PartitionID, x late) bool {
	last := !b.electing(id) || !b.Clock.Now().Before(x.until)
	return (last || b.leads(id)) && x.try(last)
}
