package erasure

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/store"
)

type partitionKey struct {
	partition int32
	key       int
}

// scan examines the batches of one file or object.
type scan struct {
	page *page
	// like is the finding to add for each key that has a value.
	like ask.Finding
	// log is set if the batches are those of an open replica.
	log *store.Log
	// foreign is true if the batches may belong to another topic.
	foreign bool
	seen    map[int]bool
}

func (s *scan) visitor(ctx context.Context) func(batch.Batch) error {
	s.seen = make(map[int]bool)
	return func(b batch.Batch) error {
		if err := errors.Join(ctx.Err(), s.page.Need(bufferBytes+len(b)), b.VerifyCRC()); err != nil || b.IsControl() {
			return err
		}
		_, err := b.WalkFor(ctx, batch.ReadLimit(), func(r *batch.Record) (bool, error) { return true, s.visit(b, r) })
		return err
	}
}

func (s *scan) visit(b batch.Batch, r *batch.Record) error {
	if r.Key == nil {
		return nil
	}
	if r.Value != nil && !s.foreign {
		s.noteSchema(r)
	}

	key, wanted := s.page.keys[string(r.Key)]
	if !wanted && r.Value != nil {
		return s.noteSpelling(b, r)
	}
	if !wanted {
		return nil
	}
	if r.Value != nil && !s.seen[key] {
		s.seen[key] = true
		s.like.Key = key
		s.page.add(s.like)
	}
	if s.log == nil {
		return nil
	}
	return s.noteNewest(b, r, key)
}

// keyHeader returns the header that names the schema of a record's key, or nil.
func keyHeader(r *batch.Record) (header []byte) {
	for value := range r.HeaderValues(format.KeyHeader) {
		header = value
	}
	return header
}

// noteSchema lets the client verify that it has encoded its keys with every schema in use.
func (s *scan) noteSchema(r *batch.Record) {
	header := keyHeader(r)
	result := &s.page.result
	frame, err := format.ParseFrame(r.Key, header)
	if err != nil {
		result.PlainKeys = true
		return
	}
	schema := ask.KeySchema{ID: frame.ID, GUID: frame.GUID, InHeader: header != nil}
	if len(result.KeySchemas) < ask.MaxKeySchemas && !slices.Contains(result.KeySchemas, schema) {
		result.KeySchemas = append(result.KeySchemas, schema)
	}
}

func (s *scan) noteNewest(b batch.Batch, r *batch.Record, key int) error {
	p := s.page
	at := partitionKey{partition: s.like.Partition, key: key}
	i, known := p.newest[at]
	highWatermark := s.log.HighWatermark()
	superseded := known && p.result.Newest[i].Offset >= r.Offset
	uncommittedTombstone := r.Value == nil && r.Offset >= highWatermark
	if superseded || uncommittedTombstone || r.Offset < s.log.StartOffset() {
		return nil
	}

	lastStable := s.log.LastStable(highWatermark) // first, because the transaction may abort meanwhile
	if b.IsTransactional() {
		aborted, err := s.log.Aborted(b.BaseOffset(), b.NextOffset())
		if err != nil || slices.ContainsFunc(aborted, func(a store.AbortedTxn) bool { return a.ProducerID == b.ProducerID() }) {
			return err
		}
	}

	newest := ask.NewestRecord{
		Partition: at.partition, Key: key, Offset: r.Offset, Timestamp: r.Timestamp, Tombstone: r.Value == nil,
		Undecided: r.Offset >= lastStable && lastStable < highWatermark,
	}
	if known {
		p.result.Newest[i] = newest
		return nil
	}
	p.newest[at] = len(p.result.Newest)
	p.result.Newest = append(p.result.Newest, newest)
	return nil
}
