//go:build synctests

package zones

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
)

const rackAware = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"

// cloud is a zoned cluster in a bubble, whose store takes 100 to 200 ms for a request.
type cloud struct {
	zoned
	store *remotetest.Bucket
}

func inCloud(t *testing.T, test func(c cloud)) { inCloudRacks(t, "123", test) }

func inCloudRacks(t *testing.T, racks string, test func(c cloud)) { inCloudWith(t, racks, nil, test) }

func inCloudWith(t *testing.T, racks string, overrides []string, test func(c cloud)) {
	bubble.Test(t, func(t *testing.T) {
		store, settings := bubble.NewBucket()
		c := cloud{store: store}
		c.setFault(nil)
		c.zoned = startInRacks(t, racks, slices.Concat(settings, overrides, []string{rackAware})...)
		test(c)
	})
}

// fault changes the treatment of a request under transit/.
type fault func(op remotetest.Op, f *remotetest.Fault)

// setFault replaces the fault. Nil ends it. Other keys have none, so the brokers keep their leases.
func (c cloud) setFault(change fault) {
	random := rand.New(rand.NewPCG(1, 2))
	c.store.SetFaults(func(op remotetest.Op, key string) remotetest.Fault {
		f := remotetest.Fault{Delay: time.Duration(100+random.IntN(100)) * time.Millisecond}
		if change != nil && strings.HasPrefix(key, bucket.TransitPrefix) {
			change(op, &f)
		}
		return f
	})
}

// awaitSaving waits until a stream's records no longer pass between the brokers.
func (c cloud) awaitSaving(size int) {
	c.T.Helper()
	direct := float64(2 * size * int(2*time.Second/streamEvery))
	c.Poll("the saving", func() bool { return c.growth(betweenPeers, 2*time.Second) < direct/20 })
}

func (c cloud) awaitEmptyTransit(within time.Duration) {
	c.T.Helper()
	time.Sleep(within)
	if left := c.store.Keys(bucket.TransitPrefix); len(left) > 0 {
		c.T.Errorf("%d objects are left after %v, such as %s", len(left), within, left[0])
	}
}

const recordSize = 32 << 10

// TestLiveTopicSwitchesItsPath compares both paths under the same load.
//
// Dynamic settings: sluice.replication.path.
func TestLiveTopicSwitchesItsPath(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t other -p 3")
		c.Healthy()
		s, other := c.stream("t", recordSize, false), c.stream("other", 100, false)
		time.Sleep(2 * time.Second)
		other.latencies()
		direct := c.growth(betweenPeers, 4*time.Second)
		_, otherBefore := other.latencies()
		if c.store.Count(remotetest.Delete) > 0 || c.sum("sluice_replication_bucket_requests_total") > 0 {
			c.T.Error("a cluster without the setting has sent requests for it")
		}

		c.Sluice("topic alter t -c " + throughBucket)
		c.awaitSaving(recordSize)
		s.latencies()
		puts := c.store.Count(remotetest.Put)
		if left := c.growth(betweenPeers, 4*time.Second); left > direct/20 {
			c.T.Errorf("%.0f of %.0f bytes still pass between the brokers", left, direct)
		}
		if n := c.store.Count(remotetest.Put) - puts; n > 3*4*4+10 { // The owner object and backups are among the ten.
			c.T.Errorf("three brokers made %d uploads in 4 s", n)
		}
		delivery := c.sum("sluice_replication_bucket_delivery_seconds_total") / c.sum("sluice_replication_bucket_deliveries_total")
		if !(delivery >= 0.2 && delivery < 0.45) { // an upload and a download
			c.T.Errorf("the metrics give a delivery %v s", delivery)
		}
		if median, _ := s.latencies(); median > 500*time.Millisecond {
			c.T.Errorf("the median acknowledgement took %v", median)
		}

		for range 20 {
			c.Sluice("cluster health")
			for _, key := range c.store.Keys(bucket.TransitPrefix) {
				if data, _ := c.store.Object(key); bytes.Contains(data, []byte(secret)) {
					c.T.Fatalf("%s has a readable value", key)
				}
			}
			time.Sleep(110 * time.Millisecond)
		}
		if _, longest := other.latencies(); longest > otherBefore+2*time.Millisecond {
			c.T.Errorf("another topic's longest write took %v, and %v before", longest, otherBefore)
		}

		c.Sluice("topic alter t -c sluice.replication.path=direct")
		time.Sleep(time.Second)
		if _, longest := s.latencies(); longest > time.Second || c.sum("sluice_replication_bucket_fallbacks_total") > 0 {
			c.T.Errorf("the longest write took %v, with %v fallbacks", longest, c.sum("sluice_replication_bucket_fallbacks_total"))
		}
		c.awaitEmptyTransit(time.Second)
		if median, _ := s.latencies(); median > 20*time.Millisecond {
			c.T.Errorf("after the switch back, the median acknowledgement took %v", median)
		}
		s.verify()
	})
}

var errSlowDown = errors.New("status 503: SlowDown")

func on(op remotetest.Op, change func(*remotetest.Fault)) fault {
	return func(this remotetest.Op, f *remotetest.Fault) {
		if this == op {
			change(f)
		}
	}
}

var storeFaults = []struct {
	name  string
	fault fault
}{
	{"stops", func(_ remotetest.Op, f *remotetest.Fault) { f.Err = remotetest.ErrInjected }},
	{"hangs", func(_ remotetest.Op, f *remotetest.Fault) { f.Hang = true }},
	{"throttles", func(_ remotetest.Op, f *remotetest.Fault) {
		if f.Delay.Milliseconds()%3 == 0 {
			f.Err = errSlowDown
		}
	}},
	{"is slow", func(_ remotetest.Op, f *remotetest.Fault) { f.Delay *= 5 }},
	{"hangs downloads", on(remotetest.Get, func(f *remotetest.Fault) { f.Hang = true })},
	{"loses objects", on(remotetest.Get, func(f *remotetest.Fault) { f.Err = bucket.ErrNotFound })},
	{"corrupts objects", on(remotetest.Get, func(f *remotetest.Fault) { f.Corrupt = true })},
	{"completes uploads late", on(remotetest.Put, func(f *remotetest.Fault) { f.Late = 3 * time.Second })},
}

func TestWritesContinueThroughStoreFaults(t *testing.T) {
	t.Parallel()
	for _, f := range storeFaults {
		t.Run(f.name, func(t *testing.T) {
			inCloud(t, func(c cloud) {
				const size = 16 << 10
				c.Sluice("topic create t -p 3 -c " + throughBucket)
				c.Healthy()
				s := c.stream("t", size, false)
				c.awaitSaving(size)

				c.setFault(f.fault)
				time.Sleep(6 * time.Second)
				c.Sluice("cluster health")
				if c.sum("sluice_replication_bucket_fallbacks_total") == 0 {
					c.T.Error("no fallback was counted")
				}

				s.verify()
				if _, longest := s.latencies(); longest > 3*time.Second {
					c.T.Errorf("the longest write took %v", longest)
				}

				c.setFault(nil)
				time.Sleep(30 * time.Second) // the first pause
				c.stream("t", size, false)
				c.awaitSaving(size)
			})
		})
	}
}

// trickle writes a record every five seconds.
func (c cloud) trickle(topic string, during time.Duration) {
	client := c.Connect(kgo.DefaultProduceTopic(topic))
	defer client.Close()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(5 * time.Second) {
		c.Must(client.ProduceSync(c.T.Context(), kgo.StringRecord(secret)).FirstErr())
	}
}

func TestHealthNamesALastingFallback(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t -p 1 -c " + throughBucket)
		c.setFault(on(remotetest.Put, func(f *remotetest.Fault) { f.Err = errSlowDown }))
		c.trickle("t", 6*time.Minute)
		c.NoProblems()

		c.trickle("t", 3*time.Minute)
		cleared := c.Problem("replication_direct")
		c.Expect(0, `has sent records to broker \d \(and 1 more\) directly.*SlowDown`, "cluster health")

		c.Sluice("topic alter t -c sluice.replication.path=direct")
		c.trickle("t", 2*time.Minute)
		cleared()
	})
}

func TestControllerDeletesForgottenObjects(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t -p 1 -c " + throughBucket)
		c.setFault(on(remotetest.Delete, func(f *remotetest.Fault) { f.Err = remotetest.ErrInjected }))
		c.trickle("t", 15*time.Second)
		c.Sluice("topic delete t --yes")
		time.Sleep(2 * time.Minute)
		cleared := c.Problem("remote_purge_failing")

		c.setFault(nil)
		c.awaitEmptyTransit(65 * time.Second)
		cleared()

		for n := range 3500 { // Three brokers create as many in five minutes.
			c.store.SetObject(fmt.Sprint(bucket.TransitPrefix, "1/", n), []byte("left"))
		}
		c.Sluice("topic create u -p 1 -c " + throughBucket)
		c.awaitEmptyTransit(3 * time.Minute)
	})
}

func TestTransactionsOfOtherTopicsDoNotWaitForTheBucket(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t -p 3 -c " + throughBucket)
		c.Sluice("topic create other -p 3")
		c.Healthy()
		transact := func(topic string) func() time.Duration {
			client := c.Connect(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
			return func() time.Duration {
				began := time.Now()
				err := errors.Join(client.BeginTransaction(),
					client.ProduceSync(c.T.Context(), &kgo.Record{Partition: 0}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 2}).FirstErr(),
					client.EndTransaction(c.T.Context(), kgo.TryCommit))
				if err != nil {
					c.T.Errorf("a transaction on %s: %v", topic, err)
				}
				return time.Since(began)
			}
		}
		slow, fast := transact("t"), transact("other")
		warmUps := 0
		for ; c.sum(viaBucket) == 0 && warmUps < 10; warmUps++ { // The brokers test the store first.
			slow()
			time.Sleep(500 * time.Millisecond)
		}
		fast()

		const transactions = 6
		done := make(chan struct{})
		go func() {
			defer close(done)
			for range transactions {
				if took := slow(); took > 2*time.Second {
					c.T.Errorf("a transaction through the bucket took %v", took)
				}
			}
		}()
		for running := true; running; {
			if took := fast(); took > 90*time.Millisecond { // A wait for the bucket takes at least 200 ms.
				c.T.Errorf("a transaction on another topic took %v", took)
			}
			select {
			case <-done:
				running = false
			case <-time.After(30 * time.Millisecond):
			}
		}

		if got := strings.Count(c.Sluice("consume -e t"), "\n"); got != 3*(transactions+warmUps) || c.sum(viaBucket) == 0 {
			c.T.Errorf("t has %d committed records, and %v bytes took the bucket", got, c.sum(viaBucket))
		}
	})
}

func TestRollingRestartTakesNoLongerThroughTheBucket(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t -p 3")
		s := c.stream("t", recordSize, true)
		restart := func() (longest time.Duration) {
			for n := 1; n <= len(c.Brokers); n++ {
				time.Sleep(12 * time.Second) // Leadership returns, and the broker gets its lease.
				began := time.Now()
				c.Stop(n)
				c.Start(n)
				c.Healthy()
				longest = max(longest, time.Since(began))
			}
			return longest
		}

		direct := restart()
		c.Sluice("topic alter t -c " + throughBucket)
		// A shutdown waits 200 ms more if it has answered a producer meanwhile, and each of the three steps polls. A wait for
		// the bucket's deadline would add 1.5 s.
		if took := restart(); took > direct+time.Second {
			c.T.Errorf("the longest restart took %v, and %v with direct replication", took, direct)
		}
		c.awaitSaving(recordSize)
		s.verify()
	})
}

func TestPathNeedsABucketAndRacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		site.Start(t, 1).Expect(1, "needs object storage. Set sluice.remote.url", "topic create t -c "+throughBucket)

		_, settings := bubble.NewBucket()
		s := site.Start(t, 3, append(settings, "broker.rack=one", "offsets.topic.num.partitions=1")...)
		s.Sluice("topic create t")
		s.Expect(1, "at least two racks.*broker.rack", "topic alter t -c "+throughBucket)
		s.Expect(1, "direct, bucket", "topic alter t -c sluice.replication.path=s3")
		s.Expect(2, "no cluster default", "config set broker "+throughBucket)
	})
}
