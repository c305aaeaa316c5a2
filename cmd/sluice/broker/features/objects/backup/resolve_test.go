package backup

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
)

type ownedBucket struct{ bucket.Store }

func (ownedBucket) Owned() bool { return true }

// uploadRecords uploads one record at a time, and returns the last manifest and the keys of all.
func uploadRecords(t *testing.T, store bucket.Store, state bucket.State, count int) (m *bucket.Manifest, manifests []string) {
	m = &bucket.Manifest{Partition: bucket.Partition{Topic: orders}, State: state, Name: bucket.Name{Term: 1}, Epochs: []bucket.Epoch{{Epoch: 1}}}
	for range count {
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(batch.Record{Value: []byte("v")})
		b, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		b.SetBaseOffset(m.End)
		b.SetLeaderEpoch(1)
		m.Name.Counter++
		o, err := remote.PutObject(t.Context(), store, m.Partition, m.Name, remote.Input{
			Base: m.End, Next: m.End + 1, Scan: func(visit func(batch.Batch) error) error { return visit(b) },
		})
		m.Name.Counter, m.Objects, m.End = m.Name.Counter+1, append(m.Objects, o), m.End+1
		if _, failure := remote.PutManifest(t.Context(), store, m); err != nil || failure != nil {
			t.Fatal(err, failure)
		}
		manifests = append(manifests, m.Partition.ManifestKey(m.Name))
	}
	return m, manifests
}

// damage deletes or overwrites an object, or leaves it intact.
func damage(t *testing.T, rng *rand.Rand, store bucket.Store, key string, oneIn int) (intact bool) {
	var err error
	switch rng.IntN(2 * oneIn) {
	case 0:
		err = store.Delete(t.Context(), key)
	case 1:
		err = store.Put(t.Context(), key, bucket.BodyOf([]byte("junk")))
	default:
		return true
	}
	if err != nil {
		t.Fatal(err)
	}
	return false
}

// With random objects and manifests lost, a partition either has every record that the bucket shows, or reports a loss.
func TestPlanLeavesNothingOutSilently(t *testing.T) {
	for seed := range uint64(400) {
		synctest.Test(t, func(t *testing.T) {
			rng, store := rand.New(rand.NewPCG(seed, 0)), new(remotetest.Bucket)
			state := []bucket.State{bucket.Tiered, bucket.Backup}[seed%2]
			m, manifests := uploadRecords(t, store, state, 1+rng.IntN(5))
			var intact []kafkaproto.Offset
			var known kafkaproto.Offset // the end that an intact manifest or object shows
			for n, o := range m.Objects {
				if damage(t, rng, store, m.Partition.DataKey(o.Name), 5) {
					intact, known = append(intact, o.Base), o.Next
				}
				if damage(t, rng, store, manifests[n], 2) {
					known = o.Next
				}
			}
			s := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{store}}}
			all, err := s.listUnder(t.Context(), topicsPrefix)
			found := all[orders][0]
			if err == nil && found == nil {
				return
			} else if err == nil {
				err = s.resolve(t.Context(), m.Partition, found, state)
			}
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			restored := readable(t, s, found)
			whole := len(intact) == len(m.Objects)
			if state == bucket.Backup { // it is never rebuilt, so only its last manifest makes it whole
				if whole = whole && found.readable == m.Name; found.rebuilt {
					t.Fatalf("seed %d: a compacted log is rebuilt: %+v", seed, found)
				}
			}
			stated := upload{manifest: m.Name, end: m.End}
			if lacks := stated.lacking(found) != ""; found.loss == "" && lacks == (len(restored) == len(m.Objects)) {
				t.Fatalf("seed %d: the plan restores %v of %d records, and lacks %q", seed, restored, m.End, stated.lacking(found))
			}
			complete := slices.Equal(restored, intact) && found.pointer.End == known && int(known-found.logStart) == len(intact)
			if found.loss == "" && !found.unfinished && !complete || whole && found.loss != "" || state == bucket.Tiered && !slices.Equal(restored, intact) {
				t.Fatalf("seed %d: %v are intact and %d are known; the plan restores %v: %+v", seed, intact, known, restored, found)
			}
		})
	}
}

// readable returns the offsets that a replica gets from the seed of a partition.
func readable(t *testing.T, s *Service, found *stored) (offsets []kafkaproto.Offset) {
	if found.pointer.State == bucket.Off {
		return nil
	}
	seed := meta.Seed{Term: 10_001, Manifest: found.newest.String(), CRC: found.pointer.CRC}
	if found.replacement != nil {
		if err := s.stageOne(t.Context(), found, &seed); err != nil {
			t.Fatal(err)
		}
	}
	name, _ := bucket.ParseName(seed.Manifest)
	m, crc, err := s.readManifest(t.Context(), bucket.Partition{Topic: orders}, name)
	if err != nil || crc != seed.CRC {
		t.Fatalf("the manifest of %+v has CRC %d: %v", seed, crc, err)
	}
	for _, o := range m.Objects {
		if remote.VerifyObject(t.Context(), s.o.Bucket, m.Partition, o) == nil {
			offsets = append(offsets, o.Base)
		}
	}
	return offsets
}

func TestLaterTopicsNeedConsent(t *testing.T) {
	src := planOf(t, "", "", new(stored)).source
	for writtenMs, losses := range map[int64]int{src.timeMs - 1: 0, src.timeMs + 1: 1} {
		p, err := makePlan(src, contents{plain: {0: {writtenMs: writtenMs}}}, meta.Empty(), testStatic(t), nil)
		if err != nil || len(p.losses) != losses {
			t.Errorf("an unknown topic was uploaded at %d: %+v, %v", writtenMs, p, err)
		}
	}
	src.latest = &source{file: testFile()}
	src.latest.old, _ = src.latest.image()
	if p, err := makePlan(src, contents{plain: {0: {writtenMs: src.timeMs - 1}}}, meta.Empty(), testStatic(t), nil); err != nil || len(p.losses) != 1 {
		t.Errorf("a later backup names a topic that a slow clock has dated: %+v, %v", p, err)
	}
}

type unlisted struct{ bucket.Store }

func (unlisted) List(context.Context, string, func(bucket.Item) error) error { return nil }

func TestVerifyListsTheBackup(t *testing.T) {
	f, store := testFile(), new(remotetest.Bucket)
	data, err := f.encode()
	if err := errors.Join(err, store.Put(t.Context(), f.key(), bucket.BodyOf(data))); err != nil {
		t.Fatal(err)
	}
	last := meta.Backup{Series: f.series, Sequence: f.sequence}
	if _, err := Verify(t.Context(), store, last); err != nil {
		t.Error(err)
	}
	if _, err := Verify(t.Context(), unlisted{store}, last); !remote.IsBad(err) {
		t.Errorf("the listing lacks the backup: %v", err)
	}
}

// A copy of the bucket can have a new topic's objects before their manifest, and before a backup that names the topic.
func TestNewTopicWithoutManifestNeedsConsent(t *testing.T) {
	src := planOf(t, "", "", new(stored)).source
	for age, losses := range map[int64]int{1: 0, -1: 1} {
		found := make(contents)
		found.add(bucket.Item{Key: bucket.Partition{Topic: plain}.DataKey(bucket.Name{Term: 1}), Modified: time.UnixMilli(src.timeMs - age)})
		if p, err := makePlan(src, found, meta.Empty(), testStatic(t), nil); err != nil || len(p.losses) != losses {
			t.Errorf("an object that is %d ms older than the backup: %+v, %v", age, p, err)
		}
	}
}

// A renewal has written an object that ends after the complete manifest, and lacks the keys of its other objects.
func TestUnfinishedRenewalIsNotRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		m, _ := uploadRecords(t, store, bucket.Backup, 3)
		filler := batch.Filler(9, 0)
		_, err := remote.PutObject(t.Context(), store, m.Partition, bucket.Name{Term: 2, Counter: 1}, remote.Input{
			Next: 10, Scan: func(visit func(batch.Batch) error) error { return visit(filler) },
		})
		s := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{store}}}
		found := new(stored)
		if err := errors.Join(err, s.resolve(t.Context(), m.Partition, found, bucket.Backup)); err != nil {
			t.Fatal(err)
		}
		if got := readable(t, s, found); len(got) != 3 || found.pointer.End != 3 || found.loss != "" || found.replacement != nil {
			t.Errorf("the plan restores %v: %+v", got, found)
		}
	})
}

func TestWhichManifestSupersedesTheStatedUpload(t *testing.T) {
	for _, c := range []struct {
		term       uint64
		state      bucket.State
		start, end kafkaproto.Offset
		held       bool
		want       string
	}{
		{0, bucket.Off, 0, 0, false, "offsets 10 to 99"},
		{1, bucket.Tiered, 0, 50, false, "offsets 50 to 99"},
		{3, bucket.Off, 0, 0, false, "offsets 10 to 99"},
		{3, bucket.Tiered, 100, 100, false, ""},
		{0, bucket.Off, 0, 0, true, "offsets 5 to 99"},
		{3, bucket.Tiered, 5, 200, true, ""},
		{3, bucket.Tiered, 6, 200, true, "offsets 5 to 5"},
		{3, bucket.Tiered, 200, 200, true, "offsets 5 to 99"},
	} {
		stated := upload{bucket.Name{Term: 2}, 10, 100, c.held, 5}
		got := stated.lacking(&stored{readable: bucket.Name{Term: c.term}, logStart: c.start, pointer: bucket.Pointer{State: c.state, End: c.end}})
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: the plan lacks %q", c, got)
		}
	}
}

// An object follows the last manifest at a distance. Only the evidence of a lost manifest makes that a loss.
func TestObjectAfterDeletedRecords(t *testing.T) {
	for _, c := range []struct {
		counter, stated uint64 // the last manifest has the counter 4
		accounted, loss bool
	}{{5, 0, false, false}, {7, 0, false, true}, {7, 4, true, false}, {7, 6, true, true}} {
		synctest.Test(t, func(t *testing.T) {
			store := new(remotetest.Bucket)
			m, _ := uploadRecords(t, store, bucket.Tiered, 2)
			_, err := remote.PutObject(t.Context(), store, m.Partition, bucket.Name{Term: 1, Counter: c.counter}, remote.Input{
				Base: 5, Next: 6, Scan: func(visit func(batch.Batch) error) error { return visit(batch.Filler(5, 0)) },
			})
			s := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{store}}}
			found := &stored{stated: bucket.Name{Term: min(c.stated, 1), Counter: c.stated}, accounted: c.accounted}
			if err := errors.Join(err, s.resolve(t.Context(), m.Partition, found, bucket.Tiered)); err != nil {
				t.Fatal(err)
			}
			if (found.loss != "") != c.loss || !c.loss && (found.pointer.End != 2 || !found.skipped) {
				t.Errorf("%+v: %+v", c, found)
			}
		})
	}
}

// The backup of testFile is below feature level 8.
func TestAdviceWithoutAMissingObject(t *testing.T) {
	for loss, want := range map[string]string{"": "no object is known to be missing", "its backup is incomplete": "put them back"} {
		p := planOf(t, "", "", &stored{pointer: bucket.Pointer{State: bucket.Backup}, unfinished: true, split: true, loss: loss})
		if len(p.losses) < 2 || !strings.Contains(p.advice(), want) {
			t.Errorf("the advice for %v is %q", p.losses, p.advice())
		}
	}
}
