package store

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
)

// Tiering is the part of a topic's configuration that concerns object storage. It only permits: what a replica may
// delete or omit depends on the committed pointer.
type Tiering struct {
	// Enabled is remote.storage.enable.
	Enabled bool
	// LocalAge and LocalBytes are local.retention.ms and local.retention.bytes. Zero or a negative value sets no local
	// limit, so segments stay until retention deletes them. That is also the meaning of Kafka's -2.
	LocalAge   time.Duration
	LocalBytes int64
	// CopyDisabled is remote.log.copy.disable, and DeleteOnDisable is remote.log.delete.on.disable.
	CopyDisabled, DeleteOnDisable bool
	// ShipLocal makes a snapshot include the uploaded segments that are still local. It is the opposite of
	// follower.fetch.last.tiered.offset.enable.
	ShipLocal bool
}

// remoteState is a log's committed pointer.
type remoteState struct {
	committed atomic.Pointer[bucket.Pointer] // nil for the zero pointer
	marker    remoteMarker                   // guarded by the log's dirMu
	pauses    atomic.Int32                   // of compaction
	doubted   atomic.Bool                    // see DoubtRemote
	cursor    journal.RemoteCursor           // follows the commit index
	oldest    atomic.Pointer[oldestObject]

	mu        sync.Mutex // orders the calls of OnRemote
	announced bucket.Pointer
}

// Remote returns the pointer that this replica knows to be committed.
func (l *Log) Remote() bucket.Pointer {
	if p := l.remote.committed.Load(); p != nil {
		return *p
	}
	return bucket.Pointer{}
}

// LocalStart is the first offset that can be read from this disk. It is never below the log start.
func (l *Log) LocalStart() kafkaproto.Offset { return max(l.FirstStored(), l.StartOffset()) }

// LowDisk reports whether free space is so low that every uploaded segment is to be deleted.
func (l *Log) LowDisk() bool { return l.store.space.tight.Load() }

// evicted reports whether some retained records are only in the bucket.
func (l *Log) evicted() bool { return l.FirstStored() > l.StartOffset() }

// setRemote adopts a committed pointer and reports whether it is new. The caller then calls remoteChanged.
func (l *Log) setRemote(p bucket.Pointer) bool {
	if p == l.Remote() {
		return false
	}
	if p.State != bucket.Off {
		l.list.ExpectRemote()
	}
	l.remote.committed.Store(new(p)) // &p would allocate in every call
	return true
}

// remoteChanged reports the pointer and schedules the deletions that it allows. The caller holds no lock.
func (l *Log) remoteChanged() {
	l.announceRemote(false)
	l.retainSoon()
}

// announceRemote calls OnRemote unless it has the pointer already. again repeats the call for a list that was reset.
// It returns the pointer that readers now have.
func (l *Log) announceRemote(again bool) bucket.Pointer {
	r := &l.remote
	r.mu.Lock()
	defer r.mu.Unlock()
	p := l.Remote()
	if p.State == bucket.Off || l.Offline() != nil {
		p = bucket.Pointer{}
	}
	if on := l.store.o.OnRemote; on != nil && (p != r.announced || again && p.State != bucket.Off) {
		on(l, p)
	}
	r.announced = p
	return p
}

// CheckRemote returns why a leader must not commit a pointer, or nil. Any replica may have deleted what the committed
// pointer covers, so its successor must cover those offsets too, unless they have expired or the user gave them up.
func (l *Log) CheckRemote(p bucket.Pointer) error {
	if _, err := bucket.ParsePointer(p.Append(nil)); err != nil {
		return fmt.Errorf("invalid pointer %+v for %s", p, l.tp)
	}
	old, start, c := l.Remote(), l.StartOffset(), l.config.Load()
	switch {
	case l.store.formatLevel() < feature.Level6:
		return fmt.Errorf("object storage for %s needs feature level %d", l.tp, feature.Level6)
	case p.End > l.HighWatermark():
		return fmt.Errorf("the objects of %s end at offset %d, after its high watermark %d", l.tp, p.End, l.HighWatermark())
	case p.State == bucket.Tiered && p.Start > start:
		return fmt.Errorf("the objects of %s begin at offset %d, after its log start %d", l.tp, p.Start, start)
	case old.State != bucket.Tiered || old.End <= start:
	case p.State == bucket.Tiered && p.End < old.End:
		return fmt.Errorf("the objects of %s must cover offsets %d to %d, but cover %d to %d", l.tp, start, old.End-1, p.Start, p.End-1)
	case p.State != bucket.Tiered && (!c.Tiering.DeleteOnDisable || c.Tiering.Enabled && !c.Compact):
		return fmt.Errorf("offsets %d to %d of %s may exist only in object storage; set remote.storage.enable=false and "+
			"remote.log.delete.on.disable=true to delete them", start, old.End-1, l.tp)
	}
	return nil
}

// RemoteProposal is the data of a proposal that changes the pointer.
func RemoteProposal(p bucket.Pointer) []byte { return p.Append([]byte{dataRemote}) }

// ErrDeposed means that the term in which a pointer was to be committed has ended.
var ErrDeposed = errors.New("the leader epoch has changed")

// CommitRemote durably changes the pointer of a single-replica log, if term is still its term.
func (l *Log) CommitRemote(term uint64, p bucket.Pointer) error {
	if err := l.Offline(); err != nil {
		return err
	}
	if err := l.Flush(); err != nil { // most of it, without the lock
		return err
	}
	moved, err := l.remoteEntry(term, p)
	if err != nil {
		return fmt.Errorf("commit the pointer of %s: %w", l.tp, err)
	}
	if moved {
		l.tell(Event{Kind: StartMoved, Offset: l.StartOffset()})
	}
	l.remoteChanged()
	return nil
}

func (l *Log) remoteEntry(term uint64, p bucket.Pointer) (moved bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != uint64(l.Term()) {
		return false, ErrDeposed
	}
	if err := l.CheckRemote(p); err != nil {
		return false, err
	}
	if err := l.soloEntryLocked(journal.SideRemote, p.Append(nil)); err != nil {
		return false, err
	}
	g, _ := l.store.journal.Group(l.id)
	_, start := l.remote.cursor.At(g, l.mu.lastIndex)
	moved = l.raiseStart(start)
	l.setRemote(p)
	return moved, nil
}

// committedLocked returns the journal's state of the log and the index up to which it is committed. The caller holds mu.
func (l *Log) committedLocked() (*journal.GroupState, uint64) {
	g, ok := l.store.journal.Group(l.id)
	switch {
	case !ok:
		return &journal.GroupState{}, 0
	case l.raft.on.Load():
		return g, l.raft.commit.Load()
	case replicated(g.Conf.State):
		return g, clampCommit(g, provenCommit(g), l.mu.lastIndex)
	}
	return g, l.mu.lastIndex
}

// uploadedEnd returns the offset below which a replica need not keep records under a pointer, or 0.
func (l *Log) uploadedEnd(p bucket.Pointer) kafkaproto.Offset {
	c, may := l.config.Load(), l.store.o.MayEvict
	if p.State != bucket.Tiered || p.Start > l.StartOffset() || !c.Tiering.Enabled || c.Compact || may == nil || !may() || l.remote.doubted.Load() {
		return 0
	}
	if confirmed := l.store.o.ConfirmedEnd; confirmed != nil {
		return min(p.End, confirmed(l))
	}
	return p.End
}

// DoubtRemote keeps uploaded records on this disk and in snapshots while the bucket may lack them. Retention continues.
// It does not block.
func (l *Log) DoubtRemote(doubt bool) {
	if l.remote.doubted.Swap(doubt) && !doubt {
		l.retainSoon()
	}
}

// shipFrom returns the offset below which a snapshot omits records, or 0.
func (l *Log) shipFrom(p bucket.Pointer) kafkaproto.Offset {
	if l.config.Load().Tiering.ShipLocal {
		return 0
	}
	return l.uploadedEnd(p)
}

// SnapshotStart is the first offset that a new replica copies from this one.
func (l *Log) SnapshotStart() kafkaproto.Offset { return max(l.LocalStart(), l.shipFrom(l.Remote())) }

// compactionBound is the offset below which the cleaner may read and remove records (invariant B8 of package bucket).
func (l *Log) compactionBound() kafkaproto.Offset {
	switch p := l.Remote(); {
	case l.remote.pauses.Load() > 0:
		return 0
	case p.State == bucket.Backup:
		return p.End
	case p.State == bucket.Tiered: // a removed tombstone would uncover a record in the bucket
		return 0
	}
	return math.MaxInt64
}

// PauseCompaction keeps the cleaner from replacing segments until resume is called, once or more. The objects of a
// renewed backup must all be read within one pause. Retention continues.
func (l *Log) PauseCompaction() (resume func()) {
	l.dirMu.Lock() // waits for a swap
	defer l.dirMu.Unlock()
	l.remote.pauses.Add(1)
	return sync.OnceFunc(func() { l.remote.pauses.Add(-1) })
}
