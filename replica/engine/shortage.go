package engine

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/headroom"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// Whatever frees space must commit first: a new leader's no-op, a log start, a pointer, a marker, a dead letter. None of
// them can commit after records that no majority has the space to write. So a leader does not keep such records:
//
//   - It accepts only what a majority can still write (credit.go).
//   - If it has such records nevertheless, it resigns. Another program may have filled the disks, or the records may be
//     from an earlier release. Of an odd number of voters, the one with the median log can win an election with the votes
//     of the shorter logs. Its no-op commits with the longer logs, which are truncated. Both steps need no space, and
//     both are plain Raft, so every committed record stays.
//
// A replica that the majority has left behind deletes what its leader has deleted (P7 in package group). That does not
// cover eviction, for which it needs the pointer. It is therefore discarded and re-replicated once all its records are
// uploaded.

// starvedTicks is how long a leader waits for disk space before it resigns.
const starvedTicks = 50

// shortage is what a replica knows about full disks. The group's lock guards it.
type shortage struct {
	ticks          int    // for how long a leader's entries have waited for space without any progress
	matched        uint64 // the index up to which the leader and a majority have had the entries during that time
	snapshotFailed bool
	// starving is true while ticks counts. It is read without the lock.
	starving atomic.Bool
}

var errOverfull = errors.New("the disk filled before this replica learned of the latest uploads; object storage has all its " +
	"records, and it is re-replicated automatically")

func (p *Partition) evicts() bool {
	c := p.log.Config()
	return c.Tiering.Enabled && !c.Compact && !c.Internal
}

// lacksSpace reports whether this replica may be unable to catch up until it deletes records.
func (r *replicated) lacksSpace() bool { return r.shortage.snapshotFailed || r.e.Full() }

// tickStarvation counts the ticks for which a leader's uncommitted records have not moved for lack of space.
func (r *replicated) tickStarvation() {
	s := &r.shortage
	// A leader starves while it has entries that wait for a majority with free space.
	starved := r.g.Role().Leading && !r.managed && r.g.Applied() < r.g.Tail() && r.survey(headroom.Records, noCredit+1).blocksQuorum
	if s.starving.Store(starved); !starved {
		s.ticks = 0
		return
	}
	matched := min(r.haveOf(int(r.quorum.Load())), r.progressOf(r.self).Match)
	if s.ticks++; matched != s.matched {
		s.ticks, s.matched = 0, matched
	}
}

// isStarved reports whether they have waited for starvedTicks, beyond the time that a write takes.
func (r *replicated) isStarved() bool {
	return r.shortage.ticks >= starvedTicks+int(syncsPerWrite*time.Duration(r.e.disk.syncTime.Load())/tickEvery)
}

// resignStarved gives up the leadership, and with it the uncommitted records.
func (r *replicated) resignStarved() {
	r.g.Resign()
	r.shortage.ticks = 0
	r.e.log.Warn("resigning the leadership because no majority has disk space for the uncommitted records; "+
		"the next leader may discard them; free some disk space", "partition", r.p.tp.String(), "reason", string(leadership.Starved),
		"high_watermark", int64(r.p.HighWatermark()), "end", int64(r.p.LogEnd()))
}

func (r *replicated) reportShortage() {
	if r.e.onShortage != nil && r.e.Full() && r.p.evicts() {
		r.e.onShortage()
	}
}

// Overfull reports whether this is a follower that cannot catch up on its full disk, and that holds committed records
// which its pointer does not let it evict. end is the offset after those records.
func (p *Partition) Overfull() (end kafkaproto.Offset, overfull bool) {
	r := p.rep.Load()
	if r == nil || !r.e.Full() || !p.evicts() {
		return 0, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.overfull()
}

func (r *replicated) overfull() (end kafkaproto.Offset, overfull bool) {
	l, end := r.p.log, r.g.HighWatermark()
	stuck := r.g.Blocked() != nil || r.shortage.snapshotFailed
	return end, stuck && r.dead == nil && !r.g.Role().Leading && r.e.Full() && end > max(l.Remote().End, l.LocalStart())
}

// CheckDiscard returns nil if this broker leads in the epoch, the replica lags behind a majority that has every committed
// entry, and its successor would not copy the records below end.
func (p *Partition) CheckDiscard(replica uint64, epoch kafkaproto.LeaderEpoch, end kafkaproto.Offset) error {
	r := p.rep.Load()
	if r == nil {
		return kafkaproto.Faultf(kerr.NotLeaderForPartition, "%s has no other replicas here", p.tp)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dead != nil {
		return r.dead
	}
	if err := r.maySpare(replica, uint64(epoch)); err != nil {
		return err
	}
	if at, start := r.progressOf(replica), p.log.SnapshotStart(); at.Match >= at.Commit || start < end {
		return kafkaproto.Faultf(kerr.IneligibleReplica, "replica %d of %s has entry %d of %d and ends at offset %d; a snapshot starts at offset %d",
			replica, p.tp, at.Match, at.Commit, end, start)
	}
	return nil
}

// Discard takes a replica offline so that it is re-replicated, if it is still Overfull with the epoch and the end that
// its leader's CheckDiscard has accepted.
func (p *Partition) Discard(epoch kafkaproto.LeaderEpoch, end kafkaproto.Offset) (discarded bool) {
	r := p.rep.Load()
	if r == nil {
		return false
	}
	var after after
	r.mu.Lock()
	now, overfull := r.overfull()
	if discarded = overfull && now == end && r.g.Role().Term == uint64(epoch); discarded {
		after.add(func() { p.log.MarkCorrupt(errOverfull) })
		r.die(errOffline(p.tp, errOverfull), &after)
	}
	r.mu.Unlock()
	after.run()
	return discarded
}
