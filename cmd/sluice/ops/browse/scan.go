package browse

import (
	"context"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// A backward scan widens its window while one costs less than cheapWindowBytes, and abandons a window that exceeds
// maxWindowBytes. Offsets do not predict the cost, because views and compacted logs are sparse.
const (
	cheapWindowBytes = 4 << 20
	maxWindowBytes   = 64 << 20
)

// The estimated sizes of a copied record and header, without their bytes.
const (
	recordBytes = 256
	headerBytes = 80
)

// scan searches one partition. The offsets from low to high, exclusive, are still to be returned.
type scan struct {
	fetcher
	query      *Query
	matcher    Matcher
	low, high  int64
	deadline   time.Time
	scanned    int64
	undecided  records.Undecided
	unfinished bool

	largest, charged int // see charge
}

func (s *scan) position() int64 {
	if s.query.NewestFirst {
		return s.high
	}
	return s.low
}

func (s *scan) advance(to int64) {
	if s.query.NewestFirst {
		s.high = to
	} else {
		s.low = to
	}
}

// putBack leaves a record, and those that follow it in the scan, for the next page.
func (s *scan) putBack(r *Record) {
	s.low, s.high = min(s.low, int64(r.ID.Offset)), max(s.high, int64(r.ID.Offset)+1)
}

func (s *scan) matches(r *batch.Record, marker string) bool {
	s.scanned++
	if s.matcher == nil || marker != "" {
		return s.matcher == nil
	}
	matches, err := s.matcher(r)
	if err != nil {
		s.undecided.Add(records.Undecided{Records: 1, First: err})
	}
	return matches
}

// charge covers the copy of a record. A scan keeps at most a page and a window, each with one more record. If the memory
// budget has no room, ctx ends and the caller discards the page.
func (s *scan) charge(ctx context.Context, r *batch.Record) bool {
	size := recordBytes + len(r.Key) + len(r.Value)
	for key, value := range r.AllHeaders() {
		size += headerBytes + len(key) + len(value)
	}
	s.largest = max(s.largest, size)
	more := min(size, 2*(maxPageBytes+s.largest)-s.charged)
	s.charged += more
	return memory.HoldFrom(ctx).Grow(more) == nil
}

// matchList is a list of records with its size.
type matchList struct {
	records []Record
	bytes   int
}

func (m *matchList) add(r Record) { m.records, m.bytes = append(m.records, r), m.bytes+r.size() }

func (m *matchList) full(limit int) bool { return len(m.records) >= limit || m.bytes > maxPageBytes }

func (s *scan) run(ctx context.Context) (_ []Record, err error) {
	if s.query.Matcher != nil {
		s.matcher = s.query.Matcher(s.partition)
	}
	var found matchList
	for width, start := int64(s.query.Limit), s.position(); err == nil && s.low < s.high && !found.full(s.query.Limit); {
		if s.unfinished = s.position() != start && time.Now().After(s.deadline); s.unfinished {
			break
		}
		if s.query.NewestFirst {
			width, err = s.backward(ctx, &found, min(width, s.high-s.low))
			continue
		}
		s.low, err = s.fetch(ctx, s.low, s.high, func(r *batch.Record, marker string) bool {
			if s.matches(r, marker) && s.charge(ctx, r) {
				found.add(s.clone(r, marker))
			}
			return !found.full(s.query.Limit)
		})
	}
	return found.records, err
}

// backward adds the newest matches among the last width offsets, and returns the width of the next window.
func (s *scan) backward(ctx context.Context, found *matchList, width int64) (next int64, err error) {
	var window matchList
	rest, before := s.high-width, s.decoded
	for at := rest; at < s.high; {
		if s.decoded-before > maxWindowBytes {
			return max(width/8, 1), nil
		}
		at, err = s.fetch(ctx, at, s.high, func(r *batch.Record, marker string) bool {
			if s.matches(r, marker) && s.charge(ctx, r) {
				window.add(s.clone(r, marker))
			}
			for len(window.records) > 1 && window.full(s.query.Limit-len(found.records)+1) {
				oldest := &window.records[0]
				rest, window.bytes = int64(oldest.ID.Offset)+1, window.bytes-oldest.size()
				*oldest, window.records = Record{}, window.records[1:]
			}
			return true
		})
		if err != nil {
			return 0, err
		}
	}
	for _, r := range slices.Backward(window.records) {
		found.add(r)
	}
	if s.high = rest; s.decoded-before < cheapWindowBytes {
		return 4 * min(width, 1<<60), nil
	}
	return width, nil
}
