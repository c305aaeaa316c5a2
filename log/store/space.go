package store

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// spaceCheckBytes is after how many written bytes the free space is asked for again.
const spaceCheckBytes = 16 << 20

// space keeps a reserve of free space for the journal and internal logs (ruling 6): producers meet
// the end of the disk a little earlier than the broker's own records do.
type space struct {
	low     atomic.Bool
	tight   atomic.Bool  // less than twice the reserve is free, so uploaded segments are deleted
	written atomic.Int64 // since free space was last asked for
	asked   atomic.Int64 // when that was, in Unix nanoseconds

	// Between two refreshes, fast producers could use up the reserve. used counts the batches since the last one, and
	// allowance is the free space that it found above the reserve. It is nil while that is unknown.
	used      atomic.Int64
	allowance atomic.Pointer[int64]

	internalSegment atomic.Int64 // see Log.rollBytes; 0 until the free space is known
}

// LowOnSpace reports whether appends are refused because only the reserve is left on the disk.
func (s *Store) LowOnSpace() bool { return s.space.short() }

func (s *space) short() bool { return s.low.Load() || s.overdrawn() > 0 }

// Disk is where a store lies, and the bytes of that file system: all of them, and those free.
type Disk struct {
	Dir         string
	Total, Free int64
}

// Disk tells where the store lies and how much room there is.
func (s *Store) Disk() (Disk, error) {
	d := Disk{Dir: s.o.Dir}
	var err error
	if d.Total, err = s.fs.Capacity(d.Dir); err == nil {
		d.Free, err = s.fs.Free(d.Dir)
	}
	return d, err
}

// DeletedBytes returns the size of the deleted logs whose files wait for file.delete.delay.ms.
func (s *Store) DeletedBytes() (n int64) {
	s.janitor.mu.Lock()
	defer s.janitor.mu.Unlock()
	for _, r := range s.janitor.mu.removes {
		n += r.bytes
	}
	return n
}

// mayUseReserve reports whether a batch may use the reserve. A marker may, because uploads and compaction stop at an open
// transaction, and only they may be able to free space.
func (l *Log) mayUseReserve(b batch.Batch) bool { return l.config.Load().Internal || b.IsControl() }

// check refuses an append while space is short.
func (s *space) check(reserved bool, n int) error {
	s.written.Add(int64(n))
	if !reserved && s.short() {
		return kafkaproto.Faultf(kerr.KafkaStorageError,
			"the disk is nearly full: only the reserve is left")
	}
	return nil
}

// UseReserve runs write, whose records from the leader may take free space down to half of the reserve.
func (l *Log) UseReserve(write func()) {
	l.raft.usesReserve.Store(true)
	defer l.raft.usesReserve.Store(false)
	write()
}

// overdrawn returns how much of the reserve is used, as far as that is known.
func (s *space) overdrawn() int64 {
	if allowance := s.allowance.Load(); allowance != nil {
		return max(s.used.Load()-*allowance, 0)
	}
	return 0
}

// exhausted notes that a write found no space: the janitor looks at once whether that has passed.
func (s *space) exhausted() { s.written.Add(spaceCheckBytes) }

// refresh asks for the free space when enough was written, or when it was short before.
func (s *space) refresh(st *Store, now time.Time) {
	if st.o.Reserve <= 0 || !s.tight.Load() && s.overdrawn() == 0 && s.written.Load() < spaceCheckBytes &&
		now.UnixNano()-s.asked.Load() < int64(10*time.Second) {
		return
	}
	free, err := st.fs.Free(st.o.Dir)
	if err != nil {
		s.allowance.Store(nil)
		st.log.Warn("failed to read free disk space; a nearly full disk may go undetected until a retry succeeds", "error", err)
		return
	}
	s.written.Store(0)
	s.asked.Store(now.UnixNano())
	s.internalSegment.Store(max(free/internalShare, minInternalSegment))
	st.tails.SetSpare(free - st.o.Reserve)
	s.used.Store(0)
	s.allowance.Store(new(free - st.o.Reserve))
	s.tight.Store(free/2 < st.o.Reserve)
	low := free < st.o.Reserve
	if s.low.Swap(low) == low {
		return
	}
	if low {
		st.log.Error("disk is nearly full: appends are rejected, except internal ones; free some disk space",
			"free", free, "reserve", st.o.Reserve)
	} else {
		st.log.Info("disk has space again: appends are accepted", "free", free)
	}
}
