package engine

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/replica/internal/admission"
)

// Writer is a source of records, such as a connection. Before each append it calls Engine.Weigh, and takes a Turn if the
// result is not zero. Coordinators, markers and the metadata log append without one.
//
// The zero value is ready. One goroutine at a time may use a Writer.
type Writer struct {
	meter admission.Meter
	queue admission.Writer
}

// Weigh counts a batch, and returns the weight of the Turn that it needs. Most small batches need none.
func (e *Engine) Weigh(w *Writer, size int, nowMs int64) (weight int64) {
	if a := &e.admitter; w.meter.IsBystander(units.Duration(nowMs, time.Millisecond)) && !a.bystander.Load() {
		a.bystander.Store(true)
	}
	return w.meter.Add(size)
}

// Owe adds to the weight of the next batch, because the last one took more bytes in the log than Weigh was told.
func (w *Writer) Owe(bytes int) { w.meter.Owe(bytes) }

// TurnRequest describes the append that a Turn is for.
type TurnRequest struct {
	Writer *Writer
	Owner  memory.Owner
	Weight int64
	// Patience is after how long the turn begins in any case.
	Patience time.Duration
	// Backlogged means that the broker has held back the writer since its last turn.
	Backlogged bool
	// OneWay means that the writer takes its records for stored once it has sent them, as with acks=0. It waits only
	// when it is seconds ahead of the disks and links, but also while admission is disabled.
	OneWay bool
}

// Turn is the right to append to a partition. It begins when the disk and the followers have room, and is never denied.
// A nil Turn has begun.
type Turn struct {
	ticket admission.Ticket
	state  *admitted
	waited bool
}

// TakeTurn does not block. The caller must End the turn.
func (e *Engine) TakeTurn(p *Partition, r TurnRequest) *Turn {
	disabled := e.admitter.disabled.Load() && !r.OneWay
	if r.Weight == 0 || disabled || !p.needsTurns() {
		return nil
	}

	size := e.ticketSize(p, r)
	if size == 0 {
		return nil
	}

	t := &Turn{ticket: admission.Ticket{Owner: r.Owner, Writer: &r.Writer.queue, Route: e.route(p, r.OneWay), Size: size, OneWay: r.OneWay}}
	a := &e.admitter
	a.mu.Lock()
	defer a.unlock()
	if a.closed {
		return nil
	}

	now := e.clock.Steady()
	t.state = a.watchLocked(now, p)
	t.state.writers++
	t.ticket.Log = &t.state.log
	t.ticket.Deadline = now + r.Patience
	t.ticket.Backlogged = r.Backlogged
	if a.machine.Request(now, &t.ticket) {
		return t
	}

	r.Writer.meter.Waited()
	t.waited = r.Patience > 0
	if !t.waited {
		a.machine.Expedite(now, &t.ticket)
	}
	return t
}

// ticketSize lets a relaxed partition fill the page cache, unless other producers would wait for the same syncs.
func (e *Engine) ticketSize(p *Partition, r TurnRequest) int64 {
	switch {
	case !p.Relaxed():
		return r.Weight
	case e.store.SyncsAwaited():
		return r.Writer.meter.AddRelaxed(e.clock.Steady(), r.Weight)
	}
	return 0
}

// Waits reports whether the turn did not begin at once. The writer must then push its earlier appends (Engine.Push).
func (t *Turn) Waits() bool { return t != nil && t.waited }

// WhenBegun calls begun once, at once if the turn has begun. It may run under a lock, so it must not block or append.
func (t *Turn) WhenBegun(begun func()) {
	if !t.Waits() || !t.subscribe(begun) {
		begun()
	}
}

func (t *Turn) subscribe(begun func()) bool {
	a := t.state.a
	a.mu.Lock()
	defer a.mu.Unlock()

	t.ticket.Ready = begun
	return t.ticket.IsWaiting()
}

// End reports the offset after the appended records, or 0 if none were appended. It also ends a wait.
func (t *Turn) End(end kafkaproto.Offset) {
	if t == nil {
		return
	}

	s := t.state
	if end > 0 && s.p.Relaxed() { // Only a sync frees the ticket.
		s.a.e.store.SyncRelaxed()
	}

	s.a.mu.Lock()
	defer s.a.unlock()

	now := s.a.e.clock.Steady()
	s.writers--
	s.a.machine.Expedite(now, &t.ticket)
	if end <= 0 {
		s.a.machine.Cancel(now, &t.ticket)
		return
	}

	s.a.machine.Appended(now, &t.ticket, min(end, s.p.LogEnd())) // The log may have been truncated since.
	s.inFlight.Store(true)                                       // A sync that misses this has moved the offsets that advanceLocked reads.
	s.advanceLocked(now)
}

// Slowed is for how long some writer has waited for its Turn, by the cause.
type Slowed struct {
	// Disk is this broker's disk, Replication the followers' disks or the links to them, and CatchUp the pauses for a
	// follower that is behind.
	Disk, Replication, CatchUp time.Duration
}

// Slowed returns the totals since the start.
func (e *Engine) Slowed() Slowed {
	a := &e.admitter
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.machine == nil {
		return Slowed{}
	}
	return Slowed(a.machine.Slowed())
}

// AdmissionWindow is the state of a bound on the bytes that are appended and not yet durable.
type AdmissionWindow struct {
	// Limit and Used are in bytes.
	Limit, Used int64
	// Delay is how long the bytes of the last measurement stayed in the window.
	Delay time.Duration
}

// AdmissionWindows returns the window of this broker's disk, and the fullest of those for sets of followers.
// Both are zero before the first Turn, and while admission is disabled.
func (e *Engine) AdmissionWindows() (disk, replication AdmissionWindow) {
	a := &e.admitter
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.machine == nil || a.disabled.Load() {
		return disk, replication
	}

	own, route := a.machine.Windows()
	return AdmissionWindow(own), AdmissionWindow(route)
}

// DiskWorkedAgo returns the time since the commit rounds have last shown that the disk works, if they ever have.
func (e *Engine) DiskWorkedAgo() (ago time.Duration, known bool) { return e.store.WorkedAgo() }
