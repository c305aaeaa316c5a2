package tiering

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	tieredErasure = " -p 1 -c remote.storage.enable=true" + quickErasure + "3000"
	checkAda      = "topic erase people ada --check"
)

func TestErasureReportsABrokerThatIsNoLongerAReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 4, "sluice.balancer.enable=false")
		s.Sluice("topic create people -p 1 -r 1" + quickErasure + "3000")
		s.Sluice("partition move people/0 --to 1 --wait")
		s.Sluice("cluster drain 4 --wait")
		s.Stop(4)
		s.Eventually(func() error {
			_, err := s.Match(6, `broker +4 +unknown +it is down.*cluster remove`, checkAda)
			return err
		})
		s.Sluice("cluster remove 4")
		s.Await("no value", checkAda)
	})
}

func TestErasureReportsFilesThatWereSetAside(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create people -p 1" + quickErasure + "3000")
		s.Sluice("topic create other -p 1")
		s.Must(os.WriteFile(s.Path(1, "other-0/00000000000000000000.0.cut"), []byte("torn"), 0o600))
		s.Expect(0, "no value", checkAda)

		id := strings.Repeat("a", 32)
		for _, name := range []string{
			"people-0/00000000000000000000.0.cut", "people-5." + id + "-lost/00000000000000000000.0.cut", "wal-0." + id + "-corrupt",
		} {
			s.Must(os.MkdirAll(filepath.Dir(s.Path(1, name)), 0o700))
			s.Must(os.WriteFile(s.Path(1, name), []byte("torn"), 0o600))
			s.Expect(6, name+" +1 +unknown +.*remove it", checkAda+" --wait -q --timeout 1h")
			s.Must(os.Remove(s.Path(1, name)))
			s.Expect(0, "no value", checkAda)
		}
	})
}

func TestErasureSearchesTheObjectsOfDeletedTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.delete.delay.ms=20000", "sluice.wal.max.bytes=0",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		r.Sluice("topic create people" + tieredErasure)
		r.Sluice("produce people -K:", "ada:secret")
		r.awaitUploadedTo("people", 1)
		id := r.partition("people").Topic.String()
		putBack := r.BackUp(filepath.Join(r.dir, "topics", id))
		r.Sluice("topic delete people --yes")
		r.Sluice("topic create people" + tieredErasure)
		r.Sluice("topic create local -p 1" + quickErasure + "3000")

		r.Expect(1, `ada +0 +object of a deleted topic`, checkAda)
		r.Expect(0, "no value", "topic erase people bob --check")
		r.Expect(0, `(?s)waiting for 1 place.*object of a deleted topic.*no value`, checkAda+" --wait --timeout 110s")

		putBack()
		r.Expect(1, `ada +0 +object of an unknown topic.*prune --topic-id=`+id, checkAda+" --wait --timeout 1h")
		r.Await("of topic id", "remote prune --yes --topic-id="+id)
		r.Expect(0, "no value", checkAda)
		r.Must(os.RemoveAll(filepath.Join(r.dir, "topics", id)))
		putBack()

		// The objects may be those of any topic, so a reader of this one does not learn their keys.
		r.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")
		for _, key := range []string{"ada", "bob"} {
			r.Expect(6, `\(any\) +0 +objects of deleted topics.*needs Alter`, "topic erase people --check "+key)
		}
		r.Expect(0, "no value", "topic erase local ada --check")
	})
}

// A backup can bring back the deleted topic, although its successor is not tiered.
func TestErasureOfAnUntieredTopicWaitsForItsPredecessor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.delete.delay.ms=20000", "sluice.wal.max.bytes=0",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		r.Sluice("topic create people" + tieredErasure)
		r.Sluice("produce people -K:", "ada:secret")
		r.awaitPlan(map[string]int64{"people-0": 1})
		id := r.partition("people").Topic.String()
		r.Sluice("topic delete people --yes")
		r.Sluice("topic create people local -p 1" + quickErasure + "3000")
		r.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")

		// No backup has a name for these objects.
		unknown := filepath.Join(r.dir, "topics", kafkaproto.TopicID{1}.String())
		r.Must(os.CopyFS(unknown, os.DirFS(filepath.Join(r.dir, "topics", id))))

		r.Expect(6, `\(any\) +0 +objects of deleted topics.*needs Alter`, checkAda)
		r.Expect(0, "no value", "topic erase local ada --check")
		r.Expect(0, "no value", checkAda+" --wait --timeout 110s")
		for _, path := range r.objects(".data") {
			if !strings.HasPrefix(path, unknown) {
				t.Errorf("the check has passed, and the bucket has %s", path)
			}
		}
	})
}

// The stray objects have no name in any backup, but only a readable backup shows that.
func TestErasureFailsIfTheNamesOfDeletedTopicsAreUnknown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, "sluice.wal.max.bytes=0", "sluice.remote.upload.interval.ms=2000",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
		r.Sluice("topic create other" + tieredErasure)
		r.Sluice("produce other -K:", "ada:secret")
		r.awaitPlan(map[string]int64{"other-0": 1})
		r.Sluice("topic create people -p 1" + quickErasure + "3000")
		r.Sluice("acl create --principal ANONYMOUS --operation describe --cluster")
		folder := filepath.Join(r.dir, "topics", r.partition("other").Topic.String())
		stray := filepath.Join(r.dir, "topics", kafkaproto.TopicID{1}.String())
		r.Must(os.CopyFS(stray, os.DirFS(folder)))
		r.Expect(0, "no value", checkAda)

		intact := make(map[string][]byte)
		for _, path := range r.backups() {
			content, err := os.ReadFile(path)
			r.Must(err)
			intact[path] = content
			r.Must(os.WriteFile(path, []byte("torn"), 0o600))
		}
		r.Expect(6, `objects of deleted topics.*names are unknown: read backup`, checkAda)
		for path, content := range intact {
			r.Must(os.WriteFile(path, content, 0o600))
		}
		r.Expect(0, "no value", checkAda)

		// The few backups that a check reads may all lack a deleted topic.
		r.Must(os.RemoveAll(stray))
		r.Sluice("topic delete other --yes")
		named := r.backups()
		site.Poll(t, "a later backup", func() bool { return len(r.backups()) > len(named)+1 })
		for _, path := range r.backups()[:len(named)+1] {
			r.Must(os.Remove(path))
		}
		r.Expect(6, `objects of deleted topics.*needs Alter`, checkAda)
	})
}

func TestErasureWaitEndsWhileUploadsArePaused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		r.Sluice("topic create people" + tieredErasure)
		r.Sluice("produce people -K:", "ada:secret")
		r.awaitUploadedTo("people", 1)
		r.Sluice("topic alter people -c remote.log.copy.disable=true --yes")
		r.Expect(1, `ada +0 +bucket.*uploads are paused`, "topic erase people ada --yes --wait --timeout 1h")
		r.Sluice("topic alter people -c remote.log.copy.disable=false --yes")
		r.Expect(0, "no value", checkAda+" --wait --timeout 110s")
	})
}

func TestErasureWaitEndsWhileSettingsAreUnconfirmed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1)
		old.Sluice("topic create people" + tieredErasure)
		old.Sluice("produce people -K:", "ada:secret")
		old.awaitPlan(map[string]int64{"people-0": 1})
		old.killAll()

		next := startOn(t, 1, old.dir, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0")
		next.Sluice("cluster restore --yes")
		next.Expect(1, `ada +0 +segment.*run sluice cluster confirm-settings`, "topic erase people ada --yes --wait --timeout 1h")
		next.Sluice("cluster confirm-settings")
		next.Expect(0, "no value", checkAda+" --wait --timeout 110s")
	})
}

func TestErasureWaitsForTheBucketOfATrimmedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0", "sluice.remote.delete.delay.ms=30000")
		r.Sluice("topic create people" + tieredErasure + " -c cleanup.policy=compact,delete -c delete.retention.ms=1000")
		r.Sluice("produce people -K:", "eve:trimmed", "ada:secret", "bob:stays")
		r.awaitUploadedTo("people", 3)
		r.Sluice("topic trim people -p 0 --to 1 --yes")
		r.Sluice("topic erase people ada --yes")
		r.Sluice("produce people -K:", "bob:stays")
		time.Sleep(15 * time.Second) // The tombstone expires.
		r.Expect(3, "no record", "get people ada")
		r.Expect(0, `(?s)waiting.*ada +0 +bucket.*no value`, checkAda+" --wait --timeout 110s")
	})
}

func TestErasureIgnoresAnAbortedTombstone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "transaction.state.log.num.partitions=1")
		s.Sluice("topic create people -p 1" + quickErasure + "600000")
		s.Sluice("produce people -K:", "ada:secret")
		writer := s.Connect(kgo.TransactionalID("writer"))
		s.Must(writer.BeginTransaction())
		s.Must(writer.ProduceSync(t.Context(), &kgo.Record{Topic: "people", Key: []byte("ada")}).FirstErr())
		s.Must(writer.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		s.Expect(1, "never: no tombstone", checkAda)
		s.Expect(0, "wrote 1 tombstone", "topic erase people ada --yes")
	})
}
