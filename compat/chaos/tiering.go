package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/history"
	rig "github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// tieringSettings tier all topics if there is a store, and remove their segments from the disks within seconds.
func (w *world) tieringSettings() []string {
	if w.store == nil {
		return nil
	}
	return append(w.store.Settings(), "sluice.remote.storage.enable.default=true", "log.local.retention.ms=1000", "log.roll.ms=3000")
}

// storeOutage makes the object store unavailable. Half of the time a broker is killed too, and starts without the store.
func (w *world) storeOutage() fault {
	if w.store == nil {
		return w.kill()
	}
	w.store.Fail()
	f := fault{what: "the store is unavailable", lasts: w.upTo(6 * time.Second), goesOn: true, undo: w.store.Heal}
	if w.rng.IntN(2) == 0 {
		one := w.some(1)[0]
		w.brokers[one].Kill()
		f.what, f.undo = fmt.Sprintf("%s, and kill -9 of %d", f.what, one), func() { w.start(one); w.store.Heal() }
	}
	return f
}

// awaitEviction waits until no leader has a record of the lasting topic on its disk.
func (w *world) awaitEviction() {
	s := rig.Of(w.t, w.brokers[1:w.size()+1]...)
	admin := kadm.NewClient(s.Connect())
	defer admin.Close()
	s.Eventually(func() error {
		ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
		defer cancel()
		local, err := admin.ListLocalLogStartOffsets(ctx, lasting)
		ends, endsErr := admin.ListEndOffsets(ctx, lasting)
		err = errors.Join(err, endsErr, local.Error(), ends.Error())
		for p := range int32(partitions) {
			if from, end := local[lasting][p].Offset, ends[lasting][p].Offset; from < end || end <= 0 {
				err = errors.Join(err, fmt.Errorf("%s-%d still has offsets %d to %d on disk", lasting, p, from, end))
			}
		}
		return err
	})
}

// restore replaces the finished cluster with a restore of its bucket, and checks the history against the restored logs.
// Everything was uploaded, so nothing may be lost.
func (w *world) restore() []history.Violation {
	next := rig.Start(w.t, 3, w.store.Settings()...)
	next.Healthy()
	next.AwaitBackup(func(restore.Partition) error { return nil })
	each(w.all(), func(i int) { w.brokers[i].Kill() })
	w.say("%s", next.Sluice("cluster restore --yes"))
	h, err := w.load.FinishOn(next.Seeds())
	next.Must(err)
	admin := kadm.NewClient(next.Connect())
	next.Eventually(func() error {
		positions, err := admin.FetchOffsets(w.t.Context(), history.Group)
		for p, log := range h.Final {
			if at := positions[p.Topic][p.Partition]; at.At != log.End {
				err = errors.Join(err, fmt.Errorf("the members had read %s to %d, and continue at %d after the restore", p, log.End, at.At))
			}
		}
		return err
	})
	return history.Check(h)
}
