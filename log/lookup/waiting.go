package lookup

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// errNoTime ends a search whose Question.Wait has given up.
var errNoTime = errors.New("the search has stopped waiting")

// loaded repeats one read until it no longer reports a load. A search that started over after each wait would need
// all its earlier reads again, which a busy cache does not keep.
func loaded[T any](q *Question, read func() (T, error)) (T, error) {
	for {
		result, err := read()
		pending := segment.AsPending(err)
		if pending == nil || q.Wait == nil {
			return result, err
		}
		if !q.Wait(pending) {
			return result, errNoTime
		}
	}
}

// interrupted reports whether a read has failed only because its data is still being loaded.
func interrupted(err error) bool { return errors.Is(err, errNoTime) || segment.AsPending(err) != nil }

// waiting is a remote segment whose reads wait as the question says.
type waiting struct {
	Chunked
	q *Question
}

func (q *Question) waitingFor(seg Segment) Segment {
	if remote, ok := seg.(Chunked); ok {
		return waiting{remote, q}
	}
	return seg
}

func (w waiting) Seek(off kafkaproto.Offset) (int64, error) {
	return loaded(w.q, func() (int64, error) { return w.Chunked.Seek(off) })
}

func (w waiting) Before(pos, n int64) (int64, error) {
	return loaded(w.q, func() (int64, error) { return w.Chunked.Before(pos, n) })
}

func (w waiting) Header(pos int64) (batch.Header, error) {
	return loaded(w.q, func() (batch.Header, error) { return w.Chunked.Header(pos) })
}

func (w waiting) Batch(pos int64, buf []byte) (batch.Batch, error) {
	return loaded(w.q, func() (batch.Batch, error) { return w.Chunked.Batch(pos, buf) })
}

func (w waiting) Scan(from, to int64, visit func(batch.Batch, int64) error) error {
	_, err := loaded(w.q, func() (struct{}, error) {
		return struct{}{}, w.Chunked.Scan(from, to, func(b batch.Batch, pos int64) error {
			from = pos + int64(len(b))
			return visit(b, pos)
		})
	})
	return err
}

func (w waiting) Index(f keyindex.Field) Index {
	if index := w.Chunked.Index(f); index != nil {
		return waitingIndex{index, w.q}
	}
	return nil
}

type waitingIndex struct {
	Index
	q *Question
}

func (w waitingIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	return loaded(w.q, func() ([]uint32, error) { return w.Index.Find(dst, hash, limit, most) })
}
