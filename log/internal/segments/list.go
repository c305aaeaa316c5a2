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

	mu      sync.Mutex // orders changes
	locals  []*local
	remotes []*remote
	start   *atomic.Int64 // the log start, once Require was called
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

func (l *List) publish() { l.view.Store(newView(l.remotes, l.locals, l.start)) }

// Require makes the list that of a tiered log, whose log start may lie before its first local segment. From now on
// clients read from remote sources only there, and an offset that none covers fails with segment.ErrUnavailable.
func (l *List) Require(start *atomic.Int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.start == nil {
		l.start = start
		l.publish()
	}
}

// Reset replaces all segments, the remote ones included, after recovery or a snapshot.
func (l *List) Reset(segs ...*segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locals, l.remotes = make([]*local, len(segs)), nil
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

// SetRemote replaces the remote sources, which ascend. Unless Require was called, clients read from them in place
// of every sealed local segment that they cover entirely, and they must leave no gap after the log start.
func (l *List) SetRemote(sources []Source) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := make(map[Source]*remote, len(l.remotes)) // a source that stays keeps its identity in views
	for _, r := range l.remotes {
		known[r.Source] = r
	}
	l.remotes = make([]*remote, len(sources))
	for i, src := range sources {
		if l.remotes[i] = known[src]; l.remotes[i] == nil {
			l.remotes[i] = &remote{src}
		}
	}
	l.publish()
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
