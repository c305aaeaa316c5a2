package indexer

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// keyBuild is the index of a sealed segment on its way to disk.
type keyBuild struct {
	l     *Log
	seg   *segment.Segment
	keys  keysOf
	table keyindex.Table
	w     *segment.KeyWriter
	pos   int64
}

// step reads on in the segment whose file is being made, or begins with the next. It tells when there is
// more to do, -1: nothing.
func (k *Indexer) step(logs []*Log) time.Duration {
	if wait := k.pause(); wait > 0 {
		return wait
	}
	if k.build == nil && !k.next(logs) {
		return -1
	}
	b := k.build
	before := b.pos
	began := k.env.Clock.Steady()
	err := b.read()
	k.env.Priority.Rest(k.env.Clock.Steady() - began)
	if b.l.old(b.seg) {
		k.pay(b.pos - before)
	}
	if err == nil && b.pos == b.seg.Size() {
		if err = b.flush(); err == nil {
			w := b.w
			b.w = nil
			err = w.Commit()
		}
		if err == nil {
			k.build, k.awaited[b.seg] = nil, b.keys.unknown
			k.env.Jobs.Report(indexingOf(b.l, b.seg), nil)
		}
	}
	if err != nil {
		k.abandon(nil)
		if kafkaproto.IsCorrupt(err) {
			_ = b.l.ReadFailed(err)
		} else {
			k.fail(b.l, b.seg, err)
		}
	}
	return k.pause()
}

// next finds a sealed segment without an index: the newest of the log that comes first.
func (k *Indexer) next(logs []*Log) bool {
	now := k.env.Clock.Now()
	missing := int64(0)
	for _, l := range logs {
		fields := l.Fields()
		if l.Offline() != nil || len(fields) == 0 {
			continue
		}
		for _, seg := range slices.Backward(l.SegmentList()) {
			if !l.lacksKeys(seg, fields) {
				continue
			}
			if missing++; k.build == nil && !now.Before(k.failed[seg]) {
				k.begin(l, seg, fields)
			}
		}
	}
	k.missing.Store(missing)
	k.awaited.prune()
	maps.DeleteFunc(k.failed, func(_ *segment.Segment, at time.Time) bool { return now.Sub(at) > keysAgain })
	return k.build != nil
}

// lacksKeys reports whether a sealed segment has no index with all fields.
func (l *Log) lacksKeys(seg *segment.Segment, fields []keyindex.Field) bool {
	if !seg.Sealed() || seg.Size() == 0 || l.growingTable(seg) {
		return false
	}
	file, err := seg.KeyIndex()
	if errors.Is(err, segment.ErrGone) {
		return false
	}
	if err != nil {
		l.keysDamaged(seg, err)
	}
	return file == nil || !file.Has(fields...) || file.Outdated(fields...) || l.indexer.awaited.outdated(seg, file.File)
}

// writeKeys begins an index file that takes turns with commits.
func (k *Indexer) writeKeys(seg *segment.Segment, fields []keyindex.Field) (*segment.KeyWriter, error) {
	if err := k.env.Admit(keyindex.BlockSize); err != nil { // before the segment is read in vain
		return nil, err
	}
	w, err := seg.WriteKeys(fields)
	if err == nil {
		w.Pace(k.env.Priority)
	}
	return w, err
}

// writePart adds a table to an index file, if the disk can spare about as much as the table takes in memory.
func (k *Indexer) writePart(w *segment.KeyWriter, table *keyindex.Table) error {
	if err := k.env.Admit(table.Bytes()); err != nil {
		return err
	}
	return w.Add(table)
}

func (k *Indexer) begin(l *Log, seg *segment.Segment, fields []keyindex.Field) {
	w, err := k.writeKeys(seg, fields)
	if err != nil {
		k.fail(l, seg, err)
		return
	}
	k.build = &keyBuild{l: l, seg: seg, keys: newKeysOf(fields, k.env.Schemas(l.TP().Topic)), w: w}
}

func (l *Log) growingTable(seg *segment.Segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.growingOf(seg) != nil
}

// read adds the next batches.
func (b *keyBuild) read() error {
	from := b.keys.work
	_, err := b.seg.ScanFrom(b.pos, func(bt batch.Batch, pos int64) error {
		if b.keys.work-from >= keysStep {
			return errStop
		}
		if err := bt.VerifyCRC(); err != nil {
			return err
		}
		b.pos = pos + int64(len(bt))
		return b.keys.add(&b.table, bt, pos, batch.ReadLimit())
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	if err == nil && b.table.Bytes() > b.l.indexer.o.Part {
		err = b.flush()
	}
	return err
}

// flush writes the table as a part of the file.
func (b *keyBuild) flush() error {
	err := b.l.indexer.writePart(b.w, &b.table)
	b.table.Reset()
	return err
}

// abandon gives up the file that is being made, if it is one of l, or any with nil.
func (k *Indexer) abandon(l *Log) {
	b := k.build
	if b == nil || l != nil && b.l != l {
		return
	}
	k.build = nil
	if b.w == nil {
		return
	}
	if err := b.w.Abort(); err != nil {
		k.env.Logger.Warn("failed to discard an incomplete key index; the file is unused and the next start removes it",
			"partition", b.l.TP().String(), "error", err)
	}
}
