package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestGroupThatStartedLateHereIsAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.Produce("jobs", 0, 10)
		old.Sluice("group seek workers --share --topic jobs --to 3")
		old.commit("reader", "jobs", 3)
		s.Sluice("mirror create m --groups=false --from " + old.Bootstrap)
		s.awaitCopy(old, "jobs")
		s.commit("reader", "jobs", 10)
		s.commit("local", "jobs", 10)
		stop := keepDoing(t, func(int) { old.kafka.ProduceSync(t.Context(), sampleRecords("jobs", 0, 1)...) })
		s.work("workers", 1, "") // it starts at the latest offset
		stop()
		s.Sluice("mirror alter m --groups=true")
		s.awaitCopy(old, "jobs")

		s.Expect(4, `gaps prevent the promotion \(ahead:reader, ahead:workers\)`, "mirror promote m --yes")
		s.Await("", "group delete-offsets workers --topic jobs --yes")
		s.Sluice("mirror promote m --yes --accept ahead:reader")
		s.Must(s.hasOffset("reader", "jobs", 10, 77))
		if got := s.work("workers", 1, ""); got != "3" {
			t.Errorf("the group continues with %q", got)
		}
	})
}

func TestPositionThatTheSourceDeletedIsAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		for _, topic := range []string{"jobs", "other", "emptied"} {
			old.Sluice("topic create -p 1 " + topic)
			old.Produce(topic, 0, 10)
			old.commit("reader", topic, 6)
		}
		old.commit("deleted", "jobs", 6)
		old.commit("harmless", "emptied", 6)
		old.Sluice("config set group workers share.auto.offset.reset=earliest")
		old.Sluice("group seek workers --share --topic jobs --to 6")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Await("no gap prevents", "mirror promote m --dry-run")
		s.Stop()
		old.Sluice("group delete deleted harmless workers --yes")
		old.Sluice("group delete-offsets reader --topic jobs --yes")
		old.deleteBefore("emptied", 6)
		s.Start()
		s.awaitCopy(old, "jobs")

		s.Expect(4, `gaps prevent the promotion \(stale:deleted, stale:reader, stale:workers\)`, "mirror promote m --yes")
		s.Sluice("group delete workers --yes")
		s.Sluice("group delete-offsets reader --topic jobs --yes")
		s.Sluice("mirror promote m --yes --accept stale:deleted")
		s.Must(s.hasOffset("reader", "other", 6, -1))
		if got := s.work("workers", 1, ""); got != "0" {
			t.Errorf("the group replays from %q", got)
		}
	})
}

func TestDeadLettersPassThroughAChainOfMirrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, middle, s := startSite(t, 1, "group.share.record.lock.duration.ms=45000"), startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		old.Sluice("config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs")
		old.Sluice("config set group unstarted share.auto.offset.reset=earliest")
		old.Sluice("produce jobs", "rejected")
		old.work("workers", 1, "--ack reject")
		old.Await("", "consume dlq.jobs -n 1")
		middle.Sluice("mirror create first --from " + old.Bootstrap)
		s.Sluice("mirror create m --from " + middle.Bootstrap)

		s.Expect(4, `(?s)promote the source's mirror "first" first.*topic-ids:dlq.jobs`, "mirror promote m --yes")
		middle.Sluice("mirror promote first --yes")
		s.Sluice("mirror promote m --yes")
		s.Sluice("redrive dlq.jobs")
		s.Expect(0, "^rejected", "consume jobs -o 1 -n 1")
		s.Expect(0, `share.record.lock.duration.ms\W+45000`, "config get group unstarted")
	})
}
