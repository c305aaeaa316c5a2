package tiering

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const (
	withAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	shortDelay     = "sluice.remote.delete.delay.ms=10000"
	confirm        = "topic alter -c sluice.cleanup.suspended=false "
	resumePurges   = "topic restore --cancel --yes"
)

// records returns the committed records of a topic with their partitions, offsets and times, sorted.
func (r *rig) records(topic string) []string {
	r.T.Helper()
	return slices.Sorted(strings.Lines(r.Sluice(`consume -o start -e -q --read-committed -f %p/%o/%d/%k/%v\n ` + topic)))
}

// positions returns the committed offsets of a group in a topic.
func (r *rig) positions(group, topic string) map[int32]int64 {
	r.T.Helper()
	admin := kadm.NewClient(r.Connect())
	defer admin.Close()
	fetched, err := admin.FetchOffsets(r.T.Context(), group)
	r.Must(err)

	all := make(map[int32]int64)
	for p, o := range fetched[topic] {
		all[p] = o.At
	}
	return all
}

// awaitBackedUp waits until the newest backup states the ends of some partitions, and has the present positions.
func (r *rig) awaitBackedUp(ends map[string]int64) {
	r.T.Helper()
	for range 2 {
		r.awaitPlan(ends)
	}
}

// awaitPurged waits until the directory store has no object of a topic id.
func (r *rig) awaitPurged(id fmt.Stringer) {
	r.T.Helper()
	r.Poll("the purge", func() bool {
		return !slices.ContainsFunc(r.objects(".data"), func(path string) bool { return strings.Contains(path, id.String()) })
	})
}

// firstRecords polls until it has n records. It ignores the errors from the time when a topic was missing.
func (r *rig) firstRecords(consumer *kgo.Client, n int) (records []*kgo.Record) {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.T.Context(), site.Patience)
	defer cancel()
	for len(records) < n {
		records = append(records, consumer.PollRecords(ctx, n-len(records)).Records()...)
		r.Must(ctx.Err())
	}
	return records
}

// A consumer of each protocol stays in its group throughout, and would skip its backlog without a position.
//
// Dynamic settings: sluice.cleanup.suspended.
func TestTopicRestoreUndoesADeletion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, shortDelay, tieredByDefault)
		r.Healthy()
		r.Sluice("topic create other -p 1")
		r.Sluice("topic create orders -p 2 -r 3 -c retention.ms=120000 -c segment.ms=1000")
		r.Sluice("topic create orders.all -c view.source=orders -c view.filter=offset>=0")
		r.Sluice("produce orders -p 0", site.Numbers(0, 100)...)
		aborted := r.Connect(kgo.TransactionalID("aborted"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		r.Must(aborted.BeginTransaction())
		r.Must(aborted.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1, Value: []byte("aborted")}).FirstErr())
		r.Must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		r.Sluice("consume orders -g billing -o start -n 40 --read-committed")
		r.Sluice("consume orders -g audit -o start -n 60 --read-committed")
		r.Sluice("consume orders.all -g viewers -o start -n 7 --read-committed")
		r.awaitBackedUp(map[string]int64{"orders-0": 100, "orders-1": 2})
		want, old := r.records("orders"), r.partition("orders").Topic

		r.mistake("topic delete orders --yes")
		join := func(opts ...kgo.Opt) *kgo.Client {
			return r.Connect(append(opts, kgo.ConsumeTopics("orders", "other"), kgo.MetadataMaxAge(100*time.Millisecond),
				kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
		}
		consumers := map[int64]*kgo.Client{40: join(kgo.ConsumerGroup("billing")), 60: join(kgo.ConsumerGroup("audit"), kgo.ServerSideBalancer())}
		r.Await("(?s)audit +Stable +consumer +consumer.*billing +Stable +consumer +classic", "group list")
		r.Expect(0, `would restore topic orders (?s).*orders +0 +0 +100 `, "topic restore orders --dry-run")
		r.Expect(2, "pass --yes", "topic restore orders")
		r.Expect(3, "", "topic describe orders")
		r.Expect(0, `have members: "audit", "billing"; stop (?s).*restored topic orders .*-c sluice.cleanup.suspended=false`, "topic restore orders --yes")
		r.Expect(0, `restored already(?s).*not restored: .*orders-0 \(offsets from 100\)`, "topic restore orders --yes")

		for offset, consumer := range consumers {
			if got := r.firstRecords(consumer, 1); got[0].Offset != offset {
				t.Errorf("a running consumer continues at offset %d, want %d", got[0].Offset, offset)
			}
			consumer.Close()
		}
		r.Expect(0, "^7\n$", "consume orders.all -g viewers -n 1 -q --read-committed")
		r.Expect(0, `(?s)"replicas": 3.*"120000"`, "topic describe orders -o json")

		r.Sluice(resumePurges)
		r.awaitPurged(old)
		r.Expect(0, `restored topic orders (?s).*orders +0 +0 +100 `, "topic restore orders")
		r.Sluice(resumePurges)
		cleared := r.Problem("cleanup_suspended")
		r.Expect(5, "wait for an operator", "topic alter orders --unset sluice.cleanup.suspended")
		time.Sleep(2 * time.Minute)
		r.killAll()
		r.Start()
		if got := r.records("orders"); !slices.Equal(got, want) || len(got) != 100 || r.partition("orders").Topic == old {
			t.Errorf("the restored topic has %q, want %q under a new id", got, want)
		}
		r.Sluice("remote verify")

		r.Expect(0, "this deletes", confirm+"orders")
		cleared()
		r.Poll("retention", func() bool { return len(r.records("orders")) == 0 })
		r.NoProblems()
	})
}

// The live topics keep their records, their objects and the positions of their groups. A first restore from the wrong
// backup does not spoil the second.
func TestTopicRestoreOnlyAdds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create trimmed recreated expired -p 1")
		r.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		r.Sluice("topic create local -p 1 -c remote.storage.enable=false")
		for _, topic := range []string{"trimmed", "recreated", "expired"} {
			r.Produce(topic, 0, 100)
		}
		r.Sluice("produce state -K :", "a:0", "b:1")
		r.Sluice("consume trimmed -g billing -o start -n 40")
		r.Sluice("consume trimmed -g retired -o start -n 1")
		r.awaitBackedUp(map[string]int64{"trimmed-0": 100, "recreated-0": 100, "expired-0": 100, "state-0": 2})

		_, before := r.mistake("topic trim trimmed --to end --yes")
		r.mistake("topic delete recreated --yes")
		r.mistake("topic alter expired -c retention.ms=1 --yes")
		r.Sluice("topic alter state --unset cleanup.policy -c retention.ms=1 --yes")
		r.Produce("recreated", 500, 550)
		r.Produce("trimmed", 100, 110)
		r.Sluice("consume trimmed -g billing -n 10")
		r.Sluice("group delete retired --yes")
		r.Sluice("consume trimmed -g newer -o start -n 5")
		r.Await("^$", "consume expired state -e -q")
		r.awaitBackedUp(map[string]int64{"trimmed-0": 110, "recreated-0": 50})
		objects := r.objects(".data")

		r.Expect(4, "was not deleted; pass .* --as", "topic restore trimmed --yes")
		r.Expect(4, "exists.* --as", "topic restore trimmed --yes --backup "+before)
		r.Expect(4, "exists.* --as", "topic restore recreated --yes")
		r.Expect(0, "(?s)deleted +intact +100 .*topic recreated exists", "topic restore recreated --dry-run")
		r.Expect(4, "topic recreated exists; choose", "topic restore recreated")
		r.Expect(0, `(?s)not restored: [^\n]*live topic: "retired".*changed: [^\n]*--no-positions: "billing"`,
			"topic restore trimmed --as copy --dry-run --backup "+before)
		r.Expect(3, "no backup has a topic local", "topic restore local --as copy --yes")
		r.Expect(4, "lacks remote.storage.enable", "topic restore local --as copy --yes --backup "+before)
		r.Expect(2, "", "topic restore trimmed --as a/b --yes")
		r.Expect(2, "needs --as with another name", "topic restore trimmed --as trimmed --no-positions --yes")
		r.Expect(4, "reserved", "topic restore trimmed --as __consumer_offsets --yes --backup "+before)
		choices := site.JSON[restore.Report](r.Site, "topic restore trimmed --dry-run").Choices
		if len(choices) != 2 || choices[0].Offsets != 10 || choices[1].Offsets != 110 || choices[1].State != restore.Intact {
			t.Fatalf("the choices are %+v, want one after the trim and one before it", choices)
		}

		for n, choice := range choices {
			r.Sluice(fmt.Sprintf("topic restore trimmed --yes --as trimmed-%d --backup %d", n, choice.Sequence))
		}
		r.Sluice("topic restore trimmed --yes --as unread --no-positions --backup " + before)
		r.Sluice("topic restore recreated --yes --as earlier")
		r.Sluice("topic restore expired --yes --as unexpired --backup " + before)
		r.Sluice("topic restore state --yes --as compacted --backup " + before)
		r.Sluice(confirm + "unexpired compacted")
		time.Sleep(5 * time.Second)

		for topic, offsets := range map[string][2]int{
			"trimmed": {100, 110}, "trimmed-0": {100, 110}, "trimmed-1": {0, 110}, "recreated": {500, 550}, "earlier": {0, 100},
			"unexpired": {0, 100}, "compacted": {0, 2},
		} {
			r.Holds(topic, offsets[0], offsets[1])
		}
		r.Expect(0, `compact +topic`, "config get topic compacted cleanup.policy")
		for at, want := range map[[2]string]int64{{"billing", "trimmed"}: 110, {"newer", "trimmed"}: 105, {"billing", "trimmed-1"}: 40} {
			if got := r.positions(at[0], at[1]); !maps.Equal(got, map[int32]int64{0: want}) {
				t.Errorf("group and topic %v are at %v, want %d", at, got, want)
			}
		}

		if got := r.positions("billing", "unread"); len(got) > 0 {
			t.Errorf("--no-positions has given the group the positions %v", got)
		}
		r.Expect(0, "^billing\nnewer\n$", "group list -o name")
		if now := r.objects(".data"); slices.ContainsFunc(objects, func(path string) bool { return !slices.Contains(now, path) }) {
			t.Errorf("the restores have changed the objects from %v to %v", objects, now)
		}

		r.Expect(0, "this deletes the objects .* older than", "config set broker sluice.remote.delete.delay.ms=2000")
		source := r.partition("trimmed").Topic
		r.Sluice("topic delete trimmed --yes")
		r.Sluice(resumePurges)
		r.awaitPurged(source)
		r.Sluice("remote verify")
		r.Expect(4, "would leave out uploaded records", "topic restore trimmed --yes --backup "+before)

		r.awaitBackedUp(map[string]int64{"trimmed-1-0": 110})
		r.killAll()
		next := startOn(t, 1, r.dir)
		next.Sluice("cluster restore --yes")
		next.Holds("trimmed-1", 0, 110)
	})
}

// The controller is a dedicated one, and a worker waits in the queue's group throughout.
func TestTopicRestoreBringsBackAQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		settings := slices.Concat(fast, []string{"sluice.remote.url=file://" + dir, keepObjects, tieredByDefault})
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{Overrides: settings, ReadyWithin: site.Patience})
		cluster.StartAll(t, slices.Concat(controllers, brokers))
		r := &rig{site.Of(t, brokers...), dir}

		r.Sluice("topic create other -p 1")
		r.Sluice("queue create jobs -p 1")
		r.Produce("jobs", 0, 4)
		r.Sluice("consume jobs --share -g jobs -n 4")
		r.Produce("jobs", 4, 10)
		r.awaitBackedUp(map[string]int64{"jobs-0": 10})
		exported := r.Sluice("export")

		r.mistake("queue delete jobs --force --yes")
		worker := r.Connect(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs", "other"), kgo.MetadataMaxAge(100*time.Millisecond))
		r.Await("jobs +Stable", "group list")
		r.Expect(0, "(?s)would restore topic dlq.jobs .*would restore topic jobs ", "topic restore jobs --dry-run")
		if got := site.JSON[restore.Report](r.Site, "topic restore jobs --yes"); got.Stage != restore.Done || len(got.Lost) != 1 {
			t.Errorf("the restore of the queue is %+v, want one that loses only the last records", got)
		}
		r.Expect(0, "restored already", "topic restore dlq.jobs --yes")
		cleared := r.Problem("purges_paused")
		r.Sluice(resumePurges)
		cleared()

		if got := r.Sluice("export"); got != exported {
			t.Errorf("the export is\n%s\nwant\n%s", got, exported)
		}
		r.Sluice(confirm + "jobs dlq.jobs")
		r.Expect(0, `jobs +Stable +6 .*dlq.jobs`, "queue list")
		for n, job := range r.firstRecords(worker, 6) {
			if job.Offset != int64(4+n) {
				t.Errorf("job %d has the offset %d, want %d", n, job.Offset, 4+n)
			}
		}
		r.NoProblems()
	})
}

// Each upload ends inside a transaction, so one crosses into the renewal that follows the wrong retention.
func TestTopicRestoreKeepsOverlappingTransactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create state -p 1 -c cleanup.policy=compact,delete -c segment.ms=500")
		older, writeOlder := r.begin("state", "0")
		writeOlder("0")
		var want []string
		overlap := func(rounds int) {
			for range rounds {
				n := len(want)
				newer, write := r.begin("state", fmt.Sprint(n+1))
				write(fmt.Sprint(n + 1))
				r.Must(older.EndTransaction(t.Context(), kgo.TryCommit))
				older.Close()
				older = newer
				want = append(want, fmt.Sprint(n))
				time.Sleep(700 * time.Millisecond)
			}
		}

		overlap(12)
		_, before := r.mistake("topic alter state -c retention.ms=1500 --yes")
		overlap(8)
		r.Must(older.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(2 * time.Second)

		report := site.JSON[restore.Report](r.Site, "topic restore state --as restored --yes --backup "+before)
		if state := r.listed(report.Backup.Sequence).State; state != restore.Intact {
			t.Errorf("the backup is %s", state)
		}
		r.Expect(0, lines(want), "consume restored -o start -e -q --read-committed")
	})
}

// A longer delay applies to deletions that are already waiting, and a shorter one too.
//
// Dynamic settings: sluice.remote.delete.delay.ms.
func TestLongerDeleteDelayBuysTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault)
		r.Sluice("topic create deleted trimmed -p 1")
		r.Produce("deleted", 0, 10)
		r.Produce("trimmed", 0, 10)
		r.awaitBackedUp(map[string]int64{"deleted-0": 10, "trimmed-0": 10})
		deleted, trimmed := r.partition("deleted").Topic, r.partition("trimmed").Topic
		r.mistake("topic delete deleted --yes")
		_, before := r.mistake("topic trim trimmed --to end --yes")
		time.Sleep(5 * time.Second)

		r.Expect(1, "must exceed three times", "config set broker sluice.remote.delete.delay.ms=1500")
		r.Expect(1, "applies to the whole cluster", "config set broker 1 sluice.remote.delete.delay.ms=60000")
		r.Expect(0, "^changed 1 setting", "config set broker sluice.remote.delete.delay.ms=3600000")
		time.Sleep(time.Minute)
		r.Sluice("topic restore deleted --yes")
		r.Sluice("topic restore trimmed --as copy --yes --backup " + before)
		r.Holds("deleted", 0, 10)
		r.Holds("copy", 0, 10)

		// Without a confirmation, the old value lasts for a day.
		r.Expect(0, "this deletes .*"+shortDelay, "config set broker --unset sluice.remote.delete.delay.ms")
		r.Sluice(resumePurges)
		cleared := r.Problem("deletion_delayed")
		time.Sleep(30 * time.Second)
		r.Sluice("topic restore trimmed --as later --yes --backup " + before)
		r.Holds("later", 0, 10)

		r.Expect(0, "this deletes .*"+shortDelay, "config set broker "+shortDelay)
		cleared()
		r.Sluice(resumePurges)
		r.awaitPurged(deleted)
		r.awaitPurged(trimmed)
	})
}

func TestTopicRestoreObeysACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault, withAuthorizer, "allow.everyone.if.no.acl.found=true")
		r.Sluice("topic create secret -p 1")
		r.Produce("secret", 0, 3)
		r.awaitBackedUp(map[string]int64{"secret-0": 3})
		r.Sluice("topic delete secret --yes")

		r.Sluice("acl create --principal ANONYMOUS --operation write,create --topic secret")
		r.Expect(5, `needs Read permission on topic "secret"`, "topic restore secret --as open --yes")
		r.Sluice("acl create --principal ANONYMOUS --operation read --topic secret")
		r.Sluice("acl create --principal bob --operation all --topic bobs")
		r.Expect(5, `needs Write permission on topic "bobs"`, "topic restore secret --as bobs --yes")
		r.Expect(0, "changed: .*ACLs.*: open", "topic restore secret --as open --yes")
		r.Logs(1, `restore topic \"secret\" from backup`)

		r.Sluice("acl create --principal ANONYMOUS --operation alter,describe,create --cluster")
		for _, flag := range []string{"--yes", "--dry-run", "--cancel"} {
			r.Expect(5, "needs AlterConfigs permission", "topic restore secret "+flag)
		}
	})
}

// The check follows a copy through its deletion, and a copy of that copy.
func TestEraseCheckNamesARestoredCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault, "log.cleaner.backoff.ms=500", "sluice.wal.max.bytes=0",
			withAuthorizer, "allow.everyone.if.no.acl.found=true")
		checkHidden := func(pattern string) {
			t.Helper()
			r.Sluice("acl create --principal bob --operation read --topic copy")
			r.Expect(1, pattern, "topic erase people ada --check")
			r.Sluice("acl delete --principal bob --operation read --topic copy --yes")
		}

		r.Sluice("topic create people -p 1" + quickErasure + "1000")
		r.Sluice("produce -K : people", "ada:secret", "bob:stays")
		r.awaitBackedUp(map[string]int64{"people-0": 2})
		r.Sluice(fmt.Sprint("topic restore people --as copy --yes --backup ", r.plan().Backup.Sequence))
		r.Sluice(resumePurges)
		source := r.partition("people").Topic
		r.Expect(1, `bob +0 +source of this copy .*erase the key in topic people too`, "topic erase copy bob --check")

		r.Sluice("topic erase --yes people ada")
		r.Poll("the erasure of the source", func() bool {
			return !slices.ContainsFunc(r.objects(".data"), func(path string) bool {
				content, _ := os.ReadFile(path)
				return filepath.Base(filepath.Dir(filepath.Dir(path))) == source.String() && strings.Contains(string(content), "secret")
			})
		})
		r.Expect(1, `ada +0 +restored copy .*erase the key in topic copy too`, "topic erase people ada --check")
		checkHidden(`ada +0 +restored copy .*erase the key in a topic that you may not describe too`)

		r.Sluice("topic delete copy --yes")
		r.Expect(1, `ada +0 +object of a deleted topic`, "topic erase people ada --check")
		checkHidden(`ada +0 +object of a deleted topic .*that topic, which you may not describe`)
		r.Sluice("topic restore copy --as second --yes")
		r.Expect(1, `erase the key in topic second too`, "topic erase people ada --check")

		r.Sluice("topic erase --yes second ada")
		r.Expect(1, "compaction is suspended", "topic erase second ada --check")
		r.Sluice(confirm + "second")
		r.Expect(1, "object of a deleted topic .*purges are paused", "topic erase people ada --check")
		r.Sluice(resumePurges)
		r.Await("no value of 1 key", "topic erase people ada --check")
		r.Await("no value of 1 key", "topic erase second ada --check")
		if files := r.filesWith("secret"); len(files) > 0 {
			t.Errorf("the value is still in %v", files)
		}
	})
}
