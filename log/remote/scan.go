package remote

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/segment"
)

func getTable(ctx context.Context, store bucket.Store, p bucket.Partition, o *bucket.Object) (t *table, err error) {
	err = get(ctx, store, p.DataKey(o.Name), o.Bytes, o.TableBytes, func(r io.Reader) error {
		data, err := readSection(r, o.TableBytes)
		if err == nil {
			t, err = decodeTable(data, o)
		}
		return err
	})
	return t, err
}

// ReadAborted returns the aborted transactions that overlap an object, in the order of their markers.
func ReadAborted(ctx context.Context, store bucket.Store, p bucket.Partition, o bucket.Object) ([]segment.AbortedTxn, error) {
	t, err := getTable(ctx, store, p, &o)
	if err != nil {
		return nil, err
	}
	return t.aborted, nil
}

// ScanObject visits the verified batches of an object in order, until visit returns an error. It makes two requests
// and keeps one chunk in memory. A batch is valid during its visit.
func ScanObject(ctx context.Context, store bucket.Store, p bucket.Partition, o bucket.Object, visit func(batch.Batch) error) error {
	t, err := getTable(ctx, store, p, &o)
	if err != nil {
		return err
	}
	return scanChunks(ctx, store, p.DataKey(o.Name), t, visit)
}

func scanChunks(ctx context.Context, store bucket.Store, key string, t *table, visit func(batch.Batch) error) error {
	if len(t.chunks) == 0 {
		return nil
	}
	return get(ctx, store, key, 0, t.chunks[len(t.chunks)-1].end(), func(r io.Reader) error {
		var data []byte
		for _, c := range t.chunks {
			data = slices.Grow(data[:0], int(c.Size))[:c.Size]
			if err := fill(r, data); err != nil {
				return err
			}
			content, err := decodeChunk(data, &c)
			for i := 0; err == nil && i < content.len(); i++ {
				err = visit(content.batch(i))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// VerifyObject downloads a whole object, and checks every byte against the manifest.
func VerifyObject(ctx context.Context, store bucket.Store, p bucket.Partition, o bucket.Object) error {
	if err := ScanObject(ctx, store, p, o, batch.Batch.VerifyCRC); err != nil {
		return err
	}
	from := o.Bytes + o.TableBytes
	if from == o.Size {
		return nil
	}
	return get(ctx, store, p.DataKey(o.Name), from, o.Size-from, func(r io.Reader) error {
		if err := verifySection(r, o.Size-from-o.FilterBytes, o.PostingsCRC); err != nil {
			return err
		}
		return verifySection(r, o.FilterBytes, o.FilterCRC)
	})
}

func verifySection(r io.Reader, size int64, want uint32) error {
	got, err := sumSection(r, size)
	if err == nil && got != want {
		return kafkaproto.Corruptf("the key index has CRC %08x instead of %08x", got, want)
	}
	return err
}

func sumSection(r io.Reader, size int64) (uint32, error) {
	crc := crc32.New(castagnoli)
	_, err := io.CopyN(crc, r, size)
	if errors.Is(err, io.EOF) {
		err = kafkaproto.Corruptf("the key index is truncated")
	}
	return crc.Sum32(), err
}

// MergeInput returns the content of consecutive objects for PutObject. The caller adds the fields to index.
func MergeInput(ctx context.Context, store bucket.Store, p bucket.Partition, objects []bucket.Object) (Input, error) {
	in := Input{Base: objects[0].Base, Next: objects[len(objects)-1].Next, FirstWrittenMs: objects[0].FirstWrittenMs}
	tables := make([]*table, len(objects))
	for i := range objects {
		t, err := getTable(ctx, store, p, &objects[i])
		if err != nil {
			return Input{}, err
		}
		tables[i], in.Aborted = t, append(in.Aborted, t.aborted...)
		in.WrittenMs = max(in.WrittenMs, objects[i].WrittenMs)
	}
	in.Scan = func(visit func(batch.Batch) error) error {
		for i, t := range tables {
			if err := scanChunks(ctx, store, p.DataKey(objects[i].Name), t, visit); err != nil {
				return err
			}
		}
		return nil
	}
	return in, nil
}

// Between returns the part of an input from base to before next, which must be the end of a batch.
func (in Input) Between(base, next kafkaproto.Offset) Input {
	scan := in.Scan
	in.Base, in.Next, in.Outline = base, next, nil
	in.Scan = func(visit func(batch.Batch) error) error {
		return scan(func(b batch.Batch) error {
			if b.NextOffset() <= base || b.BaseOffset() >= next {
				return nil
			}
			return visit(b)
		})
	}
	return in
}

// ScanItem is ScanObject for an entry of a listing, which no manifest needs to name.
func ScanItem(ctx context.Context, store bucket.Store, p bucket.Partition, name bucket.Name, size int64, visit func(batch.Batch) error) error {
	o := bucket.Object{Name: name, Size: size}
	if err := locateTable(ctx, store, p.DataKey(name), &o); err != nil {
		return err
	}
	return ScanObject(ctx, store, p, o, visit)
}
