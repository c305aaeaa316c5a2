package combination

import (
	"time"

	"github.com/sluicelog/sluice/compat/internal/site"
)

// startMirror starts a standby of everything. As docs/migration.md advises, it first lifts the limits that could delete
// records or tombstones before they are copied. Acked retention and compaction continue.
func (w *world) startMirror(brokers int) {
	for _, t := range w.topics {
		if r := t.rules(); r.retention > 0 || r.retentionBytes > 0 || r.compact {
			w.do("config set topic " + t.name + " retention.ms=-1 retention.bytes=-1 delete.retention.ms=86400000")
		}
	}
	w.standby = site.Start(w.T, brokers, brokerSettings...)
	w.standby.Timeout = w.Timeout
	w.standby.Healthy()
	w.standby.Sluice("mirror create standby --from " + w.Servers())
}

// promote cuts over to the standby and stops the primary. The command refuses until the source has been quiet for a while.
func (w *world) promote() {
	w.Eventually(func() error {
		r := w.standby.Try("mirror promote standby --yes")
		if r.Status != 4 {
			w.Must(r.Err())
		}
		return r.Err()
	})
	for _, b := range w.Brokers {
		b.Kill()
	}
	w.Site, w.standby = w.standby, nil
	for _, seen := range w.seen {
		seen.promoted = time.Now()
	}
}
