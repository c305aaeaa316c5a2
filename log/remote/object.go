package remote

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// object implements segments.Object. It has no state, and finds its table and chunks in the cache at each call.
type object struct {
	bucket.Object
	in    *manifest
	index int // in the manifest
}

func (o *object) loader() *loader { return &o.in.reader.loader }

func (o *object) key(of kind, n int) key {
	return key{partition: o.in.partition, name: o.Name, kind: of, n: n}
}

func (o *object) download(pieces ...piece) *download {
	return &download{key: o.in.partition.DataKey(o.Name), pieces: pieces, listedIn: o.in.to.Manifest, base: o.Base, next: o.Next}
}

func (o *object) tableDownload() *download {
	described := o.Object
	return o.download(piece{
		key: o.key(tableKind, 0), offset: o.Bytes, size: o.TableBytes, cost: o.TableBytes + o.TableBytes/8,
		decode: func(data []byte) (*content, error) {
			t, err := decodeTable(data, &described)
			return &content{table: t}, err
		},
	})
}

func (o *object) table() (*table, error) {
	c, err := o.loader().use(o.key(tableKind, 0), o.tableDownload)
	if err != nil {
		return nil, err
	}
	return c.table, nil
}

// chunkDownload is for the chunks from one index to before another.
func (o *object) chunkDownload(t *table, from, to int) *download {
	d := o.download()
	for i := from; i < to; i++ {
		c := t.chunks[i]
		size := int64(c.Size)
		d.pieces = append(d.pieces, piece{
			key: o.key(chunkKind, i), offset: int64(c.Pos), size: size, cost: size + size*4/batch.HeaderSize, // with the starts
			decode: func(data []byte) (*content, error) {
				b, err := decodeChunk(data, &c)
				return &content{batches: b}, err
			},
		})
	}
	return d
}

func (o *object) chunk(t *table, i int) (batches, error) {
	c, err := o.loader().use(o.key(chunkKind, i), func() *download { return o.chunkDownload(t, i, i+1) })
	if err != nil {
		return batches{}, err
	}
	return c.batches, nil
}

func (o *object) Info() segments.Info {
	return segments.Info{
		Base: o.Base, Next: o.Next, Size: o.Bytes, MaxTimestamp: o.MaxTimestamp, MaxTimestampAt: o.MaxTimestampAt, WrittenMs: o.WrittenMs,
	}
}

func (o *object) Records() lookup.Segment { return o.Chunked() }
func (o *object) Chunked() lookup.Chunked { return records{o} }

// Read returns batches of one chunk.
func (o *object) Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	t, err := o.table()
	if err != nil {
		return segment.Range{}, err
	}
	i := t.holding(off)
	if i == len(t.chunks) || t.chunks[i].First >= limit {
		return segment.Range{}, nil
	}
	e, c, streamed, err := o.loader().pin(o.key(chunkKind, i), func() *download { return o.chunkDownload(t, i, i+1) })
	if err != nil {
		return segment.Range{}, err
	}
	b := c.batches
	from := b.holding(off)
	to := min(b.holding(limit), b.from(int64(b.starts[from])+int64(maxBytes)+1))
	if to > from && int(b.starts[to]-b.starts[from]) > maxBytes && (to > from+1 || !minOne) {
		to--
	}
	if to <= from {
		o.loader().unpin(e, false)
		return segment.Range{}, nil
	}
	next := t.chunks[i].Next
	if to < b.len() {
		next = b.batch(to).BaseOffset()
	} else {
		o.readAhead(t, i+1, streamed)
	}
	p := &pinned{entry: e, from: int64(b.starts[from]), size: int64(len(b.data))}
	l := o.loader()
	release := func() { l.unpin(e, p.consumed.Load()) }
	return segment.CachedRange(p, int(b.starts[to]-b.starts[from]), b.batch(from).BaseOffset(), next, release), nil
}

var errTakenBack = fmt.Errorf("%w: the client has not read its response for %v, and other readers need the memory", segment.ErrUnavailable, keepPinned)

// pinned is a chunk from a position on. It refers to the entry only, so that an eviction frees the bytes.
type pinned struct {
	entry      *entry
	from, size int64
	consumed   atomic.Bool
}

func (p *pinned) ReadAt(to []byte, off int64) (int, error) {
	c := p.entry.content.Load()
	if c == nil {
		return 0, errTakenBack
	}
	off = min(p.from+off, p.size)
	n := copy(to, c.batches.data[off:])
	if off+int64(n) == p.size {
		p.consumed.Store(true)
	}
	if n < len(to) {
		return n, io.EOF
	}
	return n, nil
}

func (o *object) FindTime(ts int64, from kafkaproto.Offset) (batch.Header, int64, bool, error) {
	t, err := o.table()
	if err != nil {
		return batch.Header{}, 0, false, err
	}
	for i := t.holding(from); i < len(t.chunks); i++ {
		if t.chunks[i].MaxTimestamp < ts {
			continue
		}
		b, err := o.chunk(t, i)
		if err != nil {
			return batch.Header{}, 0, false, err
		}
		for n := b.holding(from); n < b.len(); n++ {
			if b.batch(n).MaxTimestamp() >= ts {
				return b.batch(n).Header(), int64(t.chunks[i].Pos + b.starts[n]), true, nil
			}
		}
	}
	return batch.Header{}, 0, false, nil
}

func (o *object) ScanHeaders(wanted func(segments.Info) bool, visit func(batch.Header, int64) error) error {
	t, err := o.table()
	if err != nil {
		return err
	}
	for i, c := range t.chunks {
		if !wanted(segments.Info{Base: c.First, Next: c.Next, Size: int64(c.Size), MaxTimestamp: c.MaxTimestamp, MaxTimestampAt: c.MaxTimestampAt}) {
			continue
		}
		b, err := o.chunk(t, i)
		for n := 0; err == nil && n < b.len(); n++ {
			err = visit(b.batch(n).Header(), int64(c.Pos+b.starts[n]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Aborted returns the table's own list, which the caller must not modify.
func (o *object) Aborted() ([]segment.AbortedTxn, error) {
	t, err := o.table()
	if err != nil {
		return nil, err
	}
	return t.aborted, nil
}
