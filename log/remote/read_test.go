package remote_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/reader"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

func TestColdPartitionStreamsWithFewRequests(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 2, 1024, 1, 64<<10)
		if n, stats := r.store.Count(remotetest.Get), r.reader.Stats(); n != 0 || stats.MemoryBytes != 0 {
			r.Errorf("attaching took %d requests and %d bytes", n, stats.MemoryBytes)
		}
		began := time.Now()
		gets := r.gets(func() {
			first := must(p.read(0))
			if first.Release(); time.Since(began) != 3*latency {
				r.Errorf("the first record took %v, want a request each for the manifest, the table and the chunk", time.Since(began))
			}
			p.consumeAll()
		})
		const size = 128 << 20
		if perGiB, rate := gets*(1<<30/size), size/time.Since(began).Seconds(); perGiB > 200 || rate < 100e6 {
			r.Errorf("%d requests per GiB, and latency limits the rate to %.0f MB/s", perGiB, rate/1e6)
		}
	})
}

func TestReadAheadCrossesSmallObjects(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 100, 2, 1, 100)
		began := time.Now()
		if gets := r.gets(p.consumeAll); gets != 201 || time.Since(began) > 50*latency {
			r.Errorf("%d requests took %v", gets, time.Since(began))
		}
	})
}

func TestConcurrentReadersShareDownloads(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 1, 10, 1, 100)
		gets := r.gets(func() {
			var readers sync.WaitGroup
			for range 1000 {
				readers.Go(p.consumeAll)
			}
			readers.Wait()
		})
		if gets != 3 {
			r.Errorf("%d requests", gets)
		}
	})
}

func TestReadCommittedLoadsOnlyTheTableOfItsObject(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		long := segment.AbortedTxn{ProducerID: 1, FirstOffset: 5, LastOffset: 495, LastStable: 496}
		short := segment.AbortedTxn{ProducerID: 2, FirstOffset: 22, LastOffset: 31, LastStable: 5}
		p := r.partition(0).fill(remote.Input{Aborted: []segment.AbortedTxn{long, short, long}}, 50, 10, 1, 10)
		for _, c := range []struct {
			from, to kafkaproto.Offset
			want     []segment.AbortedTxn
			gets     int
		}{
			{0, 5, nil, 2}, {0, 10, []segment.AbortedTxn{long}, 0}, {20, 40, []segment.AbortedTxn{long, short}, 2},
			{496, 500, nil, 1},
		} {
			var got []segment.AbortedTxn
			gets := r.gets(func() { got = must(settled(func() ([]segment.AbortedTxn, error) { return p.Aborted(c.from, c.to) })) })
			if !slices.Equal(got, c.want) || gets != c.gets {
				r.Errorf("offsets %d to %d: %v after %d requests, want %v after %d", c.from, c.to, got, gets, c.want, c.gets)
			}
		}
		p.Start.Store(22)
		for from := range kafkaproto.Offset(25) { // A read may begin before the log start, in the object that holds it.
			for _, to := range []kafkaproto.Offset{from + 1, 40} {
				got, err := settled(func() ([]segment.AbortedTxn, error) { return p.Aborted(from, to) })
				if overtaken := from < 20 || to <= 22; overtaken != (err != nil) {
					r.Errorf("offsets %d to %d of a log that starts at 22: %v, %v", from, to, got, err)
				}
			}
		}
	})
}

func TestTimeLookupsReadOneTableAndOneChunk(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{ChunkBytes: 1000}, 20, 50, 2, 100)
		check := func(what string, want kafkaproto.Offset, wantGets int, find func() (reader.TimedOffset, error)) {
			var got reader.TimedOffset
			if gets := r.gets(func() { got = must(settled(find)) }); got.Offset != want || got.Found != (want > 0) || gets != wantGets {
				r.Errorf("%s: %+v after %d requests, want offset %d after %d", what, got, gets, want, wantGets)
			}
			r.reader.DropCache()
		}
		check("a later time", 0, 0, func() (reader.TimedOffset, error) { return p.OffsetForTime(t.Context(), 2000, 2000) })
		check("a time", 1255, 3, func() (reader.TimedOffset, error) { return p.OffsetForTime(t.Context(), 1255, 2000) })
		check("the largest", 1999, 3, func() (reader.TimedOffset, error) { return p.MaxTimestamp(t.Context(), 2000) })
		check("the largest below a limit", 1254, 3, func() (reader.TimedOffset, error) { return p.MaxTimestamp(t.Context(), 1255) })
		p.Start.Store(1251)
		check("before the log start", 1251, 3, func() (reader.TimedOffset, error) { return p.OffsetForTime(t.Context(), 0, 2000) })
	})
}

func TestLocalSegmentsWinWhereAnObjectOverlapsThem(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(byKey, 3, 10, 2, 100)
		p.keepLocal(26)
		gets := r.gets(func() {
			must(p.consume(26, 60))
			must(p.Aborted(26, 60))
			if ts, isRemote := reader.RemoteTimestamp(p.List.View(), 3); !isRemote || ts != 27 {
				r.Errorf("without a manifest, offset 3 is no later than %d", ts)
			}
		})
		if gets != 0 {
			r.Errorf("%d requests for local records", gets)
		}
		p.consumeAll()
		if ts, _ := reader.RemoteTimestamp(p.List.View(), 3); ts != 19 {
			r.Errorf("with a table, offset 3 is no later than %d", ts)
		}
		for off := range kafkaproto.Offset(60) {
			found := p.findKey(off)
			if len(found.Records) != 1 || strings.HasSuffix(found.Records[0].Location.Segment, ".data") != (off < 26) {
				r.Errorf("offset %d: %+v", off, found.Records)
			}
			if at := must(settled(func() (reader.TimedOffset, error) { return p.OffsetForTime(t.Context(), int64(off), 60) })); at.Offset != off {
				r.Errorf("time %d is at %+v", off, at)
			}
		}
		if at := must(settled(func() (reader.TimedOffset, error) { return p.MaxTimestamp(t.Context(), 60) })); at.Offset != 59 {
			r.Errorf("the largest timestamp is at %+v", at)
		}
	})
}

func TestReadsCrossTheHolesOfCompaction(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0)
		p.upload(remote.Input{Next: 10}, batches(2, 2, 1, 10))
		empty := remote.Input{Base: 10, Next: 20, Scan: func(func(batch.Batch) error) error { return nil }}
		p.manifest.Objects = append(p.manifest.Objects, must(remote.PutObject(r.Context(), r.store, p.manifest.Partition, r.name(), empty)))
		p.manifest.End = 20
		p.upload(remote.Input{}, batches(25, 2, 1, 10))
		p.keepLocal(27)
		p.consumeAll()
	})
}

// wantUnavailable checks that a consumer gets every record before an offset, and then an error that names a reason.
func (p *partition) wantUnavailable(at kafkaproto.Offset, reason string) {
	p.Helper()
	off, err := p.consume(0, p.manifest.End)
	if off != at || !errors.Is(err, segment.ErrUnavailable) || kafkaproto.IsCorrupt(err) || !strings.Contains(err.Error(), reason) {
		p.Errorf("the consumer ends at offset %d with %v, want offset %d and %q", off, err, at, reason)
	}
}

func TestBadObjectFailsOnlyItsRange(t *testing.T) {
	flip := func(at func(bucket.Object) int64) func([]byte, bucket.Object) []byte {
		return func(data []byte, o bucket.Object) []byte { data[at(o)] ^= 1; return data }
	}
	for name, c := range map[string]struct {
		damage   func([]byte, bucket.Object) []byte
		from, to kafkaproto.Offset
		reason   string
	}{
		"missing":   {func([]byte, bucket.Object) []byte { return nil }, 10, 20, "not found"},
		"truncated": {func(data []byte, o bucket.Object) []byte { return data[:o.Bytes/2] }, 10, 20, "truncated"},
		"table":     {flip(func(o bucket.Object) int64 { return o.Bytes + 40 }), 10, 20, "the table has CRC"},
		"chunk":     {flip(func(o bucket.Object) int64 { return o.Bytes/2 + 3 }), 15, 16, "offsets 15 to 15 has CRC"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 0, func(r *rig) {
				p := r.partition(0).fill(remote.Input{ChunkBytes: 1}, 3, 10, 1, 10)
				intact, _ := r.store.Object(p.key(1))
				r.store.SetObject(p.key(1), c.damage(slices.Clone(intact), p.manifest.Objects[1]))
				p.wantUnavailable(c.from, c.reason)
				if off, err := p.consume(c.to, 30); err != nil {
					r.Errorf("after the bad range, at offset %d: %v", off, err)
				}
				if found := p.findKey(3); len(found.Records) != 1 || len(found.Skipped) != 1 || found.Skipped[0].From != 10 || found.Skipped[0].To != c.to {
					r.Errorf("a lookup finds %d records in %+v", len(found.Records), found.Partition)
				}
				if _, err := settled(func() (reader.TimedOffset, error) { return p.OffsetForTime(t.Context(), 15, 30) }); !errors.Is(err, segment.ErrUnavailable) {
					r.Errorf("a time lookup gives %v", err)
				}
				if err := remote.VerifyObject(r.Context(), r.store, p.manifest.Partition, p.manifest.Objects[1]); !remote.IsBad(err) || p.badKeys() != p.key(1) {
					r.Errorf("the verification gives %v, and the bad objects are %q", err, p.badKeys())
				}
				r.store.SetObject(p.key(1), intact)
				time.Sleep(time.Minute)
				if p.consumeAll(); p.badKeys() != "" {
					r.Errorf("after it was put back, the bad objects are %q", p.badKeys())
				}
			})
		})
	}
}

func TestOffsetsWithoutAnObjectAreUnavailable(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 3, 10, 1, 10)
		key := p.manifest.Partition.ManifestKey(p.manifest.Name)
		r.store.SetObject(key, nil)
		if p.wantUnavailable(0, key); p.badKeys() != key {
			r.Errorf("the bad objects are %q", p.badKeys())
		}
		all := p.manifest
		p.manifest.Objects, p.manifest.End = all.Objects[:2], 20
		p.commit()
		p.manifest = all
		p.wantUnavailable(20, "offsets 20 to 29")
		p.manifest.Objects = all.Objects[1:]
		p.commit()
		p.wantUnavailable(0, "offsets 0 to 9")
		r.reader.Attach(p.List, all.Partition, bucket.Pointer{})
		p.wantUnavailable(0, "offsets 0 to 29")
		if found := p.findKey(3); len(found.Skipped) != 1 || found.Skipped[0].To != 30 {
			r.Errorf("a lookup covers %+v", found.Partition)
		}
	})
}

func TestReaderContinuesWhenItsObjectIsDeleted(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 3, 40, 1, 100<<10)
		old := r.store.Keys("")
		in := must(remote.MergeInput(r.Context(), r.store, p.manifest.Partition, p.manifest.Objects))
		merged := must(remote.PutObject(r.Context(), r.store, p.manifest.Partition, r.name(), in))
		var consumer sync.WaitGroup
		consumer.Go(p.consumeAll)
		time.Sleep(3*latency + latency/2) // the consumer waits for its second chunk
		replaced := p.manifest
		replaced.Objects, replaced.Name = []bucket.Object{merged}, r.name()
		r.reader.Attach(p.List, replaced.Partition, must(remote.PutManifest(r.Context(), r.store, &replaced)))
		for _, key := range old {
			r.store.SetObject(key, nil)
		}
		if consumer.Wait(); r.reader.Stats().Errors == 0 || p.badKeys() != "" {
			r.Errorf("%+v, and the bad objects are %q", r.reader.Stats(), p.badKeys())
		}
	})
}

func TestRepairClearsABadObject(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 2, 1, 1, 10)
		r.store.SetObject(p.key(1), nil)
		p.wantUnavailable(1, "not found")
		for _, want := range []string{p.key(1), ""} {
			p.commit()
			if time.Sleep(time.Second); p.badKeys() != want {
				r.Errorf("the bad objects are %q, want %q", p.badKeys(), want)
			}
			p.manifest.Objects[1] = must(remote.PutObject(r.Context(), r.store, p.manifest.Partition, r.name(), input(byKey, 1, p.batches[1:])))
		}
	})
}

func TestStoreFaultsAreRetriedAndThenReported(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{}, 2, 30, 1, 100<<10)
		for reason, fault := range map[string]remotetest.Fault{"stalled": {Hang: true}, "injected": {Err: remotetest.ErrInjected}} {
			r.getsSuffer(fault)
			began := time.Now()
			if p.wantUnavailable(0, reason); time.Since(began) > 16*time.Second || p.badKeys() != "" {
				r.Errorf("%s: the error took %v, and the bad objects are %q", reason, time.Since(began), p.badKeys())
			}
			time.Sleep(3 * time.Second)
		}
		failures := map[string]int{}
		r.store.SetFaults(func(_ remotetest.Op, key string) remotetest.Fault {
			failures[key]++
			return remotetest.Fault{Corrupt: failures[key] == 1, Hang: failures[key] == 3}
		})
		p.consumeAll()

		r.reader.DropCache()
		r.getsSuffer(remotetest.Fault{Hang: true})
		var consumer sync.WaitGroup
		consumer.Go(func() { p.wantUnavailable(0, "") })
		synctest.Wait()
		began := time.Now()
		r.reader.Close()
		if consumer.Wait(); time.Since(began) != 0 {
			r.Errorf("closing took %v", time.Since(began))
		}
	})
}

func TestFetchRateLimit(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(remote.Input{ChunkBytes: 1}, 1, 200, 1, 100_000)
		r.reader.SetLimits(remote.Limits{FetchBytesPerSec: 2_000_000})
		began := time.Now()
		if p.consumeAll(); time.Since(began) < 6*time.Second || time.Since(began) > 11*time.Second {
			r.Errorf("20 MB, of which one request may take 8, took %v at 2 MB/s", time.Since(began))
		}
	})
}

func TestLookupGivesUpOnAHungStore(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		p := r.partition(0).fill(byKey, 100, 1, 1, 10)
		must(p.consume(0, 1))
		r.getsSuffer(remotetest.Fault{Hang: true})
		began := time.Now()
		found := p.findKey(50)
		if len(found.Skipped) != 1 || found.Skipped[0].From != 0 || found.Skipped[0].To != 100 || time.Since(began) > time.Minute {
			r.Errorf("after %v, a lookup has skipped %d ranges", time.Since(began), len(found.Skipped))
		}
	})
}
