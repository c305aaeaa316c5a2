package remotetest

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/segment"
)

// Storage moves a list's segments to objects, and reads them through a remote.Reader whose downloads last until Finish
// is called. Each batch is a chunk. The zero value is ready to use.
type Storage struct {
	// Fields are indexed.
	Fields []keyindex.Field

	store  failing
	clock  *clock.Manual
	reader *remote.Reader

	mu      sync.Mutex
	loading []func()
}

// failing is a bucket whose reads fail with err. Only Finish reads it.
type failing struct {
	Bucket
	err error
}

func (f *failing) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if f.err != nil {
		return nil, f.err
	}
	return f.Bucket.Get(ctx, key, offset, length)
}

// Offload uploads each sealed segment as an object and takes it off the list. Their transactions must have ended.
func (s *Storage) Offload(list *segments.List) error {
	v, m := list.View(), bucket.Manifest{State: bucket.Tiered, Name: bucket.Name{Term: 2}}
	var aborted []segment.AbortedTxn
	for i := range v.Len() {
		more, err := v.At(i).Aborted()
		if err != nil {
			return err
		}
		aborted = append(aborted, more...)
	}
	for i := range v.Len() - 1 {
		info, records := v.At(i).Info(), v.At(i).Records()
		m.End = v.At(i + 1).Info().Base
		o, err := remote.PutObject(context.Background(), &s.store, m.Partition, bucket.Name{Term: 1, Counter: uint64(i)}, remote.Input{
			Base: info.Base, Next: m.End, Aborted: aborted, Fields: s.Fields, WrittenMs: info.WrittenMs, ChunkBytes: 1,
			Scan: func(visit func(batch.Batch) error) error {
				return records.Scan(0, info.Size, func(b batch.Batch, _ int64) error { return visit(b) })
			},
		})
		if err != nil {
			return err
		}
		m.Objects = append(m.Objects, o)
	}
	pointer, err := remote.PutManifest(context.Background(), &s.store, &m)
	if err != nil {
		return err
	}
	s.clock = clock.NewManual(time.Unix(1<<30, 0))
	s.reader = remote.NewReader(remote.Options{Store: &s.store, Clock: s.clock, Go: func(load func()) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.loading = append(s.loading, load)
	}})
	s.reader.Attach(list, m.Partition, pointer)
	list.DeleteFirst(v.Len() - 1)
	return nil
}

// Loading is the number of downloads that have started and not ended.
func (s *Storage) Loading() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.loading)
}

func (s *Storage) take() []func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	loads := slices.Clone(s.loading)
	s.loading = nil
	return loads
}

// Finish ends the current downloads. If err is not nil they fail with all their retries, and reads of those parts
// return it until Evict.
func (s *Storage) Finish(err error) {
	s.store.err = err
	for loads := s.take(); len(loads) > 0; loads = s.take() {
		for _, load := range loads {
			load()
		}
		if err == nil {
			return
		}
		if s.Loading() < s.reader.Stats().Active { // some wait for a retry
			s.clock.Advance(200 * time.Millisecond)
		}
	}
}

// Evict forgets the outcome of all downloads, so that every read waits again.
func (s *Storage) Evict() { s.reader.DropCache() }
