package indexer

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// Rewrite builds the index of a segment that the cleaner is writing, from records that it has decompressed anyway.
// After a failure it does nothing, and the indexer builds the file later. A nil Rewrite also does nothing.
type Rewrite struct {
	indexer  *Indexer
	tp       kafkaproto.TopicPartition
	seg      *segment.Segment // nil after a failure
	keys     keysOf
	table    keyindex.Table
	w        *segment.KeyWriter
	overflow bool // the current batch has too many hashes, or an unknown schema
	complete bool // keys has all hashes of the current batch
}

// Rewrite starts an index for seg. It returns nil if there are no fields.
func (k *Indexer) Rewrite(tp kafkaproto.TopicPartition, seg *segment.Segment, fields []keyindex.Field) *Rewrite {
	if len(fields) == 0 {
		return nil
	}
	return &Rewrite{indexer: k, tp: tp, seg: seg, keys: newKeysOf(fields, k.env.Schemas(tp.Topic))}
}

func (r *Rewrite) active() bool { return r != nil && r.seg != nil }

// BeginBatch forgets the records of the previous batch.
func (r *Rewrite) BeginBatch() {
	if r.active() {
		r.keys.hashes, r.overflow, r.complete = r.keys.hashes[:0], false, false
	}
}

// Record notes a record that stays in the current batch.
func (r *Rewrite) Record(record *batch.Record) {
	if r.active() && !r.overflow {
		r.overflow = r.keys.hash(record, 0) != nil
	}
}

// EndBatch declares that Record has seen all records that stay, so that Add need not read them.
func (r *Rewrite) EndBatch() {
	if r.active() {
		r.complete = !r.overflow
	}
}

// Add indexes the batch that is written at pos.
func (r *Rewrite) Add(b batch.Batch, pos int64) {
	if !r.active() {
		return
	}
	var err error
	if r.complete {
		r.keys.put(&r.table, pos, nil)
	} else {
		err = r.keys.add(&r.table, b, pos, batch.ReadLimit())
	}
	r.complete = false
	if err == nil && r.table.Bytes() > r.indexer.o.Part {
		err = r.flush()
	}
	if err != nil {
		r.end(err)
	}
}

func (r *Rewrite) flush() (err error) {
	if r.w == nil {
		if r.w, err = r.indexer.writeKeys(r.seg, r.keys.fields); err != nil {
			return err
		}
	}
	defer r.table.Reset()
	return r.indexer.writePart(r.w, &r.table)
}

// Commit finishes the file. The segment must be sealed.
func (r *Rewrite) Commit() {
	if !r.active() {
		return
	}
	err := r.flush()
	if err == nil {
		err = r.w.Commit()
		r.w = nil
	}
	r.end(err)
}

// Abort removes an unfinished file.
func (r *Rewrite) Abort() {
	if r.active() {
		r.end(nil)
	}
}

func (r *Rewrite) end(err error) {
	if r.w != nil {
		err = errors.Join(err, r.w.Abort())
	}
	if r.seg = nil; err != nil {
		r.indexer.env.Logger.Warn("failed to write the key index of a cleaned segment; it will be rebuilt",
			"partition", r.tp.String(), "error", err)
	}
}
