package segments

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
)

// List is the segments of one partition. Init must be called first.
type List struct {
	view  atomic.Pointer[View]
	pins  atomic.Int64
	guard atomic.Pointer[func(upTo kafkaproto.Offset) kafkaproto.Offset]
	keys  KeyIndexes

	mu     sync.Mutex // orders changes
	locals []*local
	remote Remote
	// tiered is set if the offsets below the first local segment exist, with or without a Remote.
	tiered bool
}

// Init prepares an empty list.
func (l *List) Init(keys KeyIndexes) {
	l.keys = keys
	l.publish()
}

// View returns the current list without taking a lock.
func (l *List) View() *View { return l.view.Load() }

// Local is short for View().Local().
func (l *List) Local() []*segment.Segment { return l.View().local }

func (l *List) publish() { l.view.Store(newView(l.remote, l.tiered, l.locals)) }

// Reset replaces all segments, the remote ones included, after recovery or a snapshot.
func (l *List) Reset(segs ...*segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locals, l.remote = make([]*local, len(segs)), nil
	for i, seg := range segs {
		l.locals[i] = newLocal(seg, l.keys, -1)
	}
	l.publish()
}

// Roll adds a new active segment. The previous one was last written at appendedMs.
func (l *List) Roll(active *segment.Segment, appendedMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locals[len(l.locals)-1].rolledMs.Store(appendedMs)
	l.locals = append(l.locals, newLocal(active, l.keys, -1))
	l.publish()
}

// Truncate keeps the first n local segments, of which the last becomes active. It returns when that one was last
// written, or -1 unless this process rolled it.
func (l *List) Truncate(n int) (appendedMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locals = slices.Delete(l.locals, n, len(l.locals))
	l.publish()
	return l.locals[n-1].rolledMs.Swap(-1)
}

// DeleteFirst removes the first n local segments and returns them.
func (l *List) DeleteFirst(n int) []*segment.Segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	gone := l.Local()[:n:n]
	l.locals = slices.Delete(l.locals, 0, n)
	l.publish()
	return gone
}

// Replace puts a compacted segment in the place of consecutive local ones. It inherits their latest write time.
func (l *List) Replace(old []*segment.Segment, with *segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, rolledMs := slices.Index(l.Local(), old[0]), int64(-1)
	for _, s := range l.locals[at : at+len(old)] {
		rolledMs = max(rolledMs, s.rolledMs.Load())
	}
	l.locals = slices.Replace(l.locals, at, at+len(old), newLocal(with, l.keys, rolledMs))
	l.publish()
}

// SetRemote replaces the objects that clients read below the first local segment, or removes them with nil.
func (l *List) SetRemote(r Remote) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remote = r
	l.publish()
}

// ExpectRemote says that the log may begin below the first local segment. From now on, also after Reset, reads there
// fail with segment.ErrUnavailable while no Remote covers them.
func (l *List) ExpectRemote() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.tiered {
		l.tiered = true
		l.publish()
	}
}

// Pin asks retention and compaction to leave the local segments in place until release is called, once or more.
func (l *List) Pin() (release func()) {
	l.pins.Add(1)
	return sync.OnceFunc(func() { l.pins.Add(-1) })
}

// Pinned reports whether a pin is held.
func (l *List) Pinned() bool { return l.pins.Load() > 0 }

// GuardDeletion sets the function that Released asks, or removes it with nil. The function is given the offset below
// which segments are to be deleted, and returns the offset below which they may be.
func (l *List) GuardDeletion(guard func(upTo kafkaproto.Offset) kafkaproto.Offset) {
	l.guard.Store(&guard)
}

// Released returns how many of the first n local segments the deletion guard allows to be deleted. The active segment
// is never among them.
func (l *List) Released(n int) int {
	guard, v := l.guard.Load(), l.View().OnlyLocal()
	n = min(n, v.Len()-1)
	if n <= 0 || guard == nil || *guard == nil {
		return n
	}
	return min(n, v.Find((*guard)(v.bases[n])))
}
