package lookup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// maxHeaders bounds the headers of a returned record. A header takes two bytes in a batch and about forty in a response.
const maxHeaders = 1 << 16

// checkHeaders rejects a record with too many headers to return.
func checkHeaders(r *batch.Record) error {
	if n := r.HeaderCount(); n > maxHeaders {
		return fmt.Errorf("the record at offset %d has %d headers and a lookup returns at most %d; read it with a consumer",
			r.Offset, n, maxHeaders)
	}
	return nil
}

// hit is a requested record and its index in the batch. It points into the decoder's buffer.
type hit struct {
	batch.Record
	index int
}

// newestHits keeps the n hits with the highest offsets, newest first. Kafka stores uncompressed batches whose offsets
// are in any order.
func newestHits(hits []hit, n int) []hit {
	slices.SortFunc(hits, func(a, b hit) int { return cmp.Compare(b.Offset, a.Offset) })
	return hits[:min(n, len(hits))]
}

// collect copies the requested records of a batch, newest first and only as many as the response holds. full reports
// that the response can take no more.
func (s *search) collect(seg Segment, pos int64, b batch.Batch) (found []ask.Record, full bool, err error) {
	var hits []hit
	room, index := s.q.Limit-len(s.out.Records), 0
	if s.q.Limit < 1 {
		room = int(b.Count()) + 1
	}
	_, err = s.q.walk(b, s.log, func(r *batch.Record) (_ bool, err error) {
		wanted := r.Offset >= s.lo && r.Offset < s.hi && s.inTime(r.Timestamp)
		if wanted {
			if wanted, err = s.has(r); err != nil {
				return false, err
			}
		}
		if wanted {
			if hits = append(hits, hit{*r, index}); len(hits)/2 > max(room, page) {
				hits = newestHits(hits, room)
				slices.Reverse(hits) // ascending input sorts in linear time
			}
		}
		if index++; index == int(b.Count()) && len(hits) > 0 { // the buffer is released after the last record
			found, err = s.copyHits(seg, pos, b, newestHits(hits, room))
		}
		return true, err
	})
	return found, len(found) < len(hits) || len(found) == room, err
}

// copyHits copies records until the next one would exceed MaxBytes.
func (s *search) copyHits(seg Segment, pos int64, b batch.Batch, hits []hit) (found []ask.Record, err error) {
	bytes := s.bytes
	for i := range hits {
		if err := checkHeaders(&hits[i].Record); err != nil {
			return nil, err
		}
		if bytes += copyBytes(&hits[i].Record, s.q.NoValues); bytes > s.q.MaxBytes && len(s.out.Records)+len(found) > 0 {
			break
		}
		if err := s.q.need(cap(s.buf) + bytes); err != nil {
			return nil, err
		}
		r := record(b, &hits[i].Record, s.q.NoValues)
		r.Location = locate(seg, pos, b, hits[i].index)
		found = append(found, r)
	}
	return found, nil
}
