package api

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/valyala/bytebufferpool"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/replica/engine"
)

// Request is one decoded request on its way to its answer.
type Request struct {
	*server.Request
	Key, Version  int16
	CorrelationID int32
	ClientID      string
	Body          kmsg.Request

	broker      *Broker
	row         *Row
	hooks       responseHooks
	metering    *metering    // nil without quotas
	owner       *audit.Actor // set, without a connection, for a change that a mirror makes
	flexible    bool
	observing   bool  // its rule is running only for the client history; see observe
	tagged      bool  // the body has tagged fields, which point into the frame
	loggingIn   bool  // when it arrived; the reader may begin another login before a postponed request starts
	countsBytes bool  // see countBytes
	hasRoom     bool  // its user was not overdrawn when awaitsReaders last looked
	cost        int32 // the estimated memory of the decoded body and its response
	size        int
	recorded    atomic.Pointer[sync.Map] // the resources whose rejection is already in the list of decisions

	place     place
	confirmed *confirmations // of a postponed ListOffsets
	blocked   time.Duration  // how long the handler has waited, as in block, which is not request time
}

// ClientInfo is what the broker keeps of a connection; it is the server.Conn's user value.
type ClientInfo struct {
	// What the connection said of itself in ApiVersions. The connection's reader alone uses them.
	SoftwareName    string
	SoftwareVersion string

	login     login
	activity  activity
	history   connHistory
	postponed postponedBatches
	sent      sentRanges
	order     requestOrder

	// The reader alone uses these.
	writer        engine.Writer
	unlistedBytes int64 // see heavyWriters
	batches       samples.BatchWatch

	pipelineWaits  pipelineWaits
	awaitingLeader atomic.Int32 // its batches that wait for an election

	coordinated atomic.Int64 // when it last took this broker for a coordinator, in ms since 1970; 0: never

	mu     sync.Mutex
	parked map[*fetchOp]struct{} // fetches that wait
}

// park notes a fetch that waits.
func (i *ClientInfo) park(op *fetchOp) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.parked == nil {
		i.parked = make(map[*fetchOp]struct{}, 1)
	}
	i.parked[op] = struct{}{}
}

func (i *ClientInfo) unpark(op *fetchOp) {
	i.mu.Lock()
	delete(i.parked, op)
	i.mu.Unlock()
}

// waiting lists the fetches that wait now.
func (i *ClientInfo) waiting() []*fetchOp {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Collect(maps.Keys(i.parked))
}

// maxPooled is the largest buffer that goes back to the pool: giants are left to the collector,
// as the pool would keep them at their full size for ever.
const maxPooled = 1 << 20

// putBuffer gives a response buffer back.
func putBuffer(b *bytebufferpool.ByteBuffer) {
	if cap(b.B) <= maxPooled {
		bytebufferpool.Put(b)
	}
}

// appendResponseHeader writes the header that goes before a response body: the correlation id,
// and an empty tag section for flexible versions. ApiVersions alone always has the old header, so
// that a client can read the answer before it knows the broker (KIP-511).
func (r *Request) appendResponseHeader(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(r.CorrelationID))
	if r.flexible && r.Key != int16(kmsg.ApiVersions) {
		dst = append(dst, 0)
	}
	return dst
}

// Respond encodes and sends the answer. It is called exactly once, from any goroutine; resp may
// be reused when it returns.
func (r *Request) Respond(resp kmsg.Response) {
	resp = r.applyHooks(resp)
	r.noteRejection(resp)
	useRetriedCodes(kmsg.Key(r.Key), resp)
	if r.metering != nil {
		r.throttleResponse(resp)
	}
	resp.SetVersion(r.Version)
	buf := bytebufferpool.Get()
	buf.B = r.appendResponseHeader(buf.B[:0])
	buf.B = slices.Grow(buf.B, likelySize(resp))
	buf.B = resp.AppendTo(buf.B)
	for _, observe := range r.hooks.observers {
		observe(resp)
	}
	if buf.B == nil {
		r.broker.refuse(r, "the response has a string of more than 32,767 bytes")
		return
	}
	if len(buf.B) > math.MaxInt32 {
		r.broker.refuse(r, "the response exceeds the maximum frame size")
		return
	}
	if r.dropIfOverdrawn(len(buf.B)) {
		return
	}
	if r.countsBytes { // A pooled buffer can be far larger than the request's charge.
		exact := slices.Clone(buf.B)
		putBuffer(buf)
		r.send(server.Payload{Chunks: []server.Chunk{{Buf: exact}}}, len(exact))
		return
	}
	r.send(server.Payload{
		Chunks:  []server.Chunk{{Buf: buf.B}},
		Release: func() { putBuffer(buf) },
	}, len(buf.B))
}

func (r *Request) send(p server.Payload, size int) {
	defer r.letLaterOnesGoOn(r.finish(size))
	if size > server.FreeResponse {
		r.ChargeTo(r.memoryOwner())
	}
	r.Request.Reply(p)
}

// Nothing ends a request that has no answer (acks=0).
func (r *Request) Nothing() {
	r.throttle(0)
	defer r.letLaterOnesGoOn(r.finish(0))
	r.Request.NoReply()
}

// Close ends a request by closing its connection once earlier answers are out: Kafka's answer to
// what cannot be answered.
func (r *Request) Close(reason string) {
	defer r.letLaterOnesGoOn(r.finish(0))
	r.Request.Fail(reason)
}

// finish counts a request that ends with a response of some size, and takes it out of its connection's order. It precedes
// the reply, so that the client's next request does not find this one. It reports whether a later request is due.
func (r *Request) finish(size int) (due bool) {
	r.broker.Stats.answered(r, size)
	return r.place.listed && r.Info().order.end(r)
}

// letLaterOnesGoOn takes the result of finish, after the reply.
func (r *Request) letLaterOnesGoOn(due bool) {
	if !due {
		return
	}

	b, o := r.broker, &r.Info().order
	if r.isProduce() {
		o.advance(b, true)
	} else {
		b.spawn(func() { o.advance(b, false) })
	}
}

// Info gives what is kept of the request's connection.
func (r *Request) Info() *ClientInfo { return r.Conn.User().(*ClientInfo) }

// withoutRepeats drops what key has given before, in place. A request that names one thing a
// million times would cost, and be answered, a million times what it is worth.
func withoutRepeats[T any, K comparable](list []T, key func(*T) K) []T {
	if len(list) < 2 {
		return list
	}
	seen := make(map[K]struct{}, len(list))
	kept := list[:0]
	for i := range list {
		k := key(&list[i])
		if _, twice := seen[k]; !twice {
			seen[k] = struct{}{}
			kept = append(kept, list[i])
		}
	}
	return kept
}

func millis(ms int32) time.Duration { return units.Duration(ms, time.Millisecond) }
