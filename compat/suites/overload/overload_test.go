//go:build synctests

package overload

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const diskRate = 16 << 20

// rig has the topic bulk on disks of diskRate.
type rig struct {
	*site.Site
	admin *kadm.Client
}

func start(t *testing.T, brokers, partitions int) *rig {
	r := startEmpty(t, brokers)
	r.Sluice(fmt.Sprintf("topic create bulk -p %d -r %d", partitions, brokers))
	return r
}

// startEmpty leaves the topic to the caller.
func startEmpty(t *testing.T, brokers int, overrides ...string) *rig {
	s := site.Start(t, brokers, append(overrides, "sluice.wal.max.bytes=0", "sluice.balancer.enable=false")...)
	for _, b := range s.Brokers {
		bubble.LimitDisk(b, "bulk", diskRate)
	}
	return &rig{Site: s, admin: kadm.NewClient(s.Connect())}
}

func (r *rig) startApplication() *overload.Application {
	for _, topic := range []string{"events", "ledger", "jobs"} {
		r.Sluice(fmt.Sprintf("topic create %s -p %d -r %[2]d", topic, len(r.Brokers)))
	}

	app, err := overload.Start(r.T.Context(), r.Seeds(), overload.Topics{Events: "events", Ledger: "ledger", Jobs: "jobs"})
	r.T.Cleanup(app.Close)
	r.Must(err)
	return app
}

func (r *rig) epochs() overload.Epochs {
	epochs, err := overload.ReadEpochs(r.T.Context(), r.admin)
	r.Must(err)
	return epochs
}

// begin runs a load in the background. The result waits until its records are stored, each once.
func (r *rig) begin(load overload.Load) (await func()) {
	sent := make(chan error, 1)
	go func() { sent <- load.Run(r.T.Context(), r.Seeds(), "bulk") }()

	return func() {
		r.Must(<-sent)
		r.awaitStored("bulk", load.Records())
	}
}

func (r *rig) awaitStored(topic string, records int64) {
	r.Eventually(func() error {
		stored, err := overload.Stored(r.T.Context(), r.admin, topic)
		if err == nil && stored != records {
			err = fmt.Errorf("%s has %d of %d records", topic, stored, records)
		}
		return err
	})
}

func lasting(d time.Duration, clients, acks, batchBytes int) overload.Load {
	return overload.Load{Clients: clients, Acks: acks, BatchBytes: batchBytes, RecordBytes: 15 << 10, Bytes: int64(d.Seconds() * diskRate)}
}

// besideApplication runs a job, which must not disturb the application, and returns its duration.
func (r *rig) besideApplication(job func()) (took time.Duration) {
	app := r.startApplication()
	before := r.epochs()
	seen := app.During(func() {
		began := time.Now()
		job()
		took = time.Since(began)
	})

	if len(seen.Failures) > 0 {
		r.T.Errorf("the application has failed: %v", seen.Failures)
	}
	if n := r.epochs().ChangedSince(before); n > 0 {
		r.T.Errorf("%d partitions have had an election", n)
	}

	// A transaction is three commits in a row, and a job may wait for the acknowledgement of the one before.
	for name, c := range map[string]struct {
		overload.Latencies
		limit time.Duration
	}{
		"events":       {seen.Events, time.Second},
		"commits":      {seen.Commits, time.Second},
		"jobs":         {seen.Jobs, 2 * time.Second},
		"transactions": {seen.Transactions, 3 * time.Second},
	} {
		r.T.Logf("%s: %d, p50 %v, p99 %v", name, len(c.Latencies), c.Quantile(0.5), c.Quantile(0.99))
		if len(c.Latencies) < 3 || c.Quantile(0.99) > c.limit {
			r.T.Errorf("%s: too few, or a p99 above %v", name, c.limit)
		}
	}
	return took
}

func TestBulkLoadDoesNotStallOthers(t *testing.T) {
	const length = 6 * time.Second
	for name, c := range map[string]struct {
		brokers    int
		durability string
		load       overload.Load
	}{
		"acks=1 on one broker":       {1, "strict", lasting(length, 8, 1, 1<<20)},
		"a relaxed topic":            {1, "relaxed", lasting(length, 2, -1, 1<<20)},
		"acks=1":                     {3, "strict", lasting(length, 1, 1, 256<<10)},
		"acks=all from many clients": {3, "strict", lasting(length, 40, -1, 64<<10)},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, c.brokers, 3)
				r.Sluice("topic alter bulk -c sluice.durability=" + c.durability)
				if took := r.besideApplication(func() { r.begin(c.load)() }); took > length*5/4 {
					t.Errorf("the load took %v, and the disks need %v", took, length)
				}
			})
		})
	}
}

// TestBacklogBeyondTheTimeout has more in flight than the disk takes within the clients' timeout of 10 s.
func TestBacklogBeyondTheTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 12)
		r.besideApplication(func() { r.begin(lasting(14*time.Second, 32, -1, 256<<10))() })
	})
}

func TestRelaxedLoadAloneIsNotSlowed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 1)
		r.Sluice("topic alter bulk -c sluice.durability=relaxed")

		began := time.Now()
		r.begin(lasting(2*time.Second, 1, -1, 1<<20))()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the load took %v, although nobody waits for its syncs", took)
		}
	})
}

func TestOperatorSeesWhoIsSlowed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte("long-enough-for-the-secret-of-the-peers"), 0o600))
		r := startEmpty(t, 3, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "sluice.peer.secret.file="+secret)
		r.Sluice("topic create bulk -p 1 -r 3")
		await := r.begin(lasting(5*time.Second, 1, 1, 1<<20))

		cleared := r.Problem("writes_slowed")
		r.Expect(0, `to the rate of its disk.*client "`+overload.ClientID+`".*: bulk`, "cluster health")
		r.Expect(0, `disk, client "`+overload.ClientID+`".*topic bulk`, "cluster latency")
		r.Responds(r.Brokers[0].HTTP(), "/brokers", http.StatusOK, "For admission")
		if !regexp.MustCompile(`sluice_writes_slowed_seconds_total\{cause="disk"\} [1-9]`).MatchString(r.GetAll("/metrics")) {
			t.Error("the metric does not count the wait")
		}

		r.Sluice("acl create --principal ANONYMOUS --operation all --topic bulk")
		r.Sluice("acl create --principal ANONYMOUS --operation describe --topic bulk --deny")
		r.Await("may not describe has a problem of kind writes_slowed", "cluster health")
		for _, command := range []string{"cluster health", "cluster latency", "cluster latency -o json"} {
			if out := r.Sluice(command); strings.Contains(out, overload.ClientID) || strings.Contains(out, "bulk") {
				t.Errorf("%s names a hidden topic or its writer:\n%s", command, out)
			}
		}
		r.Expect(0, `"cause": "disk"`, "cluster latency -o json")
		r.Sluice("acl delete --yes --permission deny --principal ANONYMOUS --topic bulk")

		await()
		cleared()
	})
}

// TestDeletedTopicEndsTheWait deletes a topic whose disk hardly moves while its writer waits for admission.
func TestDeletedTopicEndsTheWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 1)
		r.Sluice("topic create doomed -p 1 -r 1")
		bubble.LimitDisk(r.Brokers[0], "doomed", 1<<20)

		ended := make(chan error, 1)
		go func() { ended <- lasting(time.Second, 1, 1, 1<<20).Run(r.T.Context(), r.Seeds(), "doomed") }()
		time.Sleep(2 * time.Second)
		r.Sluice("topic delete doomed --yes")
		if <-ended == nil {
			t.Error("the load has ended before the deletion")
		}

		began := time.Now()
		r.begin(lasting(time.Second, 1, 1, 1<<20))()
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("a load on another topic took %v", took)
		}
	})
}

// TestDistanceKeepsTheRate needs a window of many batches, because each takes a round trip.
func TestDistanceKeepsTheRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bubble.SetDistances(bubble.Distances{Brokers: 150 * time.Millisecond})
		r := start(t, 3, 1)
		time.Sleep(3 * time.Second) // The brokers measure the round trip.

		const length = 4 * time.Second
		began := time.Now()
		r.begin(lasting(length, 4, -1, 1<<20))()
		if took := time.Since(began); took > length+2*time.Second {
			t.Errorf("the load took %v, and the disks need %v", took, length)
		}
	})
}
