package remote

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"iter"
	"runtime"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// Input is the content of a data object.
type Input struct {
	// The object covers the offsets from Base to before Next. Its first batch may begin before Base.
	Base, Next kafkaproto.Offset
	// Scan visits the same whole batches in order at each call, until visit returns an error. It is called twice, or up to
	// four times if the key index is too large to keep in memory. No call outlasts PutObject.
	Scan func(visit func(batch.Batch) error) error
	// Outline may have the headers of those batches. Scan is then called once, if there are no Fields and the store
	// verifies a CRC.
	Outline *Outline
	// Aborted has every aborted transaction that overlaps the offsets. It may have others, and duplicates.
	Aborted []segment.AbortedTxn
	// Fields are indexed, with Schemas where they need one.
	Fields  []keyindex.Field
	Schemas selector.Schemas
	// FirstWrittenMs and WrittenMs are copied to the result.
	FirstWrittenMs, WrittenMs int64
	// Announce is that of bucket.Body.
	Announce func(bucket.Expiry)
	// ChunkBytes replaces the size of a chunk in tests.
	ChunkBytes int
}

// PutObject writes a data object, and returns its entry for the manifest. A request begins with the size and the digest
// of its body. Unless those follow from the outline, a first pass over the batches computes them. The store compares
// them with the last pass, which streams the request.
func PutObject(ctx context.Context, store bucket.Store, p bucket.Partition, name bucket.Name, in Input) (bucket.Object, error) {
	u := upload{Input: in, ctx: ctx, object: bucket.Object{
		Name: name, Base: in.Base, Next: in.Next, FirstWrittenMs: in.FirstWrittenMs, WrittenMs: in.WrittenMs,
	}}
	if !bucket.VerifiesCRC(ctx, store) {
		u.md5 = md5.New()
	}
	body, err := u.measure()
	if err == nil {
		content := pull(u.write)
		body.Reader = content
		body.Announce = in.Announce
		err = store.Put(ctx, p.DataKey(name), body)
		err = cmp.Or(content.close(), err)
	}
	if err != nil {
		return bucket.Object{}, requestError("put", p.DataKey(name), err)
	}
	return u.object, nil
}

// upload is an object between the passes.
type upload struct {
	Input
	ctx    context.Context
	object bucket.Object
	table  []byte
	index  keptIndex
	md5    hash.Hash // nil if the digest is a CRC
}

// scan visits the batches with their positions.
func (u *upload) scan(visit func(b batch.Batch, pos int64) error) error {
	var end int64
	return u.Scan(func(b batch.Batch) error {
		if err := u.ctx.Err(); err != nil {
			return err
		}
		end += int64(len(b))
		return visit(b, end-int64(len(b)))
	})
}

// digesting admits uploads to half of the processors, one batch at a time. MD5 never blocks, so more of them would make
// each step of a produce request wait for a time slice of the scheduler.
var digesting = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// measure completes the object's description, and returns the size and the digest of its content.
func (u *upload) measure() (body bucket.Body, err error) {
	if u.Base < 0 || u.Base >= u.Next {
		return body, fmt.Errorf("there are no offsets from %d to before %d", u.Base, u.Next)
	}
	o, index := &u.object, newIndexWriter(&u.index.filters, &u.index, u.Input)
	if u.Outline == nil || index != nil || u.md5 != nil {
		err = u.firstPass(index)
	}
	if err == nil {
		err = u.Outline.describe(o)
	}
	if err == nil {
		err = index.close(o)
	}
	if err != nil {
		return body, err
	}
	t := table{chunks: u.Outline.chunks, aborted: overlapping(u.Aborted, u.Base, u.Next)}
	if u.table, err = t.encode(u.Base, u.Next); err != nil {
		return body, err
	}
	filters := u.index.filters.Bytes()
	o.TableBytes, o.TableCRC = int64(len(u.table)), crc32.Checksum(u.table, castagnoli)
	o.FilterBytes, o.FilterCRC, o.PostingsCRC = int64(len(filters)), crc32.Checksum(filters, castagnoli), u.index.crc
	o.Size = o.Bytes + o.TableBytes + u.index.size + o.FilterBytes
	if u.md5 == nil {
		return bucket.Body{Size: o.Size, CRC32C: new(objectCRC(o, t.chunks))}, nil
	}
	err = u.writeTables(u.md5)
	return bucket.Body{Size: o.Size, MD5: [md5.Size]byte(u.md5.Sum(nil))}, err
}

// firstPass verifies the batches, and adds them to a new outline, the MD5 and the index.
func (u *upload) firstPass(index *indexWriter) error {
	u.Outline = &Outline{chunkBytes: u.ChunkBytes}
	return u.scan(func(b batch.Batch, pos int64) error {
		if err := b.VerifyCRC(); err != nil {
			return err
		}
		if u.Outline.Add(b.Header()); u.Outline.err != nil {
			return u.Outline.err
		}
		if u.md5 != nil {
			digesting <- struct{}{}
			u.md5.Write(b)
			<-digesting // before the index, which can wait for memory
		}
		return index.add(b, pos)
	})
}

// overlapping selects the transactions that overlap a range, in the order of their markers.
func overlapping(all []segment.AbortedTxn, base, next kafkaproto.Offset) []segment.AbortedTxn {
	out := slices.DeleteFunc(slices.Clone(all), func(a segment.AbortedTxn) bool { return a.LastOffset < base || a.FirstOffset >= next })
	slices.SortFunc(out, func(a, b segment.AbortedTxn) int {
		return cmp.Or(cmp.Compare(a.LastOffset, b.LastOffset), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	return slices.Compact(out)
}

// write produces the whole object.
func (u *upload) write(w io.Writer) error {
	if err := u.scan(func(b batch.Batch, _ int64) error { _, err := w.Write(b); return err }); err != nil {
		return err
	}
	return u.writeTables(w)
}

// writeTables produces the sections after the batches.
func (u *upload) writeTables(w io.Writer) error {
	if _, err := w.Write(u.table); err != nil {
		return err
	}
	if err := u.writePostings(w); err != nil {
		return err
	}
	_, err := w.Write(u.index.filters.Bytes())
	return err
}

// writePostings builds the postings again if they were too large to keep.
func (u *upload) writePostings(w io.Writer) error {
	if int64(len(u.index.postings)) == u.index.size {
		_, err := w.Write(u.index.postings)
		return err
	}
	crc := crc32.New(castagnoli)
	index := newIndexWriter(io.Discard, io.MultiWriter(w, crc), u.Input)
	if err := u.scan(index.add); err != nil {
		return err
	}
	if err := index.close(&u.object); err != nil {
		return err
	}
	if crc.Sum32() != u.index.crc {
		return errors.New("the key index changed during the upload, because a schema arrived")
	}
	return nil
}

var errBodyClosed = errors.New("the request has ended")

// pulled is a reader of what a function writes. An HTTP client may still read it after the request has returned.
type pulled struct {
	mu   sync.Mutex
	next func() ([]byte, bool)
	stop func()
	rest bytes.Reader
	err  error // of the function
}

type yielder func([]byte) bool

func (yield yielder) Write(data []byte) (int, error) {
	if len(data) > 0 && !yield(data) {
		return 0, errBodyClosed
	}
	return len(data), nil
}

func pull(write func(io.Writer) error) *pulled {
	p := &pulled{}
	p.next, p.stop = iter.Pull(func(yield func([]byte) bool) { p.err = write(yielder(yield)) })
	return p
}

func (p *pulled) Read(to []byte) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n < len(to) {
		if p.rest.Len() == 0 {
			data, ok := p.next()
			if !ok {
				return n, cmp.Or(p.err, io.EOF)
			}
			p.rest.Reset(data)
		}
		more, _ := p.rest.Read(to[n:])
		n += more
	}
	return n, nil
}

// close ends the function, and returns the error with which it had failed before.
func (p *pulled) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.err
	p.rest.Reset(nil)
	p.stop()
	p.err = errBodyClosed
	return err
}
