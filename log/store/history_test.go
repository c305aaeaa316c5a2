package store

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/vfs"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// oldLog is a log with a long history in one segment. Its files are on the real disk, so that they take no heap.
type oldLog struct {
	*Store
	t    *testing.T
	disk *vfs.ErrFS
	dir  string
	l    *Log
}

func newOldLog(t *testing.T) *oldLog {
	r := &oldLog{t: t, disk: vfs.Inject(unsynced{vfs.OS()}), dir: t.TempDir()}
	r.open()
	t.Cleanup(func() { closeStore(t, r.Store) })
	return r
}

func (r *oldLog) open() {
	o := testOptions(r.t, r.disk, clock.NewManual(testStart))
	o.Dir = r.dir
	o.Manual = true
	o.Cleaner.DedupeBytes = 4096
	r.Store = openStore(r.t, o)
	noError(r.t, r.RaiseFormat(feature.Level6))

	r.l = must(r.OpenLog(testID(1), testTP(1), Config{SegmentBytes: 1 << 30, Compact: true, MinCleanableRatio: -1}))
	noError(r.t, r.l.Offline())
}

// restore stages n batches and installs them, as a new replica does too.
func (r *oldLog) restore(n kafkaproto.Offset, batchAt func(kafkaproto.Offset) batch.Batch) {
	m := &bucket.Manifest{
		Name: bucket.Name{Term: 1, Counter: 2}, State: bucket.Backup, End: n,
		Objects: []bucket.Object{{Next: n, Bytes: 80 * int64(n)}}, Epochs: []bucket.Epoch{{Epoch: 1}},
	}
	scan := func(_ bucket.Object, visit func(batch.Batch) error) error {
		for off := range n {
			b := batchAt(off)
			b.SetBaseOffset(off)
			b.SetLeaderEpoch(1)
			noError(r.t, visit(b))
		}
		return nil
	}
	noError(r.t, r.l.Seed(Seed{Replica: 1, Voters: 1, Term: 2, Manifest: m, Scan: scan}))
}

func (r *oldLog) remove(patterns ...string) {
	for _, pattern := range patterns {
		for _, name := range must(filepath.Glob(filepath.Join(r.dir, pattern))) {
			noError(r.t, os.RemoveAll(name))
		}
	}
}

func (r *oldLog) restartWithout(patterns ...string) {
	closeStore(r.t, r.Store)
	r.remove(patterns...)
	r.open()
	noError(r.t, r.StartSolo(r.l))
}

// withinHeap samples the live heap at the first use of each file, after every 20,000 operations, and at the end.
func (r *oldLog) withinHeap(what string, limit int64, f func()) {
	before := liveHeap()
	peak, ops := before, 0
	seen := make(map[string]bool)
	r.disk.Hook(func(op vfs.Op, name string) error {
		ops++
		if ops%20_000 == 0 || (op == vfs.OpWrite && !seen[name] && strings.Contains(name, "index")) {
			seen[name] = true
			peak = max(peak, liveHeap())
		}
		return nil
	})
	f()
	r.disk.Hook(func(vfs.Op, string) error { return nil })

	used := max(peak, liveHeap()) - before
	r.t.Logf("%s: %d KiB", what, used>>10)
	if used > limit {
		r.t.Errorf("%s takes %d KiB of heap, want at most %d", what, used>>10, limit>>10)
	}
}

func TestMemoryDoesNotGrowWithTransactions(t *testing.T) {
	const end, limit = 300_000, 3 << 20 // the list alone would take 4 MiB
	data, commit, abort := produced(1, 0, true, "v"), batch.Control(batch.Commit, 0, 1, 0, 1), batch.Control(batch.Abort, 0, 1, 0, 1)
	committed := func(off kafkaproto.Offset) bool { return (off-1)/2%10 == 0 }
	batchAt := func(off kafkaproto.Offset) batch.Batch {
		switch {
		case off == 0: // one transaction spans all others
			return produced(2, 0, true, "long")
		case off == end-1:
			return batch.Control(batch.Abort, 0, 2, 0, 1)
		case off%2 == 1:
			return data
		case committed(off):
			return commit
		}
		return abort
	}

	r := newOldLog(t)
	check := func() {
		for from := kafkaproto.Offset(1); from < end-100; from += 9_998 {
			want := []AbortedTxn{{ProducerID: 2}}
			for off := from; off < from+100; off += 2 {
				if !committed(off) {
					want = append(want, AbortedTxn{ProducerID: 1, FirstOffset: off})
				}
			}
			if got := must(r.l.Aborted(from, from+100)); !slices.Equal(got, want) {
				t.Fatalf("aborted from offset %d: %v, want %v", from, got, want)
			}
		}
		if n := allocatedBy(func() { must(r.l.Aborted(end/2, end/2+100)) }); n > 200<<10 {
			t.Errorf("a read of 100 offsets allocates %d KiB", n>>10)
		}
	}

	for _, step := range []struct {
		name string
		do   func()
	}{
		{name: "a restore", do: func() { r.restore(end, batchAt) }},
		{name: "a start without producer state", do: func() { r.restartWithout("*/*.producers") }},
		{name: "a start with only segments, as in an import", do: func() { r.restartWithout("journal", "*/*.producers", "*/*index") }},
		{name: "a repair", do: func() {
			r.remove("*/*.txnindex")
			must(r.l.Aborted(0, 1))
		}},
		{name: "an upload", do: func() {
			u := must(r.l.Uploadable(0, end, 1<<30, nil))
			if n := len(u.Aborted); n < uploadAborted || n > 2*uploadAborted || len(u.Crossing) != 1 || u.Crossing[0].Committed {
				t.Errorf("the upload has %d aborted transactions, and %v cross its end", n, u.Crossing)
			}
		}},
		{name: "compaction", do: func() { r.cleaner.CleanFilthiest() }},
	} {
		r.withinHeap(step.name, limit, step.do)
		check()
	}
	if got := readAll(t, r.l, 0); len(got) != 1 || got[0].off != end-19 {
		t.Errorf("compaction has left %d records, want only the last committed one", len(got))
	}
}

// A leader, a follower and a mirror all add to the list of the active segment at a commit.
func TestActiveSegmentKeepsFewAbortedTransactionsInMemory(t *testing.T) {
	const txns = 30_000
	r := newOldLog(t)
	noError(t, r.StartSolo(r.l))
	write := func(from, to int32) {
		for sequence := from; sequence < to; sequence++ {
			appendTo(t, r.l, produced(1, sequence, true, "v"))
			r.l.Commit(mark(t, r.l, batch.Abort, 1).End)
		}
		commitAll(t, r.l)
		noError(t, freeIndexes(r.l))
	}

	write(0, 1)
	before := liveHeap()
	write(1, txns)
	if grown := liveHeap() - before; grown > txns*16 {
		t.Errorf("%d aborted transactions take %d KiB of heap", txns, grown>>10)
	}

	for _, fault := range []func(){func() { r.remove("*/*.txnindex") }, func() { r.restartWithout() }} {
		fault()
		if got := must(r.l.Aborted(0, 2*txns)); len(got) != txns {
			t.Fatalf("%d aborted transactions, want %d", len(got), txns)
		}
	}
}

func TestMemoryDoesNotGrowWithExpiredProducers(t *testing.T) {
	const producers, live, open = 6 * replayKeeps, 5, 6
	batchAt := func(off kafkaproto.Offset) batch.Batch {
		if off != live {
			return produced(kafkaproto.ProducerID(off), 0, off == open, "v") // dated 1970
		}
		b := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: live}})
		b.Add(batch.Record{Timestamp: testStart.UnixMilli(), Key: []byte("k")})
		return must(b.Build())
	}

	r := newOldLog(t)
	r.withinHeap("a restore", 3<<20, func() { r.restore(producers, batchAt) })
	r.restartWithout("*/*.producers")
	if n := len(r.l.Producers()); n > 2*replayKeeps+3 {
		t.Errorf("a start without producer state keeps %d producers", n)
	}

	for _, off := range []kafkaproto.Offset{live, open, producers - replayKeeps, producers - 1} {
		if a := appendTo(t, r.l, batchAt(off)); !a.Duplicate || a.BaseOffset != off {
			t.Errorf("the retry of offset %d: %+v", off, a)
		}
	}
}

func TestRollDoesNotEncodeProducers(t *testing.T) {
	const producers = 20_000
	r := newOldLog(t)
	noError(t, r.StartSolo(r.l))
	for id := range kafkaproto.ProducerID(producers) {
		r.l.Commit(appendTo(t, r.l, produced(id, 0, false, "v")).End)
	}
	want := r.l.cloneProducersLocked().Snapshot(producers)

	n := allocatedBy(func() {
		noError(t, r.l.Roll())
		appendTo(t, r.l, produced(7, 1, false, "v"))
	})
	if n > 8*producers {
		t.Errorf("a roll and a write allocate %d KiB", n>>10)
	}

	commitAll(t, r.l)
	r.l.prod.state.Expire(testStart.UnixMilli() + producer.DefaultExpirationMs)
	r.janitor.sealReady()
	if got := must(os.ReadFile(filepath.Join(r.l.dir, sidecarName(producers, sidecarExt)))); !slices.Equal(got, want) {
		t.Error("the stored producer state is not that of the roll")
	}
}

func TestCommitReadsNoEarlierNonDataEntry(t *testing.T) {
	r := newTierRig(t, 1, true, Config{})
	r.write(4)
	round := func(n kafkaproto.Offset) {
		r.term++
		r.commit(Entry{Kind: EntryNoop})
		r.commit(Entry{Kind: EntryLogStart, Data: journal.LogStartData(n)})
		r.point(tieredTo(n + 1))
		r.write(1)
		if r.l.StartOffset() != n || r.l.Remote() != tieredTo(n+1) || r.l.remoteRecord().Pointer != r.l.Remote() {
			t.Fatalf("round %d: log start %d, pointer %+v", n, r.l.StartOffset(), r.l.Remote())
		}
		if applied := r.l.RaftStorage().Applied(); applied != r.l.mu.lastIndex {
			t.Fatalf("round %d: entry %d of %d is applied", n, applied, r.l.mu.lastIndex)
		}
	}
	round(1)

	// Reading the committed entries again would now find an unapplied change, and move the log start too far.
	sides := r.l.raft.view.Load().Sides
	sides[1].Kind = journal.SideConf
	data := sides[len(sides)-2].Data
	copy(data, journal.LogStartData(4))
	defer copy(data, journal.LogStartData(1))
	round(2)
	round(3)
}

func TestRetentionLoadsManifestOnlyToDelete(t *testing.T) {
	for _, bySize := range []bool{false, true} {
		t.Run(fmt.Sprint("bySize=", bySize), func(t *testing.T) {
			inBothForms(t, Config{Delete: true, Tiering: evicting}, func(t *testing.T, r *tierRig) { retainUploads(t, r, bySize) })
		})
	}
}

// retainUploads uploads an object of five records every hour, and retains eight of them.
func retainUploads(t *testing.T, r *tierRig, bySize bool) {
	const kept = 8
	objects, m := bucket.Dir(t.TempDir()), &bucket.Manifest{State: bucket.Tiered}
	var loads []func()
	reader := remote.NewReader(remote.Options{Store: objects, Clock: r.clk, Go: func(load func()) { loads = append(loads, load) }})
	defer reader.Close()

	publishAndCheck := func() (downloads int) {
		m.Name = bucket.Name{Term: 1, Counter: m.Name.Counter + 2}
		r.point(must(remote.PutManifest(t.Context(), objects, m)))
		reader.Attach(r.l.Sources(), m.Partition, r.announced)
		for r.retain(); len(loads) > 0; r.retain() {
			loads[0]()
			loads = loads[1:]
			downloads++
		}
		return downloads
	}

	for hour := 1; hour <= 2*kept; hour++ {
		r.clk.Advance(time.Hour)
		r.write(5)
		u := must(r.l.Uploadable(m.End, r.l.EndOffset(), 1<<20, nil))
		in := remote.Input{Base: u.Base, Next: u.Next, Scan: u.Scan, WrittenMs: r.nowMs()}
		name := bucket.Name{Term: 1, Counter: m.Name.Counter + 1}
		m.Objects = append(m.Objects, must(remote.PutObject(t.Context(), objects, m.Partition, name, in)))
		m.End, m.Epochs = u.Next, u.Epochs

		if bySize {
			r.cfg.RetentionBytes = kept * u.Bytes
		} else {
			r.cfg.RetentionAge = kept*time.Hour - time.Minute
		}
		r.l.SetConfig(r.cfg)

		needless := publishAndCheck()
		if want := kafkaproto.Offset(5 * max(hour-kept, 0)); r.l.StartOffset() != want {
			t.Fatalf("hour %d: log start %d, want %d", hour, r.l.StartOffset(), want)
		}
		if hour > kept {
			needless = 0
		}
		if hour%3 == 0 { // expired objects leave the manifest later
			m.LogStart = r.l.StartOffset()
			m.Objects = m.Objects[max(len(m.Objects)-kept, 0):]
		}
		needless += publishAndCheck()
		if hour > 2 && needless > 0 { // the first check after an eviction finds the oldest object
			t.Errorf("hour %d: %d downloads by checks that deleted nothing", hour, needless)
		}
	}
}
