package unclean

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// upload adds all of a log's new records to the manifest, and commits it.
func (w *world) upload(l *store.Log, m *bucket.Manifest) {
	u, err := l.Uploadable(m.End, l.EndOffset(), 1<<20, nil)
	w.must(err)
	w.must(u.Scan(func(b batch.Batch) error {
		w.committed = append(w.committed, slices.Clone(b))
		return nil
	}))
	m.Name = bucket.Name{Term: uint64(l.Term()), Counter: 1}
	o, err := remote.PutObject(w.Context(), w.bucket, m.Partition, m.Name, remote.Input{Base: u.Base, Next: u.Next, Scan: u.Scan})
	w.must(err)
	m.Name.Counter, m.Objects, m.End, m.Epochs = 2, append(m.Objects, o), u.Next, u.Epochs
	pointer, err := remote.PutManifest(w.Context(), w.bucket, m)
	w.must(err)
	w.must(l.CommitRemote(m.Name.Term, pointer))
	l.SetConfig(store.Config{SegmentBytes: 400, Tiering: store.Tiering{Enabled: true, LocalBytes: 1}})
}

// liveTiered is live with an upload in each term.
func (w *world) liveTiered(state bucket.State) *bucket.Manifest {
	m := &bucket.Manifest{Partition: inBucket(testID), State: state}
	var last files
	for range 1 + w.rand.IntN(3) {
		disk := w.disk(last)
		w.withLog(disk, func(l *store.Log) {
			for range 1 + w.rand.IntN(12) {
				w.append(l)
			}
			w.upload(l, m)
		})
		last = w.read(disk, "")
		w.withLog(disk, func(l *store.Log) { // a leader whose records reach no other replica
			for range w.rand.IntN(4) {
				w.append(l)
			}
		})
		w.versions = append(w.versions, version{files: w.read(disk, "")}, version{files: last})
		disk = w.disk(last)
		w.withLog(disk, func(*store.Log) {}) // its term is used up
		last = w.read(disk, "")
	}
	return m
}

// TestBucketCountsAsReplica recovers a tiered or backed-up partition from damaged and old copies, in half of the runs
// across a power loss. Every uploaded record must remain, and no copy may contradict one.
func TestBucketCountsAsReplica(t *testing.T) {
	run := tier.Of(t, 40, 0)
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{T: t, rand: rand.New(rand.NewPCG(seed, 1)), disks: make(map[kafkaproto.NodeID]*vfs.PowerFS), bucket: new(remotetest.Bucket)}
			m := w.liveTiered([]bucket.State{bucket.Tiered, bucket.Tiered, bucket.Backup}[seed%3])
			for _, broker := range []kafkaproto.NodeID{1, 2, 3}[:1+w.rand.IntN(3)] {
				f := maps.Clone(w.versions[w.rand.IntN(len(w.versions))].files)
				for range w.rand.IntN(4) {
					w.damage(f)
				}
				w.disks[broker] = w.disk(f)
			}
			var err error
			w.facts.Bucket, err = ReadBucket(t.Context(), w.bucket, []kafkaproto.PartitionID{testID})
			w.must(err)
			s := w.recover(w.rand.IntN(2) * w.rand.IntN(300))
			if s.Start != 0 || s.End < m.End || slices.ContainsFunc(s.Lost, func(r salvage.Range) bool { return r.Start < m.End }) {
				t.Fatalf("the bucket has the offsets below %d: %+v", m.End, s)
			}
			for range 2 {
				w.withLog(w.disks[s.Broker], func(l *store.Log) { w.checkUploaded(l, m, s) })
			}
		})
	}
	run.Report(t, "recoveries of a partition with objects")
}

func (w *world) checkUploaded(l *store.Log, m *bucket.Manifest, s Step) {
	p, local := l.Remote(), l.LocalStart()
	if l.StartOffset() != 0 || l.EndOffset() != s.End || p.Manifest != m.Name || uint64(l.Term()) <= m.Name.Term ||
		local > m.End || m.State == bucket.Backup && local > 0 || m.State == bucket.Tiered && p.State != bucket.Tiered {
		w.Fatalf("offsets %d to %d, local from %d, term %d, pointer %+v; want %+v", l.StartOffset(), l.EndOffset(), local, l.Term(), p, m)
	}
	for _, want := range w.committed {
		if got := l.EpochOf(want.BaseOffset()); got != want.LeaderEpoch() {
			w.Fatalf("offset %d has leader epoch %d, want %d", want.BaseOffset(), got, want.LeaderEpoch())
		}
		if want.BaseOffset() < local {
			continue
		}
		r, err := l.Read(want.BaseOffset(), 1, s.End, true)
		w.must(err)
		got := make([]byte, r.Len)
		_, err = r.ReadAt(got, 0)
		r.Release()
		if err != nil || !bytes.Equal(got, want) {
			w.Fatalf("offset %d differs from the bucket: %v", want.BaseOffset(), err)
		}
	}
}

func TestTieredPartitionNeedsItsBucket(t *testing.T) {
	pointer := bucket.Pointer{State: bucket.Tiered, Manifest: bucket.Name{Term: 1, Counter: 2}, End: 5}
	s := surveyOf(1, salvage.Copy{Directory: "t-0", Start: 3, End: 9, KnownEnd: 9, Term: 1, LastTerm: 1, Remote: pointer})
	s.addRuns()
	for note, facts := range map[string]Facts{
		"--properties":       {},
		"lacks its manifest": {Bucket: map[kafkaproto.PartitionID]Uploaded{testID: {}}},
		"bad CRC":            {Bucket: map[kafkaproto.PartitionID]Uploaded{testID: {Problem: "bad CRC"}}},
	} {
		facts.Lost = []kafkaproto.NodeID{2, 3}
		p, err := NewPlan([]*Survey{s}, facts)
		if err != nil || p.Steps[0].Broker != -1 || !strings.Contains(p.Steps[0].Note, note) {
			t.Fatalf("%s: %+v, %v", note, p, err)
		}
		facts.WithoutBucket = true
		p, err = NewPlan([]*Survey{s}, facts)
		if step := p.Steps[0]; err != nil || step.Start != 0 || step.End != 9 || step.target.Remote != pointer || len(step.Lost) > 0 {
			t.Errorf("%s, without the bucket: %+v, %v", note, step, err)
		}
	}
}

func TestObjectsWithoutManifestNeedConsent(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 1)), bucket: new(remotetest.Bucket)}
	m := &bucket.Manifest{Partition: inBucket(testID), State: bucket.Tiered}
	w.withLog(w.disk(nil), func(l *store.Log) {
		w.append(l)
		w.upload(l, m)
	})
	w.must(w.bucket.Delete(t.Context(), m.Partition.ManifestKey(m.Name)))
	found, err := ReadBucket(t.Context(), w.bucket, []kafkaproto.PartitionID{testID})
	w.must(err)
	for _, c := range []struct {
		end              kafkaproto.Offset
		consent, skipped bool
	}{{m.End - 1, false, true}, {m.End - 1, true, false}, {m.End, false, false}} {
		s := surveyOf(1, salvage.Copy{Directory: "t-0", End: c.end, KnownEnd: c.end, Term: 1, LastTerm: 1})
		s.addRuns()
		p, err := NewPlan([]*Survey{s}, Facts{Lost: []kafkaproto.NodeID{2, 3}, Bucket: found, WithoutBucket: c.consent})
		if err != nil || (p.Steps[0].Broker < 0) != c.skipped || strings.Contains(p.Steps[0].Note, "without a manifest") != c.skipped {
			t.Errorf("%+v: %+v, %v", c, p, err)
		}
	}
}

// TestRecordsDeletedBeforeTheirUpload has a manifest in which term 2 begins at 20, the log start at the time of the upload.
func TestRecordsDeletedBeforeTheirUpload(t *testing.T) {
	m := &bucket.Manifest{Name: bucket.Name{Term: 2, Counter: 2}, State: bucket.Tiered, LogStart: 4, End: 23,
		Epochs: []bucket.Epoch{{Epoch: 1, Start: 4}, {Epoch: 2, Start: 20}}}
	up := Uploaded{Manifest: m, Pointer: bucket.Pointer{State: m.State, Manifest: m.Name, Start: 4, End: 23}}
	for name, c := range map[string]struct {
		term  uint64
		start kafkaproto.Offset
		kept  salvage.Range
	}{
		"the uploader's log":           {2, 20, salvage.Range{Start: 20, End: 63}},
		"a later log start":            {2, 22, salvage.Range{Start: 22, End: 63}},
		"another history":              {3, 20, salvage.Range{Start: 4, End: 23}},
		"a term that was used earlier": {2, 10, salvage.Range{Start: 10, End: 23}},
	} {
		run := salvage.Range{Start: 10, End: 63}
		s := surveyOf(1, salvage.Copy{Directory: "t-0", Start: c.start, End: 63, KnownStart: c.start, KnownEnd: 63, Term: c.term, LastTerm: c.term,
			Runs: []salvage.Range{run}, Terms: []salvage.TermRange{{Range: run, Term: c.term}}})
		p, err := NewPlan([]*Survey{s}, Facts{Lost: []kafkaproto.NodeID{2, 3}, Bucket: map[kafkaproto.PartitionID]Uploaded{testID: up}})
		if err != nil {
			t.Fatal(err)
		}
		if got := (salvage.Range{Start: p.Steps[0].Start, End: p.Steps[0].End}); got != c.kept {
			t.Errorf("%s: the plan keeps %v, want %v", name, got, c.kept)
		}
	}
}
