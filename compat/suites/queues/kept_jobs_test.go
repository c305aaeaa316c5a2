//go:build synctests

package queues

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

func (o operator) logStart(adm *kadm.Client, topic string) (offset int64) {
	o.Eventually(func() error {
		starts, err := adm.ListStartOffsets(o.Context(), topic)
		offset = starts[topic][0].Offset
		return errors.Join(err, starts.Error())
	})
	return offset
}

// TestDelaySurvivesRestartsAndLeaderChanges kills the leader several times during each delay.
//
// Dynamic settings: retention.acked.delay.ms.
func TestDelaySurvivesRestartsAndLeaderChanges(t *testing.T) {
	for name, brokers := range map[string]int{"one broker": 1, "three brokers": 3} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const delay = 30 * time.Second
				o := newOperator(t, brokers, "log.retention.check.interval.ms=1000")
				o.Sluice("queue create jobs -p 1 --keep-finished 10s")
				o.Sluice("topic alter jobs -c retention.acked.delay.ms=30000")
				o.Sluice("produce jobs", "a", "b")
				time.Sleep(delay / 2) // The delay begins when a job is finished.
				began, adm := time.Now(), kadm.NewClient(o.Connect())
				o.prints("consume jobs --share -g jobs -n 2", "a", "b")
				for o.logStart(adm, "jobs") == 0 {
					if time.Since(began) > time.Duration(brokers+1)*delay {
						t.Fatal("the jobs are still kept")
					}
					o.Site.Start(1 + slices.Index(o.Brokers, o.killLeader("jobs")))
					o.Leader("jobs")
					time.Sleep(delay / 6)
				}
				if kept := time.Since(began); kept < delay {
					t.Errorf("the jobs were deleted after %v", kept)
				}
			})
		})
	}
}

func TestKeptJobsAreFinishedAndCanRunAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("queue create jobs -p 1 --backoff 0")
		o.Sluice("produce jobs", "old")
		time.Sleep(20 * time.Second)
		o.Sluice("produce jobs", "bad", "rejected")
		o.Sluice("queue replay jobs --since 10s") // It must not skip the old job.
		o.prints("consume jobs --share -g jobs -n 2", "old", "bad")
		o.prints("consume jobs --share -g jobs -n 1 --ack reject", "rejected")
		o.Await(`Z +jobs/0@2 +1 +Offset rejected by client`, "redrive jobs --list")
		o.Sluice("redrive jobs --discard --yes")
		time.Sleep(time.Second)
		o.prints("consume jobs -e", "old", "bad", "rejected")
		o.prints("consume dlq.jobs -e", "rejected")
		o.Expect(0, `jobs +Empty +0 +0 `, "queue list")
		service := process.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a finished job ran again") }))
		service.Start()
		o.Sluice("queue work jobs --until-empty --post " + service.URL)
		o.Sluice("queue delete jobs --dry-run")

		o.Expect(0, "would replay up to 2 jobs", "queue replay jobs --since 15s --dry-run")
		o.Expect(0, `jobs +Empty +0 +0 `, "queue list")
		o.Sluice("queue replay jobs --since 15s")
		o.prints("consume jobs --share -g jobs -e", "bad", "rejected")
		o.Sluice("group seek sluice-redrive-dlq.jobs --to start")
		o.awaitPending("jobs", 1)

		time.Sleep(time.Second)
		o.Sluice("topic trim jobs --to end --yes")
		time.Sleep(time.Second)
		if lost := `sluice_acked_retention_unfinished_deleted_total{topic="jobs"} 0`; strings.Count(o.GetAll("/metrics"), lost+"\n") != 3 {
			t.Error("the removal of kept jobs counts as a loss")
		}
		o.fails("queue replay jobs --since start", 3, "has kept no job")
	})
}

// TestReplayStartsTheDelayAgain finishes the replayed jobs between two rounds.
func TestReplayStartsTheDelayAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "log.retention.check.interval.ms=5000")
		o.Sluice("queue create jobs -p 1 --keep-finished 40s")
		o.Sluice("produce jobs", "a", "b")
		o.prints("consume jobs --share -g jobs -n 2", "a", "b")
		time.Sleep(25 * time.Second)
		if r := o.Try("queue replay jobs --since 1h"); r.Status != 0 || strings.Contains(r.Stderr, "warning") {
			t.Errorf("a complete replay exits with %d: %s", r.Status, r.Stderr)
		}
		o.prints("consume jobs --share -g jobs -n 2", "a", "b")
		time.Sleep(35 * time.Second)
		if start := o.logStart(kadm.NewClient(o.Connect()), "jobs"); start != 0 {
			t.Errorf("the log starts at %d before the delay has passed", start)
		}
		time.Sleep(15 * time.Second)
		o.awaitStart("jobs", 2)
	})
}

// TestLowDiskEndsTheDelay writes twice the capacity of a follower's disk.
func TestLowDiskEndsTheDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const capacity = 32 << 20
		o := newOperator(t, 3, "sluice.disk.reserve.bytes=4194304", "sluice.wal.max.bytes=0", "sluice.balancer.enable=false")
		o.Sluice("topic create jobs -p 1 -c retention.acked.delay.ms=86400000" + ackedBy + "audit")
		o.Healthy()
		follower := o.Brokers[(slices.Index(o.Brokers, o.Leader("jobs"))+1)%3]
		bubble.SetDisk(follower, capacity, 0)
		cl, value := o.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordRetries(0)), make([]byte, 512<<10)
		_, _ = rand.Read(value) // It never fails.
		adm := kadm.NewClient(cl)
		for n := range int64(2 * capacity / len(value)) {
			o.Must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "jobs", Value: value}).FirstErr())
			var position kadm.Offsets
			position.AddOffset("jobs", 0, n+1, -1)
			o.Must(adm.CommitAllOffsets(o.Context(), "audit", position))
			if time.Sleep(300 * time.Millisecond); n == 10 && o.logStart(adm, "jobs") > 0 {
				t.Fatal("records were deleted while the disk had space")
			}
		}
		if o.logStart(adm, "jobs") == 0 || strings.Contains(follower.Output(), "disk is nearly full") {
			t.Errorf("the follower's disk has filled up:\n%s", follower.Output())
		}
	})
}

func TestShortenedDelayIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1, "sluice.disk.reserve.bytes=4194304", "sluice.wal.max.bytes=0", "log.retention.check.interval.ms=1000")
		o.Sluice("queue create jobs -p 1")
		o.Sluice("produce jobs", "a", "b")
		o.prints("consume jobs --share -g jobs -n 2", "a", "b")
		bubble.SetDisk(o.Brokers[0], 8<<20, 0)
		cleared := o.Problem("retention_shortened")
		o.awaitStart("jobs", 2)
		bubble.SetDisk(o.Brokers[0], 1<<30, 0)
		o.Sluice("produce jobs", "c")
		o.prints("consume jobs --share -g jobs -n 1", "c")
		o.Expect(0, "may miss jobs: the oldest kept job of jobs/0", "queue replay jobs --since 1h")
		time.Sleep(time.Minute)
		cleared()
	})
}

func TestReplayAsksBeforeItRepeatsEarlierJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("queue create jobs -p 1 --delay-header at")
		o.Sluice("produce jobs -H at=2099-01-01T00:00:00Z", "delayed")
		o.Sluice("produce jobs", "a", "b")
		time.Sleep(20 * time.Second)
		o.Sluice("produce jobs", "c")
		o.prints("consume jobs --share -g jobs -n 3", "a", "b", "c")

		service := process.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a preview ran a job") }))
		service.Start()
		worker := o.Command("queue work jobs --post " + service.URL)
		o.Must(worker.Start())
		o.Await("1 member", "queue describe jobs")
		o.Expect(0, "would repeat up to 2 finished jobs", "queue replay jobs --since 15s --dry-run")
		o.fails("queue replay jobs --since 15s --yes", 4, "stop them first")
		o.Must(errors.Join(worker.Signal(syscall.SIGINT), worker.Wait()))

		o.Await("lag 1", "queue describe jobs")
		o.fails("queue replay jobs --since 15s", 2, "would repeat up to 2 finished jobs from before 2")
		o.Sluice("queue replay jobs --since 15s --yes")
		o.prints("consume jobs --share -g jobs -n 3", "a", "b", "c")
	})
}

func TestListedConsumerStartsAtTheLogStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create events -p 1" + ackedBy + "a,b,c,behind,ahead,past")
		o.Sluice("produce events", jobNames(0, 10)...)
		o.Sluice("group seek behind --to 1 --topic events")
		o.Sluice("group seek ahead --to 7 --topic events")
		o.Sluice("topic trim events --to 3 --yes")
		var past kadm.Offsets
		past.AddOffset("events", 0, 11, -1)
		o.Must(kadm.NewClient(o.Connect()).CommitAllOffsets(o.Context(), "past", past))
		o.Sluice("cluster wait --healthy --timeout 1m") // The other groups' coordinators may not be elected yet.
		for _, version := range []int16{1, 5, 7, 8, 10} {
			for group, want := range map[string]int64{"a": 3, "b": 3, "c": 3, "behind": 3, "ahead": 7, "past": 11, "unlisted": -1} {
				if got := o.fetchOffset(version, group, "events"); got != want {
					t.Errorf("version %d: group %s starts at %d, want %d", version, group, got, want)
				}
			}
		}
		o.fails("cluster health", 1, `group "a" does not exist`)
		consumer := o.Connect(kgo.ConsumerGroup("a"), kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		if first := nextRecords(o.Site, consumer)[0]; first.Offset != 3 {
			t.Errorf("the consumer starts at %d", first.Offset)
		}
	})
}

// TestOffsetFromBeforeAPowerLoss has a relaxed topic lose its end, and then makes it strict and replicated.
func TestOffsetFromBeforeAPowerLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "sluice.balancer.enable=false")
		o.Sluice("topic create jobs -p 1 -r 1 -c sluice.durability=relaxed" + ackedBy + "audit,idle")
		o.Sluice("produce jobs", jobNames(0, 60)...)
		o.Sluice("produce jobs", jobNames(60, 100)...)
		o.prints("consume jobs -g audit -n 100", jobNames(0, 100)...)
		leader := 1 + slices.Index(o.Brokers, o.Leader("jobs"))
		o.Brokers[leader-1].Kill()
		o.tearLastBatch(leader, "jobs-0")
		o.Site.Start(leader)
		o.Sluice("produce jobs", jobNames(100, 160)...)
		o.Sluice("topic set-replicas jobs 3")
		o.Sluice("topic alter jobs -c sluice.durability=strict --subtract retention.acked.groups=idle")
		o.Poll("the old offset to block", func() bool { return strings.Contains(o.GetAll("/readyz"), "its committed offset may be from before") })
		time.Sleep(10 * time.Second)
		o.awaitStart("jobs", 0)
		if got := o.fetchOffset(7, "audit", "jobs"); got != 60 {
			t.Errorf("the group continues at %d, want 60", got)
		}
	})
}

func (o operator) tearLastBatch(broker int, partition string) {
	name := o.Path(broker, partition, "00000000000000000000.log")
	data, err := os.ReadFile(name)
	o.Must(err)
	o.Must(os.Truncate(name, 12+int64(binary.BigEndian.Uint32(data[8:]))))
}
