package server

import (
	"context"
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
	var ok bool
	if r.reserved, ok = memory.Requests.TryReserve(int(n)); ok {
		return nil
	}
	c := r.Conn
	c.flushOwed()
	ctx, cancel := context.WithTimeout(context.Background(), c.srv.opt.StallTimeout)
	defer cancel()
	c.srv.wg.Go(func() {
		select {
		case <-c.quit:
			cancel()
		case <-ctx.Done():
		}
	})
	var err error
	if r.reserved, err = memory.Requests.ReserveContext(ctx, int(n)); err != nil {
		return fmt.Errorf("waiting for %d bytes of request memory (see sluice.memory.limit.bytes): %w", n, err)
	}
	c.in.since = time.Now() // the wait does not count as the client's idle time
	return nil
}

// releaseResponse frees what the request holds once its response is written or dropped.
func (r *Request) releaseResponse() {
	r.payload.release()
	r.unsent.Release()
}
