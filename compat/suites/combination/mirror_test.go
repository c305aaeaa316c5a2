package combination

import (
	"regexp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
)

// standby is the target of a mirror. It has a dedicated controller, and tiers every topic to a store of its own.
type standby struct {
	*site.Site
	objectStorage
}

// startMirror starts a standby of everything. As docs/backup-and-migration/migrate.md advises, it first lifts the limits that could delete
// records or tombstones before they are copied. Acked retention and compaction continue.
func (w *world) startMirror(brokers int) {
	for _, t := range w.topics {
		if r := t.rules(); r.retention > 0 || r.retentionBytes > 0 || r.compact {
			w.do("config set topic " + t.name + " retention.ms=-1 retention.bytes=-1 delete.retention.ms=86400000")
		}
	}
	storage := newObjectStorage(w.T, append(aclSettings(w.T), "sluice.remote.storage.enable.default=true", "log.local.retention.ms=500")...)
	controllerNodes, brokerNodes := cluster.NewSeparate(w.T, 1, brokers, cluster.Options{Overrides: storage.brokerSettings, Registry: true, ReadyWithin: site.Patience})
	w.standby = &standby{site.Of(w.T, brokerNodes...), storage}
	w.standby.Timeout = w.Timeout
	member := admitMember(w.standby.Site)
	cluster.StartAll(w.T, slices.Concat(controllerNodes, brokerNodes))
	w.standby.Healthy()
	grantMember(w.standby.Site, member)
	member.Sluice("mirror create standby --from " + w.Servers())
}

// deleteTopic deletes a topic that an action has created. A mirror does not copy deletions, and reports its copy until that
// is deleted too. The commands are repeated, because brokers lift a protection at different times.
func (w *world) deleteTopic(name string) {
	line := "topic delete --yes " + name
	w.log("sluice %s", line)
	if w.standby == nil {
		w.Await("", line)
		return
	}

	w.standby.Await("", "topic describe "+name)
	w.Await("", line)
	w.standby.Await("", "topic alter "+name+" -c "+config.ProtectionKey+"=false")
	w.standby.Await("", line)
}

var tookTheBucket = regexp.MustCompile(`sluice_replication_path_bytes_total\{path="bucket"\} [1-9]`)

// awaitBucketPath shows that replication through the bucket has resumed after the recoveries. It precedes the round's other
// actions, because a restart resets the metric, and records may go directly for minutes after an outage of the store.
func (w *world) awaitBucketPath() {
	w.Poll("replication through the bucket", func() bool { return tookTheBucket.MatchString(w.GetAll("/metrics")) })
}

// stall stops the producers, consumers and queues, and with them the mirror, until health names each topic on both clusters.
// The standby's store fails at the same time.
func (w *world) stall() {
	w.Healthy()
	w.standby.NoProblems()
	w.standby.store.Fail()
	w.awaitWrites(10)
	down := w.brokers()[1:]
	for _, broker := range down {
		w.Brokers[broker-1].Kill()
	}
	var topics []string
	for _, t := range w.topics {
		topics = append(topics, t.name)
	}
	w.Explains(time.Now(), func() bool { return true }, topics...)
	copying, uploading := w.standby.Problem("mirror_stalled"), w.standby.Problem("remote_unusable")
	w.standby.Healthy() // A rolling restart does not wait for the source.
	w.standby.store.Heal()
	w.Start(down...)
	copying()
	uploading()
}

// promote cuts over to the standby and replaces the primary with a restore of it, which is only audited. The command
// refuses until the source has been quiet for a while.
func (w *world) promote() {
	w.Eventually(func() error {
		r := w.standby.Try("mirror promote standby --yes")
		if r.Status != 4 {
			w.Must(r.Err())
		}
		return r.Err()
	})
	for _, b := range w.restore(3, true).Brokers {
		b.Kill()
	}
	w.Site, w.objectStorage, w.standby = w.standby.Site, w.standby.objectStorage, nil
	for _, t := range w.topics {
		t.settings[config.RemoteEnableKey] = "true"
	}
	for _, seen := range w.seen {
		seen.promoted = time.Now()
	}
}
