package view

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// replica is one broker's store with a view of the records whose value is "yes". It runs in a synctest bubble, and
// does background work only in run.
type replica struct {
	t      *testing.T
	config store.Config
	solo   bool
	fs     *vfs.PowerFS
	clk    *clock.Manual
	store  *store.Store
	log    *store.Log
	set    *Set
	view   *Partition
	// informed is true while the replica has held every record and has not lost its view state.
	informed bool
}

func newReplica(t *testing.T, c store.Config, solo bool) *replica {
	r := &replica{t: t, config: c, solo: solo, fs: vfs.PowerLoss(1), clk: clock.NewManual(time.UnixMilli(1000)), informed: true}
	r.open()
	return r
}

func (r *replica) open() {
	logger := slog.New(slog.DiscardHandler)
	filter, err := selector.Compile("value = 'yes'")
	ok(r.t, err)
	r.store, err = store.Open(store.Options{
		FS: r.fs, Dir: "/data", Clock: r.clk, BootID: "boot", Logger: logger, Manual: true, RetentionInterval: time.Second,
		Cleaner: store.CleanerOptions{Enabled: true, Backoff: time.Second, DedupeBytes: 1 << 14},
	})
	ok(r.t, err)
	r.log, err = r.store.OpenLog(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}, kafkaproto.TopicPartition{Topic: "jobs"}, r.config)
	ok(r.t, err)
	if r.solo {
		ok(r.t, r.store.StartSolo(r.log))
		r.log.Commit(r.log.EndOffset())
	} else {
		ok(r.t, r.log.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	}
	r.set = NewSet(Options{FS: r.fs, Dir: "/data", Clock: r.clk, Logger: logger})
	r.set.share = 1
	r.view = r.set.Open(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{2}}, filter, r.log, new(Stats))
	synctest.Wait()
}

func (r *replica) close() {
	r.set.Close()
	r.store.Close()
}

// kill restarts the replica without letting it write anything more.
func (r *replica) kill() {
	r.fs = r.fs.Crash(vfs.KillCrash)
	r.close()
	r.open()
}

// run gives retention, compaction and the view's timers some rounds of one second.
func (r *replica) run(rounds int) {
	for range rounds {
		r.store.Step()
		r.clk.Advance(time.Second - time.Millisecond)
		synctest.Wait()
		r.clk.Advance(time.Millisecond)
		synctest.Wait()
	}
}

func (r *replica) source() Source {
	hw := r.log.HighWatermark()
	return Source{hw, r.log.LastStable(hw)}
}

// install replaces the log with a snapshot of another replica.
func (r *replica) install(from *replica) {
	x, err := from.log.Export()
	ok(r.t, err)
	defer x.Close()
	staging, err := r.log.Stage(&x.Manifest)
	ok(r.t, err)
	for i, s := range x.Manifest.Segments {
		if p := make([]byte, s.Size); len(p) > 0 {
			_, err := x.ReadAt(i, p, 0)
			ok(r.t, err)
			ok(r.t, staging.Write(i, p))
		}
	}
	ok(r.t, staging.Finish())
	_, err = r.log.InstallSnapshot(x.Snapshot, staging)
	ok(r.t, err)
	r.informed = false
}

// stored returns the offsets of the data records that the log holds from its start on.
func (r *replica) stored() map[kafkaproto.Offset]bool {
	all := make(map[kafkaproto.Offset]bool)
	for at := r.log.StartOffset(); ; {
		rg, err := r.log.Read(at, 1<<20, r.log.EndOffset(), true)
		ok(r.t, err)
		if rg.Len == 0 {
			return all
		}
		buf := make([]byte, rg.Len)
		_, err = rg.File.ReadAt(buf, rg.Pos)
		ok(r.t, err)
		rg.Release()
		for _, off := range offsetsIn(r.t, buf, at) {
			all[off] = true
		}
		at = rg.Next
	}
}

// offsetsIn returns the record offsets of batches, as a consumer at from sees them.
func offsetsIn(t testing.TB, buf []byte, from kafkaproto.Offset) (offsets []kafkaproto.Offset) {
	t.Helper()
	_, err := batch.Scan(buf, func(_ int, b batch.Batch) (bool, error) {
		_, err := b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
			if r.Offset >= from {
				offsets = append(offsets, r.Offset)
			}
			return true, nil
		})
		return true, err
	})
	ok(t, err)
	return offsets
}
