package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// holdLetters redrives three dead letters that the standby has, to a topic whose copy has stopped.
func holdLetters(t *testing.T, standbySettings ...string) (primary, s *side, cleared func()) {
	const often = "log.retention.check.interval.ms=200"
	primary, s = startSite(t, 1, often), startSite(t, 1, append(standbySettings, often)...)
	primary.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
	primary.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true -c retention.policy=acked -c retention.acked.groups=sluice-redrive-dlq.jobs")
	primary.Sluice("topic create retry -p 1")
	primary.Sluice("config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
	primary.Produce("jobs", 0, 3)
	s.Sluice("mirror create m --from " + primary.Bootstrap)
	s.awaitCopy(primary, "jobs")
	primary.work("workers", 3, "--ack reject")
	s.Poll("the log start of the queue", func() bool { return s.listed(s.ListStartOffsets, "jobs")[0] == 3 })

	primary.Sluice("topic delete retry --yes")
	primary.Sluice("topic create retry -p 1")
	s.Await("recreated", "mirror status m")
	primary.Sluice("redrive dlq.jobs --to retry")
	primary.Poll("acked retention", func() bool { return primary.listed(primary.ListStartOffsets, "dlq.jobs")[0] == 3 })
	return primary, s, s.Problem("copy_behind")
}

func TestStandbyKeepsLettersUntilItHasTheirJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s, _ := holdLetters(t)
		primary.Produce("jobs", 3, 5)
		s.awaitCopy(primary, "jobs")
		s.Sluice("mirror pause m")
		primary.Produce("jobs", 5, 7)
		primary.work("workers", 4, "")
		primary.Poll("acked retention", func() bool { return primary.listed(primary.ListStartOffsets, "jobs")[0] == 7 })
		primary.Produce("jobs", 7, 8)
		s.Sluice("mirror resume m")
		s.awaitCopy(primary, "jobs") // it skips jobs 5 and 6
		primary.Stop()
		s.Sluice("mirror promote m --force --yes")
		s.Sluice("redrive dlq.jobs --to retry")
		s.Expect(0, "^0\n1\n2\n$", "consume retry -o start -e -q")
		if got := s.work("workers", 3, ""); got != "3 4 7" {
			t.Errorf("the group received %q", got)
		}
	})
}

func TestStandbyReleasesLettersOnceItHasTheirJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s, cleared := holdLetters(t)
		s.Sluice("topic delete retry --yes")
		s.Poll("the log start of the dead letters", func() bool { return s.listed(s.ListStartOffsets, "dlq.jobs")[0] == 3 })
		s.Holds("retry", 0, 3)
		cleared()
	})
}

// The standby has released the position that the jobs reach a second time, but lacks what that run has written.
func TestStandbyHoldsReplayedJobsAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1)
		primary.Sluice("queue create jobs -p 1")
		primary.Sluice("topic create results -p 1")
		primary.Produce("jobs", 0, 3)
		primary.work("jobs", 3, "")
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.Await(`jobs +0 +3 `, "group describe jobs")

		primary.Sluice("topic delete results --yes")
		primary.Sluice("topic create results -p 1")
		s.Await("recreated", "mirror status m")
		primary.Produce("results", 0, 1)
		primary.Await("will replay up to 3", "queue replay jobs --since start")
		s.Await(`jobs +0 +0 `, "group describe jobs")
		primary.work("jobs", 3, "--ack reject")
		s.Problem("copy_behind")
		s.Sluice("mirror promote m --force --yes")
		if got := s.work("jobs", 3, ""); got != "0 1 2" {
			t.Errorf("the group received %q", got)
		}
	})
}
