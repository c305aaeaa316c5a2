package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// readerTimeout is how long a reader waits for a response before it sends its next request.
const readerTimeout = time.Second

// reader consumes a partition from leaders and followers, and lists its end offset.
type reader struct {
	w        *World
	p        *Part
	position kafkaproto.Offset
	resumeAt time.Time
}

func (r *reader) step() {
	w := r.w
	bootstrap := w.brokers[w.rng.IntN(len(w.hosts()))]
	if w.clock.Now().Before(r.resumeAt) || !bootstrap.serving() {
		return
	}
	r.resumeAt = w.clock.Now().Add(readerTimeout)
	if w.chance(300) {
		r.fetch(bootstrap, kafkaproto.NoEpoch)
		return
	}
	bootstrap.findLeader(r.p, func(leader *Broker, epoch kafkaproto.LeaderEpoch, err error) {
		if err != nil {
			r.resumeAt = time.Time{}
			return
		}
		r.listEnd(leader)
		r.fetch(leader, epoch)
	})
}

// listEnd checks that the end offset is never below one that was listed or acknowledged before the request (G6).
func (r *reader) listEnd(b *Broker) {
	c, floor := &r.w.check, r.w.check.end[r.p.id]
	b.listOffset(r.p.tp.Topic, latest, func(end kafkaproto.Offset, err error) {
		if err != nil {
			return
		}
		if end < floor {
			r.w.fail("end-offset", "%s lists the end of %s as %d, after a client saw %d", b, r.p.tp, end, floor)
		}
		c.end[r.p.id] = max(c.end[r.p.id], end)
		r.w.Stats.Listed++
	})
}

func (r *reader) fetch(b *Broker, epoch kafkaproto.LeaderEpoch) {
	w := r.w
	o := fetchOptions{offset: r.position, epoch: epoch, readCommitted: w.chance(300), wait: 300 * time.Millisecond}
	if w.chance(50) { // rewind into the part of the log that is compacted or deleted
		o.offset = kafkaproto.Offset(w.rng.Int64N(int64(r.position) + 1))
	}
	b.fetch(r.p.tp.Topic, o, func(got *fetched, err error) {
		r.resumeAt = time.Time{}
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			r.reset(b, o.offset)
		case err == nil:
			next, err := r.verify(got, o)
			if err != nil {
				w.fail("consumed", "%s, %s from offset %d: %v", b, r.p.tp, o.offset, err)
			}
			r.position = max(r.position, next)
			_, _ = fmt.Fprint(w.digest, b.node, o.offset, next)
		}
	})
}

// reset moves the position to the log start, if retention or a deletion has passed it.
func (r *reader) reset(b *Broker, from kafkaproto.Offset) {
	b.listOffset(r.p.tp.Topic, earliest, func(start kafkaproto.Offset, err error) {
		if err == nil && start > from {
			r.position = max(r.position, start)
		}
	})
}

// verify checks that a response holds committed records only and skips none. It returns the next offset to fetch.
func (r *reader) verify(got *fetched, o fetchOptions) (kafkaproto.Offset, error) {
	c, next, limit := &r.w.check, o.offset, kafkaproto.Offset(got.HighWatermark)
	if o.readCommitted {
		limit = kafkaproto.Offset(got.LastStableOffset)
	}
	var removable map[kafkaproto.Offset]bool
	_, err := batch.Scan(got.RecordBatches, func(_ int, b batch.Batch) (bool, error) {
		if start := kafkaproto.Offset(got.LogStartOffset); next < start && r.w.queue != nil && r.p == r.w.queue.source {
			next = min(start, b.BaseOffset()) // Acked retention continues with the batch that holds the log start.
		}
		if b.BaseOffset() < next || b.NextOffset() > limit {
			return false, fmt.Errorf("offset %d is outside [%d, %d)", b.BaseOffset(), next, limit)
		}
		for ; next < b.BaseOffset(); next++ {
			if removable == nil {
				removable = c.removable(r.p)
			}
			if !removable[next] {
				return false, fmt.Errorf("offset %d is skipped", next)
			}
		}
		var err error
		next, err = c.holds(r.p, b, next)
		r.w.Stats.Consumed++
		return true, err
	})
	return next, err
}
