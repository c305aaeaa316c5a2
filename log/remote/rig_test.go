package remote_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/reader"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// latency is added to each request. Time is that of a synctest bubble, so durations count round trips.
const latency = 30 * time.Millisecond

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// rig is a Reader on a bucket in memory.
type rig struct {
	*testing.T
	store  *remotetest.Bucket
	fs     vfs.FS
	reader *remote.Reader
	names  uint64
}

func withRig(t *testing.T, memoryBytes int64, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, store: new(remotetest.Bucket), fs: vfs.Memory()}
		r.reader = remote.NewReader(remote.Options{Store: r.store, FS: r.fs, Dir: "/cache", MemoryBytes: memoryBytes})
		defer r.reader.Close()
		r.getsSuffer(remotetest.Fault{Delay: latency})
		test(r)
	})
}

func (r *rig) getsSuffer(f remotetest.Fault) {
	r.store.SetFaults(func(op remotetest.Op, _ string) remotetest.Fault {
		if op != remotetest.Get {
			return remotetest.Fault{}
		}
		return f
	})
}

// gets returns the number of GET requests that f causes, read-ahead included.
func (r *rig) gets(f func()) int {
	before := r.store.Count(remotetest.Get)
	f()
	synctest.Wait()
	return r.store.Count(remotetest.Get) - before
}

func (r *rig) name() bucket.Name {
	r.names++
	return bucket.Name{Term: 1, Counter: r.names}
}

// partition is a log whose records are all in objects, unless a test adds local ones.
type partition struct {
	*rig
	reader.Reader
	manifest bucket.Manifest
	batches  []batch.Batch
}

type noIndexes struct{}

func (noIndexes) Index(*segment.Segment, keyindex.Field) lookup.Index { return nil }

func (r *rig) partition(index int32) *partition {
	p := &partition{
		rig: r, manifest: bucket.Manifest{Partition: bucket.Partition{Index: index}, State: bucket.Tiered},
		Reader: reader.Reader{List: new(segments.List), Start: new(atomic.Int64), LastAborted: new(atomic.Int64)},
	}
	p.LastAborted.Store(-1)
	p.List.Init(noIndexes{})
	return p
}

// batches returns count batches from an offset on. The record at offset n has the key "kn" and the timestamp n.
func batches(base kafkaproto.Offset, count, records, valueBytes int) (out []batch.Batch) {
	value := make([]byte, valueBytes)
	for range count {
		b := batch.NewBuilder(batch.BuilderOptions{BaseOffset: base})
		for range records {
			b.Add(batch.Record{Timestamp: int64(base), Key: fmt.Appendf(nil, "k%d", base), Value: value})
			base++
		}
		out = append(out, must(b.Build()))
	}
	return out
}

// input completes in with batches that begin at base.
func input(in remote.Input, base kafkaproto.Offset, all []batch.Batch) remote.Input {
	in.Base, in.Next = base, max(in.Next, all[len(all)-1].NextOffset())
	in.Scan = func(visit func(batch.Batch) error) error {
		for _, b := range all {
			if err := visit(b); err != nil {
				return err
			}
		}
		return nil
	}
	return in
}

// upload appends an object.
func (p *partition) upload(in remote.Input, all []batch.Batch) {
	m := &p.manifest
	o := must(remote.PutObject(p.Context(), p.store, m.Partition, p.name(), input(in, m.End, all)))
	m.Objects, m.End, p.batches = append(m.Objects, o), o.Next, append(p.batches, all...)
}

func (p *partition) fill(in remote.Input, objects, count, records, valueBytes int) *partition {
	for range objects {
		p.upload(in, batches(p.manifest.End, count, records, valueBytes))
	}
	p.keepLocal(p.manifest.End)
	return p
}

// keepLocal makes the batches from an offset on the only local segment, and commits a new manifest.
func (p *partition) keepLocal(from kafkaproto.Offset) {
	seg := must(segment.Create(vfs.Memory(), "/", from, 0, segment.Options{}))
	p.Cleanup(func() { _ = seg.Close() })
	for _, b := range p.batches {
		if b.BaseOffset() >= from {
			if err := seg.Append(b, 0); err != nil {
				p.Fatal(err)
			}
		}
	}
	p.List.Reset(seg)
	p.List.ExpectRemote()
	p.commit()
}

func (p *partition) commit() {
	p.manifest.Name = p.name()
	p.reader.Attach(p.List, p.manifest.Partition, must(remote.PutManifest(p.Context(), p.store, &p.manifest)))
}

func (p *partition) key(object int) string {
	return p.manifest.Partition.DataKey(p.manifest.Objects[object].Name)
}

func wait(pending *segment.PendingError) bool {
	ready := make(chan struct{})
	pending.Notify(func() { close(ready) })
	<-ready
	return true
}

func settled[T any](read func() (T, error)) (T, error) {
	for {
		result, err := read()
		pending := segment.AsPending(err)
		if pending == nil {
			return result, err
		}
		wait(pending)
	}
}

func (p *partition) read(off kafkaproto.Offset) (segment.Range, error) {
	return settled(func() (segment.Range, error) { return reader.Read(p.List.View(), off, p.manifest.End, 1<<20, true) })
}

// consume reads like a client whose fetches take a millisecond, and compares each batch with the uploaded one. It
// returns the offset at which it ended.
func (p *partition) consume(off, to kafkaproto.Offset) (kafkaproto.Offset, error) {
	want := p.batches
	for len(want) > 0 && want[0].NextOffset() <= off {
		want = want[1:]
	}
	var data []byte
	for off < to {
		rg, err := p.read(off)
		if err != nil {
			return off, err
		}
		data = slices.Grow(data[:0], rg.Len)[:rg.Len]
		_, err = rg.ReadAt(data, 0)
		if rg.Release(); err != nil || rg.Len == 0 {
			return off, fmt.Errorf("%d bytes at offset %d: %w", rg.Len, off, err)
		}
		for rest := data; len(rest) > 0; rest, want = rest[len(want[0]):], want[1:] {
			if !bytes.HasPrefix(rest, want[0]) {
				return off, fmt.Errorf("the read at offset %d lacks the batch at %d", off, want[0].BaseOffset())
			}
		}
		off = rg.Next
		time.Sleep(time.Millisecond)
	}
	return off, nil
}

func (p *partition) consumeAll() {
	if off, err := p.consume(0, p.manifest.End); err != nil {
		p.Errorf("at offset %d: %v", off, err)
	}
}

// find searches the whole partition.
func (p *partition) find(q lookup.Question) ask.Found {
	q.Limit, q.MaxBytes, q.Wait = math.MaxInt, math.MaxInt, wait
	return must(lookup.Find(p.Records(p.manifest.End, p.manifest.End), q))
}

func (p *partition) findKey(off kafkaproto.Offset) ask.Found {
	return p.find(lookup.Question{Field: keyindex.Key, Value: fmt.Appendf(nil, "k%d", off)})
}

// wantRecord checks that a search has found one record, and has covered the partition by indexes alone.
func (p *partition) wantRecord(found ask.Found, off kafkaproto.Offset) {
	p.Helper()
	if len(found.Records) != 1 || found.Records[0].ID.Offset != off || len(found.Scanned)+len(found.Skipped) > 0 ||
		len(found.Indexed) != 1 || found.Indexed[0] != (ask.Range{To: p.manifest.End}) {
		p.Errorf("the search for offset %d has found %d records in %+v", off, len(found.Records), found.Partition)
	}
}

func (p *partition) badKeys() string {
	var keys []string
	for _, bad := range p.reader.BadObjects(p.manifest.Partition) {
		keys = append(keys, bad.Key)
	}
	return strings.Join(keys, " ")
}

var byKey = remote.Input{Fields: []keyindex.Field{keyindex.Key}}
