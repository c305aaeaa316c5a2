package tiering

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// Each partition has a sweep due, and each refresh would hold a worker until it times out. A partition may wait for one
// timeout of all workers, and for one of its own.
func TestUploadsContinueWithoutAController(t *testing.T) {
	const timeout = 20 * time.Second
	var down atomic.Bool
	withRig(t, func(r *rig) {
		r.partitions = 6 * storeWorkers
		r.level = feature.Level12
		r.refresh = func(done func(error)) {
			if down.Load() {
				time.AfterFunc(timeout, func() { done(errors.New("timed out")) })
			} else {
				done(nil)
			}
		}
	}, func(r *rig) {
		upload := func() {
			r.produce(1)
			r.await(interval+2*timeout+5*time.Second, "the uploads of all partitions", func() bool {
				return !slices.ContainsFunc(r.engine.All(), func(p *engine.Partition) bool { return p.Log().Remote().End != p.LogEnd() })
			})
		}
		for range 5 {
			upload()
		}

		down.Store(true)
		for range 10 {
			upload()
		}

		down.Store(false)
		r.awaitNoGarbage()
	})
}
