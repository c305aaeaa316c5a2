package store

import (
	"bufio"
	"errors"
	"io"
	"math"
	"path"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// filePosition is a byte of a log directory, and the offset that begins there.
type filePosition struct {
	segment kafkaproto.Offset
	pos     int64
	offset  kafkaproto.Offset
}

// copyScan finds the runs of readable batches in a directory. A corruption or a missing segment ends a run, and two runs
// are never joined, because the gap may have held transaction markers.
type copyScan struct {
	must  inventory
	bases []kafkaproto.Offset
	visit func(batch.Batch, filePosition) // may be nil

	earlier   findings
	runs      []salvage.Range
	runStarts []filePosition
	terms     []salvage.TermRange
	batchEnd  kafkaproto.Offset // of the last readable batch; its term ends earlier if it fills a gap
	samples   []salvage.Sample  // one for each term with records
	rejected  salvage.TermRange // see salvage.Copy
	problems  []scanProblem
	holes     int // how many of the problems are gaps between segments

	gaps      []salvage.Range // between the segments of a run
	wasSparse bool            // A segment lacks offsets before its last batch ends.

	inRun bool
	end   kafkaproto.Offset // no later batch may begin below it
	size  int64             // of the previous segment
}

// scanProblem is a corruption, and the offset that the readable records had reached before it.
type scanProblem struct {
	after kafkaproto.Offset
	err   error
}

func unjournaled(fsys vfs.FS, dir string) inventory {
	return inventory{fs: fsys, dir: dir, g: &journal.GroupState{}, lost: true}
}

// run returns only errors that are no corruption.
func (c *copyScan) run() error {
	c.earlier = readFindings(c.must.fs, c.must.dir)
	for i, base := range c.bases {
		if c.inRun && base > c.end {
			if err := c.checkHole(c.bases[i-1], base); kafkaproto.IsCorrupt(err) {
				c.endRun(err)
				c.holes++
			} else if err != nil {
				return err
			} else {
				c.gaps = append(c.gaps, salvage.Range{Start: c.end, End: base})
			}
		}
		c.extend(filePosition{base, 0, base}, base)
		if err := c.scanSegment(i); err != nil {
			return err
		}
	}
	return nil
}

// checkHole checks that compaction explains the offsets between the previous segment and the one at base.
func (c *copyScan) checkHole(previous, base kafkaproto.Offset) error {
	must := c.must
	sum, err := segment.ReadSummary(must.fs, must.dir, previous)
	if err != nil {
		return err
	}
	compacted := (sum == nil || sum.BaseIndex == 0) && (must.lost || base <= must.g.Window.FirstOffset) &&
		!c.earlier.breaksWithin(c.end, base)
	short := must.size(previous, c.size, false)
	must.g, must.lost = &journal.GroupState{}, false // a hole counts even below the log start, which the operator can lower
	return errors.Join(short, must.hole(c.end, base, compacted))
}

// extend continues the current run up to end, or begins one at a position.
func (c *copyScan) extend(at filePosition, end kafkaproto.Offset) {
	if !c.inRun {
		c.runs, c.runStarts, c.inRun = append(c.runs, salvage.Range{Start: at.offset}), append(c.runStarts, at), true
	}
	c.runs[len(c.runs)-1].End, c.end = end, end
}

func (c *copyScan) endRun(problem error) {
	if c.inRun {
		c.problems, c.inRun = append(c.problems, scanProblem{c.end, problem}), false
	}
}

func (c *copyScan) fileOf(i int) string {
	return path.Join(c.must.dir, segmentName(c.bases[i])+".log")
}

// scanSegment reads segment i. After a corruption it searches each following byte for the next batch.
func (c *copyScan) scanSegment(i int) (err error) {
	file, err := vfs.Open(c.must.fs, c.fileOf(i))
	if vfs.IsUnreadable(err) {
		c.endRun(err)
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if c.size, err = file.Size(); err != nil {
		return err
	}
	f := vfs.SkipUnreadable(file, c.size)
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, c.size), int(min(max(c.size, 4<<10), 1<<20)))
	var buf []byte
	for pos := int64(0); pos < c.size; {
		b, err := c.peekBatch(i, f, r, pos, &buf)
		if err != nil {
			return err
		}
		if b != nil {
			c.accept(b, filePosition{c.bases[i], pos, b.BaseOffset()})
		} else if c.inRun {
			c.endRun(c.badBatch(i, f, pos))
		}
		n, err := r.Discard(max(len(b), 1))
		if err != nil {
			return err
		}
		pos += int64(n)
	}
	return nil
}

// badBatch describes why no valid batch begins at pos.
func (c *copyScan) badBatch(i int, f *vfs.SkippingReader, pos int64) error {
	head, size := make([]byte, batch.HeaderSize), batch.HeaderSize
	n, _ := f.ReadAt(head, pos) // a short header fails to parse
	if h, err := batch.PeekHeader(head[:n]); err == nil {
		size = h.Size()
	}
	if err := f.Unreadable(pos, pos+int64(size)); err != nil {
		return err
	}
	return kafkaproto.Corruptf("%s: the batch at position %d is corrupt", c.fileOf(i), pos)
}

// peekBatch returns the batch at pos, where r stands, or nil if no valid batch begins there.
func (c *copyScan) peekBatch(i int, f *vfs.SkippingReader, r *bufio.Reader, pos int64, buf *[]byte) (batch.Batch, error) {
	if c.size-pos < batch.HeaderSize {
		return nil, nil
	}
	head, err := r.Peek(batch.HeaderSize)
	if err != nil {
		return nil, err
	}
	limit := c.bases[i] + math.MaxUint32
	if i+1 < len(c.bases) {
		limit = c.bases[i+1]
	}
	if base := batch.Batch(head).BaseOffset(); base < c.end || base >= limit { // the cheap test, for the search
		return nil, nil
	}
	h, malformed := batch.PeekHeader(head)
	if malformed != nil || !hasTerm(h) || int64(h.Size()) > c.size-pos || h.NextOffset() > limit || termOf(h) < c.lastTerm() {
		return nil, nil
	}
	var b batch.Batch
	if h.Size() <= r.Size() {
		b, err = r.Peek(h.Size())
	} else {
		*buf = append((*buf)[:0], make([]byte, h.Size())...)
		b = *buf
		_, err = io.ReadFull(io.NewSectionReader(f, pos, int64(h.Size())), b)
	}
	if err != nil || f.Unreadable(pos, pos+int64(len(b))) != nil || b.VerifyCRC() != nil || !c.plausible(i, h, pos) {
		return nil, err
	}
	return b, nil
}

// plausible checks a jump of the base offset or the term, which no CRC covers, against the batch that follows.
func (c *copyScan) plausible(i int, h batch.Header, pos int64) bool {
	if h.BaseOffset == c.end && termOf(h) == c.lastTerm() {
		return true
	}
	next, ok := c.headerAt(i, pos+int64(h.Size()))
	if !ok {
		known := max(c.must.g.HardState.Term, c.must.g.LastTerm())
		sum, _ := segment.ReadSummary(c.must.fs, c.must.dir, c.bases[i]) // without one, the segment may be compacted
		if dense := i == len(c.bases)-1 || sum != nil && sum.BaseIndex != 0; dense && c.inRun && h.BaseOffset > c.end {
			return false
		}
		return !c.must.lost && (termOf(h) <= known || c.lastTerm() > known) || c.confirmsEpoch(i, h, pos)
	}
	offsetJumps := c.end < next.BaseOffset && next.BaseOffset < h.NextOffset() && h.BaseOffset > c.end
	termJumps := c.lastTerm() <= termOf(next) && termOf(next) < termOf(h)
	return !offsetJumps && !termJumps
}

// confirmsEpoch judges the leader epoch of a last batch that no journal knows, and notes the highest that it rejects. The epoch
// checkpoint may lag, so it can confirm one but not refute it. Without a journal, only the summary or an earlier recovery does.
func (c *copyScan) confirmsEpoch(i int, h batch.Header, pos int64) (confirmed bool) {
	term := salvage.TermRange{Range: salvage.Range{Start: h.BaseOffset, End: h.NextOffset()}, Term: termOf(h)}
	if c.must.lost {
		at, isCorrupt := corruptLastEpoch(c.must.fs, c.must.dir, c.bases[i])
		confirmed = term != c.earlier.Rejected && (!isCorrupt || at != pos)
	} else {
		epochs, _ := segment.ReadEpochs(c.must.fs, c.must.dir) // an unreadable file confirms nothing
		confirmed = slices.ContainsFunc(epochs, func(e segment.EpochStart) bool { return e.Epoch == h.LeaderEpoch })
	}
	if !confirmed && term.Term > c.rejected.Term {
		c.rejected = term
	}
	return confirmed
}

// headerAt returns the header at a position of segment i, or at the end of that segment the first one of a later segment.
func (c *copyScan) headerAt(i int, pos int64) (batch.Header, bool) {
	for ; i < len(c.bases); i, pos = i+1, 0 {
		f, err := vfs.Open(c.must.fs, c.fileOf(i))
		if err != nil {
			break // the scan reports it when it gets there
		}
		var head [batch.HeaderSize]byte
		n, err := f.ReadAt(head[:], pos)
		_ = f.Close()
		if n > 0 || vfs.IsUnreadable(err) {
			h, err := batch.PeekHeader(head[:n])
			return h, err == nil && hasTerm(h)
		}
	}
	return batch.Header{}, false
}

func (c *copyScan) accept(b batch.Batch, at filePosition) {
	skips := c.inRun && b.BaseOffset() > c.end
	c.wasSparse = c.wasSparse || skips || b.BaseOffset()+kafkaproto.Offset(b.Count()) < b.NextOffset()
	c.extend(at, b.NextOffset())
	c.batchEnd = b.NextOffset()
	if term := termOf(b.Header()); len(c.terms) == 0 || term > c.lastTerm() {
		c.terms = append(c.terms, salvage.TermRange{Range: salvage.Range{Start: b.BaseOffset()}, Term: term})
	}
	term := &c.terms[len(c.terms)-1]
	if !fillsGap(b, *term) {
		term.End = b.NextOffset()
	}
	if n := len(c.samples); !b.IsControl() && (n == 0 || c.samples[n-1].Offset < term.Start) {
		c.samples = append(c.samples, salvage.Sample{Offset: b.BaseOffset(), CRC: b.CRC()})
	}
	if c.visit != nil {
		c.visit(b, at)
	}
}

// fillsGap reports whether a batch can be the filler that a recovery writes after a gap of compaction. Without a bucket
// it repeats the term before the gap, so it is no evidence that the term lasted. A mirror's filler follows no gap.
func fillsGap(b batch.Batch, term salvage.TermRange) bool {
	return b.Count() == 0 && b.NextOffset() == b.BaseOffset()+1 && term.Len() > 0 && b.BaseOffset() > term.End
}

func (c *copyScan) lastTerm() uint64 {
	if len(c.terms) == 0 {
		return 0
	}
	return c.terms[len(c.terms)-1].Term
}

// hasTerm is false for a corrupt leader epoch that termOf would take for the earliest term. No CRC covers the epoch.
func hasTerm(h batch.Header) bool { return h.LeaderEpoch >= kafkaproto.NoEpoch }

func termOf(h batch.Header) uint64 { return uint64(max(h.LeaderEpoch, 0)) }
