package tiering

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestHealthBeforeAndDuringARestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const slowFence = "sluice.remote.owner.interval.ms=4000"
		old := start(t, 1, slowFence, "sluice.remote.delete.delay.ms=20000")
		old.Sluice("topic create orders -p 1")
		old.Produce("orders", 0, 10)
		backedUp := old.Problem("no_backup")
		old.Expect(0, `without a backup: orders; run "sluice topic alter TOPIC -c remote.storage.enable=true"`, "cluster health")
		old.Expect(0, "topics without a backup: orders\n", "remote status")
		old.Sluice("topic alter orders -c remote.storage.enable=true")
		backedUp()
		old.awaitPlan(map[string]int64{"orders-0": 10})
		old.killAll()

		r := startOn(t, 1, old.dir, slowFence, "sluice.remote.delete.delay.ms=20000", "auto.create.topics.enable=false")
		r.Await("orders", "cluster restore --dry-run")
		restore := r.Command("cluster restore --yes")
		r.Must(restore.Start())
		restored := r.Problem("restore_running")
		r.Expect(3, "a restore from object storage is running", "topic describe unknown")
		r.Expect(0, "restore: running", "remote status")
		r.Expect(3, "a restore from object storage is running", "produce unknown")
		r.Healthy()
		r.Holds("orders", 0, 10)
		r.Must(restore.Wait())
		restored()
	})
}

func TestHealthNamesReadersThatWaitForTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3)
		r.Healthy()
		r.Sluice("topic create orders -p 1 -r 3 -c remote.storage.enable=true -c local.retention.ms=1")
		r.Sluice("config set group workers share.auto.offset.reset=earliest")
		r.Produce("orders", 0, 10)
		r.awaitEvicted("orders")
		topics := filepath.Join(r.dir, "topics")
		r.Must(os.Rename(topics, topics+".away"))
		r.Must(os.WriteFile(topics, nil, 0o600))
		r.Produce("orders", 10, 20)
		readers := []*kgo.Client{
			r.Connect(kgo.ConsumeTopics("orders")), r.Connect(kgo.ConsumeTopics("orders"), kgo.ShareGroup("workers")),
		}
		first := make(chan string, len(readers))
		for _, c := range readers {
			go func() {
				for t.Context().Err() == nil {
					if got := c.PollFetches(t.Context()).Records(); len(got) > 0 {
						first <- string(got[0].Value)
						return
					}
				}
			}()
		}
		cleared := []func(){r.Problem("reads_failing"), r.Problem("queue_unreadable"), r.Problem("remote_upload_failing")}
		r.Healthy()
		r.Must(os.Remove(topics))
		r.Must(os.Rename(topics+".away", topics))
		for range readers {
			if got := <-first; got != "0" {
				t.Errorf("a reader starts at record %s", got)
			}
		}
		for _, await := range cleared {
			await()
		}
		r.NoProblems()
	})
}
