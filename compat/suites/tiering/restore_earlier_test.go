package tiering

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// advice matches what a command that deletes records says about a tiered topic: the time of a backup, and the deadline.
var advice = regexp.MustCompile(`run "sluice topic restore [^"]+ --backup ([^ "]+)[^"]*" before (\S+)`)

// mistake runs a command that deletes tiered records, and returns its advice.
func (r *rig) mistake(line string) (deadline time.Time, backup string) {
	r.T.Helper()
	result := r.Try(line)
	r.Must(result.Err())
	found := advice.FindStringSubmatch(result.Stderr)
	if found == nil {
		r.T.Fatalf("%s gave no deadline: %s", line, result.Stderr)
	}
	deadline, err := time.Parse(time.RFC3339, found[2])
	r.Must(err)
	return deadline, found[1]
}

func (r *rig) listBackups() []restore.Listed {
	return site.JSON[[]restore.Listed](r.Site, "remote backups")
}

func (r *rig) listed(sequence int64) restore.Listed {
	r.T.Helper()
	all := r.listBackups()
	at := slices.IndexFunc(all, func(b restore.Listed) bool { return b.Sequence == sequence })
	if at < 0 {
		r.T.Fatalf("the list lacks backup %d: %+v", sequence, all)
	}
	return all[at]
}

// copyBucket copies a directory store while its cluster is stopped.
func (r *rig) copyBucket() string {
	copied := r.T.TempDir()
	r.Must(os.CopyFS(copied, os.DirFS(r.dir)))
	return copied
}

func lines(numbers ...[]string) string {
	return "^" + strings.Join(slices.Concat(numbers...), "\n") + "\n$"
}

func TestEarlierBackupUndoesDeletions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault, "log.cleaner.backoff.ms=500")
		old.Sluice("topic create trimmed partly busy expired -p 1")
		old.Sluice("topic create state compacted uncompacted -p 1 -c cleanup.policy=compact,delete -c max.compaction.lag.ms=1000")
		old.Sluice("queue create jobs -p 1")
		ends := map[string]int64{"state-0": 2, "compacted-0": 3, "uncompacted-0": 1}
		for _, topic := range []string{"trimmed", "partly", "busy", "expired", "jobs"} {
			old.Produce(topic, 0, 10)
			ends[topic+"-0"] = 10
		}
		old.Sluice("produce state -K :", "a:0", "b:1")
		old.Sluice("produce compacted -K :", "a:0", "b:1", "c:2")
		old.Sluice("produce uncompacted -K :", "a:0")
		old.Sluice("topic trim partly --to 2 --yes") // This one is meant.
		old.Sluice("consume trimmed -g readers -o start -n 4")
		for range 2 {
			old.awaitPlan(ends)
		}

		deadline, before := old.mistake("topic trim trimmed state jobs --to end --yes")
		if left := time.Until(deadline); left > 15*time.Minute || left < 14*time.Minute {
			t.Errorf("the deadline is in %v", left)
		}
		old.Sluice("topic trim partly --to 7 --yes")
		old.Sluice("topic alter expired -c retention.ms=7 --yes")
		old.Sluice("topic alter uncompacted -c cleanup.policy=delete -c retention.ms=7 --yes")
		old.Produce("busy", 10, 12)
		old.awaitUploadedTo("busy", 12)
		old.Sluice("topic alter busy -c remote.log.copy.disable=true")
		old.Produce("busy", 12, 15)
		old.Sluice("topic trim busy --to end --yes")
		old.Sluice("topic alter busy -c remote.log.copy.disable=false")
		old.Produce("busy", 15, 18)
		old.Sluice("produce state -K :", "c:2")
		old.Sluice("produce compacted -K :", "a:3")
		time.Sleep(20 * time.Second)
		old.Expect(0, `busy +0 +15 +18 (?s:.*)expired +0 +10 +10 (?s:.*)trimmed +0 +10 +10 `, "cluster restore --dry-run")
		old.Expect(0, "^1\n2\n3\n$", "consume compacted -o start -e -q")
		old.killAll()

		next := startOn(t, 3, old.dir)
		next.Sluice("cluster wait --nodes 3")
		next.Expect(3, "no backup from 1999-01-01T00:00:00Z or earlier", "cluster restore --yes --backup 1999-01-01")
		next.Expect(2, "invalid --backup", "cluster restore --yes --backup yesterday")
		next.Expect(2, "--backup is empty", "cluster restore --yes --backup=")
		report := site.JSON[restore.Report](next.Site, "cluster restore --yes --backup "+before)
		lost := slices.DeleteFunc(report.Lost, func(line string) bool { return strings.HasSuffix(line, "dlq.jobs") })
		if want := []string{"deleted records that no object has: busy-0 (offsets 12 to 14)"}; !slices.Equal(lost, want) {
			t.Errorf("not restored: %q, want %q", lost, want)
		}

		check := func() {
			next.Holds("trimmed", 0, 10)
			next.Holds("partly", 2, 10)
			next.Holds("expired", 0, 10)
			next.Holds("state", 0, 3)
			next.Holds("uncompacted", 0, 1)
			next.Expect(0, lines(site.Numbers(0, 12), site.Numbers(15, 18)), "consume busy -o start -e -q")
		}
		check()
		next.Holds("compacted", 0, 4)
		next.Expect(0, "^4\n$", "consume trimmed -g readers -n 1 -q")
		next.Expect(0, lines(site.Numbers(0, 10)), "consume jobs --share -g jobs -n 10 -q")

		// The new cluster keeps the objects that the old one had given up.
		next.Sluice("cluster confirm-settings")
		time.Sleep(20 * time.Second)
		check()
		next.Expect(0, "^checked[^\n]*\n$", "remote verify")
		next.Healthy()
	})
}

func TestRelativeBackupTimeNeedsADryRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create orders -p 1")
		old.Produce("orders", 0, 10)
		old.awaitPlan(map[string]int64{"orders-0": 10})
		time.Sleep(5 * time.Second)
		old.Sluice("topic trim orders --to end --yes")
		time.Sleep(8 * time.Second)
		old.killAll()

		next := startOn(t, 1, old.dir)
		for _, relative := range []string{"now", "@-1m", "1h"} {
			next.Expect(2, "needs --dry-run", "cluster restore --yes --backup="+relative)
		}
		next.Expect(0, `orders +0 +0 +10 `, "cluster restore --dry-run --backup=-10s")
		refusal := next.Try("cluster restore --yes --backup=-10s").Stderr
		_, absolute, found := strings.Cut(strings.TrimSpace(refusal), "use --backup ")
		if !found {
			t.Fatalf("the refusal names no time: %s", refusal)
		}

		for range 2 {
			time.Sleep(10 * time.Second)
			next.Expect(0, `orders +0 +0 +10 `, "cluster restore --yes --backup "+strings.Fields(absolute)[0])
		}
	})
}

func TestShorterRetentionGivesTheUndoAdvice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create orders -p 1")
		r.Sluice("topic create local -p 1 -c remote.storage.enable=false")
		r.Produce("orders", 0, 10)
		r.Produce("local", 0, 10)
		for range 2 {
			r.awaitPlan(map[string]int64{"orders-0": 10})
		}
		for _, line := range []string{
			"topic alter local -c retention.ms=7 --yes", "topic alter orders -c retention.ms=7 --dry-run",
			"topic alter orders -c retention.ms=30d",
		} {
			if result := r.Try(line); result.Err() != nil || strings.Contains(result.Stderr, "bucket's prefix") {
				t.Errorf("%s: %v: %s", line, result.Err(), result.Stderr)
			}
		}

		_, before := r.mistake("topic alter orders -c retention.ms=7 --yes")
		r.Await(`orders +0 +10 +10 `, "cluster restore --dry-run")
		plan := r.Expect(0, `orders +0 +0 +10 `, "cluster restore --dry-run --backup "+before)
		printed := regexp.MustCompile(`from backup \d+ of (\S+\.\d{3}Z)`).FindStringSubmatch(plan)
		if printed == nil {
			t.Fatalf("the plan lacks the backup's time in milliseconds:\n%s", plan)
		}
		r.Expect(0, printed[0], "cluster restore --dry-run --backup "+printed[1])
	})
}

// The records are older than the retention of the backup's own time.
func TestRestoredRecordsOutlastTheirRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create orders -p 1 -c retention.ms=20000")
		old.Produce("orders", 0, 10)
		for range 2 {
			old.awaitPlan(map[string]int64{"orders-0": 10})
		}
		backup := old.plan().Backup.Sequence
		old.Await(`orders +0 +10 +10 `, "cluster restore --dry-run")
		old.killAll()

		next := startOn(t, 1, old.dir)
		next.Sluice(fmt.Sprint("cluster restore --yes --backup ", backup))
		time.Sleep(30 * time.Second)
		next.Holds("orders", 0, 10)
		next.Sluice("cluster confirm-settings")
		next.Await("^$", "consume orders -o start -e -q")
	})
}

func TestBackupIsIntactUntilItsListedTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, tieredByDefault, "sluice.remote.delete.delay.ms=20000")
		r.Sluice("topic create orders -p 1")
		r.Sluice("topic create local -p 1 -c remote.storage.enable=false")
		r.Produce("orders", 0, 10)
		for range 2 {
			r.awaitPlan(map[string]int64{"orders-0": 10})
		}
		backup := r.plan().Backup.Sequence
		line := fmt.Sprint("cluster restore --dry-run --backup ", backup)
		time.Sleep(30 * time.Second)
		if b := r.listed(backup); b.State != restore.Intact || time.Until(time.UnixMilli(b.IntactUntilMs)) < 15*time.Second {
			t.Errorf("without a deletion the backup is %+v", b)
		}
		if said := r.Try("topic delete local --yes").Stderr; !strings.HasSuffix(said, "deleted topic local\n") {
			t.Errorf("the deletion of an untiered topic said %q", said)
		}

		deadline, _ := r.mistake("topic trim orders --to end --yes")
		time.Sleep(5 * time.Second)
		if until := time.UnixMilli(r.listed(backup).IntactUntilMs); until.Sub(deadline).Abs() > 2*time.Second {
			t.Errorf("the backup is intact until %v, and the deadline is %v", until, deadline)
		}
		time.Sleep(time.Until(deadline) - 500*time.Millisecond)
		r.Expect(0, `orders +0 +0 +10 `, line)

		r.Await(fmt.Sprintf(`%d +\S+ +incomplete +- +orders\n`, backup), "remote backups")
		r.Expect(0, `not restored: deleted records that no object has: orders-0 \(offsets 0 to 9\)(?s:.*)orders +0 +10 +10 `, line)
	})
}

// The markers of two uploaded transactions are deleted before their upload. Neither may stay open or change its outcome.
func TestEarlierBackupEndsTransactionsWithDeletedMarkers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create orders -p 1")
		committed, commit := old.begin("orders", "committed")
		aborted, abort := old.begin("orders", "aborted")
		blocker, block := old.begin("orders", "blocker")
		commit("0")
		abort("aborted")
		block("never uploaded")
		old.Must(committed.EndTransaction(t.Context(), kgo.TryCommit))
		old.Must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		for range 2 {
			old.awaitPlan(map[string]int64{"orders-0": 2})
		}
		old.Sluice("topic alter orders -c remote.log.copy.disable=true")
		old.Must(blocker.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second) // for its marker
		_, before := old.mistake("topic trim orders --to 6 --yes")
		old.Sluice("topic alter orders -c remote.log.copy.disable=false")
		old.Must(aborted.BeginTransaction())
		abort("1")
		old.Must(aborted.EndTransaction(t.Context(), kgo.TryCommit))
		old.awaitPlan(map[string]int64{"orders-0": 8})
		old.killAll()

		next := startOn(t, 1, old.dir)
		next.Expect(0, `orders-0 \(offsets 2 to 5\)`, "cluster restore --yes --backup "+before)
		next.Expect(0, "^0\n1\n$", "consume orders -o start -e --read-committed -q")

		standby := site.Start(t, 1)
		standby.Sluice("mirror create undo --from " + next.Servers())
		standby.Sluice("mirror promote undo --yes")
		standby.Produce("orders", 2, 3)
		standby.Expect(0, "^0\n1\n2\n$", "consume orders -o start -e --read-committed -q")
	})
}

// Each backup of the list is restored after the proof, and none has the key. Before the proof, an earlier backup has it.
func TestNoBackupBringsBackAnErasedKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		settings := []string{"sluice.remote.upload.interval.ms=4000", "sluice.remote.delete.delay.ms=12000", "log.cleaner.backoff.ms=500"}
		old := start(t, 1, append(settings, tieredByDefault, "sluice.wal.max.bytes=0")...)
		old.Sluice("topic create people trimmed -p 1" + quickErasure + "1000")
		old.Sluice("topic alter trimmed -c cleanup.policy=compact,delete --yes")
		for _, topic := range []string{"people", "trimmed"} {
			old.Sluice("produce -K : "+topic, "ada:secret", "bob:stays")
		}
		for range 2 {
			old.awaitPlan(map[string]int64{"people-0": 2, "trimmed-0": 2})
		}
		_, before := old.mistake("topic trim trimmed --to 1 --yes")
		for _, topic := range []string{"people", "trimmed"} {
			old.Sluice("topic erase --yes " + topic + " ada")
		}
		time.Sleep(8 * time.Second)
		old.Expect(1, `ada +0 +bucket .*a backup can restore it until its object is deleted`, "topic erase people ada --check")
		old.Stop()
		early := old.copyBucket()
		old.Start()

		for _, topic := range []string{"people", "trimmed"} {
			old.Expect(0, "no value of 1 key", "topic erase "+topic+" ada --check --wait")
		}
		backups := old.listBackups()
		old.killAll()

		next := startOn(t, 1, early)
		next.Sluice("cluster restore --yes --backup " + before)
		next.Expect(0, "^ada:secret\nbob:stays\nada:\n$", `consume people -o start -e -q -f %k:%v\n`)
		next.killAll()

		whole := 0
		for _, b := range backups {
			next := startOn(t, 1, old.copyBucket())
			next.Sluice(fmt.Sprint("cluster restore --yes --accept-loss --backup ", b.Sequence))
			if files := next.filesWith("secret"); len(files) > 0 {
				t.Errorf("backup %d has brought the value back to %v", b.Sequence, files)
			}
			for _, topic := range []string{"people", "trimmed"} {
				got := next.Try("consume -o start -e -q " + topic).Stdout // The first backups lack the topics.
				if strings.Contains(got, "secret") {
					t.Errorf("backup %d has brought the value back to %s", b.Sequence, topic)
				}
				whole += strings.Count(got, "stays")
			}
			next.killAll()
		}
		if whole < 2*(len(backups)-1) || len(backups) < 5 {
			t.Errorf("%d backups have restored %d topics with the other key", len(backups), whole)
		}
	})
}
