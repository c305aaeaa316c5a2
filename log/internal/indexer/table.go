package indexer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// growingKeys is the index of a segment that is not sealed, or was a moment ago.
type growingKeys struct {
	seg    *segment.Segment
	keys   keysOf
	table  keyindex.Table
	pos    int64             // batches that begin below are in the table
	next   kafkaproto.Offset // those are the ones below
	noted  *keyPage          // hashes that are to be added
	rolled bool              // the segment was ended early, to make room
}

// keysOf finds the hashes of batches.
type keysOf struct {
	fields []keyindex.Field
	hasher *keyindex.Hasher
	hashes []uint32
	// work measures all batches read so far, in bytes. A step ends by this measure, because a few
	// stored bytes can decompress to millions of keys.
	work int64
	// unknown is the first schema that was not available.
	unknown *selector.UnknownSchemaError
}

const (
	// usualRatio is the compression ratio up to which a batch counts as work by its stored size.
	usualRatio = 4
	// maxBatchHashes bounds the index entries of one batch. Lookups always read a batch with more.
	maxBatchHashes = 1 << 20
)

var errStop = errors.New("stop scanning")

var errTooManyHashes = errors.New("batch has too many keys and headers to index")

// hash appends the hashes of a record. Those of its batch start at index from.
func (k *keysOf) hash(r *batch.Record, from int) (err error) {
	n := len(k.hashes) - from
	if !k.hasher.OnlyKeys() {
		n += r.HeaderCount()
	}
	if n >= maxBatchHashes {
		return errTooManyHashes
	}
	k.hashes, err = k.hasher.AppendAll(k.hashes, r)
	return err
}

func newKeysOf(fields []keyindex.Field, schemas selector.Schemas) keysOf {
	return keysOf{fields: fields, hasher: keyindex.NewSchemaHasher(fields, schemas)}
}

// add puts a batch that was read at pos into a table. An error is damage.
func (k *keysOf) add(t *keyindex.Table, b batch.Batch, pos int64, maxExpanded int) error {
	k.hashes = k.hashes[:0]
	err := k.read(b, maxExpanded)
	if kafkaproto.IsCorrupt(err) {
		return err
	}
	if k.unknown == nil {
		k.unknown, _ = errors.AsType[*selector.UnknownSchemaError](err)
	}
	k.put(t, pos, err)
	return nil
}

// read appends the hashes of a batch's records to hashes; after an error they are of no use.
func (k *keysOf) read(b batch.Batch, maxExpanded int) error {
	k.work += int64(len(b))
	if b.IsControl() {
		return nil
	}
	from := len(k.hashes)
	if k.hasher.OnlyKeys() {
		if b.Keys(func(key []byte) {
			if key != nil {
				k.hashes = append(k.hashes, k.hasher.Key(key))
			}
		}) {
			return nil
		}
		k.hashes = k.hashes[:from]
	}
	decoded, err := b.Walk(maxExpanded, func(r *batch.Record) (bool, error) { return true, k.hash(r, from) })
	k.work += int64(max(decoded/usualRatio-len(b), 0))
	return err
}

// put adds the hashes that were found, or that the batch at pos cannot be read.
func (k *keysOf) put(t *keyindex.Table, pos int64, unread error) {
	if unread != nil {
		t.AddUnread(uint32(pos))
		return
	}
	t.Add(uint32(pos), k.hashes...)
}

// grow adds committed batches, about most bytes of them beside what was noted, and tells how many bytes are
// left. The caller holds mu.
func (g *growingKeys) grow(l *Log, most int64) (left int64, err error) {
	if l.indexer.frozen.Load() && !g.seg.Sealed() {
		return 0, nil
	}

	hw := l.HighWatermark()
	for read := int64(0); ; {
		noted := g.addNoted(l, hw)
		if g.next >= hw || g.pos >= g.seg.Size() {
			return 0, nil
		}
		end, err := l.Position(g.seg, hw)
		if err != nil || end <= g.pos {
			return 0, err
		}
		if read >= most {
			return end - g.pos, nil
		}
		from := g.keys.work
		if err := g.read(l, min(noted, end), most-read); err != nil {
			return 0, err
		}
		read += g.keys.work - from
	}
}

// read adds the batches up to position to, about most bytes of them.
func (g *growingKeys) read(l *Log, to, most int64) error {
	from := g.keys.work
	_, err := g.seg.Scan(g.pos, to, func(b batch.Batch, pos int64) error {
		if g.keys.work-from >= most {
			return errStop
		}
		if b.BaseOffset() < l.since { // what was appended since then has just been checked
			if err := b.VerifyCRC(); err != nil {
				return err
			}
		}
		if err := g.keys.add(&g.table, b, pos, batch.ReadLimit()); err != nil {
			return err
		}
		g.pos, g.next = pos+int64(len(b)), b.NextOffset()
		return nil
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// complete reports whether the table is the index of the whole, sealed segment. The caller holds mu.
func (g *growingKeys) complete() bool { return g.seg.Sealed() && g.pos == g.seg.Size() }

// growingOf finds the table of a segment. The caller holds mu.
func (l *Log) growingOf(seg *segment.Segment) *growingKeys {
	for _, g := range slices.Backward(l.growing) {
		if g.seg == seg {
			return g
		}
	}
	return nil
}

// lookupGrow is how many bytes a lookup adds to a table rather than read them for itself alone.
const lookupGrow = 8 << 20

// Index is the index of a segment for a lookup, nil when there is none.
func (l *Log) Index(seg *segment.Segment, f keyindex.Field) lookup.Index {
	l.mu.Lock()
	if g := l.growingOf(seg); g != nil && slices.Contains(g.keys.fields, f) {
		defer l.mu.Unlock()
		if _, err := g.grow(l, lookupGrow); err != nil || g.pos == 0 {
			return nil // who scans finds out what is wrong
		}
		return tableIndex{l, g, g.pos, g.next}
	}
	l.mu.Unlock()
	file, err := seg.KeyIndex()
	if err != nil && !errors.Is(err, segment.ErrGone) {
		l.keysDamaged(seg, err)
	}
	if file == nil || !file.Has(f) || file.Outdated(f) {
		return nil
	}
	return fileIndex{l, seg, file}
}

// keysDamaged has a key index made again.
func (l *Log) keysDamaged(seg *segment.Segment, err error) {
	l.indexer.env.Logger.Warn("key index is unusable; lookups scan the segment until the index is rebuilt", "partition",
		l.TP().String(), "segment", int64(seg.BaseOffset()), "error", err)
	if err := seg.ForgetKeys(); err != nil {
		l.indexer.env.Logger.Warn("failed to remove a corrupt key index; it is unused and the rebuilt index replaces it",
			"partition", l.TP().String(), "error", err)
	}
	l.indexer.Look(l)
}

// tableIndex is a table in memory, as far as it went when it was asked for.
type tableIndex struct {
	l    *Log
	g    *growingKeys
	pos  int64
	next kafkaproto.Offset
}

func (i tableIndex) Reach() (int64, kafkaproto.Offset) { return i.pos, i.next }

func (i tableIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	i.l.mu.Lock()
	defer i.l.mu.Unlock()
	return i.g.table.Find(dst, hash, limit, most), nil
}

// fileIndex is the file beside a sealed segment.
type fileIndex struct {
	l    *Log
	seg  *segment.Segment
	file *segment.KeyFile
}

func (i fileIndex) Reach() (int64, kafkaproto.Offset) { return i.file.ID.Size, i.file.ID.Next }

func (i fileIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	dst, err := i.file.Find(dst, hash, limit, most)
	if err == nil {
		return dst, nil
	}
	if errors.Is(err, segment.ErrGone) {
		return dst, fmt.Errorf("%w: %w", lookup.ErrMoved, err)
	}
	i.l.keysDamaged(i.seg, err)
	return dst, err
}
