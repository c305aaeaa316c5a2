package remote

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
)

// records implements lookup.Chunked.
type records struct{ o *object }

func (r records) Name() string            { return r.o.in.partition.DataKey(r.o.Name) }
func (r records) Base() kafkaproto.Offset { return r.o.Base }
func (r records) Next() kafkaproto.Offset { return r.o.Next }
func (r records) Size() int64             { return r.o.Bytes }
func (r records) NewestTimestamp() int64  { return r.o.MaxTimestamp }

func (r records) Seek(off kafkaproto.Offset) (int64, error) {
	t, err := r.o.table()
	if err != nil {
		return 0, err
	}
	i := t.holding(off)
	if i == len(t.chunks) {
		return r.o.Bytes, nil
	}
	if off <= t.chunks[i].First {
		return int64(t.chunks[i].Pos), nil
	}
	b, err := r.o.chunk(t, i)
	if err != nil {
		return 0, err
	}
	return int64(t.chunks[i].Pos + b.starts[b.holding(off)]), nil
}

// Before returns the start of a chunk, so that each step of a search needs only one.
func (r records) Before(pos, _ int64) (int64, error) {
	t, err := r.o.table()
	if err != nil || len(t.chunks) == 0 {
		return 0, err
	}
	return int64(t.chunks[min(t.at(pos-1), len(t.chunks)-1)].Pos), nil
}

// chunkAt returns the table and the index of the chunk that holds pos.
func (r records) chunkAt(pos int64) (*table, int, error) {
	t, err := r.o.table()
	if err != nil {
		return nil, 0, err
	}
	if pos < 0 || pos >= r.o.Bytes {
		return nil, 0, kafkaproto.Corruptf("position %d is outside of %s", pos, r.Name())
	}
	return t, t.at(pos), nil
}

func (r records) ChunkAt(pos int64) (ask.Range, error) {
	t, i, err := r.chunkAt(pos)
	if err != nil {
		return ask.Range{}, err
	}
	return ask.Range{From: t.chunks[i].First, To: t.chunks[i].Next}, nil
}

// cached returns the batch at pos without copying it.
func (r records) cached(pos int64) (batch.Batch, error) {
	t, i, err := r.chunkAt(pos)
	if err != nil {
		return nil, err
	}
	b, err := r.o.chunk(t, i)
	if err != nil {
		return nil, err
	}
	within := pos - int64(t.chunks[i].Pos)
	n := b.from(within)
	if n == b.len() || int64(b.starts[n]) != within {
		return nil, kafkaproto.Corruptf("no batch begins at position %d of %s", pos, r.Name())
	}
	return b.batch(n), nil
}

func (r records) Header(pos int64) (batch.Header, error) {
	b, err := r.cached(pos)
	if err != nil {
		return batch.Header{}, err
	}
	return b.Header(), nil
}

func (r records) Batch(pos int64, buf []byte) (batch.Batch, error) {
	b, err := r.cached(pos)
	if err != nil {
		return nil, err
	}
	return append(buf[:0], b...), nil
}

func (r records) Scan(from, to int64, visit func(batch.Batch, int64) error) error {
	t, err := r.o.table()
	if err != nil {
		return err
	}
	for i := t.at(from); i < len(t.chunks) && int64(t.chunks[i].Pos) < to; i++ {
		pos := int64(t.chunks[i].Pos)
		b, err := r.o.chunk(t, i)
		if err != nil {
			return err
		}
		r.o.readBehind(t, i-1)
		for n := b.from(from - pos); n < b.len() && pos+int64(b.starts[n]) < to; n++ {
			if err := visit(b.batch(n), pos+int64(b.starts[n])); err != nil {
				return err
			}
		}
		r.o.loader().keepFor(r.o.key(chunkKind, i), 0) // a search has copied what it needs
	}
	return nil
}

// Index returns the object's key index. Whether that has the field shows only when its filters are loaded.
func (r records) Index(f keyindex.Field) lookup.Index {
	if r.o.FilterBytes == 0 {
		return nil
	}
	return index{r.o, f}
}
