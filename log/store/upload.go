package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
)

// ErrNotLocal means that records to upload have left this disk, or were compacted, since they were chosen.
var ErrNotLocal = errors.New("the records are no longer in the local segments")

// Upload is a range of whole local batches that are synced, committed and decided. It holds no file and delays
// neither retention nor compaction, so it needs no release.
type Upload struct {
	// The range covers the offsets from Base to before Next. It is empty if they are equal.
	Base, Next kafkaproto.Offset
	// Bytes is the size of the batches. It can be 0 for a range that compaction has emptied.
	Bytes int64
	// WrittenMs is the time of the last write to the range's segments, or 0 if it is unknown.
	WrittenMs int64
	// Aborted are the aborted transactions that overlap the range, in the order of their markers. A list that was
	// rebuilt after an eviction omits, or begins later, those whose earlier batches are only in the bucket.
	Aborted []segment.AbortedTxn
	// Crossing are the transactions with records before Next and their marker at or after it, by producer.
	Crossing []bucket.Crossing
	// Epochs cover the offsets from the log start to Next.
	Epochs []bucket.Epoch

	l     *Log
	parts []uploadPart
}

// uploadPart is the bytes of a segment from one position to before another.
type uploadPart struct {
	seg      *segment.Segment
	from, to int64
}

// Uploadable returns the batches from the one that holds from to before limit, at most maxBytes of them but at least
// one. crossing are the transactions that cross from, as the previous Upload or the manifest lists them. Records below
// the log start are available while their segment is. It waits for a sync and reads the batches' headers.
func (l *Log) Uploadable(from, limit kafkaproto.Offset, maxBytes int64, crossing []bucket.Crossing) (*Upload, error) {
	return ChooseUpload(l, from, limit, maxBytes, crossing, func(batch.Header) {})
}

// ChooseUpload is Log.Uploadable, and passes the header of each chosen batch to visit, in order.
func ChooseUpload(l *Log, from, limit kafkaproto.Offset, maxBytes int64, crossing []bucket.Crossing, visit func(batch.Header)) (*Upload, error) {
	limit = min(limit, l.HighWatermark(), l.FirstUndecided())
	if err := l.Offline(); err != nil {
		return nil, err
	}
	if l.SyncedOffset() < l.HighWatermark() { // the marker that decides a transaction can lie beyond limit
		if err := l.Flush(); err != nil {
			return nil, err
		}
	}
	u := &Upload{Base: from, Next: from, l: l}
	open := make(map[kafkaproto.ProducerID]bucket.Crossing, len(crossing))
	for _, c := range crossing {
		open[c.Producer] = c
	}
	if err := u.choose(limit, maxBytes, open, visit); err != nil {
		return nil, u.failed(err)
	}
	for _, part := range u.parts {
		u.WrittenMs = max(u.WrittenMs, l.lastWrite([]*segment.Segment{part.seg}))
	}
	if err := u.listAborted(open); err != nil {
		return nil, u.failed(err)
	}
	if err := u.markWhole(open); err != nil {
		return nil, u.failed(err)
	}
	u.Crossing = slices.SortedFunc(maps.Values(open), func(a, b bucket.Crossing) int { return cmp.Compare(a.Producer, b.Producer) })
	for i, e := range l.keptEpochs() {
		if i == 0 || e.Start < u.Next {
			u.Epochs = append(u.Epochs, bucket.Epoch{Epoch: e.Epoch, Start: e.Start})
		}
	}
	return u, nil
}

// uploadAborted is the number of aborted transactions after which an upload ends early, because the writer and the
// readers of an object hold all of them in memory. They take 1 MiB.
const uploadAborted = 1 << 15

// abortCounter estimates the aborted transactions of an upload. A header does not show a marker's kind, so it
// consults the lists after every few thousand markers.
type abortCounter struct {
	countedTo        kafkaproto.Offset
	markers, aborted int
}

// add returns errStop once the upload has enough.
func (c *abortCounter) add(l *Log, h batch.Header) error {
	if !h.IsControl() {
		return nil
	}
	c.markers++
	if c.markers%(uploadAborted/8) != 0 {
		return nil
	}

	list, err := abortedBetween(l, l.list.Local(), c.countedTo, h.NextOffset())
	c.countedTo = h.NextOffset()
	c.aborted += len(list)
	if err == nil && c.aborted >= uploadAborted {
		return errStop
	}
	return err
}

// choose finds the end of the range, and updates the transactions that are open there.
func (u *Upload) choose(limit kafkaproto.Offset, maxBytes int64, open map[kafkaproto.ProducerID]bucket.Crossing, visit func(batch.Header)) error {
	segs := u.l.list.Local()
	at := segmentAt(segs, u.Base)
	if at < 0 {
		return segment.ErrGone
	}
	aborts := abortCounter{countedTo: u.Base}
	for _, seg := range segs[at:] {
		if u.Next = max(u.Next, min(seg.BaseOffset(), limit)); u.Next >= limit { // over a gap that compaction left
			return nil
		}
		pos, err := segments.Position(seg, u.Next)
		if err != nil {
			return err
		}
		part := uploadPart{seg, pos, pos}
		_, err = seg.ScanHeaders(pos, func(h batch.Header, _ int64) error {
			if h.BaseOffset >= limit {
				u.Next = limit
			}
			if h.NextOffset() > limit || u.Bytes > 0 && u.Bytes+int64(h.Size()) > maxBytes {
				return errStop
			}
			u.Base, u.Next, u.Bytes = min(u.Base, h.BaseOffset), h.NextOffset(), u.Bytes+int64(h.Size())
			part.to += int64(h.Size())
			visit(h)
			if _, known := open[h.ProducerID]; h.IsControl() {
				delete(open, h.ProducerID)
			} else if h.IsTransactional() && !known {
				open[h.ProducerID] = bucket.Crossing{Producer: h.ProducerID, Epoch: h.ProducerEpoch, First: h.BaseOffset, Committed: true}
			}
			if u.Next == limit { // a truncation may be removing what follows
				return errStop
			}
			return aborts.add(u.l, h)
		})
		if part.to > part.from {
			u.parts = append(u.parts, part)
		}
		if err != nil {
			return unlessStopped(err)
		}
	}
	return nil
}

// listAborted sets Aborted and marks the aborted transactions among the open ones.
func (u *Upload) listAborted(open map[kafkaproto.ProducerID]bucket.Crossing) error {
	segs := u.l.list.Local()
	at := segmentAt(segs, u.Base)
	if at < 0 {
		return segment.ErrGone
	}
	var err error
	u.Aborted, err = abortedBetween(u.l, segs, u.Base, u.Next)
	for _, a := range u.Aborted {
		if c, ok := open[a.ProducerID]; ok && a.LastOffset >= u.Next {
			c.Committed = false
			open[a.ProducerID] = c
		}
	}
	return err
}

// markWhole finds the committed transactions among the open ones whose next batch is their marker.
func (u *Upload) markWhole(open map[kafkaproto.ProducerID]bucket.Crossing) error {
	sought := make(map[kafkaproto.ProducerID]bool)
	for id, c := range open {
		if c.Whole = false; c.Committed {
			sought[id] = true
		}
		open[id] = c
	}
	segs, hw := u.l.list.Local(), u.l.HighWatermark()
	for _, seg := range segs[max(segmentAt(segs, u.Next), 0):] {
		if len(sought) == 0 || max(seg.BaseOffset(), u.Next) >= hw {
			break
		}
		pos, err := segments.Position(seg, max(u.Next, seg.BaseOffset()))
		if err != nil {
			return err
		}
		_, err = seg.ScanHeaders(pos, func(h batch.Header, _ int64) error {
			if c := open[h.ProducerID]; sought[h.ProducerID] {
				c.Whole = h.IsControl()
				open[h.ProducerID] = c
				delete(sought, h.ProducerID)
			}
			if len(sought) == 0 || h.NextOffset() >= hw {
				return errStop
			}
			return nil
		})
		if err != nil {
			return unlessStopped(err)
		}
	}
	return nil
}

// Scan visits the batches in order, each verified and valid only during the call. Every scan visits the same bytes or
// fails, with ErrNotLocal if a segment has left the log. An error of visit is returned as it is.
func (u *Upload) Scan(visit func(batch.Batch) error) error {
	for _, part := range u.parts {
		var own error
		step := part.from
		_, err := part.seg.Scan(part.from, part.to, func(b batch.Batch, pos int64) error {
			if err := b.VerifyCRC(); err != nil {
				return err
			}
			if pos >= step {
				step = pos + pace.StepBytes
				prefetchScan(u.l.store.priority, part.seg, b.NextOffset())
			}
			if own = visit(b); own != nil {
				return errStop
			}
			return nil
		})
		if own != nil {
			return own
		}
		if err != nil {
			return u.failed(err)
		}
	}
	return nil
}

func (u *Upload) failed(err error) error {
	if unlessGone(err) == nil {
		return fmt.Errorf("upload %s from offset %d: %w", u.l.tp, u.Base, ErrNotLocal)
	}
	return u.l.readFailed(err)
}

// Backlog describes the records that are not uploaded.
type Backlog struct {
	// From is the uploaded end, or the log start if that is higher. Records can be uploaded up to before To, which an
	// open transaction holds below the high watermark.
	From, To kafkaproto.Offset
	// Bytes is the size of the records from From to the high watermark, and ReadyBytes of those before To.
	Bytes, ReadyBytes int64
	// FirstTimestamp is the largest timestamp in the batch at From, or -1.
	FirstTimestamp int64
	// RetentionWaits means that local retention would delete a segment if it were uploaded. LowDisk means that the
	// disk is running out of space.
	RetentionWaits, LowDisk bool
	// CompactionWaits means that the pointer keeps the cleaner from a sealed segment, and CompactionOverdue that
	// max.compaction.lag.ms has passed for it.
	CompactionWaits, CompactionOverdue bool
}

// Backlog reads an index and a header if records are pending, and nothing otherwise.
func (l *Log) Backlog() (Backlog, error) {
	p, c, hw := l.Remote(), l.config.Load(), l.HighWatermark()
	if p.State == bucket.Off {
		p.End = 0
	}
	b := Backlog{From: max(p.End, l.StartOffset()), FirstTimestamp: -1, LowDisk: l.store.space.tight.Load()}
	b.To = max(b.From, min(hw, l.FirstUndecided()))
	if err := l.Offline(); err != nil || b.From >= hw {
		return b, err
	}
	segs, nowMs := l.list.Local(), l.store.nowMs()
	var err error
	if b.Bytes, err = bytesBetween(segs, b.From, hw); err == nil {
		if b.ReadyBytes = b.Bytes; b.To < hw {
			b.ReadyBytes, err = bytesBetween(segs, b.From, b.To)
		}
	}
	if seg := findSegment(segs, b.From); err == nil && seg != nil {
		var h batch.Header
		var found bool
		if h, _, found, err = seg.FindTime(0, b.From); found {
			b.FirstTimestamp = h.MaxTimestamp
		}
	}
	if unlessGone(err) != nil {
		return b, l.readFailed(err)
	}
	if !c.Compact {
		_, next, _ := l.locallyExpired(hw, nowMs)
		b.RetentionWaits = next > b.From
	} else if at := max(segmentAt(segs, b.From), 0); p.State == bucket.Backup && at < len(segs)-1 {
		first, _ := segs[at].FirstTimestamp()
		b.CompactionWaits = true
		b.CompactionOverdue = c.MaxCompactionLag > 0 && first < nowMs-c.MaxCompactionLag.Milliseconds()
	}
	return b, nil
}

// bytesBetween is the size of the local batches from the one that holds from to before the one that holds to.
func bytesBetween(segs []*segment.Segment, from, to kafkaproto.Offset) (n int64, err error) {
	for _, seg := range segs[max(segmentAt(segs, from), 0):] {
		if seg.BaseOffset() >= to {
			break
		}
		first, last := int64(0), seg.Size()
		if from > seg.BaseOffset() {
			if first, err = segments.Position(seg, from); err != nil {
				return 0, err
			}
		}
		if to < seg.NextOffset() {
			if last, err = segments.Position(seg, to); err != nil {
				return 0, err
			}
		}
		n += max(last-first, 0)
	}
	return n, nil
}
