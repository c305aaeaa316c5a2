package source

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/valyala/bytebufferpool"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
)

const (
	workPerCall  = 12 << 20 // bytes read or decompressed
	workPerBatch = 512      // added for each batch
	maxPooled    = 2 << 20
)

// MalformedRule is what happens to a record whose delay header is not a time.
type MalformedRule int8

// The rules for malformed delay headers.
const (
	DeliverMalformed MalformedRule = iota
	RejectMalformed                // it becomes a dead letter
	KeepMalformed                  // it waits until the rule changes
)

// Rules are the settings that decide which records are delivered, and when.
type Rules struct {
	ViewFilter, GroupFilter string
	DelayHeader             string
	Malformed               MalformedRule // only with DelayHeader
	KeyOrder                bool
	ReadCommitted           bool
	KeepFormerMatches       bool // of GroupFilter; see selector.Matcher
}

func (r Rules) decodes() bool { return r != Rules{ReadCommitted: r.ReadCommitted} }

// Reader reads one log under fixed rules.
type Reader struct {
	// Turn takes the memory for batches without waiting, because the caller holds a lock.
	Turn memory.Turn
	// MalformedDelays counts the delay headers that could not be parsed.
	MalformedDelays int64

	// FieldsInKey and FieldsInValue report that the group's filter reads that part of a record with its schema.
	FieldsInKey, FieldsInValue bool

	log      *store.Log
	rules    Rules
	matchers []*selector.Matcher
	// undecided is set when a filter meets an unknown schema. It ends the walk (R3).
	undecided error
	resume    kafkaproto.Offset // where the last Collect ran out of work
	// reach is the number of most overdue records that the next Collect selects.
	reach int
	// undelayed is the due time of the latest record without a delay. It keeps such records in offset order.
	undelayed int64
	excerpt   excerpt
}

// NewReader fails if a filter does not compile. The readers of a broker share cached, the size of their excerpts.
func NewReader(log *store.Log, rules Rules, cached *atomic.Int64) (*Reader, error) {
	r := &Reader{log: log, rules: rules, reach: math.MaxInt32, excerpt: excerpt{total: cached, lastBatch: -1}}
	r.Turn.Begin(context.Background())
	for _, text := range []string{rules.ViewFilter, rules.GroupFilter} {
		if text == "" {
			continue
		}
		f, err := selector.Compile(text)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.InvalidConfig, "invalid filter: %v", err)
		}
		m := f.Matcher(log.TP().Partition, log.Schemas())
		if text == rules.GroupFilter {
			r.FieldsInKey, r.FieldsInValue = f.SchemaFields()
			if rules.KeepFormerMatches {
				m.KeepFormerMatches()
			}
		}
		r.matchers = append(r.matchers, m)
	}
	return r, nil
}

func (r *Reader) matches(rec *batch.Record) bool {
	for _, m := range r.matchers {
		if ok, err := m.Decide(rec); !ok {
			r.undecided = err
			return false
		}
	}
	return true
}

// step calls visit, and fails if that asked the filters about a record that they cannot decide.
func (r *Reader) step(b batch.Batch, rec *batch.Record, visit func(batch.Batch, *batch.Record) bool) (bool, error) {
	r.undecided = nil
	if more := visit(b, rec); r.undecided == nil {
		return more, nil
	}
	return false, fmt.Errorf("filter offset %d of %s: %w", rec.Offset, r.log.TP(), r.undecided)
}

// batchAt returns the batch that holds an offset, or the next one. The range is empty if there is none.
func (r *Reader) batchAt(off kafkaproto.Offset) (store.Range, error) {
	return r.log.Read(off, 1, r.log.EndOffset(), true)
}

func (r *Reader) readAt(in store.Range, buf []byte) error {
	if n, err := in.ReadAt(buf, 0); n < len(buf) {
		return fmt.Errorf("read %s after offset %d: %w", r.log.TP(), in.First, err)
	}
	return nil
}

var batchBuffers bytebufferpool.Pool

// load passes the verified batches of a range to use, which must not keep them.
func (r *Reader) load(in store.Range, use func(batches []byte) error) error {
	reserved, err := memory.Reads.ReserveFor(&r.Turn, in.Len)
	if err != nil {
		return ErrNoMemory
	}
	defer reserved.Release()
	buf := batchBuffers.Get()
	if buf.B = slices.Grow(buf.B[:0], in.Len)[:in.Len]; in.Len <= maxPooled {
		defer batchBuffers.Put(buf)
	}
	if err := in.ReadBatches(buf.B); err != nil {
		return fmt.Errorf("read %s after offset %d: %w", r.log.TP(), in.First, err)
	}
	return use(buf.B)
}

// verify checks batches that are not decoded.
func (r *Reader) verify(in store.Range) error { return r.load(in, func([]byte) error { return nil }) }

// walk decodes the batch in a range until visit returns false, and returns the work done. It fails with
// INVALID_RECORD if the batch is intact but cannot be decoded.
func (r *Reader) walk(one store.Range, visit func(batch.Batch, *batch.Record) bool) (work int, err error) {
	err = r.load(one, func(batches []byte) error {
		b, err := batch.First(batches)
		if err == nil {
			work, err = r.walkBatch(b, visit)
		}
		return err
	})
	return work, err
}

func (r *Reader) walkBatch(b batch.Batch, visit func(batch.Batch, *batch.Record) bool) (int, error) {
	last := b.LastOffset()
	decoded, err := b.WalkFor(&r.Turn, batch.ReadLimit(), func(rec *batch.Record) (bool, error) {
		if rec.Offset > last { // an offset outside the batch belongs to another record
			return true, nil
		}
		return r.step(b, rec, visit)
	})
	if errors.Is(err, memory.ErrFull) {
		return 0, ErrNoMemory
	}
	if errors.Is(err, batch.ErrMalformed) || errors.Is(err, batch.ErrTooLarge) {
		err = kafkaproto.Faultf(kerr.InvalidRecord, "cannot decode offsets %d to %d of %s: %v; once the earlier records are finished, "+
			"move the group to offset %d to skip them",
			b.BaseOffset(), last, r.log.TP(), err, last+1)
	}
	return max(decoded, len(b)), err
}

// TimestampAt returns the largest timestamp of the batch at an offset, or batch.NoTimestamp if it cannot be read. For a
// batch that is only in object storage it returns that of a later one, and starts no download.
func (r *Reader) TimestampAt(off kafkaproto.Offset) int64 {
	if ts, remote := r.log.RemoteTimestamp(off); remote {
		return ts
	}
	one, err := r.batchAt(off)
	defer one.Release()
	header := make(batch.Batch, batch.HeaderSize)
	if err != nil || one.Len == 0 || r.readAt(one, header) != nil {
		return batch.NoTimestamp
	}
	return header.MaxTimestamp()
}

// BytesFrom returns the size of the batches between two offsets, or enough if there are more than that.
func (r *Reader) BytesFrom(off, limit kafkaproto.Offset, enough int) int {
	if off >= limit {
		return 0
	}
	all, err := r.log.Read(off, enough, limit, true)
	defer all.Release()
	if err != nil || all.Next < limit {
		return enough
	}
	return all.Len
}
