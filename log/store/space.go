package store

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/headroom"
	"github.com/sluicelog/sluice/log/producer"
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

	claimed atomic.Int64 // what the snapshots that are being staged have yet to write

	shrinking overdraft // see Log.admitShrinking

	retentionWarning rateLimit // on a full disk, retention can fail for every log in every pass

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

// PriorityOf returns the priority of a batch. A follower does not know the origin, and passes producer.Client.
func (l *Log) PriorityOf(b batch.Batch, origin producer.Origin) headroom.Priority {
	switch {
	case l.config.Load().Internal || b.IsControl():
		return headroom.Internal
	case origin == producer.Coordinator || origin == producer.Client && b.Header().FromBroker():
		return headroom.DeadLetters
	}
	return headroom.Records
}

// FreeSpace estimates the free bytes of the disk without a system call. Both results are 0 if there is no reserve or the
// free space is unknown.
func (s *Store) FreeSpace() (free, reserve int64) {
	allowance := s.space.allowance.Load()
	if allowance == nil {
		return 0, 0
	}
	return max(*allowance+s.o.Reserve-s.space.used.Load(), 0), s.o.Reserve
}

// checkSpace rejects a new batch while the free space is below the floor of its priority.
func (l *Log) checkSpace(b batch.Batch, origin producer.Origin) error {
	s := l.store
	s.space.written.Add(int64(len(b)))
	if !s.space.short() {
		return nil
	}
	p := l.PriorityOf(b, origin)
	if free, reserve := s.FreeSpace(); p == headroom.Records || free < p.Floor(reserve) {
		return errDiskFull()
	}
	return nil
}

// checkSpaceToFollow is checkSpace for a batch that a leader has accepted.
func (l *Log) checkSpaceToFollow(b batch.Batch) error {
	s := l.store
	s.space.written.Add(int64(len(b)))
	if !s.space.short() {
		return nil
	}
	l.store.aside.needsSpace(l.id)
	if free, reserve := s.FreeSpace(); free < l.PriorityOf(b, producer.Client).Floor(reserve)/2 {
		return errDiskFull()
	}
	return nil
}

// checkSpaceToReplicate rejects a snapshot if n more bytes would leave less than half of the reserve, unless it may use
// the reserve.
func (l *Log) checkSpaceToReplicate(reserved bool, n int) error {
	s := l.store
	s.space.written.Add(int64(n))
	free, reserve := s.FreeSpace()
	if !s.space.short() && (reserve == 0 || free-int64(n) >= reserve/2) {
		return nil
	}
	if l.store.aside.needsSpace(l.id); reserved {
		return nil
	}
	return kafkaproto.Faultf(kerr.KafkaStorageError, "the disk is nearly full: %d bytes are free, and snapshots need %d", free, n)
}

// claim is the disk space that one snapshot has yet to write. Concurrent snapshots must fit together.
type claim struct {
	l        *Log
	left     int64
	reserved bool // it may use the reserve
}

// add claims n more bytes. The caller releases them, also after an error.
func (c *claim) add(n int64) error {
	c.left += n
	claimed := c.l.store.space.claimed.Add(n)
	free, reserve := c.l.store.FreeSpace()
	// A snapshot that is smaller than the log frees space. It is the only way to delete records that a trim has passed
	// before this replica learned of their commit.
	c.reserved = c.l.config.Load().Internal || free < reserve && claimed <= free/4 && c.left < c.l.Size()
	return c.l.checkSpaceToReplicate(c.reserved, int(claimed))
}

// spend accounts for n bytes that are about to be written. It fails if other writers have taken the space meanwhile.
func (c *claim) spend(n int64) error {
	s := c.l.store
	if free, reserve := s.FreeSpace(); free < reserve/2 && !c.reserved {
		c.l.store.aside.needsSpace(c.l.id)
		return errDiskFull()
	}
	s.space.written.Add(n)
	s.space.used.Add(n)
	n = min(n, c.left)
	c.left -= n
	s.space.claimed.Add(-n)
	return nil
}

func (c *claim) release() {
	c.l.store.space.claimed.Add(-c.left)
	c.left = 0
}

func errDiskFull() error {
	return kafkaproto.Faultf(kerr.KafkaStorageError, "the disk is nearly full: only the reserve is left")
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
		time.Duration(now.UnixNano()-s.asked.Load()).Abs() < 10*time.Second {
		return
	}
	free, err := st.measureFree()
	st.jobs.Report(jobs.Job{Name: "disk_measurement"}, err)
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
	st.journal.SetLowDisk(s.tight.Load())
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
