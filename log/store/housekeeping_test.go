package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/vfs"
)

// blockDisk gives each file whole blocks, as a real file system does, and notes the least free space that it has had.
// It rejects no write.
type blockDisk struct {
	vfs.FS

	mu           sync.Mutex
	taken        map[string]int64
	free, lowest int64
}

func (d *blockDisk) setFree(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = n
	d.lowest = n
}

func (d *blockDisk) Free(string) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(d.free, 0), nil
}

// account charges the current sizes of some files.
func (d *blockDisk) account(names ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		var size int64
		if info, err := d.Stat(name); err == nil {
			size = inBlocks(info.Size())
		}
		d.free -= size - d.taken[name]
		d.taken[name] = size
	}
	d.lowest = min(d.lowest, d.free)
}

func (d *blockDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || flag == os.O_RDONLY {
		return f, err
	}
	return blockFile{File: f, disk: d}, nil
}

func (d *blockDisk) Rename(from, to string) error {
	defer d.account(from, to)
	return d.FS.Rename(from, to)
}

func (d *blockDisk) Remove(name string) error {
	defer d.account(name)
	return d.FS.Remove(name)
}

type blockFile struct {
	vfs.File
	disk *blockDisk
}

func (f blockFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.disk.account(f.Name())
	return f.File.WriteAt(p, off)
}

// crowdedStore has many logs without index files, and one internal log.
type crowdedStore struct {
	t       *testing.T
	disk    *blockDisk
	clk     *clock.Manual
	config  Config
	reserve int64
	keys    KeyOptions

	s        *Store
	logs     []*Log
	internal *Log
}

// newCrowdedStore has the default reserve for 4,000 logs, and proportionally less for fewer.
func newCrowdedStore(t *testing.T, logs int, c Config) *crowdedStore {
	r := &crowdedStore{
		t: t, disk: &blockDisk{FS: vfs.Memory(), taken: make(map[string]int64), free: 1 << 40}, clk: clock.NewManual(testStart),
		config: c, reserve: int64(logs) * 16 << 10, logs: make([]*Log, logs),
	}
	r.open()
	t.Cleanup(func() { _ = r.s.Close() })
	return r
}

// thousands is a number of logs. The reserve is proportional to it, so the fewer logs of a short run meet the same limits.
func thousands() int {
	if testing.Short() {
		return 500
	}
	return 2000
}

func (r *crowdedStore) open() {
	o := testOptions(r.t, r.disk, r.clk)
	o.Manual = true
	o.Reserve = r.reserve
	o.Keys = r.keys
	o.CheckpointBytes = 256 << 10
	o.RetentionInterval = time.Second
	r.s = openStore(r.t, o)

	for i := range r.logs {
		id := kafkaproto.PartitionID{Topic: testID(1).Topic, Partition: int32(i)}
		r.logs[i] = must(r.s.OpenLog(id, kafkaproto.TopicPartition{Topic: "events", Partition: int32(i)}, r.config))
		noError(r.t, r.logs[i].Offline())
	}
	noError(r.t, r.s.StartSolo(r.logs...))
	r.internal = openLog(r.t, r.s, 2, Config{Internal: true, Compact: true})
}

// fill gives each log a record of an idempotent producer, and then leaves a little more than the reserve free.
func (r *crowdedStore) fill() {
	for _, l := range r.logs {
		appendTo(r.t, l, produced(1, 0, false, strings.Repeat("v", 1000)))
	}
	r.commit()
	r.disk.setFree(r.reserve + r.reserve/16)
}

func (r *crowdedStore) commit() {
	for _, l := range r.s.Logs() {
		r.s.committer.enqueue(l)
	}
	r.s.StepSync()
	for _, l := range r.s.Logs() {
		l.Commit(l.SyncedOffset())
	}
}

// run lets all background work go on for some passes, while the internal log takes commits.
func (r *crowdedStore) run(passes int, each time.Duration) {
	for range passes {
		r.clk.Advance(each)
		appendTo(r.t, r.internal, keyed(clock.Millis(r.clk.Now()), "group", []string{"offset"}))
		r.commit()
		r.s.Step()
		for r.s.StepCleaner() {
		}
	}
}

// wantFree allows for what the journal and the internal log take.
func (r *crowdedStore) wantFree(least int64) {
	r.t.Helper()
	if r.disk.lowest < least-r.reserve/16 {
		r.t.Fatalf("the free space fell to %d bytes, want about %d of the reserve of %d", r.disk.lowest, least, r.reserve)
	}
}

func (r *crowdedStore) count(pattern string) (files int) {
	for _, l := range r.logs {
		for _, e := range must(r.disk.ReadDir(l.dir)) {
			if must(path.Match(pattern, e.Name())) {
				files++
			}
		}
	}
	return files
}

func TestCheckpointsOfThousandsOfLogsLeaveTheReserve(t *testing.T) {
	r := newCrowdedStore(t, thousands(), Config{})
	r.fill()
	r.run(20, time.Second)
	r.wantFree(r.reserve)

	closeStore(t, r.s)
	r.open()
	r.run(2, time.Second)
	r.wantFree(r.reserve)
	for _, l := range r.logs {
		if !repeatBatch(l).Duplicate || len(readAll(t, l, 0)) != 1 {
			t.Fatalf("%s has lost its record or its producer", l.tp)
		}
	}

	before := r.count("*.raftindex")
	r.disk.setFree(1 << 40)
	r.run(3, time.Second)
	if after := r.count("*.raftindex"); after <= before {
		t.Errorf("%d logs have index files with free space, and %d had them without", after, before)
	}
}

// repeatBatch repeats the batch of crowdedStore.fill.
func repeatBatch(l *Log) Appended {
	return must(l.Append(produced(1, 0, false, strings.Repeat("v", 1000)), AppendOptions{}))
}

func TestHousekeepingStopsAtItsFloor(t *testing.T) {
	for _, c := range []struct {
		name    string
		config  Config
		purpose housekeeping
	}{
		{"segment.ms", Config{SegmentAge: time.Minute}, savesTime},
		{"producer expiry", Config{ProducerExpiry: time.Minute}, savesTime},
		{"compaction deadline", Config{Compact: true, MaxCompactionLag: time.Minute, SegmentAge: time.Minute}, freesSpace},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newCrowdedStore(t, thousands()/2, c.config)
			r.fill()
			r.run(8, 30*time.Second)
			r.wantFree(c.purpose.floor(r.reserve))
		})
	}
}

func (r *crowdedStore) emptied() (logs int) {
	for _, l := range r.logs {
		if l.Size() > 0 {
			continue
		}
		logs++
		if _, err := r.disk.Stat(path.Join(l.dir, sidecarName(l.EndOffset(), sidecarExt))); err != nil {
			r.t.Fatalf("%s was emptied without its producer state: %v", l.tp, err)
		}
	}
	return logs
}

func TestRetentionOfThousandsOfTinyLogsLeavesHalfOfTheReserve(t *testing.T) {
	r := newCrowdedStore(t, thousands(), Config{Delete: true, RetentionAge: time.Minute})
	r.fill()
	r.run(3, time.Minute)
	r.wantFree(r.reserve / 2)
	if n := r.emptied(); n == 0 || n == len(r.logs) {
		t.Errorf("retention emptied %d of %d logs on a full disk, want some", n, len(r.logs))
	}

	r.disk.setFree(1 << 40)
	r.run(1, time.Minute)
	if n := r.emptied(); n != len(r.logs) {
		t.Errorf("retention emptied %d of %d logs with free space", n, len(r.logs))
	}
}

// Tiny logs have used up the overdraft, and the others are just large enough.
func TestRetentionFreesSpaceBelowEveryFloor(t *testing.T) {
	r := newCrowdedStore(t, 100, Config{Delete: true, RetentionAge: time.Minute})
	r.fill()
	r.disk.setFree(r.reserve / 8)
	r.run(3, time.Minute)
	r.wantFree(r.reserve / 8)
	if r.emptied() == 0 {
		t.Error("retention emptied no log")
	}

	r.disk.setFree(1 << 40)
	r.s.space.refresh(r.s, r.clk.Now())
	large := r.logs[:50]
	for _, l := range large {
		appendTo(t, l, produced(2, 0, false, strings.Repeat("v", 6*blockBytes)))
	}
	r.commit()
	r.disk.setFree(r.reserve / 8)
	r.run(2, time.Minute)
	for _, l := range large {
		if l.Size() > 0 {
			t.Fatalf("%s keeps %d expired bytes", l.tp, l.Size())
		}
	}
	if free := must(r.disk.Free("")); free <= r.reserve/8 {
		t.Errorf("the deletions left %d of %d bytes free", free, r.reserve/8)
	}
}

// A follower appends until half of the reserve is left.
func TestLargeCompactedSegmentRollsOnAFullFollower(t *testing.T) {
	r := newCrowdedStore(t, 500, Config{Compact: true, SegmentAge: time.Minute})
	l := r.logs[0]
	for l.Size() < worthCompactingBytes {
		appendTo(t, l, keyed(clock.Millis(r.clk.Now()), "key", []string{strings.Repeat("v", 100_000)}))
	}
	r.commit()
	r.disk.setFree(r.reserve / 2)

	r.run(8, 30*time.Second)
	if l.Size() > worthCompactingBytes/2 {
		t.Errorf("the log still has %d bytes", l.Size())
	}
}

func TestTopicDeletionLeavesTheReserve(t *testing.T) {
	r := newCrowdedStore(t, 500, Config{})
	r.fill()
	for _, l := range r.logs {
		l.shut(ErrClosed)
	}
	r.wantFree(r.reserve)
}

func TestAbortedTransactionsSurviveAStopOnALowDisk(t *testing.T) {
	r := newCrowdedStore(t, 100, Config{})
	l := r.logs[0]
	for pid := range kafkaproto.ProducerID(2) {
		appendTo(t, l, produced(pid+1, 0, true, "aborted"))
		mark(t, l, batch.Abort, pid+1)
		r.commit()
		if pid == 0 {
			checkpointNow(t, l)
		}
	}
	r.disk.setFree(r.reserve / 2)
	closeStore(t, r.s)

	r.open()
	r.commit()
	if aborted := must(r.logs[0].mu.active.Aborted()); len(aborted) != 2 {
		t.Errorf("the aborted transactions are %v, want two", aborted)
	}
}

// writeKeys appends a sealed segment of about 500 KB with some distinct keys.
func (r *crowdedStore) writeKeys(distinct int) *Log {
	l := r.logs[0]
	for i := range 50 {
		b := batch.NewBuilder(batch.BuilderOptions{})
		for j := range 500 {
			b.Add(batch.Record{Timestamp: 1, Key: fmt.Appendf(nil, "%08d", (500*i+j)%distinct), Value: []byte("value")})
		}
		appendTo(r.t, l, must(b.Build()))
	}
	noError(r.t, l.Roll())
	r.commit()
	r.s.janitor.sealReady()
	return l
}

func TestKeyIndexWaitsForSpace(t *testing.T) {
	r := newCrowdedStore(t, 50, Config{Keys: []keyindex.Field{keyindex.Key}})
	r.writeKeys(1 << 20)
	r.disk.setFree(r.reserve + r.reserve/16)
	r.run(5, time.Minute)
	r.wantFree(r.reserve)

	r.disk.setFree(1 << 40)
	r.run(5, time.Minute)
	if n := r.count("*.keyindex"); n != 1 {
		t.Errorf("%d key indexes with free space, want 1", n)
	}
}

func TestRollsToShrinkLeaveHalfOfTheReserve(t *testing.T) {
	r := newCrowdedStore(t, 100, Config{})
	r.fill()
	for _, l := range r.logs {
		if err := l.RollToShrink(); !vfs.IsNoSpace(err) {
			noError(t, err)
		}
	}
	r.run(2, time.Second)
	r.wantFree(r.reserve / 2)
	if r.logs[0].Segments() != 2 {
		t.Error("the first log was not rolled")
	}
}

func TestRollForANewReplicaLeavesTheReserve(t *testing.T) {
	r := newCrowdedStore(t, 20, Config{})
	l := must(r.s.OpenLog(testID(3), testTP(3), Config{}))
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 12))
	l.CommitEntries(13, 12)

	r.disk.setFree(r.reserve)
	if _, err := l.TrimWindow(13, 0); !vfs.IsNoSpace(err) || l.Segments() != 1 || l.Offline() != nil {
		t.Fatalf("a full disk has %d segments after the error %v; offline: %v", l.Segments(), err, l.Offline())
	}

	r.disk.setFree(1 << 40)
	must(l.TrimWindow(13, 0))
	if l.Segments() != 2 {
		t.Errorf("%d segments with free space, want 2", l.Segments())
	}
}

func TestKeyIndexMemoryIsBoundedWithoutRolls(t *testing.T) {
	r := newCrowdedStore(t, 20, Config{Keys: []keyindex.Field{keyindex.Key}})
	closeStore(t, r.s)
	r.keys.Memory = 1
	r.open()
	for _, l := range r.logs {
		appendTo(t, l, keyed(1, "first", []string{"value"}))
	}
	r.commit()
	r.disk.setFree(r.reserve + blockBytes)
	r.run(len(r.logs), time.Second)
	r.wantFree(r.reserve)

	before, _ := r.s.KeyIndexes()
	b := batch.NewBuilder(batch.BuilderOptions{})
	for i := range 10_000 {
		b.Add(batch.Record{Timestamp: 1, Key: fmt.Append(nil, i), Value: []byte("value")})
	}
	appendTo(t, r.logs[0], must(b.Build()))
	r.run(2, time.Second)
	if after, _ := r.s.KeyIndexes(); after != before {
		t.Errorf("the key indexes grew from %d to %d bytes above their limit", before, after)
	}

	r.disk.setFree(1 << 40)
	r.run(len(r.logs)+2, time.Second)
	if n := r.count("*.keyindex"); n != len(r.logs) {
		t.Errorf("%d key indexes with free space, want %d", n, len(r.logs))
	}
}

func TestCompactionOnAFullDisk(t *testing.T) {
	for distinct, shrinks := range map[int]bool{1000: true, 1 << 20: false} {
		r := newCrowdedStore(t, 25, Config{Compact: true})
		l := r.writeKeys(distinct)
		before := l.Size()
		r.disk.setFree(r.reserve - 1)
		r.run(2, time.Minute)

		r.wantFree(r.reserve / 4)
		if shrinks != (l.Size() < before/2) || l.clean.Failed {
			t.Errorf("%d keys: the log went from %d to %d bytes; failed: %t", distinct, before, l.Size(), l.clean.Failed)
		}
	}
}

// Another program has taken most of the reserve.
func TestCompactionBelowItsFloor(t *testing.T) {
	for _, c := range []struct {
		name                string
		logs, records, keys int
		active              bool
	}{
		{name: "obsolete records", logs: 1, records: 300, keys: 2},
		{name: "obsolete records in the active segment", logs: 1, records: 300, keys: 2, active: true},
		{name: "more logs than the overdraft covers", logs: 40, records: 14, keys: 12},
		{name: "output that does not fit", logs: 1, records: 300, keys: 300},
		{name: "many logs without obsolete records", logs: 100, records: 14, keys: 14},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newCrowdedStore(t, 500, Config{Compact: true, SegmentAge: time.Minute})
			for _, l := range r.logs[:c.logs] {
				for i := range c.records {
					appendTo(t, l, keyed(clock.Millis(r.clk.Now()), fmt.Sprint(i%c.keys), []string{strings.Repeat("v", 20_000)}))
				}
				if !c.active {
					noError(t, l.Roll())
					appendTo(t, l, keyed(clock.Millis(r.clk.Now()), "last", []string{"v"}))
				}
				r.commit()
				r.s.janitor.sealReady()
			}
			before := r.logs[0].Size()
			left := r.reserve / 6
			r.disk.setFree(left)
			r.run(8, 30*time.Second)

			if r.disk.lowest < left*2/3 {
				t.Errorf("the free space fell from %d to %d bytes", left, r.disk.lowest)
			}
			for _, l := range r.logs[:c.logs] {
				if shrunk := l.Size() < before; shrunk != (c.keys < c.records) || l.clean.Failed {
					t.Fatalf("%s went from %d to %d bytes; failed: %t", l.tp, before, l.Size(), l.clean.Failed)
				}
			}
		})
	}
}

func TestJournalLeavesTheReserve(t *testing.T) {
	r := newCrowdedStore(t, 50, Config{})
	r.fill()
	r.disk.setFree(r.reserve - 1)
	r.run(1, time.Minute)
	if _, err := r.logs[0].Append(values(1, "v"), AppendOptions{}); !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("the disk is not full: %v", err)
	}

	for term := range uint64(20_000) { // elections of a partition, which write more than the reserve
		noError(t, r.s.journalCommit([]journal.Record{{Group: testID(9), Body: journal.HardState{Term: term + 1}}}))
	}
	r.wantFree(r.reserve * 3 / 4)
}
