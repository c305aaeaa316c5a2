package store

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
)

// obsoleteStart is a log start that the leader has proposed. Its entry may not be written here yet.
type obsoleteStart struct {
	offset atomic.Int64
	queued atomic.Bool // the janitor's next pass applies it
}

// Obsolete reports that the leader has proposed start as the log start. The committed segments before it are deleted
// without waiting for that entry, which a full disk cannot take.
func (l *Log) Obsolete(start kafkaproto.Offset) {
	if start <= l.StartOffset() {
		return
	}

	o := &l.raft.obsolete
	previous := o.offset.Swap(int64(start))
	if o.queued.CompareAndSwap(false, true) {
		l.store.janitor.enqueue(func() {
			o.queued.Store(false)
			l.retainOrRetry()
		})
	}

	// Retention that deletes nothing makes the leader report the same start again, so a repeat must not wake the janitor.
	if int64(start) > previous {
		l.store.janitor.kick()
	}
}
