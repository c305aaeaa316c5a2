package store

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/headers"
	"github.com/sluicelog/sluice/log/segment"
)

// maxRecoveredIndexBytes is the most index entries that recovery leaves on the heap for one log.
const maxRecoveredIndexBytes = 32 << 10

// openCataloged opens a sealed segment from the catalog, and reports whether it did.
func (r *logRecovery) openCataloged(base kafkaproto.Offset) bool {
	if slices.Contains(r.swapped, base) {
		return false
	}
	seg := r.catalog.Open(r.l.store.fs, r.l.dir, base, r.l.segmentOptions(""))
	if seg == nil {
		return false
	}
	if r.must.position(base, seg.Size()) != nil || !r.mayStaySealed(seg) {
		seg.Release()
		return false
	}

	r.segs = append(r.segs, seg)
	return true
}

// headersOf returns nil if the cache has nothing of the segment.
func (r *logRecovery) headersOf(seg *segment.Segment) *headers.Known {
	return r.o.headers[headers.SegmentID{Partition: r.l.id, Base: seg.BaseOffset()}]
}

// noteCheckpoint records how far the last checkpoint goes, so that the batches which this start has read count against
// the budget. producersAt is the offset of the producer state that was loaded.
func (r *logRecovery) noteCheckpoint(producersAt kafkaproto.Offset) (err error) {
	m := &r.l.mu
	switch {
	case producersAt >= r.end:
		m.checkpoint = m.active.Size()
	case producersAt > m.active.BaseOffset():
		m.checkpoint, err = m.active.Lookup(producersAt)
	}

	_, heapBytes := segment.Unflushed(m.active)
	if heapBytes > maxRecoveredIndexBytes && r.l.admit(keepsLimit, indexBytes(m.active)) == nil {
		_, _ = segment.StageFlush(m.active) // after a failure the entries stay in memory, and the checkpointer reports it
	}
	return err
}
