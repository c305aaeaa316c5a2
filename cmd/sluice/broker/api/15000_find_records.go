package api

import (
	"context"
	"io"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// smallAnswerBytes is the size up to which a response is encoded at once.
const smallAnswerBytes = 128 << 10

// findRecords answers key 15000, version 0, which is ours: records by their key, by a header, by id or offset
// (docs/develop/lookup.md). Any broker takes it. It works off the connection's reader. ACL: Read Topic.
func (b *Broker) findRecords(r *Request) {
	b.spawn(func() {
		hold := memory.Lookups.NewHold()
		hold.SetOwner(r.memoryOwner())
		ctx := memory.WithHold(connContext{context.Background(), r.Conn}, hold)
		r.respondWithRecords(b.lookUp(ctx, r), hold)
	})
}

func (b *Broker) lookUp(ctx context.Context, r *Request) *records.Response {
	req, started := r.Body.(*records.Request), b.Clock.Steady()
	answer, err := b.findAs(ctx, r.actor, req.Query, millis(req.TimeoutMillis))
	r.noteLookup(req.Query, answer, err)
	if r.metering != nil {
		r.chargeTime(started)
	}
	err = b.ExplainLookup(r.actor(), err)
	return &records.Response{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err), Answer: answer}
}

// respondWithRecords encodes a large response while it is written. The hold covers the records until then.
func (r *Request) respondWithRecords(resp *records.Response, hold *memory.Hold) {
	if resp.Answer.Bytes() <= smallAnswerBytes {
		hold.Release()
		r.Respond(resp)
		return
	}
	if r.metering != nil {
		r.throttleResponse(resp)
	}
	r.Adopt(hold)
	head := r.appendResponseHeader(nil)
	size, body := resp.Stream()
	release := func() { _ = body.Close() } // It cannot fail.
	if size > math.MaxInt32-int64(len(head)) {
		release()
		r.broker.refuse(r, "the response exceeds the maximum frame size")
		return
	}
	r.send(server.Payload{Chunks: []server.Chunk{{Buf: head}, {At: inOrder{body}, Len: size}}, Release: release}, len(head)+int(size))
}

// inOrder adapts a stream to the server, which reads a chunk once from start to end.
type inOrder struct{ io.Reader }

func (s inOrder) ReadAt(p []byte, _ int64) (int, error) { return io.ReadFull(s.Reader, p) }

// connContext ends with a connection.
type connContext struct {
	context.Context
	conn *server.Conn
}

func (c connContext) Done() <-chan struct{} { return c.conn.Done() }

func (c connContext) Err() error {
	select {
	case <-c.Done():
		return context.Canceled
	default:
		return nil
	}
}
