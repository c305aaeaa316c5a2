package vfs

// After StopPreallocation, a write allocates one aheadShare-th of the file's size in advance, and at most maxAhead.
const (
	aheadShare = 64
	maxAhead   = 1 << 20
)

// StopPreallocation frees the disk space that XFS has speculatively allocated after the end of f, which can be twice its
// size, and keeps later writes from causing more. It does nothing on other file systems.
//
// It also ends the guarantee of Reserve. Nothing may write to the file during the call, through any handle.
func StopPreallocation(f File) error {
	if p, ok := f.(interface{ StopPreallocation() error }); ok {
		return p.StopPreallocation()
	}
	return nil
}

func (f unsyncedFile) StopPreallocation() error { return StopPreallocation(f.File) }

// allocateFor precedes a write to [off, end). XFS speculates only when a write finds no allocated space.
func (f *osFile) allocateFor(off, end int64) {
	if !f.allocates.Load() || end <= f.allocated.Load() {
		return
	}

	end += min(end/aheadShare, maxAhead)
	if reserve(f.f, off, end-off) == nil { // otherwise the write may still fit, or reports the failure
		f.allocated.Store(end)
	}
}
