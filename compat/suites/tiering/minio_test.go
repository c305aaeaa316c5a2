package tiering

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// TestBucketSettingsOnBinary changes the rules, the versioning and the quota of a MinIO bucket under a running broker,
// whose keys may not read any of them.
func TestBucketSettingsOnBinary(t *testing.T) {
	t.Parallel()
	server := seaweed.StartMinIO(t)
	t.Run("unknown versioning", func(t *testing.T) { eraseWithUnknownVersioning(t, server) })

	web := cluster.FreeAddress(t)
	settings := append(server.LeastSettings("p"), "log.cleaner.backoff.ms=200", "sluice.wal.max.bytes=0", "sluice.http.listeners="+web)
	r := startOn(t, 1, "", settings...)
	const compacted = " -p 1 -c cleanup.policy=compact -c max.compaction.lag.ms=1000 -c file.delete.delay.ms=0"
	r.Sluice("topic create people -c remote.storage.enable=true" + compacted)
	r.Sluice("topic create local" + compacted)
	r.Sluice("produce people -K:", "ada:secret\nbob:b")
	r.awaitUploadedTo("people", 2)
	r.Expect(0, "", "topic erase people nobody --check")

	server.SetVersioning(true)
	r.Expect(6, "(?s)the bucket has versioning.*--accept-old-versions", "topic erase people ada --yes --wait")
	r.Expect(0, "except perhaps in old versions", "topic erase people ada --check --accept-old-versions")
	r.Expect(1, "not complete", "topic erase people bob --check --accept-old-versions")
	r.Expect(0, "no value of 1 key is stored in topic local\n", "topic erase local ada --check")
	r.Sluice("config set topic people remote.storage.enable=false remote.log.delete.on.disable=true --yes")

	expireTopics(r, server, web)
	r.Expect(6, "the bucket has versioning", "topic erase people ada --check") // It is no longer tiered.

	server.SetQuota(1)
	cleared := r.Problem("remote_unusable")
	r.Expect(0, "ownership: full", "remote status")
	r.Expect(1, "(?s)QuotaExceeded.*raise the quota.*remove no objects by hand", "cluster health")
	r.Expect(4, "the bucket is full", "remote prune --topic-id=BwAAAAAAAAAAAAAAAAAAAA --yes")
	server.SetQuota(0)
	cleared()
}

// eraseWithUnknownVersioning has keys that may neither read the bucket's versioning, nor write the object that would show it.
func eraseWithUnknownVersioning(t *testing.T, server *seaweed.MinIO) {
	t.Helper()
	r := startOn(t, 1, "", server.LeastSettings("other", "*deletion-*")...)
	r.Sluice("topic create people -p 1 -c remote.storage.enable=true -c cleanup.policy=compact -c max.compaction.lag.ms=1000")
	r.Sluice("produce people -K:", "bob:b")
	r.awaitUploadedTo("people", 1)

	r.Expect(6, "(?s)it is unknown whether the bucket keeps them.*--accept-old-versions", "topic erase people ada --check")
	r.Expect(0, "except perhaps in old versions", "topic erase people ada --check --accept-old-versions")
	r.Expect(1, "not complete", "topic erase people bob --check --accept-old-versions")
}

func expireTopics(r *rig, server *seaweed.MinIO, web string) {
	r.T.Helper()
	oldVersions := seaweed.Rule{ID: "old versions", Days: 1, Noncurrent: true}
	server.SetRules(oldVersions, seaweed.Rule{ID: "one month", Prefix: "p/topics/", Days: 30})
	r.Sluice("topic create week -p 1 -c remote.storage.enable=true -c retention.ms=604800000")
	r.Sluice("topic create ledger -p 1 -c remote.storage.enable=true -c retention.ms=-1")
	for _, topic := range []string{"week", "ledger"} {
		r.Produce(topic, 0, 10)
		r.awaitUploadedTo(topic, 10)
	}

	cleared := r.Problem("remote_expiring")
	if health := r.Expect(1, `lifecycle rule "one month" expires one of them on \d{4}-.*: ledger/0`, "cluster health"); strings.Contains(health, "week/0") {
		r.T.Errorf("a shorter retention is reported: %s", health)
	}
	r.Responds(web, "/metrics", 200, `sluice_remote_partitions_expiring{topic="ledger"} 1`)
	server.SetRules(oldVersions)
	cleared()
}
