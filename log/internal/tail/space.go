package tail

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// maxReserve is the most disk space that a file reserves beyond its end.
	maxReserve = 1 << 20
	// All files together reserve at most maxSpace, and at most one spareShare-th of the spare disk space.
	maxSpace   = 1 << 30
	spareShare = 16
	// idleSweeps is after how many sweeps without a buffered append a file gives its reservation back.
	idleSweeps = 10
	// trimsPerSweep bounds how long a sweep takes.
	trimsPerSweep = 1000
)

// space is the account of the disk space that the files of a pool have reserved.
type space struct {
	sweeps atomic.Int64

	mu          sync.Mutex
	limit, held int64
	refused     bool    // the file system has refused a reservation since the last sweep
	holders     []*File // a sweep removes those that hold nothing
}

// claim is a file's part of the account. space.mu guards held and listed.
type claim struct {
	held   int64 // the size of the last reservation, of which the file may have used some
	listed bool
	usedAt atomic.Int64 // space.sweeps at the last buffered append
}

// take replaces the claim of f with want bytes or its fair share. It returns 0 if that is less than least.
func (s *space) take(f *File, least, want int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &f.claim
	size := min(want, s.limit/int64(len(s.holders)+1), s.limit-s.held+c.held)
	if size < least || s.refused {
		return 0
	}
	s.held, c.held = s.held+size-c.held, size
	if !c.listed {
		c.listed, s.holders = true, append(s.holders, f)
	}
	return size
}

func (s *space) give(f *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held, f.claim.held = s.held-f.claim.held, 0
}

func (s *space) refuse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = true
}

// due starts a sweep, and returns the files that are to give their reservations back.
func (s *space) due() (files []*File) {
	now := s.sweeps.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	short := s.refused || s.held > 2*s.limit
	s.refused = false
	s.holders = slices.DeleteFunc(s.holders, func(f *File) bool {
		c := &f.claim
		if c.listed = c.held > 0; c.listed && len(files) < trimsPerSweep && (short || now-c.usedAt.Load() > idleSweeps) {
			files = append(files, f)
		}
		return !c.listed
	})
	return files
}

// SetSpare tells the pool how much of the free disk space nothing else has a right to. It may be negative.
func (p *Pool) SetSpare(bytes int64) {
	p.space.mu.Lock()
	defer p.space.mu.Unlock()
	p.space.limit = min(max(bytes, 0)/spareShare, maxSpace)
}

// Sweep is Flush for a periodic caller. It also frees the reservations of idle files, and all if disk space is short.
func (p *Pool) Sweep() error {
	if err := p.Flush(); err != nil {
		return err
	}
	return p.Trim()
}

// Trim is Sweep for an owner that flushes the files itself.
func (p *Pool) Trim() error {
	for _, f := range p.space.due() {
		_ = f.Trim() // unwritten bytes stay buffered, and the next flush reports them
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.lost
}

// reserveLocked reports whether disk space is reserved for n bytes at end. A reservation grows with the file.
func (f *File) reserveLocked(end, n int64) bool {
	if f.pool == nil || f.noReserve || n == 0 || 2*n > maxBuffer {
		return false
	}
	space := &f.pool.space
	f.claim.usedAt.Store(space.sweeps.Load())
	if end+n <= f.reserved {
		return true
	}
	size := space.take(f, 2*n, min(max(end/2, 4*n), maxReserve))
	if size == 0 {
		return false
	}
	err := vfs.Reserve(f.File, end, size)
	if f.noReserve = errors.Is(err, vfs.ErrUnsupported); f.noReserve {
		space.give(f)
		return false
	}
	if f.reserved = end + size; err == nil {
		return true
	}
	// A failed fallocate keeps what it has allocated, which on ext4 is the rest of the disk.
	space.refuse()
	_ = f.trimLocked() // the caller's write reports a lasting failure
	f.reserved = 0
	return false
}

// Trim writes the buffered bytes and frees the disk space that is reserved after them.
func (f *File) Trim() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.trimLocked()
}

func (f *File) trimLocked() error {
	if err := f.flushLocked(); err != nil {
		return err
	}
	reserved := f.reserved
	if f.forgetLocked(); reserved == 0 {
		return nil
	}
	size, err := f.File.Size()
	if err != nil || size >= reserved {
		return err
	}
	return vfs.Unreserve(f.File, size)
}

// forgetLocked ends the reservation, ahead of a truncation.
func (f *File) forgetLocked() {
	if f.reserved = 0; f.pool != nil {
		f.pool.space.give(f)
	}
}

// Reclaim frees the disk space that a killed process left reserved. It must precede the first append.
func (f *File) Reclaim() {
	if f.pool == nil || !vfs.HasReserved(f.File) {
		return
	}
	if size, err := f.File.Size(); err == nil {
		_ = vfs.Unreserve(f.File, size) // otherwise later appends use the space
	}
}
