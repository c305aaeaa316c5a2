package lookup

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

var errNoMemory = errors.New("no memory for the search")

func (q *Question) need(bytes int) error {
	if q.Need == nil {
		return nil
	}
	if err := q.Need(bytes); err != nil {
		return fmt.Errorf("%w: %w", errNoMemory, err)
	}
	return nil
}

// walk visits the records of a batch.
func (q *Question) walk(b batch.Batch, l Log, fn func(*batch.Record) (bool, error)) (int, error) {
	n, err := b.WalkFor(q.Request, l.MaxExpanded(), fn)
	if errors.Is(err, memory.ErrFull) && !errors.Is(err, errNoMemory) {
		err = fmt.Errorf("%w: %w", errNoMemory, err)
	}
	return n, err
}

// needForBatch covers the batch at pos, besides the given bytes.
func (q *Question) needForBatch(seg Segment, pos int64, besides int) error {
	if q.Need == nil {
		return nil
	}
	h, err := headerAt(seg, pos)
	if err != nil {
		return nil // The read of the batch reports the error.
	}
	return q.need(besides + h.Size())
}

// needForScan covers n bytes of batches, both in the segment's read buffer and in the search's.
func (s *search) needForScan(n int) error { return s.q.need(s.bytes + 2*n) }

// copyBytes returns ask.Record.Bytes for the copy of a record.
func copyBytes(r *batch.Record, noValue bool) int {
	perHeader := (&ask.Record{Headers: make([]ask.Header, 1)}).Bytes()
	n := len(r.Key)
	if !noValue {
		n += len(r.Value)
	}
	for key, value := range r.AllHeaders() {
		n += perHeader + len(key) + len(value)
	}
	return n
}
