package queues

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

// workOnBadJobs starts a worker for a service that responds to each job "bad" with a status. It counts the other jobs.
func (o operator) workOnBadJobs(slots int, status *atomic.Int32) (accepted *atomic.Int32, stop func()) {
	accepted = new(atomic.Int32)
	service := process.NewServer(o.T, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(2 * time.Millisecond)
		if job, _ := io.ReadAll(r.Body); string(job) == "bad" && status.Load() != http.StatusOK {
			w.WriteHeader(int(status.Load()))
		} else {
			accepted.Add(1)
		}
	}))
	service.Start()
	worker := o.Command(fmt.Sprintf("queue work jobs --concurrency %d --post %s", slots, service.URL))
	o.Must(worker.Start())
	return accepted, func() {
		o.Must(worker.Signal(syscall.SIGTERM))
		o.Must(worker.Wait())
	}
}

func TestBadJobsDelayGoodOnesBySeconds(t *testing.T) {
	for _, c := range []struct {
		brokers, bad, slots int
		status              int32
		flags               string
	}{
		{1, 20, 1, 500, ""}, {1, 15, 1, 500, " --max-deliveries 2"}, {3, 20, 8, 422, ""}, {1, 1000, 8, 500, ""}, {1, 1000, 1, 422, ""},
		{1, 100, 1, 500, " --backoff 0 --delay-header at"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, c.brokers)
				o.Sluice(fmt.Sprint("queue create jobs -p ", c.brokers, c.flags))
				o.Sluice("produce jobs", append(slices.Repeat([]string{"bad"}, c.bad), jobNames(0, 20)...)...)
				var status atomic.Int32
				status.Store(c.status)
				accepted, stop := o.workOnBadJobs(c.slots, &status)
				defer stop()
				for began := time.Now(); accepted.Load() < 20; time.Sleep(50 * time.Millisecond) {
					if time.Since(began) > 10*time.Second {
						t.Fatalf("%d of 20 good jobs ran", accepted.Load())
					}
				}
				if c.bad == 15 || c.brokers == 3 { // The others need the brake's final pause for many minutes.
					time.Sleep(55 * time.Second) // Polling for so long would cost more.
					o.awaitPending("jobs", c.bad)
				}
			})
		})
	}
}

func TestBrokenWorkerKeepsTheBacklog(t *testing.T) {
	for flags, failure := range map[string]int32{"": 422, " --backoff 0 --max-deliveries 2": 500} {
		t.Run(fmt.Sprint(failure, flags), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const jobs = 300
				o := newOperator(t, 1)
				o.Sluice("queue create jobs -p 1" + flags)
				o.Sluice("produce jobs", slices.Repeat([]string{"bad"}, jobs)...)
				var status atomic.Int32
				status.Store(failure)
				accepted, stop := o.workOnBadJobs(8, &status)
				defer stop()
				time.Sleep(time.Minute)
				status.Store(http.StatusOK)
				o.Await("lag 0", "queue describe jobs")
				if dead := jobs - accepted.Load(); dead > 30 {
					t.Errorf("%d of %d jobs became dead letters within a minute", dead, jobs)
				}
			})
		})
	}
}

// TestOutageLeavesRetries has a service that is down for 40 s, and then fails each job once more.
func TestOutageLeavesRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs = 100
		o := newOperator(t, 1)
		o.Sluice("queue create jobs -p 1")
		o.Sluice("produce jobs", jobNames(0, jobs)...)
		var accepted atomic.Int32
		var tried sync.Map
		repaired := time.Now().Add(40 * time.Second)
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if time.Now().After(repaired) {
				if _, again := tried.LoadOrStore(r.Header.Get("Sluice-Job-Offset"), true); again {
					accepted.Add(1)
					return
				}
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		}))
		service.Start()

		// Each dead letter can take a pause of 20 s, so those that are allowed outlast the usual limit of a command.
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		usual := o.Command("queue work jobs --concurrency 8 --until-empty --post " + service.URL)
		worker := process.Command(ctx, usual.Program, usual.Args...)
		if out, err := worker.CombinedOutput(); worker.ExitCode() < 0 {
			t.Fatalf("the worker has not emptied the queue: %v\n%s", err, out)
		}

		if dead := jobs - accepted.Load(); dead > 10 {
			t.Errorf("%d of %d jobs became dead letters", dead, jobs)
		}
	})
}

func TestRedriveGroupIsProtected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const group = "sluice-redrive-dlq.jobs"
		o := newOperator(t, 3)
		o.rejectedQueue("jobs", []string{"a", "b"})
		for _, command := range []string{
			"group delete %s --yes", "group delete-offsets %s --topic dlq.jobs --yes", "consume dlq.jobs -e -g %s",
			"group seek %s --to end", "group seek %s --by 1",
		} {
			o.fails(fmt.Sprintf(command, group), 4, "sluice redrive dlq.jobs --list")
		}
		o.Await("run sluice redrive dlq.jobs", "group describe "+group)
		cl := o.Connect()
		joined, err := (&kmsg.JoinGroupRequest{Group: group, ProtocolType: "consumer"}).RequestWith(t.Context(), cl)
		o.Must(err)
		beat, err := (&kmsg.ConsumerGroupHeartbeatRequest{Group: group}).RequestWith(t.Context(), cl)
		o.Must(err)
		latest := o.Connect(kgo.MaxVersions(nil))
		share, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: []string{"dlq.jobs"}}).RequestWith(t.Context(), latest)
		o.Must(err)
		streams, err := (&kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: "m"}).RequestWith(t.Context(), latest.SeedBrokers()[0])
		o.Must(err)
		for protocol, code := range []int16{joined.ErrorCode, beat.ErrorCode, share.ErrorCode, streams.ErrorCode} {
			if code != kerr.InvalidGroupID.Code {
				t.Errorf("a member of protocol %d gets the error code %d", protocol, code)
			}
		}

		adm := kadm.NewClient(cl) // as Kafka's tools do
		_, deletion := adm.DeleteGroup(t.Context(), group)
		_, offsetDeletion := adm.DeleteOffsets(t.Context(), group, kadm.TopicsSet{"dlq.jobs": {0: {}}})
		if !errors.Is(deletion, kerr.InvalidGroupID) || !errors.Is(offsetDeletion, kerr.InvalidGroupID) {
			t.Errorf("deleting the group: %v; deleting its offsets: %v", deletion, offsetDeletion)
		}

		o.Sluice("topic create dlq.other -p 1 -c retention.policy=acked -c retention.acked.groups=sluice-redrive-dlq.other")
		o.Sluice("produce dlq.other", "letter")
		remedy := "group seek sluice-redrive-dlq.other --to start --topic dlq.other"
		cleared := o.Problem("retention_blocked")
		o.fails("cluster health", 1, "sluice "+remedy)
		o.Sluice(remedy)
		cleared()
		o.Sluice("redrive jobs")
		o.prints("consume jobs --share -g jobs -e", "a", "b")
		o.Sluice("queue delete jobs --yes")
		o.fails("group describe "+group, 3, "does not exist")
	})
}
