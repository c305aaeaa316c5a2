package cleaner

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/indexer"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/segment"
)

// cleanBuffer is how many bytes of kept batches are written at once.
const cleanBuffer = 1 << 20

// maxKeptBuilder is the size of the largest rebuilt batch whose memory a pass keeps for reuse.
const maxKeptBuilder = 4 << 20

// pass is one run of the cleaner over one log.
type pass struct {
	c     *Cleaner
	log   Log
	began Policy
	segs  []*segment.Segment // the closed segments to rewrite, from the first on
	after int64
	// before and after are bytes of batches.
	before int64
	from   kafkaproto.Offset // first dirty offset
	start  kafkaproto.Offset // first offset that is read into the map
	end    kafkaproto.Offset // behind the last offset that is in the map
	last   kafkaproto.Offset // the record in front of the active segment; -1: not in this pass
	erase  bool              // an expired tombstone goes even if it is the last record
	keys   *offsetMap
	// generation is that of the log's segments. The values before from may take cleanKeys entries of the map.
	generation int64
	cleanKeys  int
	txns       cleanTxns
	nowMs      int64
	// horizonMs is delete.retention.ms from now: what batches with tombstones or markers of empty
	// transactions get as their delete horizon.
	horizonMs int64
	limited   horizonReader
	builder   *batch.Builder
	out       *segment.Segment
	writer    *pace.Writer     // of out
	index     *indexer.Rewrite // of out; nil: none
	buf       []byte
	pos       int64 // in out, of the next batch that is kept

	unread                  int // batches that were kept without being read
	firstUnread, lastUnread kafkaproto.Offset
	unreadWhy               error
	// oversized is set after a batch that only the memory limit makes unreadable. Consumers can read
	// its records, so later tombstones must stay, or deleted keys would reappear.
	oversized bool
}

func newPass(c *Cleaner, j Job) (*pass, error) {
	p := &pass{
		c: c, log: j.log, began: j.policy, from: j.from, start: j.from, end: j.to, last: -1, nowMs: c.env.NowMs(),
		erase: j.log.Policy().HasDeadline(),
	}
	p.horizonMs = c.env.LateMs() + j.log.Policy().DeleteRetention.Milliseconds()
	p.limited = c.horizonsAt(j.log, p.nowMs)
	j.log.State().future.Forget(p.horizonMs)
	for _, seg := range j.log.SegmentList() {
		if seg.BaseOffset() < j.to {
			p.segs = append(p.segs, seg)
		}
	}
	want := int64(j.to - j.from)
	// The generation is read after the segments, so new segments never count as verified.
	if p.generation = j.log.State().generation(); p.generation != j.log.State().verified { // invariant L4
		clean, err := p.countClean()
		if err != nil {
			return nil, err
		}
		p.start, want = min(j.from, j.log.StartOffset()), want+clean
	}
	p.keys = newOffsetMap(c.o.Load().DedupeBytes, want)
	if p.cleanKeys = p.keys.max; want > int64(p.keys.max) { // a large log must not need extra passes
		p.cleanKeys /= 2
	}
	return p, nil
}

// countClean returns the number of records in the batches that start before the first dirty offset.
func (p *pass) countClean() (records int64, err error) {
	for _, seg := range p.segs {
		if seg.BaseOffset() >= p.from || err != nil {
			break
		}
		_, err = seg.ScanHeaders(0, func(h batch.Header, _ int64) error {
			if h.BaseOffset < p.from {
				records += max(int64(h.Count), 0)
			}
			return p.c.pace.Take(h.Size())
		})
	}
	return records, err
}

// fillMap reads the keys of the dirty part. When the map is full the pass ends there.
func (p *pass) fillMap() error {
	txns := p.abortedTxns()
	p.txns.begin(txns)
	full := false
	for _, seg := range p.segs {
		if seg.NextOffset() <= p.start {
			continue
		}
		_, err := seg.ScanFrom(0, func(b batch.Batch, _ int64) error {
			if full || b.BaseOffset() >= p.end {
				return pace.ErrStop
			}
			if err := p.take(b); err != nil {
				return err
			}
			var err error
			full, err = p.mapBatch(b)
			return err
		})
		if err != nil && (!errors.Is(err, pace.ErrStop) || !full) {
			return err
		}
	}
	if full {
		p.end = p.keys.latest + 1
		if p.end <= p.start {
			return fmt.Errorf("log.cleaner.dedupe.buffer.size of %d bytes holds only %d keys",
				p.c.o.Load().DedupeBytes, p.keys.max)
		}
	}
	n := sort.Search(len(p.segs), func(i int) bool { return p.segs[i].BaseOffset() >= p.end })
	p.segs = p.segs[:n]
	p.keepLast()
	p.txns.begin(txns)
	return nil
}

// take pays for the reading of a batch, and verifies it: damage must not be copied. It also loads the batch's transaction.
func (p *pass) take(b batch.Batch) error {
	if err := b.VerifyCRC(); err != nil {
		return err
	}
	if err := p.txns.load(b); err != nil {
		return err
	}
	return p.c.pace.Take(len(b))
}

// mapBatch puts the keys of a batch of committed records into the map; full: not all.
func (p *pass) mapBatch(b batch.Batch) (full bool, err error) {
	if b.IsControl() {
		_, err := p.txns.marker(b)
		return false, UnlessMalformed(err)
	}
	if p.txns.data(b) {
		return false, nil
	}
	// First of all it is read whole: a record that nobody can read must not supersede one that can be.
	if _, err := p.judge(b, nil); err != nil {
		return false, UnlessMalformed(err)
	}
	_, err = b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		if r.Offset < p.start || r.Offset >= p.end {
			return true, nil
		}
		skip := r.Offset < p.from && r.Value != nil && p.keys.n >= p.cleanKeys
		if r.Key != nil && !skip && !p.keys.put(r.Key, r.Offset) {
			full = true
			return false, nil
		}
		p.keys.latest = r.Offset
		return true, nil
	})
	return full, err
}

// keepLast finds the last record of the pass when the active segment, or one that may not be
// cleaned
// yet, follows.
func (p *pass) keepLast() {
	if n := len(p.segs); n > 0 {
		p.last = p.segs[n-1].NextOffset() - 1
	}
}

// abortedTxns returns the source of the aborted transactions with data in the pass. It reads the present segments, so
// the pass fails if one that it still needs leaves the log.
func (p *pass) abortedTxns() abortedSource {
	segs, end := p.log.SegmentList(), p.end
	return func(from, to kafkaproto.Offset) ([]segment.AbortedTxn, error) {
		list, err := p.log.AbortedIn(segs, from, to)
		return slices.DeleteFunc(list, func(a segment.AbortedTxn) bool { return a.FirstOffset >= end }), err
	}
}

// cleanGroup writes one segment in the place of a run of segments.
func (p *pass) cleanGroup(group []*segment.Segment) (err error) {
	l, base := p.log, group[0].BaseOffset()
	if err := segment.RemoveFiles(p.c.env.FS, l.Dir(), base, segment.Cleaned); err != nil {
		return err
	}
	if p.out, err = segment.Create(p.c.env.FS, l.Dir(), base, 0,
		l.Policy().Output); err != nil {
		// A file that an earlier pass failed to remove would fail every retry.
		return errors.Join(err, segment.RemoveFiles(p.c.env.FS, l.Dir(), base, segment.Cleaned))
	}
	p.writer = p.c.env.Priority.NewWriter(func() error { return l.SyncOutput(p.out) })
	defer p.writer.Close()
	p.index = p.c.env.Indexer.Rewrite(l.TP(), p.out, l.Policy().Keys)
	p.pos = 0
	for _, seg := range group {
		p.before += seg.Size()
		if _, err = seg.ScanFrom(0, func(b batch.Batch,
			_ int64) error {
			return p.filter(b)
		}); err != nil {
			break
		}
	}
	if err == nil {
		err = p.write()
	}
	if err == nil {
		err = p.out.Seal()
	}
	if err == nil && l.Policy().keepsMoreThan(p.began) {
		err = pace.ErrStop
	}
	if err == nil {
		p.after += p.out.Size()
		p.index.Commit()
		err = l.Swap(group, p.out)
	}
	p.index.Abort()
	if err != nil && !errors.Is(err, ErrSwapped) {
		return errors.Join(err, p.out.Close(), segment.RemoveFiles(p.c.env.FS, l.Dir(), base,
			segment.Cleaned))
	}
	return err
}

// write appends the buffered batches to the new segment.
func (p *pass) write() error {
	if len(p.buf) == 0 {
		return nil
	}
	if err := p.c.pace.Take(len(p.buf)); err != nil {
		return err
	}
	if err := p.log.Admit(p.out.Size(), len(p.buf)); err != nil {
		return err
	}
	err := p.writer.Write(len(p.buf), func() error { return p.out.Append(p.buf, 0) })
	p.buf = p.buf[:0]
	return err
}

func (p *pass) keep(b []byte) error {
	if len(p.buf)+len(b) > cleanBuffer {
		if err := p.write(); err != nil {
			return err
		}
	}
	p.index.Add(b, p.pos)
	p.pos += int64(len(b))
	p.buf = append(p.buf, b...)
	return nil
}

// filter keeps of a batch what must stay: Kafka's Cleaner.cleanInto and MemoryRecords.filterTo.
func (p *pass) filter(b batch.Batch) error {
	if err := p.take(b); err != nil {
		return err
	}
	p.index.BeginBatch()
	discard, empty := false, false
	horizon, hasHorizon := p.limited(b.DeleteHorizon())
	if b.IsControl() {
		m, err := p.txns.marker(b)
		if err != nil {
			return p.keepUnread(b, err)
		}
		empty = m.empty
		discard = empty && hasHorizon && horizon <= p.nowMs
		if m.aborted != nil && !discard {
			if err := p.out.AppendAborted(*m.aborted); err != nil {
				return err
			}
		}
	} else {
		discard = p.txns.data(b)
	}
	if discard {
		if b.LastOffset() != p.last {
			return nil
		}
		if !b.IsControl() { // the marker of aborted data follows it, so it is never last
			return p.keep(b)
		}
	}
	return p.rewrite(b, empty && !hasHorizon)
}

// verdict is what becomes of one batch's records.
type verdict struct {
	kept, all  int
	tombstones bool // one of the kept is a tombstone
}

// rewrite drops superseded records, and sets the delete horizon of what will go later.
func (p *pass) rewrite(b batch.Batch, horizon bool) error {
	v, err := p.judge(b, nil)
	if err != nil {
		return p.keepUnread(b, err)
	}
	_, has := b.DeleteHorizon()
	horizon = horizon || v.tombstones && !has
	switch {
	case v.kept == 0 && b.LastOffset() == p.last:
		return p.keep(b.Emptied())
	case v.kept == 0:
		return nil
	case v.kept == v.all && !horizon:
		return p.keep(b)
	}
	return p.rebuild(b, horizon)
}

// judge asks of each record whether it stays, and gives those to keep. Offsets that do not ascend
// within the batch make it malformed: what a record of it supersedes is anybody's guess.
func (p *pass) judge(b batch.Batch, keep func(r *batch.Record)) (verdict, error) {
	var v verdict
	horizon, has := p.limited(b.DeleteHorizon())
	gone := has && horizon <= p.nowMs && !p.oversized // tombstones have been seen long enough
	control, next := b.IsControl(), b.BaseOffset()
	p.index.BeginBatch()
	_, err := b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		if r.Offset < next || r.Offset > b.LastOffset() {
			return false, fmt.Errorf("%w: record %d of the batch at %d has offset %d", batch.ErrMalformed,
				v.all, b.BaseOffset(), r.Offset)
		}
		next = r.Offset + 1
		v.all++
		last := r.Offset == p.last && !(p.erase && gone && r.Value == nil)
		if !control && !last && !p.stays(r, gone) {
			return true, nil
		}
		v.kept++
		v.tombstones = v.tombstones || !control && r.Value == nil
		if !control {
			p.index.Record(r)
		}
		if keep != nil {
			keep(r)
		}
		return true, nil
	})
	if err == nil {
		p.index.EndBatch()
	}
	return v, err
}

// stays says whether a record is the newest of its key, and if a tombstone, not yet due. Records
// without a key have no place in a compacted log.
func (p *pass) stays(r *batch.Record, gone bool) bool {
	switch {
	case r.Offset >= p.end: // not in the map's range
		return true
	case r.Key == nil:
		return false
	case r.Value == nil && gone:
		return false
	}
	return r.Offset >= p.keys.get(r.Key)
}

// rebuild writes the batch anew with the records that stay; offsets, header and codec are kept.
func (p *pass) rebuild(b batch.Batch, horizon bool) error {
	o := batch.BuilderOptions{
		Codec: b.Codec(), BaseOffset: b.BaseOffset(), LeaderEpoch: b.LeaderEpoch(),
		Transactional: b.IsTransactional(), Control: b.IsControl(),
		TimestampType: b.TimestampType(),
		AppendTime:    b.MaxTimestamp(), KeepOffsets: true,
	}
	if b.HasProducer() {
		o.Producer = &batch.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(),
			BaseSequence: b.BaseSequence()}
	}
	if h, ok := b.DeleteHorizon(); ok {
		o.DeleteHorizon = &h
	} else if horizon {
		o.DeleteHorizon = &p.horizonMs
	}
	if p.builder == nil {
		p.builder = batch.NewBuilder(o)
	} else {
		p.builder.Reset(o)
	}
	if _, err := p.judge(b, func(r *batch.Record) { p.builder.Add(*r) }); err != nil {
		return err
	}
	p.builder.SetLastOffsetDelta(b.LastOffsetDelta())
	out, err := p.builder.Build()
	if p.builder.Size() > maxKeptBuilder {
		p.builder = nil
	}
	if err != nil {
		return err
	}
	return p.keep(out)
}
