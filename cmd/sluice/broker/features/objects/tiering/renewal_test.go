package tiering

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

// The backup has values that the log has lost with their tombstones, so no tiered manifest may name its objects.
func TestBackupIsRenewedWhenCompactionEnds(t *testing.T) {
	withRig(t, compacted, func(r *rig) {
		r.produce(10)
		r.awaitUpload(2 * interval)
		backup := r.manifest()
		r.config.Compact = false
		r.restart()
		r.produce(10)
		r.awaitUpload(3 * interval)
		m := r.manifest()
		if m.State != bucket.Tiered || m.Objects[0].Base != 0 || m.Objects[0].Name.Compare(backup.Name) < 0 {
			r.t.Errorf("%+v follows %+v", m, backup)
		}
	})
}

func TestRenewalWaitsForTheEndOfASplitTransaction(t *testing.T) {
	for _, whole := range []bool{true, false} {
		m := &bucket.Manifest{
			Name: bucket.Name{Term: 1, Counter: 2}, State: bucket.Backup, End: 10, Objects: []bucket.Object{{Next: 10, Bytes: 100}},
			Crossing: []bucket.Crossing{{First: 5, Committed: true, Whole: whole}},
		}
		f := &facts{
			settings: settings{enabled: true, compact: true, interval: time.Hour, objectBytes: 1000},
			owned:    true, committed: m.Pointer(0), decided: 10, highWatermark: 13, logEnd: 13, localBytes: 20,
		}
		leader := newMachine(1, f, 1)
		leader.inventory.surveyed = true
		leader.setHead(f, m, 0)
		if got := leader.next(f); (got == stepRenew) != whole {
			t.Errorf("the transaction is whole: %t, and the next step is %q", whole, got)
		}
		if f.decided, f.highWatermark, f.logEnd = 13, 20, 20; leader.next(f) != stepRenew {
			t.Errorf("its marker can be uploaded, and the next step is %q", leader.next(f))
		}
	}
}
