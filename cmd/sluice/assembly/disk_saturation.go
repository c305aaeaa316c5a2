package assembly

import (
	"time"

	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// slowedWhenSaturated is half of the time between two samples.
const slowedWhenSaturated = 2500 * time.Millisecond

// diskSaturation tells the balancer when the disk has no capacity left for a copy. One goroutine uses it.
type diskSaturation struct {
	store       *store.Store
	engine      *engine.Engine
	syncs, slow int64 // at the last sample
	slowed      time.Duration
}

// sample reports whether the disk limits the rate of appends, and most syncs since the last call were slow. The first
// alone is true of any volume that syncs without a pause, which may still have half of its bandwidth left.
// Admission keeps the syncs of a saturated disk short, so writers that wait for the disk are evidence too.
func (d *diskSaturation) sample() bool {
	load := d.store.WALStats().Load
	syncs, slow := load.Syncs.Count-d.syncs, load.Syncs.Slow-d.slow
	d.syncs, d.slow = load.Syncs.Count, load.Syncs.Slow

	slowed := d.engine.Slowed().Disk - d.slowed
	d.slowed += slowed

	return (load.Saturated && 2*slow >= syncs) || slowed >= slowedWhenSaturated
}
