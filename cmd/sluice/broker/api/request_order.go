package api

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// requestOrder makes a request wait for the earlier ones of its connection, unless they may overlap (request_overlap.go).
// Responses leave in order anyway, so a wait delays a response only by the request's own work. There are three ways to wait:
//
//   - A read is postponed if it would otherwise delay the writes and heartbeats behind it. It then starts off the reader.
//   - A write takes effect at once, and only its response is held (respondInTurn).
//   - Any other request blocks the reader. Earlier fetches then stop waiting for records.
type requestOrder struct {
	mu          sync.Mutex
	first, last *Request         // the list of unanswered requests
	unanswered  []footprintCount // of that list
	postponed   []*Request       // those of them that have not started
	advancing   bool             // a goroutine is in advance

	next footprint // of the request that blocks the reader
	turn *outcome  // is set when next may go on; nil unless the reader waits
}

// footprintCount lets a deep pipeline of equal requests cost one comparison.
type footprintCount struct {
	footprint
	n int
}

// place is a request's part of its connection's order. requestOrder.mu guards the links and held.
type place struct {
	footprint
	listed   bool
	wasFirst bool // No earlier request was unanswered when it arrived.

	previous, next *Request
	held           response

	waited time.Duration // for earlier requests, while it was postponed or its response was held

	// These are times of Clock.Steady, or 0.
	waitingSince time.Duration // when it was postponed or its response was held
	endBy        atomic.Int64  // when a Fetch must stop waiting, for the sake of a later request
}

// response completes and sends the response of a request that has taken effect.
type response interface{ respond() }

type responseFunc func()

func (f responseFunc) respond() { f() }

// admission is what the reader does with a request.
type admission int8

const (
	startNow admission = iota
	startLater
	blockReader
)

// admit reports whether the reader is to start a decoded request, and may block it until then. Otherwise the request has been
// postponed, or the connection closed.
func (o *requestOrder) admit(r *Request) bool {
	f := footprintOf(r)
	for {
		switch decision, turn := o.begin(r, f); decision {
		case startNow:
			if f.ordering.writes() && !r.place.wasFirst { // Its response may be held.
				r.limitReservation()
			}
			return true
		case startLater:
			o.postpone(r)
			return false
		case blockReader:
			if !r.awaitTurn(turn) {
				return false
			}
		}
	}
}

// begin lists a request as unanswered, or returns what the reader must wait for first.
func (o *requestOrder) begin(r *Request, f footprint) (admission, *outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.holdsBack(f) {
		o.add(r, f)
		return startNow, nil
	}

	// A brief read behind brief requests blocks the reader, so that it shows no later write.
	if f.ordering.reads() && (f.letsWritesPass() || o.lingers()) && r.ParkFrame() {
		f.postponed = true
		o.add(r, f)
		return startLater, nil
	}

	o.next = f
	o.turn = newOutcome()
	return blockReader, o.turn
}

// awaitTurn blocks the reader. If it returns false, it has closed the connection.
func (r *Request) awaitTurn(turn *outcome) bool {
	if o := &r.Info().order; o.readerAwaitsFetch() {
		r.endFetchesWithin(0)
	}

	stop := r.whenFrameIsNeeded(func() { turn.set(memory.ErrFull) })
	open := r.block(turn.done)
	stop()

	if !open {
		r.Close("")
		return false
	}
	if turn.err != nil { // After an error response, the next request could overtake this one.
		r.broker.refuseWithRemedy(r, "the request is waiting for an earlier one, and other clients need its memory",
			"raise queued.max.request.bytes")
		return false
	}
	return true
}

// readerAwaitsFetch reports whether the reader waits for a read that may be a Fetch, or be postponed behind one.
func (o *requestOrder) readerAwaitsFetch() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.unanswered, func(c footprintCount) bool {
		return c.letsWritesPass() && !o.next.overlaps(c.footprint)
	})
}

// postpone hands a listed read over to advance. The reader must not use it afterwards.
func (o *requestOrder) postpone(r *Request) {
	b := r.broker
	r.place.waitingSince = b.Clock.Steady()
	r.limitReservation()
	b.confirmEarly(r)

	o.mu.Lock()
	o.postponed = append(o.postponed, r)
	claimed := o.claim()
	o.mu.Unlock()

	if claimed {
		b.spawn(func() { o.advance(b, false) })
	}
}

// respondInTurn sends a response once all earlier requests have theirs, so that it can show the state of that moment.
func (r *Request) respondInTurn(resp response) {
	if r.place.wasFirst || !r.place.listed {
		resp.respond()
		return
	}

	o := &r.Info().order
	o.mu.Lock()
	isFirst := o.first == r
	if !isFirst {
		r.place.held = resp
		r.place.waitingSince = r.broker.Clock.Steady()
	}
	o.mu.Unlock()

	if isFirst {
		resp.respond()
	}
}

// end takes an answered request off the list. If it returns true, the caller must call advance.
func (o *requestOrder) end(r *Request) (claimed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if wasLastOfKind := o.remove(r); wasLastOfKind && o.turn != nil && !o.holdsBack(o.next) {
		o.turn.set(nil)
		o.turn = nil
	}
	return o.claim()
}

// claim reports whether something is due, and makes the caller the one that advances.
func (o *requestOrder) claim() bool {
	if o.advancing || o.due() == nil {
		return false
	}
	o.advancing = true
	return true
}

// due returns the next request whose response may be sent or which may start, or nil.
func (o *requestOrder) due() *Request {
	if o.first != nil && o.first.place.held != nil {
		return o.first
	}
	if len(o.postponed) == 0 {
		return nil
	}

	r := o.postponed[0]
	for earlier := o.first; earlier != r; earlier = earlier.place.next {
		if !r.place.overlaps(earlier.place.footprint) {
			return nil
		}
	}
	return r
}

// advance sends held responses and starts postponed reads, in order. A borrowed goroutine has just answered a Produce request.
// It may hold locks and must not block, so it answers only further ones.
func (o *requestOrder) advance(b *Broker, borrowed bool) {
	for {
		o.mu.Lock()
		r := o.due()
		if r == nil {
			o.advancing = false
			o.mu.Unlock()
			return
		}
		if borrowed && !r.isProduce() {
			o.mu.Unlock()
			b.spawn(func() { o.advance(b, false) })
			return
		}

		held := r.place.held
		r.place.held = nil
		if held == nil {
			o.postponed = slices.Delete(o.postponed, 0, 1)
		}
		o.mu.Unlock()

		r.place.waited = b.Clock.Steady() - r.place.waitingSince
		switch {
		case held != nil:
			held.respond()
		case r.Resume():
			b.start(r)
		default:
			r.Nothing()
		}
	}
}

// holdsBack reports whether a request that arrives now must wait. A read does not start before a postponed one.
func (o *requestOrder) holdsBack(f footprint) bool {
	return slices.ContainsFunc(o.unanswered, func(c footprintCount) bool {
		return !f.overlaps(c.footprint) || (c.postponed && f.ordering.reads())
	})
}

func (o *requestOrder) lingers() bool {
	return slices.ContainsFunc(o.unanswered, func(c footprintCount) bool { return c.ordering.lingers() })
}

func (o *requestOrder) add(r *Request, f footprint) {
	p := &r.place
	p.footprint = f
	p.listed = true
	p.wasFirst = o.first == nil

	p.previous = o.last
	if o.last == nil {
		o.first = r
	} else {
		o.last.place.next = r
	}
	o.last = r

	if i := o.index(f); i >= 0 {
		o.unanswered[i].n++
	} else {
		o.unanswered = append(o.unanswered, footprintCount{footprint: f, n: 1})
	}
}

// remove reports whether no unanswered request has the footprint any more.
func (o *requestOrder) remove(r *Request) bool {
	p := &r.place
	if p.previous == nil {
		o.first = p.next
	} else {
		p.previous.place.next = p.next
	}
	if p.next == nil {
		o.last = p.previous
	} else {
		p.next.place.previous = p.previous
	}
	p.previous, p.next = nil, nil

	i := o.index(p.footprint)
	o.unanswered[i].n--
	if o.unanswered[i].n > 0 {
		return false
	}
	o.unanswered = slices.Delete(o.unanswered, i, i+1)
	return true
}

func (o *requestOrder) index(f footprint) int {
	return slices.IndexFunc(o.unanswered, func(c footprintCount) bool { return c.footprint == f })
}
