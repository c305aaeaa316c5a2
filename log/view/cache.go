package view

import "github.com/sluicelog/sluice/kafkaproto"

// cache holds the results of earlier scans. Dropping it costs only time. Arrays are indexed by isolation level.
type cache struct {
	memo memo
	// hidden are ranges without a visible match, even if the memo has runs there: aborted or compacted matches,
	// and the records between two matches.
	hidden [2]memo
	// asked are the ranges that were looked up in the key indexes.
	asked memo
	// newest is the highest visible match that a scan has read.
	newest [2]sighting
	// byTime and byLargest are the progress of the latest searches by timestamp.
	byTime, byLargest [2]timeSearch
	// unreadable has the errors of undecodable batches, by base offset.
	unreadable map[kafkaproto.Offset]error

	// top is the offset after the last record that the cache describes, and topEpoch the leader epoch of that
	// record. By Raft's log matching property, a log with this epoch at this offset has the same history.
	top      kafkaproto.Offset
	topEpoch kafkaproto.LeaderEpoch
}

// retainedFunc reports whether a record that a scan has read is still in the log; see store.Log.TrackRemovals.
type retainedFunc func(kafkaproto.Offset) bool

// sighting is a match that a scan has read.
type sighting struct {
	offset   kafkaproto.Offset
	retained retainedFunc
}

// Bounds on the disjoint ranges of the memo, and of hidden and asked. Past them the ranges are scanned again.
const (
	maxSpans  = 1 << 14
	maxHidden = 1 << 12
)

// begin prepares the partition for one call.
func (p *Partition) begin(b *Budget) {
	b.nextPartition()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.loaded {
		p.loadLocked()
	}
	p.validateLocked()
}

// validateLocked drops the state that does not describe the log any more.
func (p *Partition) validateLocked() {
	logStart, term := p.log.StartOffset(), p.log.Term()
	switch top := p.mu.top; {
	case top > p.log.EndOffset() || top > 0 && p.log.EpochOf(top-1) != p.mu.topEpoch:
		// Relaxed durability or an unclean recovery has lost committed records.
		p.mu.cache, p.mu.starts = cache{}, checkpoints{p.mu.starts.before(logStart)}
	case term != p.mu.term && p.replicasDiffer():
		// A snapshot from another leader can restore records that this replica had compacted.
		p.mu.cache = cache{}
	}
	p.mu.term = term
	if current := p.mu.starts.before(logStart); p.mu.starts.dropBefore(current) {
		for _, m := range [...]*memo{&p.mu.memo, &p.mu.asked, &p.mu.hidden[uncommitted], &p.mu.hidden[committed]} {
			m.drop(current.source)
		}
	}
}

// replicasDiffer reports whether other replicas may hold other records: each one compacts on its own schedule.
func (p *Partition) replicasDiffer() bool { return p.log.Config().Compact && p.log.EverReplicated() }

// coverLocked records that the cache describes offsets below to.
func (p *Partition) coverLocked(to kafkaproto.Offset) {
	if to > p.mu.top {
		p.mu.top, p.mu.topEpoch = to, p.log.EpochOf(to-1)
	}
}

// next returns the first offset from off on that may hold a visible match; see memo.next.
func (p *Partition) next(readCommitted bool, off kafkaproto.Offset) (at kafkaproto.Offset, known bool, until kafkaproto.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		at, known, until = p.mu.memo.next(off)
		after, _, bound := p.mu.hidden[isolation(readCommitted)].next(at)
		if after == at {
			return at, known, min(until, bound)
		}
		off = after
	}
}

// below returns what is known of the offsets just before hi; see memo.below.
func (p *Partition) below(readCommitted bool, hi kafkaproto.Offset) (run, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, known := p.mu.hidden[isolation(readCommitted)].below(hi); known {
		return r, true
	}
	return p.mu.memo.below(hi)
}

// hide records that [from, to) has no visible match.
func (p *Partition) hide(readCommitted bool, from, to kafkaproto.Offset) {
	if from >= to {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	hidden := &p.mu.hidden[isolation(readCommitted)]
	if len(hidden.spans) >= maxHidden {
		*hidden = memo{}
	}
	hidden.learn(from, to, nil)
	p.coverLocked(to)
}

// learn records that all matches of [from, to) are within runs.
func (p *Partition) learn(from, to kafkaproto.Offset, runs []run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.memo.learn(from, to, runs)
	p.learnedLocked(to)
}

// learnedLocked follows an addition to the memo that ends at to.
func (p *Partition) learnedLocked(to kafkaproto.Offset) {
	if len(p.mu.memo.spans) > maxSpans {
		p.mu.memo, p.mu.asked = memo{}, memo{}
	}
	p.mu.changed = true
	p.coverLocked(to)
}

// saw records a match that a scan has read. stable means that read_committed consumers see it too.
func (p *Partition) saw(match sighting, stable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for level := range p.mu.newest {
		if newest := &p.mu.newest[level]; match.offset >= newest.offset && (stable || level == uncommitted) {
			*newest = match
		}
	}
	p.coverLocked(match.offset + 1)
}

// newestSeen returns the highest match that a scan has read if it is still in the log, or else -1.
func (p *Partition) newestSeen(readCommitted bool) kafkaproto.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	newest := &p.mu.newest[isolation(readCommitted)]
	if newest.retained == nil || !newest.retained(newest.offset) {
		*newest = sighting{offset: -1}
	}
	return newest.offset
}
