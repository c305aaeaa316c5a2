package remote_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/reader"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/segment"
)

const smallCache = 1 << 20

var smallChunks = remote.Input{Fields: byKey.Fields, ChunkBytes: 64 << 10}

func (r *rig) cachedFiles() (bytes int64) {
	files, _ := r.fs.ReadDir("/cache")
	for _, f := range files {
		if info, err := r.fs.Stat("/cache/" + f.Name()); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func TestThrashingCachesStayBoundedAndBlockNoReader(t *testing.T) {
	withRig(t, smallCache, func(r *rig) {
		const diskLimit = 50_000
		r.reader.SetLimits(remote.Limits{IndexCacheBytes: diskLimit})
		var all []*partition
		for i := range int32(40) {
			all = append(all, r.partition(i).fill(smallChunks, 3, 8, 2, 10<<10))
		}
		var readers sync.WaitGroup
		for _, p := range all {
			readers.Go(p.consumeAll)
			readers.Go(func() { p.wantRecord(p.findKey(21), 21) })
			readers.Go(func() {
				if found := p.find(lookup.Question{Field: "header:other"}); len(found.Scanned) != 1 || found.Scanned[0].To != 48 || len(found.Skipped) > 0 {
					r.Errorf("a search without an index covers %+v", found.Partition)
				}
			})
		}
		done, queued := new(atomic.Bool), 0
		go func() { readers.Wait(); done.Store(true) }()
		for began := time.Now(); !done.Load(); time.Sleep(10 * time.Millisecond) {
			stats := r.reader.Stats()
			if queued = max(queued, stats.Queued); stats.MemoryBytes > smallCache || stats.DiskBytes > diskLimit || time.Since(began) > 30*time.Second {
				r.Errorf("after %v: %+v", time.Since(began), stats)
				r.reader.Close()
				readers.Wait()
				return
			}
		}
		time.Sleep(time.Second)
		if stats := r.reader.Stats(); queued == 0 || stats.Active+stats.Queued > 0 || stats.DiskBytes == 0 || r.cachedFiles() != stats.DiskBytes {
			r.Errorf("up to %d downloads were queued, %d bytes are on disk, and now %+v", queued, r.cachedFiles(), stats)
		}
		if r.reader.Close(); r.cachedFiles() > 0 {
			r.Error("files are left")
		}
	})
}

func TestClientThatNeverReadsLosesItsChunks(t *testing.T) {
	withRig(t, smallCache, func(r *rig) {
		stalled, other := r.partition(0).fill(smallChunks, 1, 11, 1, 62<<10), r.partition(1).fill(smallChunks, 1, 20, 1, 62<<10)
		var responses []segment.Range
		for off := range kafkaproto.Offset(11) {
			responses = append(responses, must(stalled.read(off)))
		}
		began := time.Now()
		if other.consumeAll(); time.Since(began) < 25*time.Second || time.Since(began) > 35*time.Second {
			r.Errorf("another consumer took %v", time.Since(began))
		}
		if _, err := responses[0].ReadAt(make([]byte, 1), 0); !errors.Is(err, segment.ErrUnavailable) {
			r.Errorf("the oldest response gives %v", err)
		}
		for i := range responses {
			responses[i].Release()
		}
		stalled.consumeAll()
	})
}

func TestAbandonedDownloadsDelayOthersBriefly(t *testing.T) {
	withRig(t, smallCache, func(r *rig) {
		p := r.partition(0).fill(smallChunks, 1, 200, 1, 62<<10)
		must(p.consume(0, 1))
		for off := range kafkaproto.Offset(190) {
			rg, _ := reader.Read(p.List.View(), off, 200, 1, true)
			rg.Release()
		}
		began := time.Now()
		if must(p.consume(195, 200)); time.Since(began) > 17*time.Second {
			r.Errorf("another consumer took %v", time.Since(began))
		}
	})
}

func TestBatchLargerThanTheCache(t *testing.T) {
	withRig(t, smallCache, func(r *rig) {
		p := r.partition(0).fill(remote.Input{Fields: []keyindex.Field{keyindex.Key}}, 1, 3, 1, 2*smallCache)
		p.consumeAll()
		p.wantRecord(p.findKey(1), 1)
	})
}

// TestWaitingReaderKeepsItsPlace has a reader that asks only when it is notified, as a queue does, among polling ones.
func TestWaitingReaderKeepsItsPlace(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		r.reader.SetLimits(remote.Limits{FetchBytesPerSec: 10_000})
		var others sync.WaitGroup
		var done atomic.Bool
		for i := range int32(20) {
			p := r.partition(i).fill(remote.Input{ChunkBytes: 1}, 1, 10, 1, 10_000)
			others.Go(func() {
				for off := kafkaproto.Offset(0); off < 10 && !done.Load(); time.Sleep(100 * time.Millisecond) {
					rg, _ := reader.Read(p.List.View(), off, 10, 1, true)
					off = max(off, rg.Next)
					rg.Release()
				}
			})
		}
		time.Sleep(time.Second)
		began := time.Now()
		if r.partition(20).fill(remote.Input{}, 1, 1, 1, 10).consumeAll(); time.Since(began) > time.Minute {
			r.Errorf("behind 20 downloads of a second each, the reader took %v", time.Since(began))
		}
		done.Store(true)
		others.Wait()
	})
}
