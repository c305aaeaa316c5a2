package tiering

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// step is one unit of a leader's work. If several are due, the first in this order runs.
type step uint8

const (
	stepCommit  step = iota // repeat a commit whose outcome is unknown
	stepStale               // mark the backup as stale
	stepSurvey              // list the prefix: find the manifest to continue from, garbage and missing objects
	stepSweep               // delete garbage
	stepDrop                // commit an empty manifest that ends tiering
	stepFreeze              // stop cleaning, for a backup's first manifest
	stepRenew               // upload the whole log
	stepRebuild             // replace a lost manifest
	stepRepair              // upload the range of a bad object again
	stepSalvage             // replace a bad object from other objects
	stepAppend              // upload the next records
	stepRewrite             // commit a manifest without new objects
	stepMerge               // replace small objects with one
	stepNone
)

func (s step) String() string {
	return [...]string{"commit", "mark stale", "list", "delete", "disable", "start backup", "renew", "rebuild manifest", "repair",
		"salvage", "upload", "write manifest", "merge", "none"}[s]
}

// usesStore reports whether the step can wait for the object store.
func (s step) usesStore() bool { return s != stepCommit && s != stepStale && s != stepFreeze }

const (
	surveyInterval = 24 * time.Hour
	// staleAfter is how long a compaction that cannot be put off waits for an upload.
	staleAfter = 30 * time.Second
	// maxStaleHold bounds the time for which the cleaner runs before a renewal stops it again.
	maxStaleHold           = 15 * time.Minute
	minBackoff, maxBackoff = 200 * time.Millisecond, 30 * time.Second
	never                  = time.Duration(1<<63 - 1)
)

// machine is the state of one partition during one term of its leader.
type machine struct {
	term, counter uint64
	head          head
	proposed      *bucket.Pointer // its commit has not succeeded yet (T4)
	stopped       string
	retries       []retry

	drainedAt time.Duration // when no decided record was waiting for its upload
	emptyAt   time.Duration // when no committed record was, or never
	changedAt time.Duration // when the last manifest was committed

	inventory inventory
	backup    backupState
}

// head summarizes the manifest that the next change continues from.
type head struct {
	bucket.Pointer
	logStart            kafkaproto.Offset
	writtenMs, oldestMs int64 // of the manifest, and of its oldest object
	mergeAtMs           int64
	unreadable          bool // only a renewal or a rebuild can replace it
	// whole means that it is known to split no committed transaction. Otherwise their markers precede markersEnd.
	whole      bool
	markersEnd kafkaproto.Offset
}

// backupState is what the leader of a compacted topic remembers.
type backupState struct {
	floor      kafkaproto.Offset // the first manifest must reach it (T5); -1 unless cleaning is frozen
	waitingAt  time.Duration     // since when the cleaner has waited without progress, or never
	renewAt    time.Duration     // when a stale backup may stop the cleaner again; never unless it is stale
	surplus    int64             // local bytes that the last renewal left out, because they are below the log start
	staleMarks int               // since the last upload
}

// retry is the backoff of a step that has failed.
type retry struct {
	step      step
	failures  int
	since, at time.Duration // of the first failure and the next attempt
	err       error
}

// newMachine starts a term. Records that are pending already may be of any age, so they are due at once. An idle
// partition delays its first listing by a share of the upload interval, which spreads the requests after a failover.
func newMachine(term uint64, f *facts, share float64) *machine {
	return &machine{
		term: term, head: head{Pointer: f.committed}, drainedAt: f.now - f.interval, changedAt: f.now - f.interval, emptyAt: never,
		inventory: inventory{surveyAt: f.now + time.Duration(share*float64(f.interval)), pausedUntil: f.now},
		backup:    backupState{floor: -1, waitingAt: never, renewAt: never},
	}
}

// name returns a name that was never used (T1).
func (m *machine) name() bucket.Name {
	m.counter++
	return bucket.Name{Term: m.term, Counter: m.counter}
}

// next returns the step to perform now.
func (m *machine) next(f *facts) step {
	if !f.active() && m.proposed == nil {
		return stepNone
	}
	m.observe(f)
	m.retries = slices.DeleteFunc(m.retries, func(r retry) bool { return !m.due(r.step, f) })
	for s := range stepNone {
		if r := m.retryOf(s); m.due(s, f) && (r == nil || f.now >= r.at) {
			return s
		}
	}
	return stepNone
}

// observe notes when conditions began.
func (m *machine) observe(f *facts) {
	m.noteDrained(f)
	m.reconsider(f)
	m.head.markersEnd = cmp.Or(m.head.markersEnd, f.logEnd)
	b := &m.backup
	if !f.frozen() {
		b.floor = -1
	} else if b.floor < 0 {
		b.floor = f.logEnd
	}
	unwanted := !f.enabled && f.committed.State == bucket.Backup // no upload will ever release the cleaner
	if unwanted || f.cleanerWaits && f.compact && !f.unprotected() && (f.frozen() || f.decided > f.committed.End) {
		b.waitingAt = min(b.waitingAt, f.now)
	} else {
		b.waitingAt = never
	}
	if f.committed.State != bucket.Stale {
		b.renewAt = never
	} else if b.renewAt == never {
		b.renewAt = f.now + min(f.interval<<min(b.staleMarks, 10), maxStaleHold)
		b.staleMarks++
		m.inventory.surveyed, m.inventory.surveyAt = false, b.renewAt // the store must respond before cleaning stops again
	}
}

// from is the first offset of the next append.
func (m *machine) from(f *facts) kafkaproto.Offset { return max(m.head.End, f.logStart) }

func (m *machine) pending(f *facts) bool { return f.decided > m.from(f) }

// reach is the offset that a renewal must reach.
func (m *machine) reach(f *facts) kafkaproto.Offset {
	switch {
	case f.frozen():
		return m.backup.floor
	case m.head.State == bucket.Backup && !m.head.whole: // T12
		return max(m.head.End, m.head.markersEnd)
	}
	return m.head.End
}

// outgrown reports a backup whose topic is no longer compacted. Only a renewal may follow it (T13).
func (m *machine) outgrown(f *facts) bool {
	return m.head.State == bucket.Backup && f.state() == bucket.Tiered
}

func (m *machine) due(s step, f *facts) bool {
	switch {
	case m.proposed != nil || s == stepCommit:
		return m.proposed != nil && s == stepCommit
	case s == stepStale:
		return m.backup.waitingAt != never && f.now-m.backup.waitingAt >= staleAfter
	case !f.owned || m.stopped != "":
		return false
	case !m.inventory.surveyed:
		return s == stepSurvey && (f.now >= m.inventory.surveyAt || m.needsHead(f))
	case s == stepSurvey:
		return f.now >= m.inventory.surveyAt || m.inventory.unconfirmed
	case m.inventory.unconfirmed:
		return false
	case s == stepSweep:
		return m.sweepDue(f)
	case f.state() == bucket.Off:
		return s == stepDrop && f.gate.Allows(dropRule) && (f.committed.State != bucket.Off || m.head.State != bucket.Off || m.inventory.strays)
	case f.unprotected():
		return s == stepFreeze && f.copying() && f.allLocal() && (f.committed.State == bucket.Off || f.now >= m.backup.renewAt)
	case s == stepRenew:
		return f.copying() && f.allLocal() && f.decided >= m.reach(f) && (f.frozen() || m.head.unreadable || m.outgrown(f) || m.worthRenewing(f))
	case s == stepRebuild:
		return m.head.unreadable && f.rebuildable() && !(f.copying() && f.allLocal())
	case f.frozen() || m.head.unreadable || m.outgrown(f):
		return false
	}
	return m.changeDue(s, f)
}

// changeDue covers the steps that extend the head.
func (m *machine) changeDue(s step, f *facts) bool {
	switch s {
	case stepRepair:
		_, ok := m.repairable(f)
		return ok
	case stepSalvage:
		return f.rebuildable() && len(m.inventory.bad) > 0 && f.now >= m.inventory.searchAt && !m.unmarked(f)
	case stepAppend:
		return m.appendDue(f)
	case stepRewrite:
		return m.unmarked(f) || m.outdated(f) && !m.appendDue(f)
	case stepMerge:
		return f.copying() && m.head.Bytes > 0 && f.nowMs >= m.head.mergeAtMs
	}
	return false
}

// needsHead reports whether work waits for the first listing.
func (m *machine) needsHead(f *facts) bool {
	switch {
	case m.inventory.unconfirmed:
		return true
	case f.state() == bucket.Off:
		return f.committed.State != bucket.Off
	case f.committed.State == bucket.Stale:
		return false
	}
	return f.copying() && (f.unprotected() || f.frozen()) || m.appendDue(f)
}

func (m *machine) appendDue(f *facts) bool {
	return f.copying() && m.pending(f) &&
		(f.pendingBytes >= f.objectBytes || f.evictionWaits || f.cleanerWaits || f.now-m.drainedAt >= f.interval || m.outdated(f))
}

// outdated reports whether the partition needs a new manifest even without new records.
func (m *machine) outdated(f *facts) bool {
	switch {
	case !m.inventory.surveyed:
		return false
	case m.inventory.strays || m.head.Pointer != f.committed && m.head.State != bucket.Off:
		return true
	case m.head.State == bucket.Off:
		return false
	}
	return m.head.State != f.state() || min(f.keptStart(), m.head.End) > m.head.logStart && f.now-m.changedAt >= f.interval
}

// worthRenewing reports whether a backup has a bad object, or too much or too old data that compaction has removed.
func (m *machine) worthRenewing(f *facts) bool {
	if f.state() != bucket.Backup || m.head.Bytes == 0 {
		return false
	}
	cleaned := f.localBytes-f.pendingBytes-f.undecidedBytes-m.head.Bytes != m.backup.surplus
	overdue := f.maxCompactionLag > 0 && f.nowMs-m.head.oldestMs >= max(f.maxCompactionLag, f.interval).Milliseconds()
	return len(m.inventory.bad) > 0 || m.head.Bytes >= 2*f.localBytes || overdue && cleaned
}

// repairable returns a bad object whose range is local. One range of a cleaned log could lack a tombstone, so a backup is
// renewed instead (B8).
func (m *machine) repairable(f *facts) (bucket.Object, bool) {
	for _, o := range m.inventory.bad {
		if f.copying() && !f.compact && o.Next > f.logStart && max(o.Base, f.logStart) >= f.localStart {
			return o, true
		}
	}
	return bucket.Object{}, false
}

// unmarked reports a bad object of which the manifest does not notify the followers yet (T9).
func (m *machine) unmarked(f *facts) bool {
	return f.rebuildable() && slices.ContainsFunc(m.inventory.bad, func(o bucket.Object) bool { return !o.MarkedBad() })
}

// propose records that a pointer is about to be committed.
func (m *machine) propose(p bucket.Pointer) { m.proposed = &p }

// committed records the success of the proposed commit.
func (m *machine) committed(f *facts) {
	p := *m.proposed
	m.proposed, m.backup.floor = nil, -1
	if p.Manifest.Term == m.term && p.State != bucket.Stale {
		m.changedAt, m.inventory.strays = f.now, false
		m.inventory.scheduleSweep(p.Manifest, f.now)
	}
}

// uploaded records that the manifest of an append or a renewal is in the bucket. f are the facts from before the upload.
func (m *machine) uploaded(f *facts) {
	m.backup.waitingAt, m.backup.staleMarks = never, 0
	m.noteDrained(f)
}

func (m *machine) noteDrained(f *facts) {
	if !m.pending(f) {
		m.drainedAt = f.now
	}
	if f.highWatermark <= m.from(f) {
		m.emptyAt = f.now
	}
}

// rejected gives up a pointer that the log does not accept. The term continues from the committed manifest, after a pause.
func (m *machine) rejected(f *facts, err error) {
	v := &m.inventory
	v.surveyed, v.surveyAt, v.rejected = false, f.now, m.proposed.Manifest
	m.proposed, m.head = nil, head{Pointer: f.committed}
	m.retries = []retry{{step: stepSurvey, since: f.now, at: f.now + min(f.interval, maxBackoff), err: err}}
}

func (m *machine) retryOf(s step) *retry {
	if i := slices.IndexFunc(m.retries, func(r retry) bool { return r.step == s }); i >= 0 {
		return &m.retries[i]
	}
	return nil
}

// succeeded ends the backoff of a step.
func (m *machine) succeeded(s step) {
	m.retries = slices.DeleteFunc(m.retries, func(r retry) bool { return r.step == s })
}

// failed delays the next attempt of a step, with a jitter from 0 to 1. It returns the number of failures in a row.
func (m *machine) failed(s step, f *facts, err error, jitter float64) int {
	if m.retryOf(s) == nil {
		m.retries = append(m.retries, retry{step: s, since: f.now})
	}
	r := m.retryOf(s)
	wait := min(minBackoff<<min(r.failures, 16), maxBackoff)
	r.failures, r.at, r.err = r.failures+1, f.now+wait/2+time.Duration(jitter*float64(wait/2)), err
	if s.usesStore() && s != stepSurvey { // the attempt may have left an object, or may still leave one
		m.inventory.surveyAt = min(m.inventory.surveyAt, f.now+f.deleteDelay)
	}
	return r.failures
}
