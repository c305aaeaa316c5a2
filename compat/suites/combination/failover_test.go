//go:build synctests

package combination

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// moveTo continues on another cluster, whose partitions have kept the offsets below these ends.
func (w *lossWorld) moveTo(s *site.Site, event string, isRestore bool, ends map[partition]int64) {
	w.log("%s: the partitions end at %v", event, ends)
	w.jobs.lose(event, isRestore, func(at place) bool {
		return at.marker >= ends[at.partition]
	})
	w.Site = s
	w.resume()
	w.audit()
	w.markSetUp()
}

// restoreFromBucket loses the cluster, at times when its uploads lag by several seconds, and restores it to a new one.
func (w *lossWorld) restoreFromBucket() {
	const slow = 4 * time.Second
	next := w.newSite(w.T, len(w.Brokers), w.objectStorage)
	next.Start()
	next.Healthy()
	w.do("config set broker sluice.remote.upload.interval.ms=500")
	next.AwaitBackup(func(restore.Partition) error { return nil })
	lags := w.rng.IntN(2) == 0
	if lags {
		w.do(fmt.Sprint("config set broker sluice.remote.upload.interval.ms=", slow.Milliseconds()))
		time.Sleep(slow)
	}
	if lags {
		w.audit()
		for _, s := range w.subjects {
			if !s.queue {
				w.trim(s)
			} else {
				pick(w, w.work, w.redrive, w.redriveAll)(s)
			}
		}
	} else {
		w.everyday(false)
	}
	w.audit()
	s := pick(w, slices.DeleteFunc(slices.Clone(w.subjects), func(s *subject) bool { return !tiered(s.config) })...)
	w.insist("a transaction in "+s.name, w.writeTransactions(w.somePartitionOf(s), true))
	time.Sleep(time.Duration(500+w.rng.IntN(1000)) * time.Millisecond)
	w.crash()

	report, ends := site.JSON[restore.Report](next, "cluster restore --yes"), map[partition]int64{}
	w.log("restored %+v", report)
	// A trim that precedes the partition's last upload stays.
	trimsUntil := map[partition]time.Time{}
	for _, p := range report.Partitions {
		at := partition{p.Topic, p.Partition}
		ends[at], trimsUntil[at] = p.End, time.UnixMilli(p.UploadedMs).Add(-propagation)
	}
	w.jobs.allowTrimmed(trimsUntil)
	w.moveTo(next, "restore", true, ends)
	w.confirmSettings()
}

// forcePromotion loses the cluster while its mirror lags, and promotes that.
func (w *lossWorld) forcePromotion() {
	storage := newObjectStorage(w.T, w.settings...)
	next := w.newSite(w.T, len(w.Brokers), storage)
	next.Start()
	next.Healthy()
	next.Sluice("mirror create standby --from " + w.Servers())
	for _, q := range w.queues {
		next.Await("dlq."+q.name, "queue describe "+q.name)
	}
	w.Eventually(func() error { _, err := w.list(next, (*kadm.Client).ListEndOffsets); return err })
	line := "mirror alter standby --throttle " + pick(w, "0", "1", "1", "2000")
	w.log("sluice %s", line)
	next.Sluice(line)
	w.everyday(false)
	for _, q := range w.queues {
		w.work(q)
		w.redrive(q)
	}
	w.lastWrites()
	time.Sleep(time.Duration(w.rng.IntN(3000)) * time.Millisecond)
	w.crash()

	status, ends := site.JSON[mirrors.Status](next, "mirror promote standby --force --yes"), map[partition]int64{}
	w.log("promoted %+v", status)
	for _, p := range status.Partitions {
		ends[partition{p.Topic, p.Partition}] = p.End
	}
	for _, j := range w.jobs.jobs {
		j.uploaded = false
	}
	w.jobs.allowTrimmed(nil)
	w.objectStorage = storage
	w.moveTo(next, "promotion", false, ends)
	w.Must(w.apply(" --yes", w.subjects...).Err()) // a mirror does not copy the settings of tiering
	w.confirmSettings()
}
