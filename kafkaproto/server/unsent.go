package server

import (
	"cmp"
	"errors"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// FreeResponse is the size up to which a response is not charged. MaxPipelined bounds their sum per connection.
	// After Request.CountBytes, the request's own charge takes its place.
	FreeResponse = 8 << 10
	// recentWrite is how long a write shows that the client is reading.
	recentWrite = time.Second
)

// Adopt makes h cover the response, in place of a charge to memory.Responses. It must be called before the reply.
// The server releases h when the response is written or dropped.
func (r *Request) Adopt(h *memory.Hold) { r.unsent = h }

// ChargeTo names the owner of the response in memory.Responses. It must be called before the reply.
func (r *Request) ChargeTo(o memory.Owner) { r.payer = o }

// chargeResponse moves the request's memory to a pool that can disconnect a client that does not read.
func (r *Request) chargeResponse(buffered int64) {
	if r.unsent == nil && buffered > cmp.Or(r.charged, FreeResponse) {
		r.unsent = memory.Responses.NewHold()
		r.unsent.SetOwner(r.payer)
		r.unsent.Set(int(buffered))
	}
	if r.unsent != nil {
		r.Conn.watchUnsent(r.unsent)
	}
	r.reserved.Release()
	r.LeaveSlot()
}

func (c *Conn) watchUnsent(h *memory.Hold) {
	h.AwaitClient(func() {
		if time.Since(c.srv.started)-time.Duration(c.progress.Load()) < recentWrite && !h.Evicted() {
			c.watchUnsent(h)
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.mu.dead {
			return
		}
		// The caller may hold locks that the release of a payload needs. The reader is running, so the group is not at zero.
		c.srv.wg.Go(func() {
			c.reject(RefusedStuck, "sluice.memory.limit.bytes", false)
			c.Warn("memory", "client is not reading its responses, or too slowly, and the memory budget is full: connection closed; "+
				"check the client, or raise sluice.memory.limit.bytes")
			c.kill()
		})
	})
}

var errNoSlot = errors.New("too many requests that list state are in progress; try again")

// TakeTurn waits for one of the slots of memory.NewSlots, for at most Options.StallTimeout. A handler calls it at most
// once, from Serve or after Resume. The slot is returned with the reply, or by LeaveSlot.
func (r *Request) TakeTurn(slots *memory.Share) error {
	turn, err := r.reserve(slots, 1)
	if err != nil {
		return errNoSlot
	}
	r.turn.Store(&turn)
	return nil
}

// LeaveSlot returns the slot of TakeTurn, if the request still has it.
func (r *Request) LeaveSlot() {
	if r.turn.Load() != nil {
		if turn := r.turn.Swap(nil); turn != nil {
			turn.Release()
		}
	}
}
