package view

import (
	"bytes"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// output makes the batches of a fetch.
type output struct {
	buf    []byte
	max    int
	minOne bool              // the first batch is given whole, even above max
	from   kafkaproto.Offset // a batch is of use only with a match from here on
	behind kafkaproto.Offset // the last match that was given

	builder  batch.Builder
	deferred bool // the builder does not hold the matches of the current batch
	// again gives the matches of a batch once more.
	again func(b batch.Batch, add func(*batch.Record) error) error
}

// Matches are copied while a batch is scanned, up to these bounds. Beyond them the batch is decoded a second
// time, and only if it has to be trimmed.
const (
	eagerBytes   = 1 << 20
	eagerHeaders = 1 << 10
)

func (o *output) record(b batch.Batch, r *batch.Record, m matches) {
	if m.count == 1 {
		o.deferred = false
		o.builder.Reset(trimmed(b, r.Offset))
	}
	// A client may send offsets in any order, and then the first match is not the base offset.
	if o.deferred = o.deferred || r.Offset < m.last || !fits(r, eagerBytes-o.builder.Size()); !o.deferred {
		o.builder.Add(rebased(r, m.first))
	}
}

// fits reports whether r takes at most about n bytes.
func fits(r *batch.Record, n int) bool {
	if r.HeaderCount() > eagerHeaders {
		return false
	}
	for key, value := range r.AllHeaders() {
		n -= len(key) + len(value)
	}
	return len(r.Key)+len(r.Value) <= n
}

func rebased(r *batch.Record, base kafkaproto.Offset) batch.Record {
	kept := *r
	kept.OffsetDelta = int32(r.Offset - base)
	return kept
}

// trimmed is how a batch begins that holds some records of another. Nothing is left of who wrote it: his
// sequence numbers would have holes, and his transaction was resolved here.
func trimmed(b batch.Batch, base kafkaproto.Offset) batch.BuilderOptions {
	return batch.BuilderOptions{
		Codec: b.Codec(), BaseOffset: base, LeaderEpoch: b.LeaderEpoch(), KeepOffsets: true,
		TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(),
	}
}

func (o *output) batch(b batch.Batch, m matches) (more bool, err error) {
	before := len(o.buf)
	switch {
	case m.last < o.from:
		return true, nil
	case m.unreadable != nil && before > 0:
		return false, errFull
	case m.unreadable != nil:
		return false, m.unreadable
	case m.count == b.Count() && m.last == b.LastOffset():
		if o.exceeds(before, len(b)) {
			return false, errFull
		}
		o.buf = append(o.buf, b...)
	case o.deferred:
		err = o.rebuild(b, m)
	default:
		o.buf, err = o.builder.AppendTo(o.buf)
	}
	if err != nil {
		return false, err
	}
	if o.exceeds(before, len(o.buf)-before) {
		o.buf = bytes.Clone(o.buf[:before]) // the response must not keep the rejected batch in memory
		return false, errFull
	}
	o.behind = m.last + 1
	return len(o.buf) < o.max, nil
}

// exceeds reports whether a batch of n bytes does not fit after the given number of bytes.
func (o *output) exceeds(before, n int) bool { return before+n > o.max && (before > 0 || !o.minOne) }

// rebuild decodes b again and appends a batch of its matches. It finishes inside the last callback, so that the
// uncompressed copy exists only while the decoder holds its memory reservation.
func (o *output) rebuild(b batch.Batch, m matches) error {
	builder := batch.NewBuilder(trimmed(b, m.first))
	return o.again(b, func(r *batch.Record) (err error) {
		if builder.Add(rebased(r, m.first)); builder.Len() == int(m.count) {
			o.buf, err = builder.AppendTo(o.buf)
		}
		return err
	})
}
