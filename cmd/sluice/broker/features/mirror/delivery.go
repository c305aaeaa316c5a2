package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	async "github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// turnPatience is how long an append waits for admission.
	turnPatience = time.Second
	// batchesPerAppend limits the time for which one append holds the Raft group's lock.
	batchesPerAppend = 512
	// bytesPerAppend limits the time for which other clients wait behind one append.
	bytesPerAppend = 1 << 20
)

// delivery is one partition's part of a response, which its cursor has accepted.
type delivery struct {
	task    *task
	batches []batch.Batch
	source  bounds
	seenMs  int64 // when source was read
	// err is why the batches were not all written. The fetcher must then fail the task.
	err error
}

// deliveriesOf keeps the deliveries of some tasks. Any other task has lost its cursor, so its records are fetched again.
func deliveriesOf(tasks []*task, all []*delivery) []*delivery {
	kept := make(map[*task]bool, len(tasks))
	for _, t := range tasks {
		kept[t] = true
	}
	return slices.DeleteFunc(all, func(d *delivery) bool { return !kept[d.task] })
}

func bytesOf(all []*delivery) (bytes int) {
	for _, d := range all {
		for _, b := range d.batches {
			bytes += len(b)
		}
	}
	return bytes
}

// deliver writes a response. It runs beside the next fetch, so it must not use a cursor or fail a task.
func (c *copier) deliver(ctx context.Context, all []*delivery) {
	for _, d := range all {
		d.err = c.deliverOne(ctx, d, all)
	}
}

// deliverOne takes a turn for each append. Without batches, it still follows the source's log start.
func (c *copier) deliverOne(ctx context.Context, d *delivery, all []*delivery) error {
	patience := turnPatience
	for rest := d.batches; ; {
		piece := nextAppend(rest)
		rest = rest[len(piece):]
		waited, err := c.writeInTurn(ctx, d, piece, patience)
		if err != nil {
			return err
		}

		c.noteProgress(d)
		if waited > 0 {
			c.noteBusy(all)
		}
		if waited >= turnPatience { // A stuck partition delays the others of its fetcher only once.
			patience = 0
		}
		if len(rest) == 0 {
			return nil
		}
	}
}

// noteProgress records a successful append.
func (c *copier) noteProgress(d *delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()

	t := d.task
	now := progress{verified: true, source: d.source, seenMs: d.seenMs}
	if t.seenMs > d.seenMs { // The copier has read the source's end since.
		now.source.end, now.seenMs = max(t.source.end, d.source.end), t.seenMs
	}
	t.progress, t.copiedAt = now, c.r.o.Clock.Steady()
}

// noteBusy keeps the partitions of a response from counting as stalled while they wait for another's appends.
func (c *copier) noteBusy(all []*delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.r.o.Clock.Steady()
	for _, d := range all {
		if d.err == nil {
			d.task.copiedAt = now
		}
	}
}

// writeInTurn is write once the disk and the followers have room. All mirrors share one user's part of them.
func (c *copier) writeInTurn(ctx context.Context, d *delivery, piece []batch.Batch, patience time.Duration) (waited time.Duration, err error) {
	t := d.task
	request := engine.TurnRequest{Writer: &t.writer, Patience: patience}
	nowMs := clock.Stamp(c.r.o.Clock)
	for _, b := range piece {
		request.Weight += c.r.o.Engine.Weigh(&t.writer, len(b), nowMs)
	}

	asked := c.r.o.Clock.Steady()
	turn := c.r.o.Engine.TakeTurn(t.p, request)
	defer func() { turn.End(t.p.LogEnd()) }()
	if turn != nil {
		c.r.o.CountMirrored(t.mirror.Name, t.p.TP().Topic, request.Weight, turn.Waits())
	}

	if turn.Waits() {
		if err := async.AwaitErr(ctx, func(done func(error)) { turn.WhenBegun(func() { done(nil) }) }); err != nil {
			return 0, err
		}
		waited = c.r.o.Clock.Steady() - asked
	}
	return waited, c.write(t, piece, c.allowedStart(t.p, d.source.start))
}

// write appends batches and follows the source's log start, unless the mirror has changed (M5).
func (c *copier) write(t *task, batches []batch.Batch, start kafkaproto.Offset) error {
	c.r.appending.RLock()
	defer c.r.appending.RUnlock()
	if !c.r.isCurrent(t.mirror) {
		return errChanged
	}

	if len(batches) > 0 {
		if err := t.p.AppendMirrored(batches, t.epoch); err != nil {
			// Deleting may be what frees the disk.
			return errors.Join(err, followStart(t.p, start))
		}
	}
	return followStart(t.p, start)
}

// nextAppend returns the first batches, up to batchesPerAppend of them and about bytesPerAppend bytes.
func nextAppend(batches []batch.Batch) []batch.Batch {
	bytes := 0
	for i, b := range batches {
		if i == batchesPerAppend || bytes >= bytesPerAppend {
			return batches[:i]
		}
		bytes += len(b)
	}
	return batches
}

// followStart deletes by a rule, because lost metadata may have undone a promotion.
func followStart(p *engine.Partition, start kafkaproto.Offset) error {
	why := gate.Rule("the log start of the mirror's source")
	if start = min(start, p.HighWatermark()); start <= p.LogStart() || !p.Log().Gate().Allows(why) {
		return nil
	}
	return p.Trim(start, why)
}
