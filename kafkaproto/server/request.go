package server

import (
	"fmt"
	"io"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Request is one frame from a client, to be answered exactly once.
type Request struct {
	Conn *Conn
	// Frame is header and body without the size in front. It is the handler's until Recycle.
	Frame []byte
	// Received is when the last byte of the frame had arrived.
	Received time.Time

	buf   atomic.Pointer[frameBuf]
	done  atomic.Bool  // the handler has called Recycle
	keeps atomic.Int32 // uses of the frame beside the handler's; -1 once all have ended
	kept  atomic.Bool  // it counts among those that may outlive their handlers
	lease lease
	mute  time.Duration
	one   [1]Chunk

	resumed bool // see Resume

	reserved memory.Reservation                 // see Reserve
	charged  int64                              // see CountBytes
	unsent   *memory.Hold                       // covers the response
	payer    memory.Owner                       // see ChargeTo
	turn     atomic.Pointer[memory.Reservation] // see TakeTurn

	// Guarded by Conn.mu until a flusher has taken the request off the queue; then the flusher's.
	state   requestState
	payload Payload
	next    *Request
}

type requestState int8

const (
	stateOpen requestState = iota
	stateReplied
	stateSilent
	stateFailed
)

// Payload is an answer: header and body without the size in front, which the server adds.
type Payload struct {
	Chunks []Chunk
	// Release runs exactly once, after the chunks were written or dropped; it may be nil. It must
	// not block.
	Release func()
}

// Chunk is a piece of an answer: bytes, or a range of a file.
type Chunk struct {
	// Buf is sent as it is when no file is set.
	Buf []byte
	// File with Off and Len is a range of an operating system's file, sent by sendfile when that
	// pays. The range must be there: a file that ends early costs the connection.
	File *os.File
	// At holds the range at the same Off. If it is set, every read other than sendfile uses it instead of File, so its
	// owner sees the error that made sendfile fail.
	At  io.ReaderAt
	Off int64
	Len int64
}

// reader returns the source of a range that is copied.
func (k *Chunk) reader() io.ReaderAt {
	if k.At != nil {
		return k.At
	}
	return k.File
}

// size is how many bytes the chunk puts on the wire.
func (k *Chunk) size() int64 {
	if k.File == nil && k.At == nil {
		return int64(len(k.Buf))
	}
	return k.Len
}

// sizes gives the bytes of p on the wire without the prefix, and how many of them p holds in
// memory. It panics when they are not a frame's: a handler bounds its answers.
func (p *Payload) sizes() (wire, memory int64) {
	for i := range p.Chunks {
		k := &p.Chunks[i]
		if k.Len < 0 || k.Off < 0 {
			panic(fmt.Sprintf("server: chunk of %d bytes at %d", k.Len, k.Off))
		}
		wire += k.size()
		memory += int64(len(k.Buf))
	}
	if wire > math.MaxInt32 {
		panic(fmt.Sprintf("server: response of %d bytes is above the protocol's limit", wire))
	}
	return wire, memory
}

func (p *Payload) release() {
	if p.Release != nil {
		p.Release()
	}
	*p = Payload{}
}

// Reply answers with p.
func (r *Request) Reply(p Payload) { r.finish(stateReplied, p, "") }

// ReplyBuf answers with b; release may be nil.
func (r *Request) ReplyBuf(b []byte, release func()) {
	r.one[0] = Chunk{Buf: b}
	r.finish(stateReplied, Payload{Chunks: r.one[:], Release: release}, "")
}

// NoReply ends the request without an answer (Produce with acks=0).
func (r *Request) NoReply() { r.finish(stateSilent, Payload{}, "") }

// Fail closes the connection once the answers to earlier requests are out. No further request is
// served, those already under way are dropped.
func (r *Request) Fail(reason string) { r.finish(stateFailed, Payload{}, reason) }

// Mute holds back the connection's further requests for d, counted from the answer (KIP-219).
// It must be called before Reply, ReplyBuf or NoReply.
func (r *Request) Mute(d time.Duration) { r.mute = d }

// keptMax is the most bytes of frames that may outlive their handlers. They are beside the budget.
const keptMax = 32 << 20

// Keep has the frame's bytes stay, whatever Recycle is called for, until Release. It is refused when too
// much is kept already. The handler has not called Recycle yet, or somebody keeps them.
func (r *Request) Keep() bool {
	buf, kept := r.buf.Load(), &r.Conn.srv.kept
	if buf == nil {
		return false
	}
	if !r.kept.Load() {
		if n := int64(len(buf.b)); kept.Add(n) > int64(min(keptMax, memory.MaxDecoded()/4)) {
			kept.Add(-n)
			return false
		}
		r.kept.Store(true)
	}
	r.keeps.Add(1)
	return true
}

// Release ends what Keep began.
func (r *Request) Release() {
	if r.keeps.Add(-1) < 0 {
		r.giveBack()
	}
}

// Recycle promises that the handler has nothing that aliases Frame any more: its buffer goes back to the
// pool, once nobody keeps it. The call is optional; without it the buffer is left to the collector. It may
// come before or after the answer.
func (r *Request) Recycle() {
	if r.done.Swap(true) {
		return
	}
	r.Frame = nil
	r.Conn.srv.budget.end(&r.lease)
	r.Release()
}

func (r *Request) giveBack() {
	buf := r.buf.Swap(nil)
	if r.kept.Load() {
		r.Conn.srv.kept.Add(-int64(len(buf.b)))
	}
	r.Conn.srv.pool.put(buf)
}

// finish is the one way out of a request.
func (r *Request) finish(state requestState, p Payload, reason string) {
	_, buffered := p.sizes()
	r.chargeResponse(buffered)
	c := r.Conn
	c.mu.Lock()
	if r.state != stateOpen {
		c.mu.Unlock()
		panic(fmt.Sprintf("server: a request of connection %d has two responses", c.id))
	}
	r.state, r.payload = state, p
	cut := c.mu.cut
	if !cut {
		c.mu.queued += buffered
		if r.mute > 0 {
			c.muteFor(r.mute)
		}
		if state == stateFailed {
			c.mu.reason = reason
			c.stopLocked()
		}
		// The reader flushes what is done when it comes back from Serve, and a flusher looks again
		// before it leaves; all others wake the writer.
		if c.mu.head == r && c.mu.serving != r && !c.mu.writing {
			c.wakeLocked()
		}
	}
	c.mu.Unlock()
	c.srv.budget.end(&r.lease)
	if cut {
		r.releaseResponse()
	}
}
