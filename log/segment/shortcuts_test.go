package segment

import (
	"bytes"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// TruncateTo cuts the batch that holds off and all behind it. Not synced.
func (s *Segment) TruncateTo(off kafkaproto.Offset) error {
	s.flush.Lock()
	defer s.flush.Unlock()
	if err := loadStored(s); err != nil {
		return s.errorf("truncate to offset %d: %w", off, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.truncatable(); err != nil || off >= s.w.next {
		return err
	}
	w := s.walker(s.log.file)
	defer w.done()
	pos, _, err := s.seek(&w, max(off, s.base), s.w.size)
	if err != nil {
		return s.errorf("truncate to offset %d: %w", off, err)
	}
	return s.truncateLocked(pos)
}

// RebuildIndexes makes all indexes anew from the headers of the batches, and writes those of a
// sealed segment. raftIndex is Recovery.Index.
func (s *Segment) RebuildIndexes(raftIndex func(prev uint64, h batch.Header) uint64) error {
	size := s.Size()
	if !s.ready.Load() {
		st, err := s.fs.Stat(s.path(extLog))
		if err != nil {
			return s.errorf("rebuild indexes: %w", err)
		}
		size = st.Size()
	}
	_, err := s.Recover(Recovery{From: size, BaseIndex: s.BaseIndex(), Index: raftIndex, Rebuild: true})
	return err
}

// BufferRange returns a range of batches in memory. They must not change until Release calls release, which may be nil.
func BufferRange(batches []byte, first, next kafkaproto.Offset, release func()) Range {
	return CachedRange(bytes.NewReader(batches), len(batches), first, next, release)
}
