package queues

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func (o operator) awaitPending(queue string, want int) {
	o.Helper()
	o.Poll(fmt.Sprint(want, " pending dead letters"), func() bool {
		pending := site.JSON[struct {
			Count *int `json:"pending_dead_letters"`
		}](o.Site, "queue describe "+queue).Count
		return pending != nil && *pending == want
	})
}

// rejectedQueue creates a queue in which every job has become a dead letter.
func (o operator) rejectedQueue(name string, jobs []string) {
	o.Helper()
	o.Sluice("queue create " + name + " -p 2 --max-held -1 --keep-finished 0 --backoff 0") // thousands of jobs, in batches
	o.Sluice("produce "+name, jobs...)
	o.prints("consume "+name+" --share -e --ack reject -g "+name, jobs...)
	o.awaitPending(name, len(jobs))
}

func (o operator) awaitOutput(args, text string) {
	o.Helper()
	o.Poll(fmt.Sprintf("%q from %s", text, args), func() bool {
		out, _ := o.Command(args).CombinedOutput() // The status depends on the state that is awaited.
		return strings.Contains(string(out), text)
	})
}

// endsIn returns a filter for a suffix of the job in a JSON value. It has no spaces, which separate arguments.
func endsIn(suffix string) string { return "json('$')LIKE'%" + suffix + "'" }

// Dynamic settings: group.share.max.record.lock.duration.ms.
func TestQueueCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "offset.metadata.max.bytes=600")
		o.step("a marker is no job", func(o operator) {
			o.rejectedQueue("marked", []string{"job"})
			o.Sluice("redrive marked")
			o.fails("queue delete marked --yes", 4, "unfinished record")
			o.prints("consume marked --share -g marked -n 1", "job")
			o.Sluice("queue delete marked --yes")
		})
		o.step("long locks", func(o operator) {
			o.fails("queue create slow --lock 10m", 1, "config set broker group.share.max.record.lock.duration.ms=600000")
			o.Sluice("config set broker group.share.max.record.lock.duration.ms=600000")
			o.Sluice("queue create slow --lock 10m")
			o.awaitOutput("queue describe slow -o json", `"share.record.lock.duration.ms": "600000"`)
			o.Sluice("queue delete slow --yes")
		})
		o.step("killed deletion", func(o operator) {
			o.Sluice("queue create closed")
			o.Sluice("topic alter closed -c max.message.bytes=1") // as a killed "queue delete" leaves it
			cleared := o.Problem("writes_failing")
			o.fails("cluster health", 1, "a queue deletion has not finished")
			o.Sluice("queue delete closed --yes")
			cleared()
		})
		o.step("stuck", stuckQueue)
		o.step("saturated", func(o operator) {
			var jobs []string
			for _, key := range jobNames(0, 110_000) {
				jobs = append(jobs, key+":first", key+":second")
			}
			o.Sluice("queue create later --key-order --delay-header at")
			o.Sluice("produce later -K: -H at=2200-01-01T00:00:00Z", jobs...)
			worker := o.Connect(kgo.ShareGroup("later"), kgo.ConsumeTopics("later"))
			for _, command := range []string{"cluster health", "group describe later", "queue describe later"} {
				o.awaitOutput(command, `group "later" is saturated`)
			}
			defer o.Problem("queue_saturated")()
			o.fails("queue delete later --force --yes", 4, "1 active member")
			worker.Close()
			o.awaitOutput("queue delete later --force --yes", "deleted queue later")
		})
		o.step("too scattered", func(o operator) {
			random, jobs := rand.New(rand.NewPCG(1, 2)), jobNames(0, 6000)
			for i := range jobs {
				jobs[i] = strconv.Quote(jobs[i] + string("ab"[random.IntN(2)]))
			}
			o.rejectedQueue("scattered", jobs)
			o.fails("redrive dlq.scattered --filter "+endsIn("a"), 4, "exceeds offset.metadata.max.bytes")
			o.Sluice("redrive dlq.scattered")
			o.prints("consume scattered --share -g scattered -e", jobs...)
		})
		o.step("chosen through failures", redriveThroughFailures)
	})
}

func stuckQueue(o operator) {
	const cause = `cannot write its dead letters (topic "dlq.stuck" needs`
	o.Sluice("queue create stuck --keep-finished 0")
	o.Sluice("topic alter dlq.stuck -c errors.deadletterqueue.group.enable=false")
	o.Sluice("topic alter stuck -c retention.acked.groups=stuck,typo")
	large := strings.Join(jobNames(0, 3000), "")
	o.Sluice("produce stuck", large)
	o.prints("consume stuck --share -g stuck -n 1 --ack reject", large)
	for _, command := range []string{"cluster health", "group describe stuck", "queue describe stuck"} {
		o.awaitOutput(command, cause)
		o.awaitOutput(command, `group "typo" does not exist`)
	}
	o.fails("cluster health", 1, "degraded")
	o.awaitOutput("queue list", "Stuck")
	written, unblocked := o.Problem("dead_letters_stuck"), o.Problem("retention_blocked")
	o.Sluice("topic alter dlq.stuck -c errors.deadletterqueue.group.enable=true -c max.message.bytes=1000")
	o.awaitOutput("cluster health", "cannot be copied")
	o.Sluice("topic alter dlq.stuck -c max.message.bytes=100000")
	o.Sluice("topic alter stuck -c retention.acked.groups=stuck")
	o.awaitStart("stuck", 1)
	written()
	unblocked()
	o.awaitOutput("cluster health", "healthy:")
	o.fails("queue delete stuck --yes", 4, "1 pending dead letter")
}

func redriveThroughFailures(o operator) {
	var jobs, chosen, rest []string
	for i, job := range jobNames(0, 9000) {
		jobs = append(jobs, strconv.Quote(job+string("abc"[i%3])))
		switch i % 3 {
		case 1:
			chosen = append(chosen, jobs[i])
		case 2:
			rest = append(rest, jobs[i])
		}
	}
	o.rejectedQueue("jobs", jobs)
	o.Sluice("redrive dlq.jobs --discard --yes --filter " + endsIn("a"))
	ends, err := kadm.NewClient(o.Connect()).ListEndOffsets(o.Context(), "jobs")
	o.Must(errors.Join(err, ends.Error()))
	watcher := o.Connect(kgo.ConsumePartitions(ends.KOffsets()))
	redrive := "redrive dlq.jobs --filter " + endsIn("b")
	command := o.Command(redrive)
	o.Must(command.Start())
	nextRecords(o.Site, watcher)
	o.Must(command.Kill()) // It fails if the command has finished.
	o.Logf("killed after its first records: %v", command.Wait())
	watcher.Close()
	o.killLeader("dlq.jobs")
	o.Sluice(redrive)
	o.Sluice(redrive)
	o.awaitPending("jobs", len(rest))
	o.prints("consume jobs --share -g jobs -e", chosen...)
	o.Sluice("redrive dlq.jobs")
	o.prints("consume jobs --share -g jobs -e", rest...)
	o.awaitStart("dlq.jobs", int64(len(jobs)))
	o.Sluice("queue delete jobs --yes")
}
