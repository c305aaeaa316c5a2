package segment

import "github.com/sluicelog/sluice/log/vfs"

// minPreallocated is the file size from which XFS preallocates.
const minPreallocated = 64 << 10

// StopPreallocation applies vfs.StopPreallocation to an active segment, once. It reports whether this call did so, and
// may be repeated after a failure. The caller keeps the segment from being closed meanwhile.
func (s *Segment) StopPreallocation() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.preallocationStopped || s.w.size < minPreallocated || s.writable() != nil {
		return false
	}

	// Buffered batches need their reservation. If they cannot be written, the next flush reports that.
	if s.tail.Trim() != nil {
		return false
	}
	s.preallocationStopped = vfs.StopPreallocation(s.tail.File) == nil
	return s.preallocationStopped
}
