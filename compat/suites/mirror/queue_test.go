package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

func inAYear() time.Time { return time.Now().AddDate(1, 0, 0) }

// work finishes n records of "jobs" as a member of a share group, and returns their sorted values.
func (s *side) work(group string, n int, flags string) string {
	s.T.Helper()
	values := strings.Fields(s.Sluice(fmt.Sprintf("consume jobs --share -g %s -n %d %s", group, n, flags)))
	slices.Sort(values)
	return strings.Join(values, " ")
}

// Dynamic settings: mirror.source.topic.ids.
func TestQueueKeepsItsRulesAndDeadLetters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 3)
		old.Sluice("topic create jobs -p 1")
		old.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		old.Sluice("config set group workers share.auto.offset.reset=earliest share.delay.header=at errors.deadletterqueue.topic.name=dlq.jobs")
		old.Sluice("config set group unstarted share.auto.offset.reset=earliest")
		old.Sluice("produce jobs", "rejected")
		old.work("workers", 1, "--ack reject")
		old.Sluice(fmt.Sprint("produce jobs -H at=", inAYear().UnixMilli()), "next-year")
		old.Sluice("produce jobs", "finished")
		old.work("workers", 1, "")
		old.Await("", "consume dlq.jobs -n 1")
		old.Sluice("produce jobs", "waiting")

		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Expect(0, "repeats: group workers: topic jobs: partition 0: 1 finished offsets after offset 1", "mirror promote m --yes")
		if got := s.work("workers", 2, ""); got != "finished waiting" {
			t.Errorf("the group received %q", got)
		}
		s.Sluice("redrive dlq.jobs")
		if got := s.work("workers", 1, ""); got != "rejected" {
			t.Errorf("after the redrive, the group received %q", got)
		}
		if got := s.work("unstarted", 5, ""); got != "finished next-year rejected rejected waiting" {
			t.Errorf("a group that had not started received %q", got)
		}
	})
}

func TestStandbyOfAQueueSurvivesAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const often = "log.retention.check.interval.ms=100"
		primary, s := startSite(t, 1, often), startSite(t, 3, often, "default.replication.factor=3")
		primary.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
		primary.Sluice("config set group workers share.auto.offset.reset=earliest")
		open := primary.begin("a", "jobs", 0)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.awaitCopy(primary, "jobs")

		s.Stop()
		primary.Must(open.EndTransaction(t.Context(), kgo.TryCommit))
		primary.Produce("jobs", 0, 10)
		primary.work("workers", 15, "")
		primary.Poll("acked retention", func() bool { return primary.listed(primary.ListStartOffsets, "jobs")[0] == 16 })
		primary.Sluice("produce jobs", "unfinished")
		s.Start()
		s.Await(`jobs +0 +17 +17 +0 +copying`, "mirror status m")
		s.Poll("a log line about the skipped offsets", func() bool {
			return slices.ContainsFunc(s.Brokers, func(b *cluster.Broker) bool { return strings.Contains(b.Output(), `"5 to 15"`) })
		})
		s.Await("is promoted", "mirror promote m --yes")
		s.Expect(0, "^unfinished\n", "consume jobs --read-committed -n 1")
		if got := s.work("workers", 1, ""); got != "unfinished" {
			t.Errorf("the group received %q", got)
		}
	})
}

func TestStandbyNeitherDeletesNorWritesDeadLetters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1, "log.retention.check.interval.ms=50")
		const acked = " -p 1 -c retention.policy=acked -c retention.acked.groups="
		primary.Sluice("topic create jobs" + acked + "workers")
		primary.Sluice("config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs " +
			"errors.deadletterqueue.copy.record.enable=true")
		primary.Produce("jobs", 0, 2)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.Await("dead-letter topic dlq.jobs does not exist here", "mirror status m")
		s.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		s.Sluice("consume jobs --share -g workers -n 1")
		s.work("workers", 1, "--ack reject")

		s.Sluice("topic create witness" + acked + "reader")
		s.Produce("witness", 0, 1)
		s.commit("reader", "witness", 1)
		s.Poll("a round of acked retention", func() bool { return s.listed(s.ListStartOffsets, "witness")[0] == 1 })
		if start, letters := s.listed(s.ListStartOffsets, "jobs")[0], s.listed(s.ListEndOffsets, "dlq.jobs")[0]; start != 0 || letters != 0 {
			t.Errorf("the standby deleted %d records and wrote %d dead letters", start, letters)
		}
		s.Expect(4, "group workers: .*has no position on the source", "mirror promote m --yes")
		s.Sluice("mirror promote m --yes --accept ahead:workers")
		s.Poll("deletion after the promotion", func() bool { return s.listed(s.ListStartOffsets, "jobs")[0] == 2 })
		s.Await("", "consume dlq.jobs -n 1")
	})
}

func TestLocalProgressSurvivesARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.Produce("jobs", 0, 30)
		for _, group := range []string{"workers", "reset-workers", "sought-workers"} {
			old.Sluice("group seek " + group + " --share --topic jobs --to 10")
		}
		old.commit("reader", "jobs", 10)
		old.commit("reset-reader", "jobs", 10)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "jobs")
		s.Sluice("mirror promote m --dry-run")
		s.work("workers", 20, "")
		s.Sluice("group seek sought-workers --topic jobs --to 20")
		var further kadm.Offsets
		further.Add(kadm.Offset{Topic: "jobs", At: 30, LeaderEpoch: -1, Metadata: "checkpoint"})
		s.Must(s.CommitAllOffsets(t.Context(), "reader", further))

		s.Stop()
		old.Sluice("group seek reset-workers --topic jobs --to 5")
		old.commit("reset-reader", "jobs", 5)
		old.Sluice("produce jobs", "new")
		s.Start()
		s.Await("(?s)is promoted.*gap ahead:reader.*gap ahead:sought-workers.*gap ahead:workers",
			"mirror promote m --yes --accept ahead:reader --accept ahead:sought-workers --accept ahead:workers")
		if got := s.work("sought-workers", 1, ""); got != "20" {
			t.Errorf("a group that was moved here continues with %q", got)
		}
		s.Must(s.hasOffset("reader", "jobs", 30, -1))
		s.Must(s.hasOffset("reset-reader", "jobs", 5, -1))
		if got, reset := s.work("workers", 1, ""), s.work("reset-workers", 1, ""); got != "new" || reset != "5" {
			t.Errorf("the share groups continue with %q and %q", got, reset)
		}
	})
}

func TestPausedMirrorKeepsJobsThatTheSourceLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.Sluice("config set group workers share.auto.offset.reset=earliest")
		old.Sluice("produce jobs", "finished")
		old.work("workers", 1, "")
		source := old.Brokers[0]
		old.Must(source.Stop())
		revert := old.BackUp(source.DataDir())
		source.Restart()
		old.Sluice("produce jobs", "waiting")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "jobs")
		s.Await(`jobs +0 +1 `, "group describe workers")

		s.Sluice("mirror pause m")
		source.Kill()
		revert()
		source.Restart()
		s.Expect(0, "was paused", "mirror promote m --force --yes")
		if got := s.work("workers", 1, ""); got != "waiting" {
			t.Errorf("the group received %q", got)
		}
	})
}
