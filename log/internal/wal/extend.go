package wal

import (
	"sync/atomic"
	"time"
)

// A round of bulkBytes shows a bulk load. If such a round overflows, it takes a disk
// operation for each of its partitions, and so starves the checkpoint that would free space.
const bulkBytes = 256 << 10

// MaxEntry is the size of the data for which MakeSpace provides.
const MaxEntry = 96 << 10

// capacity is how much f may hold in its current use.
func (f *file) capacity() int64 { return max(f.size, f.limit) }

// roundState lets a round without entries pass without Log.mu.
type roundState struct {
	begun atomic.Bool // since the last Add
	tight atomic.Bool // a bulk load's next entry may not fit

	waited time.Duration // in AwaitSpace; only the goroutine of the rounds uses it
}

// BeginRound precedes the entries of a commit round.
func (l *Log) BeginRound() {
	l.round.begun.Store(true)
	l.round.waited = 0
}

// noteDemandLocked precedes the addition of an entry of n bytes. Under a bulk load it lets commits extend the active file,
// which needs neither a checkpoint nor zeros.
func (l *Log) noteDemandLocked(n int) {
	m, f := &l.mu, l.mu.active
	if l.round.begun.Swap(false) {
		m.demand = 0
	}

	m.demand += n
	if f == nil || f.broken || (f.limit == 0 && m.demand < bulkBytes) {
		return
	}

	if f.limit == 0 || len(f.segments) > f.limitFor+manySegments {
		l.extendLocked(f, len(f.segments))
	}

	next := l.frameSizeLocked(n + entryHeaderSize + MaxEntry)
	l.round.tight.Store(next > min(f.capacity()-f.used(), maxFrameSize))
}

// MakeSpace precedes each Add. If the round of a bulk load does not fit, it commits the entries so far, and the round
// continues in another frame or in the other file. It returns the time of that commit. The caller must hold no
// partition's lock, because the disk may stall.
func (l *Log) MakeSpace() (time.Duration, error) {
	if !l.round.tight.Swap(false) {
		return 0, nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.mu.active
	frame := l.frameSizeLocked(MaxEntry)
	rotate := f != nil && l.mu.standby != nil && f.used()+frame > f.capacity()
	if !rotate && frame <= maxFrameSize {
		return 0, nil
	}

	began := l.o.Clock.Steady()
	err := l.commitLocked()
	if err == nil && rotate {
		f.full = true
		l.rotateLocked()
		l.kick()
	}
	return l.o.Clock.Steady() - began, err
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
