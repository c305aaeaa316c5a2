package lookup

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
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
