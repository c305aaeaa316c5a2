package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
)

const keepObjects = "sluice.remote.delete.delay.ms=900000"

func (r *rig) plan() restore.Report {
	return site.JSON[restore.Report](r.Site, "cluster restore --dry-run")
}

func TestEarlierBackupUndoesTheEndOfTiering(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, "sluice.remote.storage.enable.default=true")
		old.Sluice("topic create orders purged -p 1")
		old.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		old.Produce("orders", 0, 10)
		old.Produce("purged", 0, 10)
		old.Sluice("produce state -K :", "a:0", "b:1")
		for range 2 {
			old.awaitPlan(map[string]int64{"orders-0": 10, "purged-0": 10, "state-0": 2})
		}
		line := fmt.Sprint("cluster restore --yes --backup ", old.plan().Backup.Sequence)
		purged := filepath.Join(old.dir, old.partition("purged").DataKey(old.newestManifest(old.partition("purged")).Objects[0].Name))
		old.Sluice("topic alter orders purged state -c remote.storage.enable=false -c remote.log.delete.on.disable=true --yes")
		old.awaitPlan(map[string]int64{"orders-0": 0, "purged-0": 0, "state-0": 0})
		old.killAll()
		old.Must(os.Remove(purged))

		next := startOn(t, 1, old.dir)
		next.Expect(4, `leave out uploaded records: purged-0 \([^)]*\);`, line)
		next.Sluice(line + " --exclude-topic purged")
		next.Holds("state", 0, 2)
		next.Produce("orders", 10, 12)
		next.awaitUploadedTo("orders", 12)
		next.Holds("orders", 0, 12)
	})
}

func TestRestoreReusesNoOffsetOfDeletedRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, "sluice.remote.storage.enable.default=true")
		old.Sluice("topic create never once -p 1")
		old.Sluice("topic create state -p 1 -c cleanup.policy=compact,delete")
		old.Sluice("queue create jobs -p 1 --keep-finished 0")
		keyed := func(r *rig) { r.Sluice("produce state -K :", "a:0", "b:1") }
		keyed(old)
		old.Produce("once", 0, 5)
		old.awaitPlan(map[string]int64{"once-0": 5, "state-0": 2})
		old.Sluice("topic alter never once state jobs -c remote.log.copy.disable=true")
		keyed(old)
		old.Produce("once", 5, 10)
		old.Produce("never", 0, 10)
		old.Produce("jobs", 0, 10)
		old.Sluice("consume jobs --share -g jobs -n 10")
		for topic, end := range map[string]int{"never": 10, "once": 10, "state": 4} {
			old.Sluice(fmt.Sprintf("topic trim %s --to %d --yes", topic, end))
		}
		old.awaitPlan(map[string]int64{"never-0": 10, "once-0": 10, "jobs-0": 10, "state-0": 4})
		old.killAll()

		next := startOn(t, 3, old.dir)
		next.Sluice("cluster wait --nodes 3")
		next.Sluice("cluster restore --yes")
		next.Sluice("cluster confirm-settings")
		next.Sluice("topic alter never once state jobs -c remote.log.copy.disable=false")
		keyed(next)
		for _, topic := range []string{"never", "once", "jobs"} {
			next.Produce(topic, 10, 11)
			next.Expect(0, "^10:10\n$", `consume -e -q -f %o:%v\n `+topic)
		}
		next.Expect(0, "^10\n$", "consume jobs --share -g jobs -n 1 -q")
		next.awaitPlan(map[string]int64{"never-0": 11, "once-0": 11, "jobs-0": 11, "state-0": 6})
		next.Expect(0, "^checked", "remote verify")
		next.Healthy()
	})
}

// The cluster is lost between an object of a compacted topic and its manifest.
func TestLateObjectsAreReportedAndPruned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects)
		old.Sluice("topic create state -p 1 -c cleanup.policy=compact -c remote.storage.enable=true")
		old.Sluice("produce state -K :", "a:0")
		old.awaitPlan(map[string]int64{"state-0": 1})
		backups, p := old.BackUp(filepath.Join(old.dir, "backups")), old.partition("state")
		old.Sluice("produce state -K :", "b:secret")
		old.awaitUploadedTo("state", 2)
		old.killAll()
		backups()
		m := old.newestManifest(p)
		late := filepath.Join(old.dir, p.DataKey(m.Objects[len(m.Objects)-1].Name))
		old.Must(os.Remove(filepath.Join(old.dir, p.ManifestKey(m.Name))))

		next := startOn(t, 1, old.dir, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		next.Sluice("cluster restore --yes")
		next.Sluice("produce state -K :", "c:1")
		next.awaitUploadedTo("state", 2)
		next.Expect(0, "note: sluice remote prune state deletes 1 late object .* of state/0", "remote verify")
		next.Expect(1, `\nb +0 +late object +- +unknown +.*run sluice remote prune state\n`, "topic erase state b --check")
		next.Expect(0, "would delete 1 late object", "remote prune --dry-run")
		next.Expect(2, "pass --yes", "remote prune state")
		_, err := os.Stat(late)
		next.Must(err)
		next.Sluice("remote prune --yes")
		if _, err := os.Stat(late); err == nil || next.newestManifest(p).State != bucket.Backup {
			t.Errorf("after the deletion the bucket has %q", next.objects(""))
		}
		next.Expect(0, "^checked", "remote verify")
		next.Expect(0, "no late objects", "remote prune")
		next.Expect(0, "no value", "topic erase state b --check")
		next.Holds("state", 0, 2)

		next.Must(os.WriteFile(late, []byte("it arrives again"), 0o600))
		next.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")
		next.Expect(5, "needs Alter permission", "remote prune --yes")
	})
}

// An open transaction keeps every backup from advancing the position of a queue that has just become tiered.
func TestHeldPositionsKeepTheirValueAndTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1)
		old.Sluice("topic create blocked -p 1 -c remote.storage.enable=true")
		old.Sluice("queue create jobs -p 1")
		old.Produce("jobs", 0, 5)
		old.Sluice("consume jobs --share -g jobs -n 3")
		old.awaitPlan(nil)
		_, block := old.begin("blocked", "blocker")
		block("open")
		old.Sluice("topic alter jobs dlq.jobs -c remote.storage.enable=true")
		old.awaitPlan(map[string]int64{"jobs-0": 5})
		heldSince := time.Now()
		for range 3 {
			old.awaitPlan(nil)
		}
		old.killAll()

		next := startOn(t, 1, old.dir)
		report := site.JSON[restore.Report](next.Site, "cluster restore --yes")
		if at := time.UnixMilli(report.Positions.TimeMs); at.After(heldSince) || heldSince.Sub(at) > time.Minute {
			t.Errorf("the positions are as of %v, and were held since %v", at, heldSince)
		}
		next.Expect(0, "^3\n4\n$", "consume jobs --share -g jobs -n 2 -q")
	})
}

// Until the next backup, a restore brings the topic back as a queue, and needs the jobs that the last one has not settled.
func TestEndOfAckedRetentionWaitsForItsBackup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.upload.interval.ms=30000", "sluice.remote.storage.enable.default=true")
		r.Sluice("queue create jobs -p 1 --keep-finished 0")
		r.Produce("jobs", 0, 10)
		time.Sleep(75 * time.Second)
		r.Sluice("consume jobs --share -g jobs -n 10")
		time.Sleep(5 * time.Second)
		r.Sluice("topic alter jobs -c retention.policy=limits -c retention.acked.groups= --yes")
		for range 12 {
			time.Sleep(time.Second)
			r.plan()
		}
		r.Poll("the manifest without the jobs", func() bool { return r.newestManifest(r.partition("jobs")).LogStart == 10 })
	})
}
