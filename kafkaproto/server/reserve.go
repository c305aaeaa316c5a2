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
	if r.reserved, err = r.Conn.reserve(memory.Requests, int(n)); err != nil {
		return fmt.Errorf("waiting for %d bytes of request memory (see sluice.memory.limit.bytes): %w", n, err)
	}
	return nil
}

// reserve runs on the reader. It does not end when the client disconnects, because a Produce request with acks=0 must
// still be served.
func (c *Conn) reserve(s *memory.Share, n int) (memory.Reservation, error) {
	if reserved, ok := s.TryReserveFor(c.Context(), n); ok {
		return reserved, nil
	}
	c.flushOwed()
	reserved, err := s.ReserveWithin(untilStopped{c.Context(), c.quit}, n, c.srv.opt.StallTimeout)
	c.in.since = time.Now() // the wait does not count as the client's idle time
	return reserved, err
}

// Await waits until done is closed, and sends finished responses meanwhile. A handler calls it from Serve, to keep the
// request behind an earlier one. It returns false if the connection stops first.
func (r *Request) Await(done <-chan struct{}) bool {
	c := r.Conn
	c.flushOwed()
	select {
	case <-done:
		c.in.since = time.Now() // the wait does not count as the client's idle time
		return true
	case <-c.quit:
		return false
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
