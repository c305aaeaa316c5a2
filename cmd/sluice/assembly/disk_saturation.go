package assembly

import "github.com/sluicelog/sluice/log/store"

// diskSaturation tells the balancer when the disk has no capacity left for a copy. One goroutine uses it.
type diskSaturation struct {
	store       *store.Store
	syncs, slow int64 // at the last sample
}

// sample reports whether the disk limits the rate of appends, and most syncs since the last call were slow. The first
// alone is true of any volume that syncs without a pause, which may still have half of its bandwidth left.
func (d *diskSaturation) sample() bool {
	load := d.store.WALStats().Load
	syncs, slow := load.Syncs.Count-d.syncs, load.Syncs.Slow-d.slow
	d.syncs, d.slow = load.Syncs.Count, load.Syncs.Slow

	return load.Saturated && 2*slow >= syncs
}
