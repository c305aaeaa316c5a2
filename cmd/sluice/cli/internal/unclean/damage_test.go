package unclean

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const dataDir = "/data"

var (
	testID = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}
	testTP = kafkaproto.TopicPartition{Topic: "t"}
)

// files maps the names in a data directory to their content.
type files map[string][]byte

// version is a data directory at one time.
type version struct {
	files
	start, end kafkaproto.Offset // of its committed records
}

// world is a partition's past, and the damaged disks of its brokers.
type world struct {
	*testing.T
	// hasTruncatedJournal means that a recovery point may be too low. Corruption above it looks like a power loss.
	hasTruncatedJournal bool
	isCompacted         bool // by the topic's settings

	rand      *rand.Rand
	versions  []version
	committed []batch.Batch
	disks     map[kafkaproto.NodeID]*vfs.PowerFS
	undamaged []version // that a broker still has
	bucket    bucket.Store
	facts     Facts
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) read(fsys vfs.FS, dir string) files {
	entries, err := fsys.ReadDir(path.Join(dataDir, dir))
	w.must(err)
	all := make(files)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			maps.Copy(all, w.read(fsys, name))
		} else if name != "journal/reserve" { // it is large and holds nothing
			all[name], err = vfs.ReadFile(fsys, path.Join(dataDir, name), 1<<24)
			w.must(err)
		}
	}
	return all
}

func (w *world) disk(from files) *vfs.PowerFS {
	disk := vfs.PowerLoss(w.rand.Uint64())
	w.must(disk.MkdirAll(dataDir, 0o755))
	for _, name := range slices.Sorted(maps.Keys(from)) {
		w.must(disk.MkdirAll(path.Dir(path.Join(dataDir, name)), 0o755))
		w.must(vfs.WriteFileAtomic(disk, path.Join(dataDir, name), from[name]))
	}
	w.must(disk.SyncFS(dataDir))
	return disk
}

// withLog opens the partition as a broker does.
func (w *world) withLog(fsys vfs.FS, use func(*store.Log)) {
	s, err := store.Open(store.Options{FS: fsys, Dir: dataDir, Manual: true, Journal: journal.Options{ExtendBytes: 512},
		MayEvict: func() bool { return true }})
	w.must(err)
	w.must(s.RaiseFormat(feature.Newest()))
	l, err := s.OpenLog(testID, testTP, store.Config{SegmentBytes: 400, RetentionAge: -1, RetentionBytes: -1})
	w.must(err)
	w.must(l.SetReplica(1))
	w.must(s.StartSolo(l))
	use(l)
	w.must(s.Close())
}

func (w *world) append(l *store.Log) {
	builder := batch.NewBuilder(batch.BuilderOptions{})
	for range 1 + w.rand.IntN(3) {
		builder.Add(batch.Record{Value: fmt.Append(nil, w.rand.Uint64())})
	}
	b, err := builder.Build()
	w.must(err)
	_, err = l.Append(b, store.AppendOptions{})
	w.must(err)
	w.must(l.Flush())
	l.Commit(l.EndOffset())
}

// live writes a few terms. The leader of each also keeps a version with records that no other replica has.
func (w *world) live() {
	var last version
	for range 1 + w.rand.IntN(4) {
		disk := w.disk(last.files)
		w.withLog(disk, func(l *store.Log) {
			for range 1 + w.rand.IntN(8) {
				w.append(l)
			}
			if w.rand.IntN(3) == 0 {
				w.must(l.DeleteRecords(kafkaproto.Offset(w.rand.Int64N(int64(l.EndOffset()) + 1))))
			}
			last = version{w.read(disk, ""), l.StartOffset(), l.EndOffset()}
			for range w.rand.IntN(4) {
				w.append(l)
			}
		})
		stale := w.read(disk, "")
		disk = w.disk(last.files)
		w.withLog(disk, func(*store.Log) {}) // the next term begins
		last.files = w.read(disk, "")
		w.versions = append(w.versions, version{stale, last.start, last.end}, last)
	}
	w.must(segment.ScanBatches(w.disk(last.files), path.Join(dataDir, "t-0"), func(b batch.Batch) error {
		w.committed = append(w.committed, slices.Clone(b))
		return nil
	}))
}

func (w *world) someVersion() version {
	return w.versions[max(w.rand.IntN(len(w.versions)), w.rand.IntN(len(w.versions)))]
}

// damage applies one fault to a data directory.
func (w *world) damage(f files) {
	prefix := []string{"t-0/", "t-0/", "t-0/", "journal/"}[w.rand.IntN(4)]
	suffix := []string{"", ".log"}[w.rand.IntN(2)]
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(n string) bool {
		return !strings.HasPrefix(n, prefix) || !strings.HasSuffix(n, suffix) || len(f[n]) == 0
	})
	if len(names) == 0 {
		return
	}
	name := names[w.rand.IntN(len(names))]
	put := func(dir string) {
		for n, data := range w.someVersion().files {
			if rest, ok := strings.CutPrefix(n, "t-0/"); ok {
				f[dir+"/"+rest] = data
			}
		}
	}
	fault := w.rand.IntN(9)
	w.Logf("fault %d on %s", fault, name)
	switch fault {
	case 0, 1, 2:
		at := w.rand.IntN(len(f[name]))
		// The command rejects what looks like the version of a newer release, so these bytes stay.
		if prefix == "journal/" && at < 32 || path.Ext(name) == ".producers" && (at == 8 || at == 9) {
			return
		}
		f[name] = slices.Clone(f[name])
		f[name][at] ^= 0xff
	case 3:
		f[name] = f[name][:w.rand.IntN(len(f[name]))]
		w.hasTruncatedJournal = w.hasTruncatedJournal || prefix == "journal/"
	case 4:
		delete(f, name)
	case 5:
		f.remove(strings.TrimSuffix(name, path.Ext(name))) // a segment with its indexes
	case 6:
		f.remove(prefix)
	case 7:
		f.remove("t-0/")
		put("t-0")
	case 8:
		put(fmt.Sprintf("t-0.%032x-damaged", w.rand.Uint64()))
	}
}

// plan surveys the brokers. Broker 4 is outside the assignment, and the metadata has marked the other replicas as lost.
func (w *world) plan(disks map[kafkaproto.NodeID]vfs.FS) (*Plan, []*Directory) {
	var dirs []*Directory
	var surveys []*Survey
	for _, broker := range slices.Sorted(maps.Keys(disks)) {
		d := &Directory{Survey: surveyOf(broker, salvage.Copy{}), fs: disks[broker], dir: dataDir}
		delete(d.Survey.Copies, testID.String())
		d.Survey.Member, d.Survey.Level = false, feature.Newest()
		d.Survey.Assignments[0].Uncompacted = !w.isCompacted
		for i := range 3 {
			d.Survey.Assignments[0].State.Replicas[i].Lost = true
		}
		before := w.read(d.fs, "")
		w.must(d.inMemory(d.surveyPartitions))
		if !maps.EqualFunc(before, w.read(d.fs, ""), bytes.Equal) {
			w.Fatal("a survey has changed the directory")
		}
		dirs, surveys = append(dirs, d), append(surveys, d.Survey)
	}
	p, err := NewPlan(surveys, w.facts)
	w.must(err)
	p, err = p.Refine(dirs)
	w.must(err)
	return p, dirs
}

// recover applies a plan. If operations is positive, the power fails at that disk operation.
func (w *world) recover(operations int) Step {
	disks, crashed := make(map[kafkaproto.NodeID]vfs.FS), false
	for broker, disk := range w.disks {
		disks[broker] = vfs.Inject(disk)
	}
	p, dirs := w.plan(disks)
	for _, fsys := range disks {
		fsys.(*vfs.ErrFS).Hook(func(vfs.Op, string) error {
			if operations--; operations == 0 {
				crashed = true
				for broker, disk := range w.disks {
					w.disks[broker] = disk.Crash(vfs.PowerCrash)
				}
			}
			return nil
		})
	}
	w.Logf("%+v", p.Steps)
	err := p.Download(w.Context(), w.bucket, dirs)
	if err == nil {
		err = p.Apply(dirs, time.Time{})
	}
	if crashed {
		if w.facts.Bucket != nil { // the interrupted run may have replaced the manifest
			w.facts.Bucket, err = ReadBucket(w.Context(), w.bucket, []kafkaproto.PartitionID{testID})
			w.must(err)
		}
		again := w.recover(0)
		again.Lost = append(again.Lost, p.Steps[0].Lost...) // the operator has seen both lists
		return again
	} else if err != nil {
		w.Fatal(err)
	}
	for _, d := range dirs {
		w.must(d.Close())
	}
	return p.Steps[0]
}

// holds reports whether a file with a suffix in one of the selected directories has a batch.
func holds(f files, suffix string, b batch.Batch, selected func(dir string) bool) bool {
	for name, data := range f {
		if strings.HasSuffix(name, suffix) && selected(path.Dir(name)) && bytes.Contains(data, b) {
			return true
		}
	}
	return false
}

// served returns the batches that the recovered log serves, by base offset.
func (w *world) served(s Step) map[kafkaproto.Offset]batch.Batch {
	batches := make(map[kafkaproto.Offset]batch.Batch)
	w.withLog(w.disks[s.Broker], func(l *store.Log) {
		if l.Offline() != nil || l.StartOffset() != s.Start || l.EndOffset() != s.End {
			w.Fatalf("the log has the offsets %d to %d: %v", l.StartOffset(), l.EndOffset(), l.Offline())
		}
		for at := s.Start; at < s.End; {
			r, err := l.Read(at, 1, s.End, true)
			w.must(err)
			if r.Len == 0 {
				w.Fatalf("the log has no batch for the offsets %d to %d", at, s.End)
			}
			b := make(batch.Batch, r.Len)
			_, err = r.File.ReadAt(b, r.Pos)
			r.Release()
			w.must(err)
			w.must(b.VerifyCRC())
			if b.Count() == 0 || b.BaseOffset() > at {
				w.Fatalf("the log has no record at offset %d", at)
			}
			batches[b.BaseOffset()], at = b, b.NextOffset()
		}
	})
	return batches
}

func (w *world) check(s Step, readable []batch.Batch) {
	served, deleted := w.served(s), w.versions[len(w.versions)-1].start
	for _, v := range w.undamaged {
		if s.Start < v.start {
			w.Errorf("the deleted records from %d to %d have returned", s.Start, v.start)
		}
		if whole := (salvage.Range{Start: max(v.start, s.KnownStart), End: v.end}); int64(s.End-s.Start) < whole.Len() {
			w.Errorf("a broker had all of %v", whole)
		}
	}
	for _, b := range readable {
		if b.NextOffset() <= deleted || served[b.BaseOffset()] != nil && bytes.Equal(served[b.BaseOffset()][16:], b[16:]) {
			continue
		}
		last := b.NextOffset() - 1
		if last < s.KnownEnd && !slices.ContainsFunc(s.Lost, func(r salvage.Range) bool { return r.Start <= last && last < r.End }) {
			w.Errorf("offset %d is neither served nor listed as lost", last)
		}
		kept := false
		for _, disk := range w.disks {
			f, isAside := w.read(disk, ""), func(dir string) bool { return strings.HasSuffix(dir, lostSuffix) }
			kept = kept || holds(f, ".log", b, isAside) || w.hasTruncatedJournal && holds(f, ".cut", b, isAside)
		}
		if !kept {
			w.Errorf("offset %d was readable, and is neither served nor set aside", last)
		}
	}
	for _, kept := range s.SetAside {
		_, err := w.disks[kept.Broker].Stat(path.Join(dataDir, kept.Directory))
		w.must(err)
	}
}

// TestDamagedCopies damages, removes and ages the files of a partition's replicas, recovers it, in half of the runs across
// a power loss, and compares the result with the committed records that were readable before.
func TestDamagedCopies(t *testing.T) {
	run := tier.Of(t, 60, 0)
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { recoverDamagedCopies(t, seed) })
	}
	run.Report(t, "recoveries of a partition from damaged copies")
}

// TestRareDamage repeats seeds of TestDamagedCopies that reach what few others do.
func TestRareDamage(t *testing.T) {
	for name, seeds := range map[string][]uint64{
		"an offline replica has lost its journal and its first segment": {1799457561, 1799459264, 1799459527},
		"such a replica is set aside before a power loss":               {1799459096},
		"the power fails after the log start has risen":                 {1799459068, 1799459237},
		"the first batch has a negative leader epoch":                   {1799460430, 1799461033},
		"a term of the journal begins within a batch of older files":    {1799461291},
		"another broker's term begins within a batch":                   {1799464353},
		"a replica has also lost its id, and the power fails":           {1799461931},
		"files that are newer than their journal are corrupt":           {1799464032, 1799464220},
		"only the last batch has a term that the journal lacks":         {1799463838, 1799464320},
		"newer, corrupt files are in the journal's last term":           {1799508317},
		"a gap is set aside without its indexes, and the power fails":   {1799514803},
		"the last epoch is corrupt, and the journal is lost":            {1799517053},
		"only one good batch follows such an epoch":                     {1799518566},
		"a sealed segment has a corrupt epoch, and the journal is lost": {1799533390},
		"corruption looks like a torn tail to a truncated journal":      {1799532852, 1799533073},
		"nothing attributes the gap of a lost segment to the cleaner":   {1800101636},
	} {
		for _, seed := range seeds {
			t.Run(name, func(t *testing.T) { recoverDamagedCopies(t, seed) })
		}
	}
}

func recoverDamagedCopies(t *testing.T, seed uint64) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(seed, 0)), disks: make(map[kafkaproto.NodeID]*vfs.PowerFS)}
	w.live()
	var readable []batch.Batch
	for _, broker := range []kafkaproto.NodeID{1, 2, 3, 4}[:1+w.rand.IntN(4)] {
		v, faults := w.someVersion(), w.rand.IntN(4)
		f := maps.Clone(v.files)
		t.Logf("broker %d has %d to %d", broker, v.start, v.end)
		for range faults {
			w.damage(f)
		}
		if w.disks[broker] = w.disk(f); faults == 0 {
			w.undamaged = append(w.undamaged, v)
		}
		for _, b := range w.committed {
			if holds(f, ".log", b, func(string) bool { return true }) {
				readable = append(readable, b)
			}
		}
	}
	w.check(w.recover(w.rand.IntN(2)*w.rand.IntN(300)), readable)
}

// TestRecoveryKeepsOutage checks that the start after a recovery still aborts what a power loss has left open.
func TestRecoveryKeepsOutage(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0))}
	var unclosed files
	disk := w.disk(nil)
	w.withLog(disk, func(l *store.Log) {
		w.append(l)
		unclosed = w.read(disk, "")
	})
	w.disks = map[kafkaproto.NodeID]*vfs.PowerFS{1: w.disk(unclosed)}
	w.recover(0)
	s, err := store.Open(store.Options{FS: w.disks[1], Dir: dataDir, Manual: true, BootID: "next"})
	w.must(err)
	if !s.Outage() {
		t.Error("the recovery has recorded a clean stop")
	}
	w.must(s.Close())
}
