package store

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/segment"
)

// CleanerOptions are the log.cleaner.* settings.
type CleanerOptions struct {
	Enabled bool
	// Backoff is the sleep when there is nothing to clean; 0 means 15 s.
	Backoff time.Duration
	// BytesPerSec bounds the cleaner's reads and writes together; 0 means no bound.
	BytesPerSec int64
	// DedupeBytes is the memory of the map from key to newest offset; 0 means 128 MiB.
	DedupeBytes int
}

func newCleaner(s *Store) *cleaner.Cleaner {
	return cleaner.New(cleaner.Env{
		FS: s.fs, Dir: s.o.Dir, Clock: s.clock, Logger: s.log, Indexer: s.keyer, Err: s.Err, NowMs: s.nowMs, LateMs: s.lateMs,
		Priority: s.priority, Jobs: s.jobs,
		Logs: func(yield func(cleaner.Log) bool) {
			for _, l := range s.Logs() {
				if !yield(cleanerLog{segmentReader{l}}) {
					return
				}
			}
		},
	}, cleaner.Options(s.o.Cleaner))
}

// SetCleaner changes the cleaner's rate within a second, and its other options from the next pass. Enabled is ignored.
func (s *Store) SetCleaner(o CleanerOptions) { s.cleaner.Configure(cleaner.Options(o)) }

// cleanerLog implements cleaner.Log.
type cleanerLog struct{ segmentReader }

func (l cleanerLog) State() *cleaner.State { return &l.clean }
func (l cleanerLog) StableEnd() kafkaproto.Offset {
	return min(l.LastStable(l.HighWatermark()), l.compactionBound())
}

func (l cleanerLog) RollIfAged() error { return l.rollIfAged() }

func (l cleanerLog) Admit(written int64, n int) error {
	return l.admitShrinking(written, logFilesBytes+int64(n))
}

func (l cleanerLog) Policy() cleaner.Policy {
	allowed := l.Gate().Allows(l.compactionReason()) // before the settings, which change before they are confirmed
	timeKnown := l.store.nowMs() != 0                // a pass stores when tombstones expire
	c := l.config.Load()
	rollsEarly := l.rollBytes(c) < c.segmentLimit() // short of space, so compacted without the cleaner's backoff
	return cleaner.Policy{
		Compact: c.Compact && !c.CompactionSuspended && allowed && timeKnown,
		Pinned:  l.list.Pinned(), Urgent: rollsEarly, MinCleanableRatio: c.MinCleanableRatio,
		MinCompactionLag: c.MinCompactionLag, MaxCompactionLag: c.MaxCompactionLag, DeleteRetention: c.DeleteRetention,
		SegmentBytes: int(c.segmentLimit()), IndexBytes: c.IndexBytes, Keys: c.Keys, Output: l.segmentOptions(segment.Cleaned),
	}
}

func (l cleanerLog) AbortedIn(segs []*segment.Segment, from, to kafkaproto.Offset) ([]segment.AbortedTxn, error) {
	return abortedBetween(l.Log, segs, from, to)
}

func (l cleanerLog) Swap(group []*segment.Segment, out *segment.Segment) error {
	what := fmt.Sprintf("superseded records of %s from offset %d", l.tp, out.BaseOffset())
	freed := -out.Size()
	for _, seg := range group {
		freed += seg.Size()
	}

	err := l.Gate().Pass(what, l.compactionReason(), func() error { return l.swap(group, out) })
	if err == nil {
		l.store.space.shrinking.repay(freed)
	}
	return err
}

// compactionReason does not depend on a setting for an internal topic, whose coordinator reads only the last record of a key.
func (l cleanerLog) compactionReason() gate.Reason {
	switch c := l.config.Load(); {
	case c.Internal:
		return gate.Copy("the last record of each key", nil)
	case c.Mirrored:
		return l.Gate().MirroredRule("cleanup.policy", l.tp.Topic)
	}
	return gate.Rule("cleanup.policy")
}

// PrepareSwaps makes durable what must outlive the segments that a pass replaces: the synced mark,
// a producer state behind all of them (ruling 16), and the leader epochs, which the journal forgets
// below its window.
func (l cleanerLog) PrepareSwaps() error {
	l.mu.Lock()
	end := l.EndOffset()
	l.prod.Lock()
	sc := l.takeSnapshotLocked(end)
	l.prod.Unlock()
	l.mu.Unlock()
	if err := l.Flush(); err != nil {
		return err
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	if err := l.Offline(); err != nil {
		return err
	}
	if err := l.closeSwaps(); err != nil {
		return err
	}
	if err := l.syncSidecar(sc); err != nil {
		return err
	}
	return l.syncEpochs()
}
