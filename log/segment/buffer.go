package segment

import (
	"github.com/sluicelog/sluice/log/internal/tail"
	"github.com/sluicelog/sluice/log/vfs"
)

// pinLog takes over the .log file of an active segment.
func (s *Segment) pinLog(f vfs.File, tails *tail.Pool) {
	s.tail = tails.Wrap(f)
	s.files.pin(&s.log, s.tail)
}

// AppendBuffered is Append, but may keep b in memory if Options.Tails is set. Readers see no difference. The bytes reach
// the file at the latest with the next Append, WriteBuffered, FlushIndexes, Seal, Close or sync. Until then they are
// lost if the process dies.
func (s *Segment) AppendBuffered(b []byte, raftIndex uint64) error {
	return s.append(b, raftIndex, (*tail.File).Append)
}

// WriteBuffered writes to the file what AppendBuffered has kept in memory.
func (s *Segment) WriteBuffered() error {
	if s.tail == nil {
		return nil
	}
	if err := s.tail.Flush(); err != nil {
		return s.errorf("write buffered batches: %w", err)
	}
	return nil
}

// fileUpTo returns the plain file behind f if that has every byte before end.
func fileUpTo(f vfs.File, end int64) vfs.File {
	if t, ok := f.(*tail.File); ok {
		return t.Below(end)
	}
	return f
}
