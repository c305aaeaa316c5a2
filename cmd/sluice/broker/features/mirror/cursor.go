package mirror

import (
	"errors"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
)

const (
	// foreignProducer is set in the producer id of every copied transaction (M3). Local ids count up from 0.
	foreignProducer kafkaproto.ProducerID = 1 << 62
	// fillerSpan is the most offsets that a batch or a segment can address.
	fillerSpan kafkaproto.Offset = 1 << 31
	// fillersPerFetch limits the segments that one response creates.
	fillersPerFetch = 16
	// maxGap limits the total number of those segments.
	maxGap kafkaproto.Offset = 1 << 44
)

// stopError is a failure that an operator must resolve.
type stopError struct {
	reason string
	// latched keeps the partition stopped until the mirror is resumed, because the evidence may disappear.
	latched bool
}

func (e *stopError) Error() string { return e.reason }

func stopf(format string, args ...any) error { return &stopError{reason: fmt.Sprintf(format, args...)} }

func divergedf(format string, args ...any) error {
	return &stopError{reason: fmt.Sprintf(format, args...) + "; delete the local topic to copy it again", latched: true}
}

// fingerprint identifies a record in a way that compaction does not change.
type fingerprint struct {
	offset     kafkaproto.Offset
	timestamp  int64
	key, value uint64
}

func fingerprintOf(r *batch.Record) fingerprint {
	return fingerprint{r.Offset, r.Timestamp, xxhash.Sum64(r.Key), xxhash.Sum64(r.Value)}
}

// bounds are the log start offset and the high watermark of a source partition.
type bounds struct{ start, end kafkaproto.Offset }

// cursor turns the fetch responses of one partition into batches to append. Discard it after any error, including a
// failed append.
type cursor struct {
	end  kafkaproto.Offset // the local log end, once the returned batches are appended
	next kafkaproto.Offset // the offset to fetch; below end until last has been compared (M2)
	last fingerprint       // the last local record when the cursor was opened
	// fresh is true until the log has reached the source's log start for the first time.
	fresh bool
	// skip is nil unless the next response may pass offsets that the source has deleted.
	skip *skipping
}

// openCursor continues at the end of a log.
func openCursor(l *store.Log) (*cursor, error) {
	end := l.EndOffset()
	c := &cursor{end: end, next: end, fresh: end%fillerSpan == 0}
	if end == l.StartOffset() {
		return c, nil
	}
	tail, err := l.Read(end-1, 1, end, true)
	if err != nil || tail.Len == 0 {
		return c, err
	}
	defer tail.Release()
	b := make(batch.Batch, tail.Len)
	if err := tail.ReadBatches(b); err != nil {
		return nil, err
	}
	// A batch that cannot be decoded was copied as it is. Its decodable prefix cannot be compared alone.
	var last fingerprint
	_, err = b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		last = fingerprintOf(r)
		return true, nil
	})
	if err == nil && b.Count() > 0 && last.offset == min(max(last.offset, b.BaseOffset()), b.LastOffset()) {
		c.last, c.next, c.fresh = last, last.offset, false
	}
	return c, nil
}

func (c *cursor) verified() bool { return c.next >= c.end }

// reposition handles a fetch offset that is outside the source's log.
func (c *cursor) reposition(source bounds) error {
	if source.end < c.end {
		return divergedf("the source was truncated: it ends at offset %d and the copy at %d", source.end, c.end)
	}
	c.next = max(c.next, source.start)
	return nil
}

// accept returns the batches to append for a fetch at c.next. It modifies records, which the result aliases.
func (c *cursor) accept(records []byte, source bounds) (out []batch.Batch, err error) {
	for {
		b, err := batch.First(records)
		if errors.Is(err, io.ErrUnexpectedEOF) { // a response may end with a partial batch
			break
		}
		if err == nil {
			err = b.VerifyCRC()
		}
		if err != nil && len(out) > 0 {
			return out, nil // the next fetch reports it
		}
		if err != nil {
			return nil, stopf("the source's data at offset %d is corrupt, or older than message format 2: %v", c.next, err)
		}
		records = records[len(b):]
		switch {
		case b.Count() == 0: // Kafka's cleaner leaves these for its producer state
		case b.BaseOffset() < c.end:
			if err := c.compare(b); err != nil {
				return nil, err
			}
		default:
			if out, err = c.place(out, b, source); err != nil || c.end < b.NextOffset() {
				c.next = max(c.next, c.end) // the filled part of the gap has no record to compare
				return out, err
			}
		}
		c.next = max(c.next, b.NextOffset())
	}
	if c.next >= source.end && c.next > c.end { // no batch follows the gap
		if err := c.checkGap(c.next, source); err != nil {
			return nil, err
		}
		out = c.fill(c.abortOpen(out, c.next), c.next)
	}
	return out, nil
}

// compare checks a source batch that begins below the local log end.
func (c *cursor) compare(b batch.Batch) error {
	same := b.NextOffset() <= c.end
	if same && b.NextOffset() > c.next {
		_, err := b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
			if r.Offset >= c.next {
				same = fingerprintOf(r) == c.last
			}
			return true, nil
		})
		same = same && err == nil
	}
	if !same {
		return divergedf("the source was truncated and rewritten: its records differ from the copy before offset %d", c.end)
	}
	return nil
}

// checkGap accepts a gap up to an offset, unless the source has deleted records in it.
func (c *cursor) checkGap(to kafkaproto.Offset, source bounds) error {
	if deleted := min(to, source.start); deleted > c.end && !c.fresh {
		if c.skip == nil || int64(len(c.skip.aborts)) > int64(deleted-c.end) { // each marker takes an offset
			return c.missed(source)
		}
	}
	if to-c.end > maxGap {
		return stopf("the source skips from offset %d to %d, more than the limit of %d offsets", c.end, to, maxGap)
	}
	return nil
}

func (c *cursor) missed(source bounds) error {
	return divergedf("the source deleted offsets %d to %d before they were copied", c.end, source.start-1)
}

// place adds b to out (M1). If the gap before b is too large for one response, it only fills a part of that.
func (c *cursor) place(out []batch.Batch, b batch.Batch, source bounds) ([]batch.Batch, error) {
	if err := c.checkGap(b.BaseOffset(), source); err != nil {
		return nil, err
	}
	deleted := min(b.BaseOffset(), source.start)
	if out = c.fill(c.abortOpen(out, deleted), deleted); c.end < b.BaseOffset() {
		// Some clients fail on a batch without records, so above the log start a filler is the last resort.
		if extended, err := b.ExtendedTo(c.end); err == nil {
			b = extended
		} else if out = c.fill(out, b.BaseOffset()); c.end < b.BaseOffset() {
			return out, nil
		}
	}
	switch {
	case !b.HasProducer():
	case b.IsTransactional():
		b.SetProducer(batch.Producer{ID: b.ProducerID() | foreignProducer, Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()})
	default: // the producer can never retry here, so its state would only take memory; this also removes a broker's mark
		b.SetProducer(batch.Producer{ID: kafkaproto.NoProducerID, Epoch: -1, BaseSequence: batch.NoSequence})
	}
	c.end, c.fresh = b.NextOffset(), false
	return append(out, b), nil
}

// abortOpen begins a skip up to an offset with the markers for the open transactions.
func (c *cursor) abortOpen(out []batch.Batch, to kafkaproto.Offset) []batch.Batch {
	if c.skip == nil || to <= c.end {
		return out
	}
	for _, marker := range c.skip.aborts {
		marker.SetBaseOffset(c.end)
		out, c.end = append(out, marker), c.end+1
	}
	c.skip.aborts = nil
	return out
}

// fill advances the log end towards an offset with batches that have no records.
func (c *cursor) fill(out []batch.Batch, to kafkaproto.Offset) []batch.Batch {
	for c.end < to && len(out) < fillersPerFetch {
		span := min(to-c.end, fillerSpan)
		out = append(out, batch.Filler(c.end, int32(span-1)))
		c.end, c.fresh = c.end+span, c.fresh && span == fillerSpan
	}
	return out
}
