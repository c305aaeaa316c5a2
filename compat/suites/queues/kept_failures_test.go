package queues

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

var advisedCommands = regexp.MustCompile(`run "(sluice [^"]+)"`)

// follow runs one of the alternatives that health advises.
func (o operator) follow(alternative int) {
	o.Helper()
	health := o.Try("cluster health")
	advice := advisedCommands.FindAllStringSubmatch(health.Stdout, -1)
	if len(advice) != 2 {
		o.Fatalf("health advises %q, want two alternatives:\n%s", advice, health.Stdout)
	}
	for command := range strings.SplitSeq(advice[alternative][1], " && ") {
		o.Sluice(strings.TrimPrefix(command, "sluice "))
	}
}

func TestFailedJobsOutliveAFailover(t *testing.T) {
	for _, hasLetters := range []bool{false, true} {
		t.Run(fmt.Sprint("letters=", hasLetters), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, 3)
				o.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
				if hasLetters {
					o.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
					o.Sluice("config set group workers errors.deadletterqueue.topic.name=dlq.jobs")
				}
				o.Healthy()

				failed := jobNames(0, 10)
				o.Sluice("produce jobs", failed...)
				o.prints("consume jobs --share -g workers -n 10 --ack reject", failed...)
				cleared := o.Problem("failed_jobs_kept")
				o.fails("queue work jobs -g workers --until-empty --post http://localhost:1/unused", 1, "errors.deadletterqueue.copy.record.enable=true")

				o.Site.Start(1 + slices.Index(o.Brokers, o.killLeader("jobs")))
				o.Healthy()
				o.awaitOutput("queue describe workers", "hold back acked retention")
				time.Sleep(time.Second)
				o.awaitStart("jobs", 0)

				o.follow(0)
				cleared()
				o.awaitStart("jobs", 10)
				o.Sluice("config set group workers share.isolation.level=read_committed") // Redrive uses transactions.
				o.Sluice("redrive dlq.jobs")
				o.prints("consume jobs --share -g workers -n 10", failed...)
			})
		})
	}
}

func TestFailedJobsAreGivenUpOnRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
		o.Sluice("produce jobs", "bad")
		if r := o.Try("consume jobs --share -g workers -n 1 --ack reject"); r.Stdout != "bad\n" || strings.Contains(r.Stderr, "skips") {
			t.Fatalf("a listed group starts at the first record, but the command printed %q and %q", r.Stdout, r.Stderr)
		}

		cleared := o.Problem("failed_jobs_kept")
		o.follow(1)
		cleared()
		o.awaitStart("jobs", 1)
	})
}

func TestQueueRunsNoJobEarly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("queue create reminders -p 1 --delay-header at")
		due := time.Now().Add(time.Hour)
		o.Sluice("produce reminders -H at="+due.Format("2006-01-02T15:04:05"), "no-zone")
		o.Sluice(fmt.Sprint("produce reminders -H at=", due.Unix()), "seconds")
		o.Sluice("produce reminders", "undelayed")

		o.prints("consume reminders --share -g reminders -n 1", "undelayed")
		o.awaitOutput("redrive reminders --list", "no-zone")
		o.awaitOutput("queue describe reminders", "lag 1")
	})
}

func TestJobWithAMalformedTimeWaits(t *testing.T) {
	for alternative, name := range []string{"dead letter", "deliver"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, 1)
				o.Sluice("topic create jobs -p 1")
				o.Sluice("config set group workers share.auto.offset.reset=earliest share.delay.header=at")
				o.Sluice("produce jobs -H at=2099-01-01T09:00:00", "no-zone")
				o.Sluice("produce jobs", "undelayed")

				o.prints("consume jobs --share -g workers -n 1", "undelayed")
				cleared := o.Problem("delay_malformed")
				o.fails("queue work jobs -g workers --until-empty --post http://localhost:1/unused", 1, "share.delay.malformed=deliver")

				o.follow(alternative)
				if name == "deliver" {
					o.prints("consume jobs --share -g workers -n 1", "no-zone")
				} else {
					o.Sluice("queue work jobs -g workers --until-empty --post http://localhost:1/unused")
					o.prints("consume dlq.jobs -n 1", "no-zone")
				}
				cleared()
			})
		})
	}
}
