package tiering

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func (r *rig) awaitStatus(status int, pattern, line string) {
	r.T.Helper()
	r.Eventually(func() error { _, err := r.Match(status, pattern, line); return err })
}

// only waits until the store has one file with a suffix, and returns its path.
func (r *rig) only(suffix string) (path string) {
	r.T.Helper()
	r.Poll("one "+suffix+" file", func() bool {
		paths := r.objects(suffix)
		path = strings.Join(paths, "")
		return len(paths) == 1
	})
	return path
}

func TestCommandsReportABadObject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		r.Produce("orders", 0, 1)
		r.Await(`orders +0 +\d +0 +1 `, "remote status")

		// No read finds a corrupt object while its records are local.
		r.Corrupt(r.only(".data"), 30)
		r.awaitStatus(1, "bad: orders/0", "remote verify orders")
		r.Await("checked 1 object", "remote verify orders")

		r.Sluice("config set topic orders local.retention.ms=1")
		r.awaitEvicted("orders")
		r.Sluice("config set group jobs share.auto.offset.reset=earliest")
		object := r.only(".data")
		r.Must(os.Rename(object, object+".away"))
		for _, flags := range []string{"-n 1", "-e -g billing", "-e --share -g jobs"} {
			r.awaitStatus(1, "read orders/0: .*an object is missing or corrupt", "consume orders --timeout 1s "+flags)
		}
		for _, flags := range []string{"--timeout 1s", "--duration 500ms"} {
			r.awaitStatus(1, "read orders/0: .*an object is missing or corrupt", "bench consume orders "+flags)
		}
		r.awaitStatus(1, `missing or corrupt object \(.*\.data.*: orders/0`, "cluster health")
		r.Must(os.Rename(object+".away", object))
		r.Await("checked 1 object", "remote verify orders")
		r.Healthy()

		r.Must(os.Remove(r.only(".manifest"))) // the leader rebuilds it, at the latest after a verification has failed
		r.Await("checked 1 object", "remote verify orders")
		r.Healthy()
		r.Holds("orders", 0, 1)

		r.Sluice("config set broker sluice.remote.upload.interval.ms=3600000")
		r.Eventually(func() error { // each attempt removes the backups that were written meanwhile
			for _, path := range r.objects("") {
				if strings.HasPrefix(path, r.dir+"/backups/") {
					_ = os.Remove(path)
				}
			}
			_, err := r.Match(1, "bad: read backup", "remote verify")
			return err
		})
	})
}

func TestBoundedConsumerWaitsForSlowDownloads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*site.Patience)
		defer cancel()
		c := start(t, 1, "remote.log.manager.fetch.max.bytes.per.second=300000").newColdTopic("orders", "")
		c.Sluice("config set topic orders remote.log.copy.disable=true local.retention.ms=-2")
		for producer := c.producer(); len(c.all) < 300; {
			c.write(ctx, producer, 0)
		}
		c.awaitListed(-6, 0)
		c.Sluice("config set topic orders remote.log.copy.disable=false local.retention.ms=1")
		c.awaitListed(-4, 300)
		if n := strings.Count(c.Sluice(`consume orders -e -f %o\n`), "\n"); n != 300 {
			t.Errorf("status 0 after %d of 300 records", n)
		}
		c.Sluice("config set topic orders remote.log.copy.disable=true local.retention.ms=-2")
		c.write(ctx, c.producer(), 0)
		c.awaitListed(-6, 300)
		c.awaitListed(-5, 299)
	})
}

func TestBoundedConsumerPassesALongAbortedTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "remote.log.manager.fetch.max.bytes.per.second=2000000", "transaction.state.log.num.partitions=1")
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
		r.Produce("orders", 0, 1)
		aborted := r.Connect(kgo.TransactionalID("aborted"), kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		r.Must(aborted.BeginTransaction())
		for range 24 {
			r.Must(aborted.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 500_000))).FirstErr())
		}
		r.Must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		r.Produce("orders", 1, 2)
		r.Await(`orders +0 +\d +27 +27 `, "remote status")
		if got := r.Sluice(`consume orders -e --read-committed -f %v,`); got != "0,1," {
			t.Errorf("status 0 after %q", got)
		}
	})
}
