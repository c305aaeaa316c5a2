package engine

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Disks fill while object storage is down. A replica evicts only under a committed pointer, and in the Raft log the next
// pointer follows records for which the disk has no space. Two rules break that cycle:
//
//   - While no majority has free space, the leader rejects records. The replicas that hold every committed entry write
//     the remaining entries into the reserve, so that the next pointer can commit.
//   - A replica that the majority has left behind is discarded and re-replicated, once all its records are uploaded.

// reserveTicks is how long a replica waits before it uses the reserve. By then its leader rejects new records.
const reserveTicks = 20

// shortage is what a replica of a tiered partition knows about full disks. The group's lock guards it.
type shortage struct {
	ticks          int // for how long no majority has had free space
	snapshotFailed bool
}

// loanHold is how long a partition keeps the reserve after it last needed it. It exceeds the time between two retries.
const loanHold = 3 * blockedRetry * tickEvery

// reserveLoan gives the reserve to one partition at a time. Shared among several, it might suffice for none of them.
type reserveLoan struct {
	mu     sync.Mutex
	holder kafkaproto.PartitionID
	until  time.Duration // monotonic
}

func (l *reserveLoan) take(id kafkaproto.PartitionID, now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id != l.holder && !l.holder.Topic.IsZero() && now < l.until {
		return false
	}
	l.holder, l.until = id, now+loanHold
	return true
}

var errOverfull = errors.New("the disk filled before this replica learned of the latest uploads; object storage has all its " +
	"records, and it is re-replicated automatically")

func (p *Partition) evicts() bool {
	c := p.log.Config()
	return c.Tiering.Enabled && !c.Compact && !c.Internal
}

// lacksQuorumSpace reports whether a full disk keeps a tiered partition's running voters from forming a majority.
func (r *replicated) lacksQuorumSpace() bool {
	if !r.p.evicts() {
		return false
	}
	conf := r.g.Conf()
	for _, voters := range [...][]uint64{conf.Voters, conf.VotersOutgoing} {
		full, usable := 0, 0
		for _, id := range voters {
			switch node, known := r.nodes[id]; {
			case id == r.self && r.e.Full():
				full++
			case id == r.self:
				usable++
			case !known || r.e.isDead(node):
			case r.e.isFull(node):
				full++
			default:
				usable++
			}
		}
		if full > 0 && usable <= len(voters)/2 {
			return true
		}
	}
	return false
}

func (r *replicated) observeShortage() {
	if r.shortage.ticks++; !r.lacksQuorumSpace() {
		r.shortage.ticks = 0
	}
}

// checkQuorumSpace rejects records that could not commit. Markers pass, because uploads stop at an open transaction.
func (r *replicated) checkQuorumSpace(b batch.Batch) error {
	if r.shortage.ticks == 0 || b.IsControl() || !r.g.Role().Leading || !r.lacksQuorumSpace() {
		return nil
	}
	return kafkaproto.Faultf(kerr.KafkaStorageError, "no majority of the replicas of %s has free disk space", r.p.tp)
}

// retryBlocked repeats the writes that have failed.
func (r *replicated) retryBlocked() {
	written, _ := r.p.log.RaftStorage().LastIndex() // it never fails
	if r.shortage.ticks >= reserveTicks && r.g.Commit() <= written && r.e.loan.take(r.p.id, r.e.clock.Steady()) {
		r.p.log.UseReserve(r.g.RetryBlocked)
	} else {
		r.g.RetryBlocked()
	}
	if r.g.Blocked() != nil {
		r.reportShortage()
	}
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
