package store

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// evicting deletes every sealed segment once it is uploaded.
var evicting = Tiering{Enabled: true, LocalBytes: 1}

func tieredTo(end kafkaproto.Offset) bucket.Pointer {
	return bucket.Pointer{State: bucket.Tiered, Manifest: bucket.Name{Term: 1, Counter: uint64(end)}, End: end, MaxTimestamp: testStart.UnixMilli()}
}

func pointerEntry(index, term uint64, p bucket.Pointer) Entry {
	return Entry{Index: index, Term: term, Kind: EntryRemote, Data: p.Append(nil)}
}

// tierRig is one log, with one replica or as the member of a Raft group, whose pointers name no real objects.
type tierRig struct {
	*Store
	t          *testing.T
	disk       *vfs.PowerFS
	faults     *vfs.ErrFS
	clk        *clock.Manual
	cfg        Config
	replicated bool
	options    func(*Options)
	l          *Log
	term       uint64
	announced  bucket.Pointer
}

func newTierRig(t *testing.T, seed uint64, replicated bool, cfg Config) *tierRig {
	cfg.SegmentBytes, cfg.Strict = 400, true
	r := &tierRig{t: t, disk: vfs.PowerLoss(seed), clk: clock.NewManual(testStart), cfg: cfg, replicated: replicated}
	r.start()
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func inBothForms(t *testing.T, cfg Config, test func(t *testing.T, r *tierRig)) {
	for _, replicated := range []bool{false, true} {
		t.Run(fmt.Sprint("replicated=", replicated), func(t *testing.T) { test(t, newTierRig(t, 1, replicated, cfg)) })
	}
}

func (r *tierRig) start() {
	r.t.Helper()
	r.faults = vfs.Inject(r.disk)
	o := testOptions(r.t, r.faults, r.clk)
	o.Manual, o.OnRemote = true, func(_ *Log, p bucket.Pointer) { r.announced = p }
	if r.options != nil {
		r.options(&o)
	}
	r.Store = openStore(r.t, o)
	noError(r.t, r.RaiseFormat(feature.Level6))
	r.l = must(r.OpenLog(testID(1), testTP(1), r.cfg))
	noError(r.t, r.l.Offline())
	if !r.replicated {
		noError(r.t, r.StartSolo(r.l))
		r.term = uint64(r.l.Term())
		return
	}
	noError(r.t, r.l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	r.term++
	appendEntries(r.t, r.l, []Entry{{Index: r.l.mu.lastIndex + 1, Term: r.term, Kind: EntryNoop}})
}

func (r *tierRig) restart(kind vfs.CrashKind) {
	r.t.Helper()
	r.disk = r.disk.Crash(kind)
	_ = r.Close()
	r.start()
}

func (r *tierRig) commit(e Entry) {
	e.Index, e.Term = r.l.mu.lastIndex+1, r.term
	appendEntries(r.t, r.l, []Entry{e})
	noError(r.t, r.l.Flush())
	r.l.CommitEntries(e.Index, r.l.EndOffset())
}

// write appends n records, five to a segment. Each value is its offset.
func (r *tierRig) write(n int) {
	for range n {
		b := keyed(clock.Millis(r.clk.Now()), "k", []string{fmt.Sprintf("%03d", r.l.EndOffset())})
		if !r.replicated {
			appendTo(r.t, r.l, b)
			commitAll(r.t, r.l)
			continue
		}
		b.SetBaseOffset(r.l.EndOffset())
		b.SetLeaderEpoch(kafkaproto.LeaderEpoch(r.term))
		r.commit(Entry{Kind: EntryData, Batch: b})
	}
	r.janitor.sealReady()
}

func (r *tierRig) point(p bucket.Pointer) {
	r.t.Helper()
	if r.replicated {
		noError(r.t, r.l.CheckRemote(p))
		r.commit(pointerEntry(0, 0, p))
	} else {
		noError(r.t, r.l.CommitRemote(r.term, p))
	}
}

// retain runs retention, and commits the log start that it asks for.
func (r *tierRig) retain() {
	var due kafkaproto.Offset
	r.l.Observe(func(ev Event) {
		if ev.Kind == StartDue {
			due = ev.Offset
		}
	})
	noError(r.t, r.l.retain(r.nowMs()))
	if due > 0 {
		r.commit(Entry{Kind: EntryLogStart, Data: LogStartProposal(due)[1:]})
		noError(r.t, r.l.retain(r.nowMs()))
	}
}

// want checks the log start and the local start, and that exactly the offsets between them are unavailable.
func (r *tierRig) want(start, localStart kafkaproto.Offset) {
	r.t.Helper()
	l := r.l
	if l.StartOffset() != start || l.LocalStart() != localStart {
		r.t.Fatalf("log start %d and local start %d, want %d and %d", l.StartOffset(), l.LocalStart(), start, localStart)
	}
	for off := start; off < localStart; off++ {
		if _, err := l.Read(off, 1000, l.EndOffset(), true); !errors.Is(err, segment.ErrUnavailable) {
			r.t.Fatalf("read of the evicted offset %d: %v", off, err)
		}
	}
	var want []string
	for off := localStart; off < l.EndOffset(); off++ {
		want = append(want, fmt.Sprintf("%03d", off))
	}
	wantValues(r.t, readAll(r.t, l, localStart), int(localStart), want)
}

func TestRestartKeepsLogStartAfterEviction(t *testing.T) {
	inBothForms(t, Config{Tiering: evicting}, func(t *testing.T, r *tierRig) {
		r.write(4)
		r.restart(vfs.KillCrash)
		r.write(19)
		epochs := r.l.keptEpochs()
		r.point(tieredTo(17))
		r.retain()
		for _, kind := range []vfs.CrashKind{vfs.PowerCrash, vfs.KillCrash} {
			r.want(0, 15)
			r.restart(kind)
			if r.announced != tieredTo(17) || !slices.Equal(r.l.keptEpochs()[:2], epochs) {
				t.Fatalf("pointer %+v and epochs %v after a restart, want the epochs %v", r.announced, r.l.keptEpochs(), epochs)
			}
		}
		r.want(0, 15)
		closeStore(t, r.Store)
		if v := must(Verify(r.disk, "/data")); r.announced != (bucket.Pointer{}) || len(v[0].Problems) > 0 {
			t.Fatalf("a closed log has the pointer %+v and the problems %v", r.announced, v[0].Problems)
		}
		noError(t, segment.RemoveFiles(r.disk, r.l.dir, 15, ""))
		r.Store = openStore(t, steppedOptions(t, r.disk))
		if err := r.Logs()[0].Offline(); !kafkaproto.IsCorrupt(err) {
			t.Errorf("the loss of a segment that is only partly uploaded is reported as %v", err)
		}
	})
}

// The machine stops at each change of the disk during an eviction, and may also lose its journal.
func TestEvictionCrash(t *testing.T) {
	for variant := range 6 {
		kind, replicated, lost := []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[variant%2], variant/2 == 1, variant/2 == 2
		for op, hit := 0, true; hit; op++ {
			r := newTierRig(t, uint64(op), replicated, Config{Tiering: evicting})
			r.write(18)
			r.point(tieredTo(16))
			var left atomic.Int64
			left.Store(int64(op))
			r.faults.Hook(func(o vfs.Op, _ string) error {
				if o&mutating != 0 && left.Add(-1) < 0 {
					return vfs.ErrCrashed
				}
				return nil
			})
			_ = r.l.retain(r.nowMs())
			hit = left.Load() < 0
			r.disk = r.disk.Crash(kind)
			_ = r.Close()
			if v := must(Verify(r.disk, "/data")); len(v[0].Problems) > 0 {
				t.Fatalf("variant %d, operation %d: %v", variant, op, v[0].Problems)
			}
			if lost {
				noError(t, r.disk.RemoveAll("/data/journal"))
			}
			for range 2 {
				r.start()
				if first := r.l.LocalStart(); first > 0 && r.announced != tieredTo(16) || !hit && first != 15 || r.l.EpochOf(0) != 1 {
					t.Fatalf("variant %d, operation %d: local start %d, pointer %+v, epochs %v", variant, op, first, r.announced, r.l.keptEpochs())
				}
				r.want(0, min(r.l.LocalStart(), 15))
				closeStore(t, r.Store)
			}
		}
	}
}

func TestHalfEnabledTieringDeletesNothing(t *testing.T) {
	from5, backup := tieredTo(20), tieredTo(20)
	from5.Start, backup.State = 5, bucket.Backup
	for name, change := range map[string]func(r *tierRig){
		"no pointer":      func(*tierRig) {},
		"backup":          func(r *tierRig) { r.point(backup) },
		"no store":        func(r *tierRig) { r.point(tieredTo(20)); r.o.MayEvict = nil },
		"not the owner":   func(r *tierRig) { r.point(tieredTo(20)); r.o.MayEvict = func() bool { return false } },
		"disabled":        func(r *tierRig) { r.point(tieredTo(20)); r.l.SetConfig(Config{Tiering: Tiering{LocalBytes: 1}}) },
		"compacted since": func(r *tierRig) { r.point(tieredTo(20)); r.l.SetConfig(Config{Compact: true, Tiering: evicting}) },
		"not committed": func(r *tierRig) {
			appendEntries(r.t, r.l, []Entry{pointerEntry(r.l.mu.lastIndex+1, r.term, tieredTo(20))})
			r.restart(vfs.KillCrash)
		},
		"objects after the log start": func(r *tierRig) {
			if r.l.CheckRemote(from5) == nil {
				r.t.Error("the pointer was accepted")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTierRig(t, 1, true, Config{Tiering: evicting})
			r.write(22)
			change(r)
			r.space.tight.Store(true)
			r.retain()
			r.want(0, 0)
			r.commit(Entry{Kind: EntryNoop})
			if name != "not committed" {
				x := mustExport(t, r.l)
				defer x.Close()
				if first := x.Manifest.firstBase(); first != 0 {
					t.Errorf("the snapshot omits the offsets below %d", first)
				}
			}
		})
	}
}

// Kafka's -2 means the same limits as retention, not a limit that everything exceeds.
func TestUnsetLocalRetentionEvictsOnlyOnLowDisk(t *testing.T) {
	inBothForms(t, Config{Tiering: Tiering{Enabled: true, LocalAge: -2, LocalBytes: -2}}, func(t *testing.T, r *tierRig) {
		r.options = func(o *Options) { o.Reserve = 8 << 20 }
		r.restart(vfs.KillCrash)
		r.write(22)
		r.point(tieredTo(12))
		r.clk.Advance(time.Hour)
		r.Step()
		r.want(0, 0)
		r.faults.SetBudget(12 << 20)
		r.clk.Advance(time.Minute)
		r.Step()
		r.want(0, 10)
		if b := must(r.l.Backlog()); !b.LowDisk || r.LowOnSpace() || b.From != 12 || b.To != 22 {
			t.Errorf("backlog %+v, appends rejected: %t", b, r.LowOnSpace())
		}
	})
}

func TestLocalRetentionByAgeWaitsForUploadAndGuard(t *testing.T) {
	inBothForms(t, Config{Tiering: Tiering{Enabled: true, LocalAge: time.Minute}}, func(t *testing.T, r *tierRig) {
		r.write(12)
		r.point(tieredTo(7))
		r.retain()
		r.want(0, 0)
		r.clk.Advance(time.Hour)
		r.l.HoldExpiry("a queue", 0) // it keeps the records, which the bucket does too
		r.retain()
		r.want(0, 5)
		if b := must(r.l.Backlog()); !b.RetentionWaits || b.Bytes != r.l.Size()/7*5 {
			t.Errorf("backlog %+v of %d local bytes", b, r.l.Size())
		}
		r.point(tieredTo(12))
		r.l.GuardDeletion(func(kafkaproto.Offset) kafkaproto.Offset { return 10 })
		r.retain()
		r.want(0, 10)
		r.l.GuardDeletion(nil)
		r.retain()
		r.restart(vfs.PowerCrash)
		r.want(0, 12)
		r.write(1)
		r.want(0, 12)
	})
}

// The objects end at other offsets than the segments, and the local segments repeat most of them.
func TestRetentionCountsEachOffsetOnce(t *testing.T) {
	inBothForms(t, Config{}, func(t *testing.T, r *tierRig) {
		r.write(25)
		record, objects, m := r.l.Size()/25, bucket.Dir(t.TempDir()), &bucket.Manifest{State: bucket.Tiered}
		for m.End < 21 {
			u := must(r.l.Uploadable(m.End, 21, 7*record, nil))
			m.Name = bucket.Name{Term: 1, Counter: uint64(u.Next)}
			o := must(remote.PutObject(t.Context(), objects, m.Partition, m.Name, remote.Input{Base: u.Base, Next: u.Next, Scan: u.Scan}))
			m.Objects, m.End, m.Epochs = append(m.Objects, o), u.Next, u.Epochs
		}
		m.Name.Counter++
		r.cfg.Tiering = Tiering{Enabled: true, LocalBytes: 15 * record}
		r.l.SetConfig(r.cfg)
		r.point(must(remote.PutManifest(t.Context(), objects, m)))
		r.retain()
		r.restart(vfs.KillCrash)
		var loads []func()
		reader := remote.NewReader(remote.Options{Store: objects, Clock: r.clk, Go: func(load func()) { loads = append(loads, load) }})
		defer reader.Close()
		reader.Attach(r.l.Sources(), m.Partition, r.announced)
		for _, step := range [][2]int64{{25, 0}, {19, 0}, {18, 7}, {16, 7}, {15, 10}} {
			r.cfg.RetentionBytes = step[0] * record
			r.l.SetConfig(r.cfg)
			for r.retain(); len(loads) > 0; r.retain() {
				loads[0]()
				loads = loads[1:]
			}
			if start := int64(r.l.StartOffset()); start != step[1] || r.l.LocalStart() != 10 {
				t.Fatalf("a limit of %d records moves the log start to %d, want %d; local start %d", step[0], start, step[1], r.l.LocalStart())
			}
		}
	})
}

// Neither the manifest nor a new upload is available.
func TestRetentionDeletesLocalDataDuringOutage(t *testing.T) {
	for _, cfg := range []Config{{RetentionAge: time.Hour}, {RetentionBytes: 700}} {
		cfg.Tiering = evicting
		inBothForms(t, cfg, func(_ *testing.T, r *tierRig) {
			r.write(7)
			r.point(tieredTo(7))
			r.retain()
			r.want(0, 5)
			r.write(8)
			r.clk.Advance(2 * time.Hour)
			r.write(10)
			r.retain()
			r.retain()
			r.want(15, 15)
			r.restart(vfs.PowerCrash)
			r.want(15, 15)
		})
	}
}

func TestEndOfTieringMovesLogStartToLocalStart(t *testing.T) {
	inBothForms(t, Config{Tiering: evicting}, func(t *testing.T, r *tierRig) {
		r.write(22)
		r.point(tieredTo(17))
		r.retain()
		for _, p := range []bucket.Pointer{{}, tieredTo(16), tieredTo(23), {State: bucket.Backup}} {
			if r.l.CheckRemote(p) == nil {
				t.Errorf("%+v was accepted", p)
			}
		}
		r.l.SetConfig(Config{Tiering: Tiering{DeleteOnDisable: true}})
		r.point(bucket.Pointer{})
		r.want(15, 15)
		if r.announced != (bucket.Pointer{}) || r.replicated && r.l.unsharedStart() != 15 {
			t.Fatalf("readers have %+v", r.announced)
		}
		r.retain()
		again := tieredTo(20) // from a leader that had evicted less
		again.Start = 10
		r.point(again)
		r.restart(vfs.PowerCrash)
		r.write(1)
		r.want(15, 15)
		if r.replicated && r.l.unsharedStart() != 0 {
			t.Error("the log start is proposed again")
		}
	})
}

func TestTieredLogStartsNewTermEachTime(t *testing.T) {
	r := newTierRig(t, 1, false, Config{Tiering: evicting})
	before := r.term
	r.restart(vfs.KillCrash)
	if err := r.l.CommitRemote(before, tieredTo(0)); r.term <= before || !errors.Is(err, ErrDeposed) {
		t.Errorf("term %d follows %d, and a commit in the old one returns %v", r.term, before, err)
	}
}

func TestCleanerStopsAtBackup(t *testing.T) {
	inBothForms(t, Config{Compact: true, MinCleanableRatio: -1, MaxCompactionLag: time.Hour, Tiering: evicting}, func(t *testing.T, r *tierRig) {
		wantFirst := func(want kafkaproto.Offset) {
			t.Helper()
			for r.cleaner.CleanFilthiest() {
			}
			r.retain()
			if got := readAll(t, r.l, 0)[0].off; got != want {
				t.Fatalf("the first record is at %d, want %d", got, want)
			}
		}
		r.write(27)
		r.point(bucket.Pointer{State: bucket.Backup})
		wantFirst(0)
		r.point(bucket.Pointer{State: bucket.Backup, End: 12})
		resume := r.l.PauseCompaction()
		wantFirst(0)
		resume()
		wantFirst(9)
		r.clk.Advance(2 * time.Hour)
		if b := must(r.l.Backlog()); !b.CompactionWaits || !b.CompactionOverdue {
			t.Errorf("backlog %+v", b)
		}
		r.point(bucket.Pointer{State: bucket.Stale, End: 12})
		r.faults.Hook(func(op vfs.Op, _ string) error { // a renewal begins during the pass
			if op == vfs.OpSync {
				r.l.setRemote(bucket.Pointer{State: bucket.Backup})
			}
			return nil
		})
		wantFirst(9)
		r.faults.Clear()
		r.point(bucket.Pointer{State: bucket.Stale})
		wantFirst(24)
	})
}

// A topic that was compacted before it was tiered can have its uploaded end among the compacted segments, which a snapshot then includes.
func TestSnapshotFromGap(t *testing.T) {
	r := newTierRig(t, 1, true, Config{Compact: true, MinCleanableRatio: -1})
	r.write(27)
	r.cleaner.CleanFilthiest()
	r.l.SetConfig(Config{Tiering: Tiering{Enabled: true}})
	for _, c := range [][2]kafkaproto.Offset{{3, 0}, {22, 0}, {25, 25}, {27, 27}} {
		end, local := c[0], c[1]
		r.point(tieredTo(end))
		x, to := mustExport(t, r.l), newTierRig(t, 1, true, Config{})
		must(to.l.InstallSnapshot(x.Snapshot, must(take(to.l, x, nil))))
		x.Close()
		to.restart(vfs.PowerCrash)
		if got := readAll(t, to.l, local); to.l.StartOffset() != 0 || to.l.LocalStart() != local || !slices.Equal(got, readAll(t, r.l, local)) {
			t.Errorf("uploaded to %d: log start %d, local start %d, records %v", end, to.l.StartOffset(), to.l.LocalStart(), got)
		}
	}
}

// Uploads of random sizes are compared with a list of the transactions.
func TestUploadsDescribeTransactions(t *testing.T) {
	type txn struct {
		bucket.Crossing
		marker  kafkaproto.Offset
		batches []kafkaproto.Offset
	}
	for seed := range uint64(10) {
		r, rng := newTierRig(t, seed, false, Config{Tiering: evicting}), rand.New(rand.NewPCG(seed, 1))
		var txns []*txn
		var open [3]*txn
		var sequence [3]int32
		prev := &Upload{}
		for range 150 {
			switch p := rng.IntN(3); {
			case open[p] != nil && rng.IntN(2) == 0:
				open[p].Committed = rng.IntN(2) == 0
				kind := map[bool]batch.ControlKind{true: batch.Commit, false: batch.Abort}[open[p].Committed]
				open[p].marker, open[p] = mark(t, r.l, kind, kafkaproto.ProducerID(p)).BaseOffset, nil
			case rng.IntN(4) > 0:
				a := appendTo(t, r.l, produced(kafkaproto.ProducerID(p), sequence[p], true, "a", "b"))
				if sequence[p] += 2; open[p] == nil {
					open[p] = &txn{bucket.Crossing{Producer: kafkaproto.ProducerID(p), First: a.BaseOffset}, math.MaxInt64, nil}
					txns = append(txns, open[p])
				}
				open[p].batches = append(open[p].batches, a.BaseOffset)
			}
			if r.l.Commit(r.l.EndOffset()); rng.IntN(4) > 0 {
				continue
			}
			u := must(r.l.Uploadable(prev.Next, math.MaxInt64, rng.Int64N(1500), prev.Crossing))
			next, size := prev.Next, int64(0)
			noError(t, u.Scan(func(b batch.Batch) error {
				if b.BaseOffset() != next {
					t.Fatalf("seed %d: a batch at %d follows offset %d", seed, b.BaseOffset(), next)
				}
				next, size = b.NextOffset(), size+int64(len(b))
				return nil
			}))
			if next != u.Next || size != u.Bytes || next > r.l.SyncedOffset() || next == u.Base && next < r.l.FirstUndecided() {
				t.Fatalf("seed %d: %+v has %d bytes up to %d", seed, u, size, next)
			}
			var crossing []bucket.Crossing
			for _, x := range txns {
				if x.First < u.Next && x.marker == math.MaxInt64 {
					t.Fatalf("seed %d: %+v is not decided", seed, x)
				}
				if x.First < u.Next && x.marker >= u.Next {
					x.Whole = x.Committed && x.batches[len(x.batches)-1] < u.Next
					crossing = append(crossing, x.Crossing)
				}
				for _, off := range x.batches {
					listed := slices.ContainsFunc(u.Aborted, func(a segment.AbortedTxn) bool {
						return a.ProducerID == x.Producer && a.FirstOffset <= off && off < a.LastOffset
					})
					if off >= u.Base && off < u.Next && listed == x.Committed {
						t.Fatalf("seed %d: %+v is wrong about offset %d of %+v", seed, u, off, x)
					}
				}
			}
			slices.SortFunc(crossing, func(a, b bucket.Crossing) int { return int(a.Producer - b.Producer) })
			if !slices.Equal(crossing, u.Crossing) {
				t.Fatalf("seed %d: %+v, want crossing %v", seed, u, crossing)
			}
			prev = u
			r.point(tieredTo(u.Next))
			if r.retain(); rng.IntN(5) == 0 {
				r.restart(vfs.KillCrash) // the sequences must outlive the segments
			}
		}
		if _, err := r.l.Uploadable(0, math.MaxInt64, 1, nil); !errors.Is(err, ErrNotLocal) {
			t.Errorf("seed %d: an upload of evicted records returns %v", seed, err)
		}
	}
}

// An object states the outcome of its transactions, so their markers must be durable even if they lie after it.
func TestUploadSyncsTheMarkersThatDecideIt(t *testing.T) {
	r := newTierRig(t, 1, false, Config{Tiering: evicting})
	appendTo(t, r.l, produced(1, 0, true, "a", "b"))
	commitAll(t, r.l)
	marker := mark(t, r.l, batch.Commit, 1).BaseOffset
	r.l.Commit(r.l.EndOffset())
	if u := must(r.l.Uploadable(0, marker, math.MaxInt64, nil)); len(u.Crossing) != 1 || r.l.SyncedOffset() <= marker {
		t.Errorf("%+v was chosen with the log synced to %d", u, r.l.SyncedOffset())
	}
}
