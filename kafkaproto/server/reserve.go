package server

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Reserve takes n bytes of the process's memory budget for the decoded request and for building its response.
// A handler calls it at most once, from Serve, before it decodes the frame.
//
// Reserve fails immediately if n exceeds the limit for one request. Otherwise it waits for at most
// Options.StallTimeout, because the requests that hold the budget may be waiting for this one.
func (r *Request) Reserve(n int64) error {
	if limit := memory.MaxDecoded(); n > int64(limit) {
		return fmt.Errorf("request needs about %d bytes of memory, but sluice.memory.limit.bytes allows %d per request", n, limit)
	}
	var err error
	if r.reserved, err = r.reserve(memory.Requests, int(n)); err != nil {
		return fmt.Errorf("waiting for %d bytes of request memory (see sluice.memory.limit.bytes): %w", n, err)
	}
	return nil
}

// reserve does not end when the client disconnects, because a Produce request with acks=0 must
// still be served.
func (r *Request) reserve(s *memory.Share, n int) (memory.Reservation, error) {
	c := r.Conn
	if reserved, ok := s.TryReserveFor(c.Context(), n); ok {
		return reserved, nil
	}

	r.beginWait()
	defer r.endWait()
	return s.ReserveWithin(untilStopped{c.Context(), c.quit}, n, c.srv.opt.StallTimeout)
}

// Await waits until done is closed, and sends finished responses meanwhile. A handler calls it from Serve or after Resume, to
// keep the request behind an earlier one. It returns false if the connection stops first.
func (r *Request) Await(done <-chan struct{}) bool {
	r.beginWait()
	defer r.endWait()
	select {
	case <-done:
		return true
	case <-r.Conn.quit:
		return false
	}
}

// Resume lets another goroutine start a request that Serve has only put aside. Like the reader, it first waits while the
// connection is muted, unless that stops. It returns false if no response can reach the client.
func (r *Request) Resume() bool {
	r.resumed = true
	c := r.Conn
	if left := time.Duration(c.muted.Load()) - time.Since(c.srv.started); left > 0 {
		t := time.NewTimer(left)
		defer t.Stop()
		select {
		case <-t.C:
		case <-c.quit:
		}
	}

	select {
	case <-c.gone:
		return false
	default:
		return true
	}
}

// beginWait sends what the reader owes, if it is the reader that waits (N5).
func (r *Request) beginWait() {
	if !r.resumed {
		r.Conn.flushOwed()
	}
}

// endWait keeps the reader's wait from counting as the client's idle time.
func (r *Request) endWait() {
	if !r.resumed {
		r.Conn.in.since = time.Now()
	}
}

// releaseResponse frees what the request holds once its response is written or dropped.
func (r *Request) releaseResponse() {
	r.payload.release()
	r.unsent.Release()
	if r.charged > 0 {
		r.Conn.srv.pipelines.release(&r.Conn.pipeline, r.charged)
	}
}
