package assembly

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	toLetters = "errors.deadletterqueue.topic.name=dlq.jobs"
	noLetters = "errors.deadletterqueue.topic.name="
	copies    = "errors.deadletterqueue.copy.record.enable=true"
	noCopies  = "errors.deadletterqueue.copy.record.enable=false"
)

// settlesAt lets retention run, and checks the log start and the causes of stuck partitions.
func (q *queue) settlesAt(logStart kafkaproto.Offset, causes ...share.Cause) {
	q.Helper()
	time.Sleep(11 * time.Minute)

	var got []share.Cause
	for _, s := range q.API.Shares.Stuck() {
		got = append(got, s.Cause)
	}
	if q.jobs().LogStart() != logStart || !slices.Equal(got, causes) {
		q.Fatalf("log start %d and causes %v, want %d and %v", q.jobs().LogStart(), got, logStart, causes)
	}
}

// failTwoJobs rejects offset 0, and releases offset 1 until its limit of two deliveries. It accepts offset 2.
func (q *queue) failTwoJobs() {
	q.Helper()
	q.set(meta.ResourceGroup, "workers", "share.delivery.count.limit=2")
	q.produce("rejected exhausted accepted")
	q.expect("rejected exhausted accepted")
	q.ack(0, ackReject, ackRelease, ackAccept)
	q.ackAll(q.expect("exhausted#2"), ackRelease)
}

func TestFailedJobsAreKeptUntilTheOperatorChooses(t *testing.T) {
	copied := []string{"8 jobs 0 0 workers 1 Offset rejected by client.", "9 jobs 0 1 workers 2 Offset delivery count exceeded the threshold."}
	for name, c := range map[string]struct{ before, choice, letters []string }{
		"no topic, then copies":     {choice: withCopies, letters: copied},
		"no topic, then no copies":  {choice: []string{noCopies}},
		"no topic, then no letters": {choice: []string{noLetters}},
		"a topic, then copies":      {before: []string{toLetters}, choice: []string{copies}, letters: copied},
		"copies, then a topic":      {before: []string{copies}, choice: []string{toLetters}, letters: copied},
	} {
		t.Run(name, func(t *testing.T) {
			runQueue(t, func(q *queue) {
				q.retainUntilAcked()
				q.createLetterTopic()
				q.failTwoJobs()
				q.settlesAt(0, share.FailedKept)
				q.restart()

				q.produce("rest") // It has the key of the rejected job.
				q.ackAll(q.expect("rest"), ackAccept)
				q.settlesAt(0, share.FailedKept)
				q.expectLetters()

				q.set(meta.ResourceGroup, "workers", c.choice...)
				q.settlesAt(4)
				q.expectLetters(c.letters...)
			}, append(c.before, "share.order=key")...)
		})
	}
}

// The dead letter is the only copy of a job that acked retention has deleted. Only an explicit setting expires it.
func TestAutomaticDeadLetterTopicKeepsItsLetters(t *testing.T) {
	for explicit, want := range map[string]kafkaproto.Offset{"": 0, "log.retention.ms=60000": 2} {
		runQueue(t, func(q *queue) {
			q.set(meta.ResourceBroker, "", strings.Fields("errors.deadletterqueue.auto.create.topics.enable=true "+explicit)...)
			q.retainUntilAcked()
			q.failTwoJobs()
			q.settlesAt(3)

			topic := q.Controller.Image().Topic("dlq.jobs")
			if explicit == "" && topic.Config["retention.ms"] != "-1" {
				q.Errorf("the dead letters expire: the topic has the settings %v", topic.Config)
			}
			if start := q.Engine.Get("dlq.jobs", 0).LogStart(); start != want {
				q.Errorf("with %q, the dead letters start at offset %d, want %d", explicit, start, want)
			}
		}, withCopies...)
	}
}

// Explicit settings, and groups that acked retention does not wait for, archive a failed job at once.
func TestFailedJobsThatAreNotKept(t *testing.T) {
	for name, c := range map[string]struct {
		listed   string
		settings []string
		letters  int
	}{
		"no acked retention":          {},
		"no acked retention, letters": {settings: []string{toLetters}, letters: 2},
		"another group is listed":     {listed: "others"},
		"no copies":                   {listed: "workers", settings: []string{toLetters, noCopies}, letters: 2},
		"no letters":                  {listed: "workers", settings: []string{noLetters, copies}},
		"copies":                      {listed: "workers", settings: withCopies, letters: 2},
	} {
		t.Run(name, func(t *testing.T) {
			runQueue(t, func(q *queue) {
				if c.listed != "" {
					q.set(meta.ResourceTopic, "jobs", "retention.policy=acked", "retention.acked.groups="+c.listed)
				}
				q.createLetterTopic()
				q.failTwoJobs()

				q.expectStart(3)
				if letters, stuck := q.letters("dlq.jobs"), q.API.Shares.Stuck(); len(letters) != c.letters || len(stuck) > 0 {
					q.Errorf("dead letters %q, stuck: %+v", letters, stuck)
				}
			}, c.settings...)
		})
	}
}

func TestTimeLimitStillDeletesKeptJobs(t *testing.T) {
	for _, settings := range [][]string{nil, {toLetters, "share.delay.header=at"}} {
		runQueue(t, func(q *queue) {
			q.retainUntilAcked("retention.ms=1800000")
			q.createLetterTopic()
			q.failTwoJobs()
			q.settlesAt(0, share.FailedKept)

			time.Sleep(30 * time.Minute)
			q.settlesAt(3)
			q.expectStart(3)
		}, settings...)
	}
}

func TestDeletedRecordsAreNotKept(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked()
		q.createLetterTopic()
		q.produce("a b c d")
		q.expect("a b c d")
		q.ack(3, ackReject)
		q.ack(0, ackReject, ackReject, ackReject)

		_, err := q.jobs().DeleteRecords(2)
		q.must(err)
		q.settlesAt(2, share.FailedKept)
		q.expectStart(2)
		q.expectLetters("0 jobs 0 0 workers 1 Offset rejected by client.", "0 jobs 0 1 workers 1 Offset rejected by client.")
	}, toLetters)
}

func TestDelayInAnyUnit(t *testing.T) {
	runQueue(t, func(q *queue) {
		in := func(seconds time.Duration) time.Time {
			return time.Now().Truncate(time.Second).Add(seconds * time.Second)
		}
		due := []time.Time{in(3), in(5), in(7), in(9)}
		q.produce(fmt.Sprintf("0@%d 1@%d 2@%d 3@%d", due[0].Unix(), due[1].UnixMilli(), due[2].UnixMicro(), due[3].UnixNano()))
		for i, at := range due {
			q.ackAll(q.expectAt(at, fmt.Sprint(i)), ackAccept)
		}
	}, "share.delay.header=at")
}

func TestMalformedDelayIsADeadLetterByDefault(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.createLetterTopic()
		q.produce("a@2099-01-01T09:00:00 b@3600 now@0")
		q.ackAll(q.expect("now"), ackAccept)

		q.expectStart(3)
		const message = "workers 0 Offset has a malformed delay header."
		q.expectLetters("1 2099-01-01T09:00:00 jobs 0 0 "+message, "1 3600 jobs 0 1 "+message)
	}, append([]string{"share.delay.header=at"}, withCopies...)...)
}

func TestMalformedDelayWaitsWithoutADeadLetter(t *testing.T) {
	for name, c := range map[string]struct {
		before, choice, delivered []string
		letters                   int
	}{
		"no topic, then letters": {choice: withCopies, delivered: []string{"a2"}, letters: 1},
		"no topic, then deliver": {choice: []string{"share.delay.malformed=deliver"}, delivered: []string{"a1", "a2"}},
		"no copies, then copies": {before: []string{toLetters}, choice: []string{copies}, delivered: []string{"a2"}, letters: 1},
		"no letters":             {before: []string{noLetters}, choice: withCopies, delivered: []string{"a2"}, letters: 1},
	} {
		t.Run(name, func(t *testing.T) {
			runQueue(t, func(q *queue) {
				q.retainUntilAcked()
				q.createLetterTopic()
				q.produce("a1@tomorrow a2 b")
				running := q.expect("b")
				if stuck := q.API.Shares.Stuck(); len(stuck) != 1 || stuck[0].Halted {
					q.Errorf("while a job runs: %+v", stuck)
				}

				q.ackAll(running, ackAccept)
				q.restart()
				q.expect("")
				q.settlesAt(0, share.MalformedDelay)
				if stuck := q.API.Shares.Stuck(); !stuck[0].Halted {
					q.Errorf("without other work: %+v", stuck)
				}

				q.set(meta.ResourceGroup, "workers", c.choice...)
				for _, job := range c.delivered {
					q.ackAll(q.expect(job), ackAccept)
				}
				q.settlesAt(3)
				if letters := q.letters("dlq.jobs"); len(letters) != c.letters {
					q.Errorf("dead letters %q", letters)
				}
			}, append(c.before, "share.delay.header=at", "share.order=key")...)
		})
	}
}
