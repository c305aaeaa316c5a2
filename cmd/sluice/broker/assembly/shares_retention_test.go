package assembly

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

var withCopies = []string{"errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true"}

func (q *queue) retainUntilAcked(settings ...string) {
	q.set(meta.ResourceTopic, "jobs", append(settings, "retention.policy=acked", "retention.acked.groups=workers")...)
}

func (q *queue) createLetterTopic(settings ...string) {
	q.create("dlq.jobs", append(settings, "errors.deadletterqueue.group.enable=true")...)
}

func (q *queue) expectLetters(want ...string) {
	q.Helper()
	if got := q.letters("dlq.jobs"); !slices.Equal(got, want) {
		q.Errorf("dead letters %q, want %q", got, want)
	}
}

func TestListedGroupStartsAtTheLogStart(t *testing.T) {
	for _, reset := range []string{"", "latest", "by_duration:PT0S"} {
		runQueue(t, func(q *queue) {
			_, err := quorum.Call[meta.AlterConfigsResult](q.Controller, meta.AlterConfigs{
				Replace: true, Resources: []meta.AlterResource{{Type: meta.ResourceGroup, Name: "workers"}},
			})
			if q.must(err); reset != "" {
				q.set(meta.ResourceGroup, "workers", "share.auto.offset.reset="+reset)
			}
			q.retainUntilAcked()
			q.produce("a b")
			q.expect("a b")
		})
	}
}

func TestAckedRetentionKeepsARecordUntilItsCopyIsWritten(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked()
		q.createLetterTopic()
		large, builder := make([]byte, 2<<20), batch.NewBuilder(batch.BuilderOptions{})
		_, err := rand.NewChaCha8([32]byte{}).Read(large)
		q.must(err)
		builder.Add(batch.Record{Value: large})
		q.append(builder.Build())
		q.ackAll(q.fetch(), ackReject)
		q.produce("small")
		q.ackAll(q.expect("small"), ackReject)
		for range 2 {
			q.expectStart(0)
			time.Sleep(time.Minute)
			if stuck := q.API.Shares.Stuck(); q.jobs().LogStart() != 0 || len(stuck) != 1 || stuck[0].Cause != share.DeadLettersFail {
				q.Fatalf("log start %d, stuck: %+v", q.jobs().LogStart(), stuck)
			}
			q.restart()
		}
		q.expectStart(0)
		q.set(meta.ResourceTopic, "dlq.jobs", "max.message.bytes=10000000")
		q.expectStart(2)
		q.expectLetters("5 jobs 0 1 workers 1 Offset rejected by client.", "2097152 jobs 0 0 workers 1 Offset rejected by client.")
		if time.Sleep(time.Minute); q.jobs().LogStart() != 2 || q.unfinishedDeleted()["jobs"] != 0 || q.API.Shares.Stats()[0].Expired != 0 {
			q.Errorf("log start %d, deleted unfinished: %v, %+v", q.jobs().LogStart(), q.unfinishedDeleted(), q.API.Shares.Stats())
		}
	}, withCopies...)
}

// No consumer has seen the records when they reach the limit.
func TestRetentionLimitWritesLettersForWaitingRecords(t *testing.T) {
	for _, order := range []string{"none", "key"} {
		runQueue(t, func(q *queue) {
			q.createLetterTopic()
			q.set(meta.ResourceTopic, "jobs", "retention.ms=60000")
			q.expect("")
			later := time.Now().Add(time.Hour).UnixMilli()
			q.produce(fmt.Sprintf("a1@%d b1 b22@%d b3", later, later))
			time.Sleep(11 * time.Minute)
			const message = "workers 0 Offset reached the retention limit before it was due."
			q.expectLetters(fmt.Sprintf("2 %d jobs 0 0 %s", later, message), fmt.Sprintf("3 %d jobs 0 2 %s", later, message))
			if s := q.API.Shares.Stats()[0]; q.jobs().LogStart() != 4 || s.Expired != 4 || s.Backlog != 0 {
				q.Errorf("log start %d, %+v", q.jobs().LogStart(), s)
			}
			q.produce("a2 b4")
			q.expect("a2 b4")
		}, append([]string{"share.delay.header=at", "share.order=" + order}, withCopies...)...)
	}
}

func TestRetentionLimitWaitsWhileTheBrokerStops(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.createLetterTopic()
		q.set(meta.ResourceTopic, "jobs", "retention.ms=600000")
		q.produce(fmt.Sprint("a@", time.Now().Add(time.Hour).UnixMilli()))
		q.expect("")
		time.Sleep(5 * time.Minute)
		q.StopCoordinators()
		if time.Sleep(20 * time.Minute); q.jobs().LogStart() != 0 {
			q.Errorf("the delayed job was deleted without a dead letter: log start %d", q.jobs().LogStart())
		}
	}, append([]string{"share.delay.header=at"}, withCopies...)...)
}

func TestRetentionLimitDoesNotWaitForFailingLetters(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.set(meta.ResourceTopic, "jobs", "retention.ms=60000")
		q.produce(fmt.Sprint("a@", time.Now().Add(time.Hour).UnixMilli()))
		q.expect("")
		if time.Sleep(6 * time.Minute); q.jobs().LogStart() != 1 {
			q.Errorf("log start %d", q.jobs().LogStart())
		}
		q.createLetterTopic()
		q.expectStart(1)
		q.expectLetters("0 jobs 0 0 workers 0 Offset reached the retention limit before it was due.")
	}, append([]string{"share.delay.header=at"}, withCopies...)...)
}

func TestRetentionLimitCountsRecordsOfAGroupThatNeverStarted(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked("retention.ms=60000")
		q.produce(strings.Repeat("a ", 7))
		if time.Sleep(6 * time.Minute); q.unfinishedDeleted()["jobs"] != 7 {
			q.Errorf("deleted unfinished: %v", q.unfinishedDeleted())
		}
	})
}

func TestMalformedDelayBecomesADeadLetter(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a1@2099-01-01T09:00:00 a2 b@0")
		q.ackAll(q.expect("a2 b"), ackAccept)
		q.restart()
		q.createLetterTopic()
		q.expect("")
		q.expectStart(3)
		q.expectLetters("2 2099-01-01T09:00:00 jobs 0 0 workers 0 Offset has a malformed delay header.")
	}, append([]string{"share.delay.header=at", "share.delay.malformed=dead-letter", "share.order=key"}, withCopies...)...)
}
