package wal

import (
	"sync/atomic"
	"time"
)

// A round of manySegments and bulkBytes shows a bulk load on many partitions. If such a round overflows, it takes a disk
// operation for each of them, and so starves the checkpoint that would free space.
const bulkBytes = 256 << 10

// demand is what Add was offered since the last commit.
type demand struct{ entries, bytes int }

func (d demand) isBulk() bool { return d.entries >= manySegments && d.bytes >= bulkBytes }

// capacity is how much f may hold in its current use.
func (f *file) capacity() int64 { return max(f.size, f.limit) }

// makeSpaceLocked precedes the addition of an entry of n bytes. Under a bulk load it lets commits extend the active file,
// which needs neither a checkpoint nor zeros. A round that does not fit continues in another frame, or in the other file.
func (l *Log) makeSpaceLocked(n int) {
	m, f := &l.mu, l.mu.active
	m.demand.entries++
	m.demand.bytes += n
	if f == nil || f.broken || (f.limit == 0 && !m.demand.isBulk()) {
		return
	}

	if f.limit == 0 || len(f.segments) > f.limitFor+manySegments {
		l.extendLocked(f, len(f.segments))
	}

	frame := l.frameSizeLocked(n)
	rotate := f.used()+frame > f.capacity() && m.standby != nil
	if !rotate && frame <= maxFrameSize {
		return
	}

	began := l.o.Clock.Steady()
	err := l.commitLocked()
	l.early.took.Add(int64(l.o.Clock.Steady() - began))

	switch {
	case err != nil:
		l.early.err.Store(new(err))
	case rotate:
		f.full = true
		l.rotateLocked()
		l.kick()
	}
}

// earlyCommits is the outcome of the commits within Add.
type earlyCommits struct {
	took atomic.Int64
	err  atomic.Pointer[error]
}

// TakeEarlyCommits returns the time that Add has spent in commits since the last call, and whether one has ever failed.
// A round that ends with Discard would not learn of that.
func (l *Log) TakeEarlyCommits() (time.Duration, error) {
	took := time.Duration(l.early.took.Swap(0))
	if err := l.early.err.Load(); err != nil {
		return took, *err
	}
	return took, nil
}

// extendLocked sets the limit of the active file for a load on so many segments.
func (l *Log) extendLocked(f *file, segments int) {
	if l.mu.scarce {
		segments = max(segments, largestSize/pieceSize)
	}

	before := f.capacity()
	f.limit = before
	f.limitFor = segments
	if spare, err := l.spare(); err == nil {
		f.limit = max(before, min(l.sizeLimit(segments, spare), spare/freeShare)&^(blockSize-1))
	}

	if f.limit > before {
		f.full = false
	}
}

// frameSizeLocked returns the space that the next commit takes with another entry of n bytes.
func (l *Log) frameSizeLocked(n int) int64 {
	return wholeBlocks(int64(max(len(l.mu.frame), frameHeaderSize) + l.mu.saved + entryHeaderSize + n))
}
