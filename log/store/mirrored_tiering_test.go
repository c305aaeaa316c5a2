package store

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// setMirrored changes the setting after the writes, because the rig does not append as a mirror.
func (r *tierRig) setMirrored(mirrored bool) {
	r.cfg.Mirrored = mirrored
	r.l.SetConfig(r.cfg)
}

func TestMirroredLogKeepsItsLastBatchLocal(t *testing.T) {
	inBothForms(t, Config{Tiering: Tiering{Enabled: true, LocalAge: time.Second}}, func(t *testing.T, r *tierRig) {
		r.write(12)
		r.setMirrored(true)
		r.point(tieredTo(12))
		r.clk.Advance(time.Minute)
		r.retain()
		r.restart(vfs.KillCrash)
		r.retain()
		r.want(0, 10)

		r.setMirrored(false)
		r.write(1)
		r.setMirrored(true)
		r.point(tieredTo(13))
		r.clk.Advance(time.Minute)
		r.retain()
		r.want(0, 12) // the expired segment was rolled, so it goes with the next batch

		r.space.tight.Store(true)
		r.retain()
		r.want(0, 13)
	})
}

func TestSnapshotOfMirroredLogHasItsLastBatch(t *testing.T) {
	r := newTierRig(t, 1, true, Config{Tiering: Tiering{Enabled: true}})
	r.write(11)
	b := batch.NewBuilder(batch.BuilderOptions{BaseOffset: 11, LeaderEpoch: kafkaproto.LeaderEpoch(r.term)})
	for _, value := range []string{"011", "012"} {
		b.Add(batch.Record{Timestamp: clock.Millis(r.clk.Now()), Key: []byte("k"), Value: []byte(value)})
	}
	r.commit(Entry{Kind: EntryData, Batch: must(b.Build())})
	r.setMirrored(true)
	r.point(tieredTo(13))
	x, to := mustExport(t, r.l), newTierRig(t, 1, true, Config{})
	defer x.Close()
	must(to.l.InstallSnapshot(x.Snapshot, must(take(to.l, x, nil))))
	to.restart(vfs.PowerCrash)
	to.want(0, 11)
}
