package wal

import (
	"cmp"
	"path"
	"time"
)

const (
	// A file starts small and grows each time it fills up, by at most one freeShare-th of the spare disk space.
	initialSize  = 256 << 10
	growthFactor = 8
	freeShare    = 16
	// Each step costs a checkpoint, and the appends overflow meanwhile. A file that has covered manySegments within
	// fastFill therefore grows by the factor that takes a new one to usualSize.
	manySegments, fastFill = 24, time.Second

	// Without Options.MaxBytes a file grows to usualSize, or to pieceSize for each of its segments, so that a checkpoint
	// writes large pieces. largestSize bounds the replay, which reads both files and writes their entries.
	usualSize   = 64 << 20
	pieceSize   = 96 << 10
	largestSize = 192 << 20
	// A file above usualSize grows to at most one largeShare-th of the spare disk space, and shrinks at twice that.
	// On a volume of its own, ownShare replaces largeShare.
	largeShare, ownShare = 64, 4
)

// nextSize returns the size of f for its next use. A file that does not exist yet has the size 0.
func (l *Log) nextSize(f *file, filledIn time.Duration) int64 {
	grow := f.size == 0 || (f.full && l.urgent.Load() == 0)
	if !grow && f.size <= usualSize {
		return f.size
	}
	spare, err := l.spare()
	if err != nil {
		return f.size
	}
	if l.o.MaxBytes == 0 && f.size > max(usualSize, 2*l.shareOf(spare)) {
		return usualSize
	}

	// Commits extend a file without zeros, but on a small disk not up to its limit.
	extensible := f.limit > 0 && f.limit >= l.sizeLimit(f.limitFor, spare)&^(blockSize-1)
	if !grow || extensible {
		return f.size
	}

	factor := int64(growthFactor)
	if len(f.segments) >= manySegments && filledIn < fastFill {
		factor = usualSize / initialSize
	}
	limit := l.sizeLimit(len(f.segments), spare)
	return max(f.size, min(max(factor*f.size, initialSize), limit, f.size+spare/freeShare)&^(blockSize-1))
}

// spare returns the free disk space above the reserve.
func (l *Log) spare() (int64, error) {
	free, err := l.o.FS.Free(path.Dir(l.o.Dir))
	return free - l.o.Reserve, err
}

// shareOf returns how much of the spare space a file above usualSize may take.
func (l *Log) shareOf(spare int64) int64 {
	if l.o.OwnVolume {
		return spare / ownShare
	}
	return spare / largeShare
}

// sizeLimit returns the size to which a file grows that covers so many segments.
func (l *Log) sizeLimit(segments int, spare int64) int64 {
	return cmp.Or(l.o.MaxBytes/2, max(usualSize, min(int64(segments)*pieceSize, largestSize, l.shareOf(spare))))
}

// isOutgrown reports whether f has filled up, and is far below the size that it may have.
func (l *Log) isOutgrown(f *file) bool {
	return f.full && 2*f.capacity() <= cmp.Or(l.o.MaxBytes/2, usualSize)
}

// Growing reports whether a file is being enlarged. The cost of a commit round then says nothing about the log.
func (l *Log) Growing() bool { return l.load.growing.Load() || l.load.extending.Load() }

// OtherWork returns the bytes that have been written to enlarge or erase the files, and how long the running checkpoint may
// fill the disk's queue. Those zeros show the disk's rate, which the small commits of a throttled volume do not.
func (l *Log) OtherWork() (zeroed int64, checkpoint time.Duration) {
	return l.zeroed.Load(), time.Duration(l.checkpointTime.Load())
}

// busyWithin is the time within which f fills up under a load that leaves no time to sync its segments one by one.
func (f *file) busyWithin() time.Duration {
	return min(maintainEvery*time.Duration(max(f.capacity(), usualSize)>>20)/(usualSize>>20), maxAge)
}
