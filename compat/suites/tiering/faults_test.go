package tiering

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A single node returns to a backup of its disk, and so uses a term a second time for other records.
func TestRestoredDiskKeepsItsNewRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1)
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
		r.Produce("orders", 0, 10)
		r.awaitUploadedTo("orders", 10)
		r.Stop()
		restore := r.BackUp(r.Path(1))
		r.Start()
		r.Produce("orders", 500, 510)
		r.awaitUploadedTo("orders", 20)
		r.Stop()
		restore()
		r.Start()
		r.Produce("orders", 10, 20)
		r.Produce("orders", 20, 40)
		r.Sluice("remote claim --yes --force") // the other history may have deleted this copy's manifest
		r.Logs(1, "the bucket and the log have different records")
		r.Await("^10\n", "consume orders -o 10 -n 1")

		r.Stop()
		r.Must(r.Exec("", "recover", "--yes", r.Path(1), "--override=sluice.remote.url=file://"+r.dir).Err())
		if r.Files(1, "orders-0.*-lost/*.log") == nil {
			t.Error("the records that contradict the bucket were not set aside")
		}
		r.Start()
		r.Produce("orders", 20, 25)
		r.awaitUploadedTo("orders", 25)
		r.Await("^500\n", "consume orders -o 10 -n 1")
	})
}

// Opening a named pipe blocks in the kernel, as a hung network file system does.
func TestBrokerStopsWhileTheDirectoryHangsOnBinary(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(dir, "owner"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := startOn(t, 1, dir)
	r.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
	r.Produce("orders", 0, 10)
	r.Stop()
	r.Must(os.Remove(filepath.Join(dir, "owner")))
	r.Start()
	r.awaitUploadedTo("orders", 10)
}

// The empty directory under a mount point must get no object, although the lease is still running.
func TestUnmountedDirectoryGetsNoRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mounted, bare, link := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "mount")
		show := func(dir string) {
			site.Must(t, errors.Join(os.Symlink(dir, link+".new"), os.Rename(link+".new", link)))
		}
		show(mounted)
		r := startOn(t, 1, link, "sluice.remote.owner.interval.ms=4000", "sluice.remote.delete.delay.ms=13000")
		r.Await("ownership: +owned", "remote status")
		show(bare)
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
		r.Produce("orders", 0, 10)
		r.Logs(1, "sluice.remote.url has no owner object; uploads")
		if entries, err := os.ReadDir(bare); err != nil || len(entries) > 0 {
			t.Errorf("the mount point has %v, %v", entries, err)
		}
		show(mounted)
		r.awaitEvicted("orders")
		r.Holds("orders", 0, 10)
	})
}

// The leader is a new replica, so only a follower has the records when the bucket loses them with their manifest.
func TestFollowerRepairsTheBucket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startWithOneCopy(t)
		for _, path := range append(r.objects(".data"), r.objects(".manifest")...) {
			r.Must(os.Remove(path))
		}
		r.awaitStatus(1, `bad: orders/0, offsets 0 to 99: .*\.data`, "remote verify orders")
		r.awaitStatus(1, `missing or corrupt object \(.*\.data.*: orders/0`, "cluster health")
		defer r.Problem("remote_bad_object")()
		r.Sluice("config set topic orders remote.log.copy.disable=false local.retention.ms=1")
		r.awaitEvicted("orders")
		r.Holds("orders", 0, 100)
		r.Await("checked 1 object", "remote verify orders")
		r.Healthy()
	})
}

func TestOldClusterTakesThePrefixBackAfterARestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1)
		old.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		old.Produce("orders", 0, 10)
		old.awaitUploadedTo("orders", 10)
		restored := startOn(t, 1, old.dir)
		restored.Await("orders", "cluster restore --dry-run")
		restored.Sluice("cluster restore --yes")
		restored.Produce("orders", 10, 15)
		restored.awaitUploadedTo("orders", 15)
		old.Await("ownership: foreign", "remote status")
		old.Expect(4, "continued orders/0 in a later term.*sluice recover", "remote claim --yes")

		restored.Stop()
		old.Stop()
		old.Must(old.Exec("", "recover", "--yes", old.Path(1), "--override=sluice.remote.url=file://"+old.dir).Err())
		old.Start()
		old.Await("owns file://", "remote claim --yes")
		old.Produce("orders", 15, 20)
		old.awaitUploadedTo("orders", 20)
		old.Holds("orders", 0, 20)
	})
}

// startWithOneCopy returns a cluster in which only the follower on broker 1 has the uploaded records on its disk.
// Uploads are paused.
func startWithOneCopy(t *testing.T) *rig {
	r := start(t, 3, "sluice.balancer.enable=false")
	r.Sluice("topic create orders -p 1 -r 2 -c remote.storage.enable=true")
	r.Sluice("partition move orders/0 --to 1,2 --wait")
	r.Produce("orders", 0, 100)
	r.awaitUploadedTo("orders", 100)
	r.Sluice("partition move orders/0 --to 3,1 --wait")
	r.Sluice("partition leader orders/0 3")
	r.Await(`orders +0 +3 +100 +100 `, "remote status")
	r.Sluice("config set topic orders remote.log.copy.disable=true")
	r.only(".manifest")
	return r
}

func TestMoveKeepsTheOnlyCopyOfABadObject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startWithOneCopy(t)
		r.Must(os.Remove(r.only(".data")))
		r.awaitStatus(1, `bad: orders/0, offsets 0 to 99`, "remote verify orders")
		r.Sluice("partition move orders/0 --to 3,2")
		r.Logs(3, "a reassignment waits")
		r.Sluice("config set topic orders remote.log.copy.disable=false")
		r.Poll("the removal of the replica", func() bool { return r.Files(1, "orders-0/*.log") == nil })
		r.Await("checked 1 object", "remote verify orders")
		r.Holds("orders", 0, 100)
	})
}

// No replica has the records, and only a follower is asked for them.
func TestFollowerReportsABadObjectAndCanBeMoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, "sluice.balancer.enable=false")
		r.Sluice("topic create orders -p 1 -r 2 -c remote.storage.enable=true -c local.retention.ms=1")
		r.Sluice("partition move orders/0 --to 1,2 --wait")
		r.Sluice("partition leader orders/0 1")
		r.Produce("orders", 0, 100)
		r.awaitEvicted("orders")
		r.only(".manifest")
		r.Must(os.Remove(r.only(".data")))
		client := r.Connect()
		topics, err := kadm.NewClient(client).ListTopics(t.Context(), "orders")
		r.Must(err)
		fetch, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		fetch.MaxWaitMillis, fetch.MinBytes, partition.PartitionMaxBytes = 1000, 1, 1<<20
		fetch.Topics = []kmsg.FetchRequestTopic{{
			Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition},
		}}
		r.Eventually(func() error {
			_, fetchErr := fetch.RequestWith(t.Context(), client.Broker(2))
			_, err := r.Match(1, `missing or corrupt object \(.*\.data.*: orders/0`, "cluster health")
			return errors.Join(fetchErr, err)
		})
		r.Sluice("partition move orders/0 --to 3 --wait")
	})
}
