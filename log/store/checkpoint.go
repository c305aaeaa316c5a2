package store

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
)

// logCheckpoint is a checkpoint of one log: the indexes of its active segment and its producer state. Recovery reads
// only the batches after it. Each step is durable before the next, so a crash leaves this checkpoint or the previous one:
//
//	records, index entries ──► summary ──► producer state ──► older producer state is removed
//
// Producer state that is newer than the summary would make recovery rebuild .txnindex from the whole log.
type logCheckpoint struct {
	log       *Log
	seg       *segment.Segment
	indexes   *segment.StagedFlush
	producers sidecar
	position  int64             // of the producer state in seg
	covers    kafkaproto.Offset // the summary ends here or before
	bytes     int64             // how much it spares a start
}

// backlogOf is zero for a log that takes no checkpoint.
func backlogOf(l *Log) logBacklog {
	l.mu.Lock()
	defer l.mu.Unlock()
	return backlogLocked(l)
}

func backlogLocked(l *Log) logBacklog {
	active := l.mu.active
	if l.Offline() != nil || l.mu.shut != nil || active == nil {
		return logBacklog{}
	}

	b := logBacklog{log: l, seg: active}
	b.bytes, b.heapBytes = segment.Unflushed(active)
	b.bytes = max(b.bytes, active.Size()-l.mu.checkpoint)

	l.prod.Lock()
	defer l.prod.Unlock()
	b.producers = l.prod.state.Len()
	return b
}

// beginCheckpoint takes the producer state and writes the index entries. It returns nil if the log takes no checkpoint.
func beginCheckpoint(l *Log) (*logCheckpoint, error) {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()

	l.mu.Lock()
	c := &logCheckpoint{log: l, seg: l.mu.active, bytes: backlogLocked(l).bytes}
	if c.bytes == 0 {
		l.mu.Unlock()
		return nil, nil
	}
	c.position = c.seg.Size()
	segment.TakeHeaders(c.seg) // the checkpoint replaces them
	l.prod.Lock()
	c.producers = l.takeSnapshotLocked(l.EndOffset())
	l.prod.Unlock()
	l.mu.Unlock()
	c.producers = c.producers.encoded()

	var err error
	if c.indexes, err = segment.StageFlush(c.seg); c.indexes == nil {
		return nil, err
	}
	c.covers = c.seg.NextOffset()
	return c, nil
}

// void reports whether the log was truncated, replaced, rolled or closed since the checkpoint began. A roll has a
// checkpoint of its own.
func (c *logCheckpoint) void() bool {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Offline() != nil || l.mu.shut != nil || l.raft.cuts != c.producers.cuts || l.mu.active != c.seg
}

// finish makes the checkpoint durable. The log must be synced up to covers.
func (c *logCheckpoint) finish() error {
	l := c.log
	if err := c.indexes.Sync(); err != nil {
		return err
	}

	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	if c.void() {
		return nil
	}
	if published, err := c.indexes.Publish(); !published {
		return err
	}
	if err := c.writeProducers(); err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.active == c.seg {
		l.mu.checkpoint = c.position
	}
	return nil
}

// writeProducers is putSidecar for a segment whose indexes are durable already. The caller holds dirMu.
func (c *logCheckpoint) writeProducers() error {
	l := c.log
	if l.sidecarAt.Load() == int64(c.producers.end) {
		return nil
	}

	for _, seg := range l.list.Local() {
		if !seg.Sealed() && seg.BaseOffset() < c.seg.BaseOffset() {
			if err := unlessGone(l.flushIndexes(seg)); err != nil {
				return err
			}
		}
	}
	if l.lastAborted.Load() >= int64(c.seg.BaseOffset()) { // .txnindex may be a new file
		if err := l.store.fs.SyncDir(l.dir); err != nil {
			return err
		}
	}
	return storeSidecar(l, c.producers, l.store.fs, unsynced{l.store.fs})
}

// freeIndexes moves the active segment's index entries from the heap to their files, without a checkpoint. It drops
// the headers that are not cached yet.
func freeIndexes(l *Log) error {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()

	segs := l.list.Local()
	if l.Offline() != nil || len(segs) == 0 {
		return nil
	}
	active := segs[len(segs)-1]
	segment.TakeHeaders(active)
	if l.admit(keepsLimit, indexBytes(active)) != nil {
		return nil
	}
	_, err := segment.StageFlush(active)
	return err
}

// writeCatalog writes the summaries of the sealed segments, if enough of them are new.
func writeCatalog(l *Log) error {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()

	segs := l.list.Local()
	if l.Offline() != nil || !segment.CatalogDue(segs) {
		return nil
	}
	if l.admit(savesTime, logFilesBytes+int64(len(segs))*index.SummarySize) != nil {
		return nil
	}
	return segment.WriteCatalog(l.store.fs, l.dir, segs)
}

// restoreLastIndex is for a segment that was truncated before the entry at index. Its next summary needs the Raft index
// of its last batch.
func restoreLastIndex(seg *segment.Segment, g *journal.GroupState, index uint64) {
	for last := index - 1; last > 0; last-- {
		if _, side := sideAt(g, last); !side {
			segment.SetLastIndex(seg, last)
			return
		}
	}
}
