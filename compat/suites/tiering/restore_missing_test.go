package tiering

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// A copy of the bucket lacks one partition, whose objects arrive after the restore.
func TestRestoreNoticesAMissingPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1)
		old.Sluice("topic create orders whole -p 1 -c remote.storage.enable=true")
		old.Sluice("topic create local -p 1")
		old.Produce("orders", 0, 10)
		old.Produce("whole", 0, 10)
		for range 2 {
			old.awaitPlan(map[string]int64{"orders-0": 10, "whole-0": 10})
		}
		old.Expect(0, "^would restore [^\n]*\nnot restored: the records of topics without remote.storage.enable: local\n", "cluster restore --dry-run")
		folder, away := filepath.Join(old.dir, old.partition("orders").Prefix()), filepath.Join(t.TempDir(), "away")
		whole := filepath.Join(old.dir, old.partition("whole").Prefix())
		old.Must(os.Rename(folder, away))
		const lacking = `orders-0 \(offsets 0 to 9 were uploaded, but the bucket lacks them\).*--accept-loss`
		old.Expect(4, lacking, "cluster restore --dry-run")
		old.killAll()

		next := startOn(t, 1, old.dir)
		next.Expect(4, lacking, "cluster restore --yes")
		next.Sluice("cluster restore --yes --accept-loss")
		next.Sluice("cluster confirm-settings")
		late, err := os.ReadDir(away)
		next.Must(err)
		next.Must(os.CopyFS(folder, os.DirFS(away)))
		for end := range 2 {
			next.Produce("orders", end, end+1)
			next.awaitUploadedTo("orders", int64(end+1))
		}
		restored, _ := filepath.Glob(filepath.Join(whole, "*.data"))
		next.Sluice("topic alter whole -c retention.ms=1")
		next.Poll("the expiry of restored objects", func() bool { return !slices.Contains(next.objects(".data"), restored[0]) })
		time.Sleep(5 * time.Second) // twice the delay of deletions
		for _, file := range late {
			if _, err := os.Stat(filepath.Join(folder, file.Name())); err != nil {
				t.Errorf("a late object is gone: %v", err)
			}
		}
		next.Holds("orders", 0, 2)
		next.awaitPlan(map[string]int64{"orders-0": 2})
	})
}

// The redriven jobs wait for their upload behind an open transaction, in a topic that no setting links to the dead letters.
func TestBackupKeepsLettersUntilTheirJobsAreUploaded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, "sluice.remote.storage.enable.default=true")
		for _, queue := range []string{"jobs", "retry"} {
			old.Sluice("topic create " + queue + " -p 1 -c retention.policy=acked -c retention.acked.groups=" + queue)
		}
		old.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true -c retention.policy=acked -c retention.acked.groups=sluice-redrive-dlq.jobs")
		old.Sluice("config set group jobs share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
		old.Produce("jobs", 0, 3)
		old.Sluice("consume jobs --share -g jobs --ack reject -n 3")
		old.awaitUploadedTo("dlq.jobs", 3)
		blocker, block := old.begin("retry", "blocker")
		block("open")
		old.Sluice("redrive dlq.jobs --to retry")
		old.Await("^$", "consume dlq.jobs -o start -e -q")
		cleared := old.Problem("copy_behind")
		old.Expect(1, "the backup has kept finished jobs .*: retry/0", "cluster health")

		copied := t.TempDir()
		old.Stop()
		old.Must(os.CopyFS(copied, os.DirFS(old.dir)))
		old.Start()
		next := startOn(t, 1, copied)
		next.Sluice("cluster restore --yes")
		next.Sluice("redrive dlq.jobs --to retry")
		next.Expect(0, "^0\n1\n2\n$", "consume retry -o start -e -q")

		old.Await(`dlq.jobs +0 +0 +3 `, "cluster restore --dry-run")
		old.Must(blocker.EndTransaction(t.Context(), false))
		old.Await(`dlq.jobs +0 +3 +3 `, "cluster restore --dry-run")
		cleared()
	})
}

// Kept jobs are restored. The backup does not count their second run as finished while its dead letters are not uploaded.
func TestBackupHoldsReplayedJobsAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, "sluice.remote.storage.enable.default=true")
		old.Sluice("queue create jobs -p 1")
		old.Produce("jobs", 0, 3)
		old.Sluice("consume jobs --share -g jobs -n 3")
		backups := func() {
			for range 6 {
				old.awaitPlan(map[string]int64{"jobs-0": 3})
			}
		}
		backups()
		_, block := old.begin("dlq.jobs", "blocker")
		block("open")
		old.Await("will replay up to 3", "queue replay jobs --since start")
		backups()
		old.Sluice("consume jobs --share -g jobs --ack reject -n 3")
		old.Problem("copy_behind")
		old.killAll()

		next := startOn(t, 1, old.dir)
		next.Sluice("cluster restore --yes")
		next.Expect(0, "^0\n1\n2\n$", "consume jobs --share -g jobs -n 3")
	})
}
