package server

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// requestBytes is the size of a Request, rounded up.
const requestBytes = 512

// pipelineBudget bounds the memory of the pending requests that do not count against Options.MaxPipelined.
//
// An owner may hold memory.OwnerLimit of what the other owners leave, and a connection that much of what its owner's
// other connections leave. So a newcomer finds room, and those that hold more shrink as their responses go out.
// Nothing waits for this budget: a request that does not fit counts against MaxPipelined.
type pipelineBudget struct {
	limit int64

	mu     sync.Mutex
	used   int64
	ledger memory.Ledger
}

// pipelineShare is what one connection holds. pipelineBudget.mu guards it.
type pipelineShare struct {
	account *memory.Account // valid while held > 0
	held    int64
}

// take adds n bytes to the share of one of an owner's connections, if they fit.
func (b *pipelineBudget) take(s *pipelineShare, o memory.Owner, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.held == 0 {
		s.account = b.ledger.Open(o)
		defer s.account.Close()
	}

	ofOwner := s.account.Held()
	ownerLimit := memory.OwnerLimit(b.limit - (b.used - ofOwner))
	connLimit := memory.OwnerLimit(ownerLimit - (ofOwner - s.held))
	if s.held+n > connLimit {
		return false
	}

	b.addLocked(s, n)
	return true
}

func (b *pipelineBudget) release(s *pipelineShare, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addLocked(s, -n)
}

func (b *pipelineBudget) addLocked(s *pipelineShare, n int64) {
	b.used += n
	s.held += n
	s.account.Add(n)
}

// CountBytes lets the request count by its memory instead of against Options.MaxPipelined, and reports whether it does.
// That memory is the frame, which a decoded request points into even after Recycle, and n bytes of the handler's.
// These must cover the wait and the response, so the call suits only requests whose size bounds both.
//
// It does nothing while half of MaxPipelined is free, or if the connection has used up its share. A handler calls it at
// most once, from Serve, before Recycle and the reply.
func (r *Request) CountBytes(n int64) bool {
	c := r.Conn
	if !c.in.deep {
		return false
	}

	n += requestBytes + int64(len(r.buf.Load().b))
	if !c.srv.pipelines.take(&c.pipeline, c.owner, n) {
		return false
	}

	r.payer = c.owner
	c.mu.Lock()
	defer c.mu.Unlock()
	r.charged = n
	c.mu.charged++
	return true
}

// PipelineWait returns how long the request stayed unread because its connection had too many pending requests. A handler
// calls it from Serve.
func (r *Request) PipelineWait() time.Duration { return r.Conn.in.pipelineWait }

// Pending returns how many requests of the connection had no response when this one was read, including itself. A handler
// calls it from Serve.
func (r *Request) Pending() int { return r.Conn.in.pending }

// countedLocked returns the number of pending requests that count against Options.MaxPipelined.
func (c *Conn) countedLocked() int { return c.mu.open - c.mu.charged }
