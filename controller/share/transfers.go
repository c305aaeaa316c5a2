package share

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	partBytes = 512 << 10
	// transferIdleMs is how long an incomplete batch waits for its next part, which follows after one round trip.
	transferIdleMs = 10_000
)

// transferID identifies a batch of dead letters. The key has the group and the dead-letter partition.
type transferID struct {
	state.Key
	stateEpoch, round int64
}

// sendBatch appends dead letters, in parts if they exceed a peer call. The parts before from have been sent.
func (s *Service) sendBatch(id transferID, letters []byte, from int, done func(error)) {
	r, to := state.Request{Op: state.Append, Key: state.Key{ID: id.ID}, Batch: letters}, len(letters)
	if len(letters) > maxCallLetters {
		to = min(from+partBytes, len(letters))
		r = state.Request{Op: state.AppendPart, Key: id.Key, Batch: letters[from:to], Head: state.Head{
			StateEpoch: id.stateEpoch, Sequence: id.round,
			Progress: state.Progress{Start: kafkaproto.Offset(from), End: kafkaproto.Offset(len(letters))},
		}}
	}
	if !s.router.Send(r, s.writeTimeout(), func(resp state.Response) {
		if resp.Err != nil || to == len(letters) {
			done(resp.Err)
		} else {
			s.sendBatch(id, letters, to, done)
		}
	}) && from > 0 { // the first part is sent with the lock held, by a partition that Close has not dropped yet
		done(route.ErrClosed)
	}
}

// transfers is the batches of which this broker has received some parts.
type transfers struct {
	mu   sync.Mutex
	open map[transferID]*transfer
}

type transfer struct {
	data     []byte
	reserved memory.Reservation
	lastPart int64 // monotonic
}

// add stores a part, which may be a repeated one. After the last part it returns the transfer, which the caller releases.
func (ts *transfers) add(r *state.Request, now int64) (*transfer, error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	id, at, size := transferID{r.Key, r.Head.StateEpoch, r.Head.Sequence}, int(r.Head.Start), int(r.Head.End)
	t := ts.open[id]
	switch {
	case size > batch.MaxSize || at+len(r.Batch) > size:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%d bytes at position %d do not fit a batch of %d", len(r.Batch), at, size)
	case t == nil && at == 0:
		reserved, ok := memory.Requests.TryReserve(min(2*size, memory.MaxDecoded()/4))
		if !ok {
			return nil, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "no memory for a dead letter of %d bytes", size)
		}
		if t = (&transfer{reserved: reserved}); ts.open == nil {
			ts.open = make(map[transferID]*transfer)
		}
		ts.open[id] = t
	case t == nil || at > len(t.data):
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "the dead letter's first %d bytes did not reach this broker", at)
	}
	if t.lastPart = now; at == len(t.data) {
		t.data = append(t.data, r.Batch...)
	}
	if len(t.data) < size {
		return nil, nil
	}
	delete(ts.open, id)
	return t, nil
}

// forget drops the batches without a part since the given time.
func (ts *transfers) forget(since int64) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for id, t := range ts.open {
		if t.lastPart < since {
			t.reserved.Release()
			delete(ts.open, id)
		}
	}
}

func (s *Service) appendPart(r *state.Request, done func(error)) {
	t, err := s.transfers.add(r, s.now().Steady)
	if t == nil {
		done(err)
		return
	}
	defer t.reserved.Release()
	s.appendLetters(r.ID, t.data, done)
}
