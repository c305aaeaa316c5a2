package tiering

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// begin opens a transaction, and returns its client and a function that writes in it.
func (r *rig) begin(topic, id string) (*kgo.Client, func(value string)) {
	c := r.Connect(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	r.Must(c.BeginTransaction())
	return c, func(value string) {
		r.Must(c.ProduceSync(r.T.Context(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}).FirstErr())
	}
}

func (r *rig) partition(topic string) bucket.Partition {
	return bucket.Partition{Topic: kafkaproto.TopicID(r.topicID(topic))}
}

func (r *rig) newestManifest(p bucket.Partition) *bucket.Manifest {
	m, _, err := remote.NewestManifest(r.T.Context(), bucket.Dir(r.dir), p)
	r.Must(err)
	return m
}

// TestRestoreGivesOnePast loses three brokers while open transactions hold up some uploads, and then damages the bucket.
func TestRestoreGivesOnePast(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 3, "sluice.remote.storage.enable.default=true", "sluice.remote.delete.delay.ms=900000")
		old.Sluice("cluster wait --nodes 3")
		old.Sluice("topic create split unlisted lagging -p 1")
		old.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		old.Sluice("queue create jobs -p 1 --keep-finished 0 --backoff 0 -c remote.storage.enable=true")
		old.Sluice("queue create work -p 1 --keep-finished 0 --backoff 0 -c remote.storage.enable=true")
		for _, topic := range []string{"split", "state"} {
			old.Sluice("produce "+topic+" -K :", "a:0")
			transfer, write := old.begin(topic, "transfer-"+topic)
			_, interleave := old.begin(topic, "open-"+topic)
			write("debit")
			interleave("open")
			write("credit")
			old.Must(transfer.EndTransaction(t.Context(), kgo.TryCommit))
		}
		for _, end := range []int{3, 6} {
			for _, topic := range []string{"unlisted", "lagging"} {
				old.Produce(topic, end-3, end)
				old.awaitUploadedTo(topic, int64(end))
			}
		}

		// The dead letters are redriven behind an open transaction, so they leave their topic and their successors are not uploaded.
		old.Produce("jobs", 0, 5)
		old.Sluice("consume jobs --share -g jobs --ack reject -n 5")
		old.awaitUploadedTo("dlq.jobs", 5)
		_, block := old.begin("jobs", "blocker")
		block("open")
		old.Sluice("redrive dlq.jobs")
		old.Await("^$", "consume dlq.jobs -o start -e -q")
		old.Produce("dlq.jobs", 100, 101) // an upload follows the deletion
		old.awaitUploadedTo("dlq.jobs", 6)
		old.failWithoutUpload("work")
		for range 2 {
			old.awaitPlan(map[string]int64{"split-0": 2, "state-0": 2}) // a drill
		}
		unlisted, lagging := old.partition("unlisted"), old.partition("lagging")
		next := startOn(t, 3, old.dir)
		old.killAll()

		manifests, _ := filepath.Glob(filepath.Join(old.dir, unlisted.Prefix(), "*.manifest"))
		objects := old.newestManifest(lagging).Objects
		for _, name := range append(manifests, filepath.Join(old.dir, lagging.DataKey(objects[len(objects)-1].Name))) {
			old.Must(os.Remove(name))
		}
		next.Sluice("cluster wait --nodes 3")
		next.Expect(4, "leave out.*lagging-0.*--accept-loss", "cluster restore --yes")
		next.cancelBlockedRestore(filepath.Join(old.dir, "topics"))

		next.Expect(0, "(?s)not restored: uploaded records: lagging-0.*partly uploaded.*split-0.*rebuilt.*unlisted-0", "cluster restore --yes --accept-loss")
		next.Holds("unlisted", 0, 6)
		next.Produce("lagging", int(objects[len(objects)-1].Base), 8)
		next.Holds("lagging", 0, 8)
		next.awaitUploadedTo("lagging", 8)
		for _, topic := range []string{"split", "state"} {
			next.Expect(0, "^0\n$", "consume "+topic+" -o start -e --read-committed -q")
		}
		next.Expect(0, "^0\n1\n2\n3\n4\n100\n$", "consume dlq.jobs -o start -e -q")
		next.Try("redrive dlq.jobs") // it reports the record that is no dead letter
		next.Expect(0, "^0\n1\n2\n3\n4\n$", "consume jobs --share -g jobs -n 5 -q")
		next.Expect(0, "^0\n1\n4\n$", "consume work --share -g work -n 3 -q")
		if staged := next.objects(".staged"); len(staged) > 0 {
			t.Errorf("the restore has left %q", staged)
		}
	})
}

// failWithoutUpload rejects the uploaded jobs 0 and 1, whose dead letters wait behind an open transaction. Jobs 2 and 3 are
// deleted before their upload, and job 4 is uploaded.
func (r *rig) failWithoutUpload(queue string) {
	_, block := r.begin("dlq."+queue, "blocker-"+queue)
	block("open")
	r.Produce(queue, 0, 2)
	r.awaitUploadedTo(queue, 2)
	r.Sluice("config set topic " + queue + " remote.log.copy.disable=true")
	r.Sluice(fmt.Sprintf("consume %s --share -g %[1]s --ack reject -n 2", queue))
	r.Produce(queue, 2, 4)
	r.Sluice(fmt.Sprintf("consume %s --share -g %[1]s -n 2", queue))
	r.Await("^$", "consume "+queue+" -o start -e -q")
	r.Produce(queue, 4, 5)
	r.Sluice("config set topic " + queue + " remote.log.copy.disable=false")
	r.awaitUploadedTo(queue, 5)
}

// cancelBlockedRestore has a corrupt object of a compacted topic stop a restore while it seeds, and cancels it.
func (r *rig) cancelBlockedRestore(topics string) {
	before := r.objects("")
	var broken string
	dirs, _ := os.ReadDir(topics)
	for _, dir := range dirs {
		id, _ := kafkaproto.ParseTopicID(dir.Name())
		if m, _, err := remote.NewestManifest(r.T.Context(), bucket.Dir(r.dir), bucket.Partition{Topic: id}); err == nil && m.State == bucket.Backup {
			broken = filepath.Join(r.dir, m.Partition.DataKey(m.Objects[0].Name))
		}
	}
	content, err := os.ReadFile(broken)
	r.Must(err)
	r.Corrupt(broken, 70)
	r.Expect(4, "has not finished.*state-0", "cluster restore --yes --accept-loss")
	r.Sluice("cluster restore --cancel")
	r.Must(os.WriteFile(broken, content, 0o600))
	inTopics := func(paths []string) []string {
		return slices.DeleteFunc(paths, func(p string) bool { return !strings.HasPrefix(p, topics) })
	}
	if was, is := fmt.Sprint(inTopics(before)), fmt.Sprint(inTopics(r.objects(""))); was != is {
		r.T.Errorf("the cancelled restore has changed the objects from\n%s to\n%s", was, is)
	}
}

// A backup relies on each dead letter reaching the bucket, however soon it is redriven.
func TestDeadLettersAreUploadedBeforeDeletion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.storage.enable.default=true")
		r.Sluice("queue create jobs -p 1 --keep-finished 0 --backoff 0 -c remote.storage.enable=true")
		for _, interval := range []string{"1000", "600000"} { // the first upload of a term is due at once
			r.Sluice("config set broker sluice.remote.upload.interval.ms=" + interval)
			r.Produce("jobs", 0, 1)
			r.Sluice("consume jobs --share -g jobs --ack reject -n 1")
			r.Await("^0\n$", "consume dlq.jobs -o start -e -q")
			r.Sluice("redrive dlq.jobs")
			r.Sluice("consume jobs --share -g jobs -n 1")
			r.Await("^$", "consume jobs -o start -e -q")
			if interval == "1000" {
				r.Await("^$", "consume dlq.jobs -o start -e -q")
			}
		}
		r.Expect(0, "^0\n$", "consume dlq.jobs -o start -e -q")
		r.Sluice("config set broker sluice.remote.upload.interval.ms=1000")
		r.awaitUploadedTo("dlq.jobs", 2)
		r.Await("^$", "consume dlq.jobs -o start -e -q")
	})
}
