package api

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// longestLook bounds the pause between two looks of a waiting request, which doubles from electionLook.
const longestLook = 4 * electionLook

// The memory of a waiting request, beside its decoded body. It includes the stack with which it waits for a slot.
const (
	delayedBytes     = 8 << 10
	delayedPartBytes = 96 // for each partition that it waits for
)

// leaderWait delays a request that lists leaders while some of its partitions elect one.
type leaderWait struct {
	r      *Request
	slots  *memory.Share // of the request's kind
	resume func()        // is called when the wait ends, and must release memory

	began   time.Duration // of the first pause, by the monotonic clock
	waited  time.Duration
	awaited []kafkaproto.PartitionID // A look checks only these, because a whole response can be large.
	memory  memory.Reservation       // of listings.delayed
}

// reserve reports whether there is memory for a wait. A request with tagged fields still has its frame.
func (w *leaderWait) reserve(partitions int) (ok bool) {
	r := w.r
	if !r.ParkFrame() {
		return false
	}

	size := delayedBytes + min(int(r.cost), unreservedCost) + partitions*delayedPartBytes
	w.memory, ok = r.broker.listings.delayed.TryReserveFor(r.Conn.Context(), size)
	return ok
}

func (w *leaderWait) pause() {
	if w.waited == 0 {
		w.began = w.r.broker.Clock.Steady()
	}

	pause := min(w.waited+electionLook, longestLook)
	w.waited += pause
	w.r.broker.Clock.AfterFunc(pause, w.look)
}

// orphaned reports whether the request's connection is gone.
func (w *leaderWait) orphaned() bool {
	select {
	case <-w.r.Conn.Context().Done(): // Err would close a connection whose writes with acks=0 are still unread.
		return true
	default:
		return false
	}
}

func (w *leaderWait) look() {
	if w.orphaned() {
		w.abandon()
		return
	}

	b := w.r.broker
	w.waited = max(w.waited, b.Clock.Steady()-w.began) // On a busy machine, pauses last longer than planned.

	for len(w.awaited) > 0 && (b.leads(w.awaited[0]) || !b.electing(w.awaited[0])) {
		w.awaited = w.awaited[1:]
	}

	if len(w.awaited) > 0 && w.waited < w.patience() && !b.isolated() {
		w.pause()
		return
	}
	w.awaited = nil
	w.resumeInTurn()
}

// resumeInTurn takes a slot again, because one election ends the waits of all requests at once. No slot is held for long.
func (w *leaderWait) resumeInTurn() {
	if b := w.r.broker; b.Scheduler == nil { // A simulation has one goroutine, which must not wait.
		turn, err := w.slots.ReserveWithin(w.r.Conn.Context(), 1, 0)
		if err != nil {
			w.abandon()
			return
		}
		defer turn.Release()
	}
	w.resume()
}

// abandon ends a request whose connection is gone.
func (w *leaderWait) abandon() {
	w.memory.Release()
	w.r.Nothing()
}

// patience is zero once the listeners are closing, so that a waiting request does not delay a shutdown.
func (w *leaderWait) patience() time.Duration {
	if w.r.broker.draining.Load() {
		return 0
	}
	return w.r.broker.atDistance(electionWithin)
}
