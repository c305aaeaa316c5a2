//go:build synctests

package tiering

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// The first topic is older than any backup that the delete delay alone would keep in the choices.
func TestTopicRestoreListsOtherTopicsOfTheName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault)
		r.Produce("orders", 0, 20)
		r.awaitPlan(map[string]int64{"orders-0": 20})
		r.Sluice("topic delete orders --yes")
		r.Sluice("topic create orders")
		r.Expect(4, "topic orders is empty, so if a producer or consumer has recreated it", "topic restore orders --yes")
		time.Sleep(30 * time.Second)

		r.Produce("orders", 100, 103)
		r.awaitPlan(map[string]int64{"orders-0": 3})
		_, printed := r.mistake("topic delete orders --yes")

		first := regexp.MustCompile(`not restored: other deleted topics of this name.* \(20 offsets, --backup (\d+)\)`)
		r.Expect(0, first.String(), "topic restore orders --dry-run --backup "+printed)
		backup := first.FindStringSubmatch(r.Expect(0, first.String(), "topic restore orders --yes"))[1]
		r.Holds("orders", 100, 103)
		r.Sluice("topic restore orders --yes --as first --backup " + backup)
		r.Holds("first", 0, 20)
	})
}

func TestRestoredTopicThatIsDeletedAgainComesBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.remote.upload.interval.ms=3000", shortDelay, tieredByDefault)
		r.Produce("orders", 0, 10)
		r.awaitPlan(map[string]int64{"orders-0": 10})
		r.Sluice("config set broker sluice.remote.delete.delay.ms=61000")
		r.Sluice("config set broker sluice.remote.upload.interval.ms=20000")
		r.Sluice("topic delete orders --yes")
		time.Sleep(12 * time.Second)

		r.Sluice("topic restore orders --yes")
		_, printed := r.mistake("topic delete orders --yes")
		time.Sleep(2 * time.Minute)
		r.Expect(0, "not restored: a later topic of this name", "topic restore orders --yes --backup "+printed)
		r.Holds("orders", 0, 10)
	})
}

// Compaction leaves the start of a log, so the broker cannot tell whether the restored records are still there.
func TestRepeatedRestoreIsRefusedOnceCompactionRuns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		r.Sluice("produce -K : state", "ada:1", "bob:2")
		r.awaitBackedUp(map[string]int64{"state-0": 2})
		r.Sluice("topic delete state --yes")
		r.Sluice("topic restore state --yes")
		r.Expect(0, "restored already", "topic restore state --yes")

		r.Sluice(confirm + "state")
		r.Expect(4, "exists, and was restored from backup .* --as", "topic restore state --yes")
	})
}

// The leaders of an untiered topic do not report its start.
func TestRepeatedRestoreIsRefusedOnceTieringHasEnded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Produce("orders", 0, 10)
		r.awaitBackedUp(map[string]int64{"orders-0": 10})
		r.Sluice("topic delete orders --yes")
		r.Sluice("topic restore orders --yes")

		r.Sluice("topic alter orders --yes -c remote.storage.enable=false -c remote.log.delete.on.disable=true")
		r.Expect(4, "exists, and was restored from backup .* --as", "topic restore orders --yes")
		r.Sluice("topic restore orders --yes --as again")
		r.Holds("again", 0, 10)
	})
}

// Uploads are paused, so the last records of each topic are not in the bucket.
func TestTopicRestoreListsWhatWasNotUploaded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create trimmed split -p 1")
		r.Produce("trimmed", 0, 10)
		committed, write := r.begin("split", "committed")
		write("0")
		_, writeOpen := r.begin("split", "open")
		writeOpen("1")
		write("2")
		r.Must(committed.EndTransaction(t.Context(), kgo.TryCommit))
		r.awaitBackedUp(map[string]int64{"trimmed-0": 10, "split-0": 1})

		r.Sluice("topic alter trimmed -c remote.log.copy.disable=true")
		r.Produce("trimmed", 10, 20)
		r.Expect(0, "includes 5 records that the bucket does not have", "topic trim trimmed --to 15 --dry-run")
		_, before := r.mistake("topic trim trimmed --to 15 --yes")
		r.Sluice("topic add-partitions trimmed --add 1")
		r.Sluice("produce trimmed -p 1", "a", "b")

		out := r.Sluice("topic restore trimmed split --suffix=.copy --yes --backup " + before)
		for _, want := range []string{
			`deleted before their upload: trimmed-0 \(offsets 10 to 14\)`, `only the live topic has: trimmed-0 \(offsets 15 to 19\)`,
			`only the live topic has: .*trimmed-1 \(offsets 0 to 1\)`,
			`aborted in these partitions: split-0 \(producer \d+ in offsets 0 to 0\)`,
		} {
			if !regexp.MustCompile("not restored: .*" + want).MatchString(out) {
				t.Errorf("the output lacks %s:\n%s", want, out)
			}
		}

		r.Expect(3, `(?s)restored topic trimmed.copy .*topic missing: `, "topic restore missing trimmed --suffix=.copy --yes --backup "+before)
		r.Sluice("topic trim trimmed.copy --to 1 --yes")
		r.Expect(4, "exists, and was restored", "topic restore trimmed --suffix=.copy --yes --backup "+before)
	})
}

// The last dead letter names an offset that the restore has lost, and that another record has by now.
func TestRedriveFindsRecordsAfterARestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create events -p 1")
		r.Sluice("topic create dlq.events -p 1 -c errors.deadletterqueue.group.enable=true")
		r.Sluice("config set group workers errors.deadletterqueue.topic.name=dlq.events share.auto.offset.reset=earliest")
		r.Produce("events", 0, 3)
		r.awaitBackedUp(map[string]int64{"events-0": 3})
		r.Sluice("topic alter events -c remote.log.copy.disable=true")
		r.Produce("events", 3, 4)
		r.Sluice("consume events --share -g workers --ack reject -n 4")
		r.awaitUploadedTo("dlq.events", 4)

		r.Sluice("topic delete events --yes")
		r.Sluice("topic restore events --yes")
		r.Sluice("produce events", "other")
		r.Expect(3, "deleted and created again", "redrive dlq.events")
		r.Sluice("redrive dlq.events --skip-missing")
		r.Expect(0, "^0\n1\n2\nother\n0\n1\n2\n$", "consume events -e -q --read-committed")
	})
}

func TestTopicRestoreListsEveryPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, keepObjects, tieredByDefault)
		r.Sluice("topic create wide -p 60")
		r.Sluice("produce wide -p 0", "a")
		r.Await(`(?m)^\d+ .* 0:0-1,`, "topic restore wide --dry-run")
		r.Sluice("topic delete wide --yes")

		for _, flag := range []string{"--dry-run", "--yes"} {
			r.Expect(0, `not restored: .*, wide-59 \(offsets from 0\)\n`, "topic restore wide "+flag)
		}

		r.Expect(0, "retention and compaction wait", "topic restore wide --yes")
		r.Sluice(confirm + "wide")
		if out := r.Expect(0, "restored already", "topic restore wide --yes"); strings.Contains(out, "compaction wait") {
			t.Errorf("the suspension has ended, but the output is:\n%s", out)
		}
	})
}

// The application creates its queue again, and with it another dead-letter topic.
func TestTopicRestoreAccountsForOldDeadLetters(t *testing.T) {
	for name, flags := range map[string]string{"beside the new queue": " --as jobs-restored", "in its place": "", "both named": " dlq.jobs --suffix=-restored"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, 1, keepObjects, tieredByDefault)
				r.Sluice("queue create jobs -p 1")
				r.Produce("jobs", 0, 5)
				r.Sluice("consume jobs --share -g jobs --ack reject -n 2")
				r.awaitBackedUp(map[string]int64{"jobs-0": 5, "dlq.jobs-0": 2})
				r.mistake("queue delete jobs --force --yes")
				r.Sluice("queue create jobs -p 1")
				r.Expect(4, "--suffix for several topics", "topic restore jobs dlq.jobs --yes")
				if flags == "" {
					r.Sluice("topic delete jobs --yes")
				}

				advice := regexp.MustCompile(`not restored: the dead-letter topic dlq.jobs: .* run sluice (.*)`)
				if name == "both named" {
					if out := r.Sluice("topic restore jobs --yes" + flags); strings.Contains(out, "dead-letter") {
						t.Errorf("the dead letters are restored, but the output is:\n%s", out)
					}
				} else {
					r.Expect(0, advice.String(), "topic restore jobs --dry-run"+flags)
					out := r.Expect(0, advice.String(), "topic restore jobs --yes"+flags)
					r.Sluice(advice.FindStringSubmatch(out)[1] + " --yes")
				}
				r.Holds("dlq.jobs-restored", 0, 2)
			})
		})
	}
}
