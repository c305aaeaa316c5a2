package api

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// errLookupMemory has a code that makes clients try another broker.
var errLookupMemory = kafkaproto.Faultf(kerr.BrokerNotAvailable, "%v", memory.ErrFull)

// findWithinBudget runs a search, again if it has to wait for memory. The context's hold then covers the answer.
func findWithinBudget(ctx context.Context, search func(context.Context) (*records.Answer, error)) (answer *records.Answer, err error) {
	hold := memory.HoldFrom(ctx)
	if hold == nil {
		hold = memory.Lookups.NewHold()
		defer hold.Release()
		ctx = memory.WithHold(ctx, hold)
	}
	before := hold.Bytes()
	err = hold.Run(ctx, func(ctx context.Context) error {
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil
		}
		found, err := search(ctx)
		if !errors.Is(ctx.Err(), context.Canceled) { // A discarded attempt must not keep its records.
			answer = found
		}
		return err
	})
	switch {
	case errors.Is(err, memory.ErrFull):
		answer, err = nil, errLookupMemory
	case err == nil && answer == nil:
		err = kafkaproto.Faultf(kerr.BrokerNotAvailable, "the lookup was canceled: try another broker")
	}
	hold.Set(before + answer.Bytes())
	return answer, err
}

// need covers a local search that uses n bytes besides the records of other partitions. Local searches run one after
// the other, so the hold covers the largest.
func (f *finding) need(ctx context.Context, n int) error {
	const perPartition = 1 << 10
	f.mu.Lock()
	defer f.mu.Unlock()
	more := n + f.held + perPartition*len(f.parts) - f.covered
	if more <= 0 {
		return nil
	}
	err := memory.HoldFrom(ctx).Grow(more)
	if err == nil {
		f.covered += more
	}
	return err
}

// readPeerResponse reads an encoded records.Response. It charges each part before it reads it.
func readPeerResponse(ctx context.Context, r io.Reader) (*records.Response, error) {
	const copies = 3 // the encoded bytes, their JSON strings, and the records
	raw := make([]byte, 2, 64)
	_, err := io.ReadFull(r, raw)
	for part := 0; part < 2 && err == nil; part++ { // the message and the answer
		var length int32
		if err = binary.Read(r, binary.BigEndian, &length); err != nil {
			break
		}
		n := int(max(length, 0))
		if n > 1<<30 {
			return nil, kafkaproto.Corruptf("record lookup response of %d bytes", n)
		}
		if err = memory.HoldFrom(ctx).Grow(copies * n); err == nil {
			head := binary.BigEndian.AppendUint32(raw, uint32(length))
			raw = make([]byte, len(head)+n)
			_, err = io.ReadFull(r, raw[copy(raw, head):])
		}
	}
	if err != nil {
		return nil, err
	}
	resp := new(records.Response)
	return resp, resp.ReadFrom(raw)
}

// StreamFound serves MethodFind from the partitions that this broker leads. The caller must close the result.
func (b *Broker) StreamFound(ctx context.Context, body []byte) (io.ReadCloser, error) {
	var req records.Request
	if err := req.ReadFrom(body); err != nil {
		return nil, kafkaproto.Corruptf("record lookup request: %w", err)
	}
	// The other broker waits little longer than this, and must learn of a lack of memory before it gives up.
	within := findTime(millis(req.TimeoutMillis))
	ctx, cancel := context.WithTimeout(ctx, within+findOverrun)
	defer cancel()
	hold := memory.PeerLookups.NewHold()
	answer, err := findWithinBudget(memory.WithHold(ctx, hold), func(ctx context.Context) (*records.Answer, error) {
		return b.findLed(ctx, req.Query, within)
	})
	resp := &records.Response{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err), Answer: answer}
	s := &peerResponse{hold: hold}
	if answer.Bytes() <= smallAnswerBytes {
		s.body = io.NopCloser(bytes.NewReader(resp.AppendTo(nil)))
	} else {
		_, s.body = resp.Stream()
	}
	hold.AwaitClient(s.abandon)
	return s, nil
}

// peerResponse keeps a lookup's memory until the other broker has read it, or has stalled while the pool is full.
type peerResponse struct {
	hold *memory.Hold
	mu   sync.Mutex
	body io.ReadCloser // nil once abandoned
}

func (s *peerResponse) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.body == nil {
		return 0, memory.ErrFull
	}
	s.hold.AwaitClient(s.abandon)
	return s.body.Read(p)
}

func (s *peerResponse) Close() error {
	s.abandon()
	return nil
}

func (s *peerResponse) abandon() {
	s.mu.Lock()
	if s.body != nil {
		_ = s.body.Close() // It cannot fail.
		s.body = nil
	}
	s.mu.Unlock()
	s.hold.Release()
}
