package share

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// maxBlocked is the number of records waiting for their keys at which a partition stops reading ahead. It bounds
	// the stored state; window.MaxLinked bounds the memory.
	maxBlocked = 20_000_000
	// lookAheadBytes is the size up to which a window grows in search of the most overdue record.
	lookAheadBytes = 16 << 20
	// guaranteedBytes is the size up to which a window may grow even if the broker's budget is used up.
	guaranteedBytes = 16 << 10

	memoryRetryMs = 100
	scanRetryMs   = 10_000
)

// waitingFetches is the fetches that found nothing in a partition, oldest first.
type waitingFetches struct {
	queue   []*exchange
	watcher *engine.Watcher
	wakes   atomic.Int64 // requested and not yet served; does not need partition.mu
}

// stall records why a partition does not read its log for a while. Times are monotonic.
type stall struct {
	scanErr     error
	scanUntil   int64
	memoryUntil int64 // also while a deliverable record awaits its schema
	// scanLoading and collectLoading are set while that step waits for records that are being loaded.
	scanLoading, collectLoading bool
	filterHeld                  bool // see partition.hold
	awaitsMemory                bool // for a fetch or a scan
}

func (s *stall) mayScan(now coord.Now) bool {
	return now.Steady >= s.scanUntil && !s.scanLoading && !s.filterHeld && !s.awaitsMemory
}

// awaitLoad reports whether err means that records are being loaded. If so, *loading stays set until the load ends.
func (p *partition) awaitLoad(err error, loading *bool) bool {
	pending := segment.AsPending(err)
	if pending != nil && !*loading {
		*loading = true
		p.afterLoad(pending, func() { *loading = false })
	}
	return pending != nil
}

// afterLoad passes f to whileOpen when a load has ended.
func (p *partition) afterLoad(pending *segment.PendingError, f func()) {
	pending.Notify(func() { p.s.tasks.Go(func() { p.whileOpen(f) }) })
}

// afterMemory reports whether a read has found no memory. If so, it waits for that memory without the lock, passes f to
// whileOpen and retries the waiting fetches. Their reads use the memory, so a full pool cannot starve them.
func (p *partition) afterMemory(f func()) bool {
	wait := p.reader.Turn.Missed(&p.mu)
	return wait != nil && p.s.tasks.Go(func() {
		wait(func(err error) {
			p.whileOpen(func() {
				if err != nil { // The fetch may have lost its connection, and would fail again at once.
					p.stall.memoryUntil = p.s.now().Steady + memoryRetryMs
				}
				f()
			})
			p.serveWaiting()
		})
	})
}

// awaitMemory is awaitLoad for the memory of a fetch or a scan.
func (p *partition) awaitMemory(err error) bool {
	if errors.Is(err, source.ErrNoMemory) && !p.stall.awaitsMemory {
		p.stall.awaitsMemory = p.afterMemory(func() { p.stall.awaitsMemory = false })
	}
	return errors.Is(err, source.ErrNoMemory) && p.stall.awaitsMemory
}

// acquisition is the records that one fetch locked in one partition.
type acquisition struct {
	lease   window.LeaseID
	offsets []window.Acquired
	records source.Records
}

// acquire locks records for a fetch. If there are none, or d is nil, it queues the fetch until leave is called.
func (p *partition) acquire(x *exchange, d *source.Demand) (a acquisition, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refresh(); p.dropped != nil {
		return a, p.dropped
	}
	if p.window != nil && d != nil {
		p.reader.Turn.Begin(x.request)
		if x.spares {
			a, err = p.lockSpare(x.member, d)
		} else {
			a, err = p.lockRecords(x.member, d)
		}
		p.reader.Turn.Begin(context.Background())
	}
	switch i := slices.Index(p.waiting.queue, x); {
	case a.offsets == nil && err == nil:
		if p.waiting.watcher.Arm(); i < 0 {
			p.waiting.queue = append(p.waiting.queue, x)
		}
	case i >= 0:
		p.waiting.queue = slices.Delete(p.waiting.queue, i, i+1)
	}
	if d != nil {
		p.advance()
	}
	return a, err
}

func (p *partition) lockRecords(member string, d *source.Demand) (a acquisition, err error) {
	now, want := p.s.now(), min(d.Records, p.window.FreeLocks())
	if want == 0 || p.stall.awaitsMemory || now.Steady < p.stall.memoryUntil {
		return a, nil
	}
	if p.canRelink(now) {
		p.noteRead(now, p.reader.Relink(p.window, now.Wall))
	}
	if p.canScan(now) {
		if p.looksAhead() {
			p.scan(now, p.limit(), math.MaxInt/2)
		} else if offer := p.window.Offer(now.Wall, 0, want); offer.Count < want && !offer.Throttled {
			p.scan(now, p.limit(), want-offer.Count)
		}
	}
	var taken []window.Range
	if a.records, taken, err = p.reader.Collect(p.window, now.Wall, d); len(taken) > 0 {
		a.lease, a.offsets = p.window.Acquire(now, member, taken)
		return a, nil
	}
	a.records.Release()
	collectErr := err
	switch {
	case p.awaitLoad(err, &p.stall.collectLoading), p.awaitMemory(err):
		err = nil
	case errors.Is(err, source.ErrNoMemory):
		p.stall.memoryUntil, err = now.Steady+memoryRetryMs, nil
	case errors.Is(err, kerr.OffsetOutOfRange): // retention ran; the next refresh follows it
		err = nil
	case err == nil && now.Steady < p.stall.scanUntil:
		err = p.stall.scanErr
	}
	// Clients treat most errors as fatal, so the fetch waits.
	if errors.Is(err, selector.ErrUnknownSchema) || errors.Is(err, source.ErrNoMemory) {
		if now.Steady >= p.stall.scanUntil {
			p.noteRead(now, err)
		}
		if collectErr != nil {
			p.stall.memoryUntil = p.stall.scanUntil
		}
		err = nil
	}
	return a, err
}

// looksAhead reports whether the partition reads on although it has enough records to deliver.
func (p *partition) looksAhead() bool {
	return p.rules.DelayHeader != "" && p.bytes < lookAheadBytes && p.s.partitions.bytes.Load() < int64(memory.MaxDecoded()/2)
}

func (p *partition) scan(now coord.Now, limit kafkaproto.Offset, want int) {
	err := cmp.Or(p.checkFilterFields(), p.checkFilterAuthor())
	if err == nil {
		malformed := p.reader.MalformedDelays
		err = p.reader.Scan(p.window, limit, now.Wall, want)
		if malformed == 0 && p.reader.MalformedDelays > 0 && p.rules.Malformed != source.DeliverMalformed {
			p.warn("a record is not delivered, because its delay header is neither a Unix time nor a date and time with a zone; "+
				"correct its producer", "header", p.rules.DelayHeader)
		}
	}
	p.noteRead(now, err)
}

// checkFilterFields fails if share.filter reads fields of a topic that does not validate schema ids. The controller
// cannot check that, because a group's settings name no topic.
func (p *partition) checkFilterFields() error {
	if !p.reader.FieldsInKey && !p.reader.FieldsInValue {
		return nil
	}
	image := p.s.o.Image()
	t := image.TopicByID(p.key.ID.Topic)
	if t == nil {
		return nil // the next refresh drops the partition
	}
	return image.CheckFieldReader(t, "share.filter of group "+p.key.Group, p.reader.FieldsInKey, p.reader.FieldsInValue)
}

func (p *partition) noteRead(now coord.Now, err error) {
	if err != nil && !p.awaitLoad(err, &p.stall.scanLoading) && !p.awaitMemory(err) && !errors.Is(err, kerr.OffsetOutOfRange) {
		p.warn("failed to read the log; the share group receives no later records until a retry succeeds", "error", err)
		p.stall.scanErr, p.stall.scanUntil = err, now.Steady+scanRetryMs
	}
}

func (p *partition) limit() kafkaproto.Offset {
	if p.rules.ReadCommitted {
		return p.log.LastStable()
	}
	return p.log.HighWatermark()
}

func (p *partition) canScan(now coord.Now) bool {
	return p.window.NextScan() < p.limit() && p.stall.mayScan(now) && !p.saturated()
}

func (p *partition) canRelink(now coord.Now) bool {
	_, starved := p.window.Starved()
	return starved && p.stall.mayScan(now)
}

// saturated reports whether a limit keeps the window from tracking more records.
func (p *partition) saturated() bool {
	overBudget := p.bytes > guaranteedBytes && p.s.partitions.bytes.Load() > int64(memory.MaxDecoded())
	w := p.window.Stats()
	return w.Linked >= window.MaxLinked || w.Blocked >= maxBlocked || overBudget && !p.window.Rescanning()
}

// readyAt returns the monotonic time from which a fetch can make progress, or window.Never.
func (p *partition) readyAt(now coord.Now) int64 {
	if p.window.FreeLocks() == 0 || p.stall.collectLoading || p.stall.awaitsMemory {
		return window.Never
	}
	wait := int64(0)
	if !p.canScan(now) && !p.canRelink(now) {
		due := p.window.NextDue()
		if due == window.Never {
			return due
		}
		wait = min(due-now.Wall, sweepInterval.Milliseconds())
	}
	return max(now.Steady+wait, p.stall.memoryUntil)
}

// advanceFetches returns the monotonic time at which it must run again.
func (p *partition) advanceFetches(now coord.Now) int64 {
	if len(p.waiting.queue) == 0 {
		return window.Never
	}
	if at := p.readyAt(now); at > now.Steady {
		return at
	}
	p.wake()
	return window.Never
}

// wake retries the waiting fetches in the background. It does not need the lock.
func (p *partition) wake() {
	if p.waiting.wakes.Add(1) == 1 {
		p.s.tasks.Go(p.retryFetches)
	}
}

func (p *partition) retryFetches() {
	wakes := p.waiting.wakes.Load()
	if p.serveWaiting(); p.waiting.wakes.Add(-wakes) > 0 {
		p.s.tasks.Go(p.retryFetches)
	}
}

// serveWaiting serves the queue in order and stops when nothing is left, so that one record wakes one fetch.
func (p *partition) serveWaiting() {
	p.mu.Lock()
	queue := slices.Clone(p.waiting.queue)
	p.mu.Unlock()
	if len(queue) > 0 {
		p.waiting.watcher.Arm()
	}
	for i, x := range queue {
		if i > 0 && p.drained() {
			break
		}
		x.attempt(false)
	}
}

func (p *partition) drained() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.s.now()
	return p.window != nil && p.readyAt(now) > now.Steady
}

func (p *partition) leave(x *exchange) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting.queue = slices.DeleteFunc(p.waiting.queue, func(queued *exchange) bool { return queued == x })
}

// pendingBytes estimates the size of the deliverable records, up to enough.
func (p *partition) pendingBytes(enough int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return 0
	}
	from := p.window.NextScan()
	if hot, starved := p.window.Starved(); starved {
		from = min(from, hot)
	}
	if offer := p.window.Offer(p.s.now().Wall, 0, 1); offer.Count > 0 {
		from = min(from, offer.Ranges[0].First)
	}
	return p.reader.BytesFrom(from, p.limit(), enough)
}

// patience shortens the wait of a fetch whose member holds locks that may block it. A client that fetches ahead
// sends its acknowledgements only after that fetch returns. The wait grows with the age of the locks, so that it adds
// little to the processing time and a slow consumer sends few empty fetches.
func (p *partition) patience(member string, wait time.Duration, atLimit bool) time.Duration {
	const shortest, fraction = 100 * time.Microsecond, 8
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil || !atLimit && !p.rules.KeyOrder && p.window.FreeLocks() > 0 {
		return wait
	}
	if since, holds := p.window.HeldSince(member); holds {
		return min(wait, max(shortest, units.Duration(p.s.now().Steady-since, time.Millisecond)/fraction))
	}
	return wait
}

// storeLocks calls done, without locks, once a checkpoint holds the current acquisitions (Q4). It fails while the partition loads.
func (p *partition) storeLocks(done func(error)) {
	open := false
	p.whileOpen(func() {
		if open = p.window != nil; open {
			p.whenDurable(false, done)
		}
	})
	if !open {
		done(errReopen)
	}
}

// commit reports whether an acquisition may be sent: it is confirmed and still locked. Otherwise it cancels the locks.
func (p *partition) commit(lease window.LeaseID, confirmed bool) (send bool) {
	p.whileOpen(func() {
		if send = confirmed && p.window.Held(lease) > 0; !send {
			p.window.Cancel(lease)
		}
	})
	return send
}

// confirm asks the Raft group whether this broker is still the leader. It does not need the lock.
func (p *partition) confirm(done func(error)) {
	p.log.Confirm(p.epoch, func(err error) {
		if !p.s.tasks.Go(func() { done(err) }) { // done may wait for a lock, which the engine must not
			done(errStopping)
		}
	})
}
