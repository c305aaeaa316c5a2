package zones

import (
	"context"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	throughBucket = "sluice.replication.path=bucket"
	viaBucket     = `sluice_replication_path_bytes_total{path="bucket"}`
	betweenPeers  = "sluice_peer_sent_bytes_total"
	// secret begins every value.
	secret = "a value that the bucket must not show "
)

// zoned is three brokers with racks.
type zoned struct{ *site.Site }

// startZoned returns once the brokers may write to the store.
func startZoned(t *testing.T, settings ...string) zoned { return startInRacks(t, "123", settings...) }

// startInRacks puts each broker into the rack "zone-" and its character of racks.
func startInRacks(t *testing.T, racks string, settings ...string) zoned {
	z := zoned{site.New(t, 3, cluster.Options{Overrides: slices.Concat([]string{
		"default.replication.factor=3", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "sluice.remote.owner.interval.ms=2000",
	}, settings)})}
	for i, b := range z.Brokers {
		b.Override("broker.rack=zone-" + racks[i:i+1])
	}
	z.Start()
	z.awaitLeases()
	return z
}

func (z zoned) awaitLeases() {
	z.T.Helper()
	z.Poll("the brokers' leases", func() bool { return z.sum("sluice_remote_owned") == float64(len(z.Brokers)) })
}

// sum adds the series that begin with a text, over the running brokers.
func (z zoned) sum(series string) (total float64) {
	z.T.Helper()
	for _, match := range regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(series)+`\S* (\S+)$`).FindAllStringSubmatch(z.GetAll("/metrics"), -1) {
		value, err := strconv.ParseFloat(match[1], 64)
		z.Must(err)
		total += value
	}
	return total
}

// growth returns by how much a counter rises in some time.
func (z zoned) growth(series string, during time.Duration) float64 {
	z.T.Helper()
	before := z.sum(series)
	time.Sleep(during)
	return z.sum(series) - before
}

// stream writes numbered records to the three partitions of a topic at a steady rate, whatever their latency.
type stream struct {
	z      zoned
	topic  string
	cancel context.CancelFunc
	ended  sync.WaitGroup

	mu    sync.Mutex
	sent  int
	waits []time.Duration
}

// streamEvery separates the records of a stream.
const streamEvery = 40 * time.Millisecond

// stream fails the test if the producer gets an error, even one that it could retry, unless tolerant is set.
func (z zoned) stream(topic string, size int, tolerant bool) *stream {
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if !tolerant {
		opts = append(opts, kgo.RecordRetries(0), kgo.AllowIdempotentProduceCancellation())
	}
	client := z.Connect(opts...)

	ctx, cancel := context.WithCancel(z.T.Context())
	s := &stream{z: z, topic: topic, cancel: cancel}
	s.ended.Go(func() {
		for ctx.Err() == nil {
			s.send(client, size)
			time.Sleep(streamEvery)
		}
	})
	z.T.Cleanup(s.stop)
	return s
}

func (s *stream) send(client *kgo.Client, size int) {
	s.mu.Lock()
	n := s.sent
	s.sent++
	s.mu.Unlock()

	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(value) // It never fails.
	copy(value, secret)

	began := time.Now()
	s.ended.Add(1)
	record := &kgo.Record{Partition: int32(n % 3), Key: []byte(strconv.Itoa(n)), Value: value}
	client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
		defer s.ended.Done()
		if err != nil {
			s.z.T.Errorf("record %d of %s: %v", n, s.topic, err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waits = append(s.waits, time.Since(began))
	})
}

// stop waits for all acknowledgements.
func (s *stream) stop() {
	s.cancel()
	s.ended.Wait()
}

// latencies returns the median and the longest wait since its last call.
func (s *stream) latencies() (median, longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waits) == 0 {
		s.z.T.Fatalf("no record of %s was acknowledged", s.topic)
	}

	waits := slices.Sorted(slices.Values(s.waits))
	s.waits = nil
	return waits[len(waits)/2], waits[len(waits)-1]
}

// verify stops the stream, and requires each record once and in its partition's order.
func (s *stream) verify() {
	s.stop()
	ctx, cancel := context.WithTimeout(s.z.T.Context(), site.Patience)
	defer cancel()

	client := s.z.Connect(kgo.ConsumeTopics(s.topic))
	next := []int{0, 1, 2}
	for read := 0; read < s.sent; {
		fetches := client.PollFetches(ctx)
		s.z.Must(fetches.Err())
		for _, r := range fetches.Records() {
			if want := strconv.Itoa(next[r.Partition]); string(r.Key) != want {
				s.z.T.Fatalf("%s/%d has record %s at offset %d, want %s", s.topic, r.Partition, r.Key, r.Offset, want)
			}
			next[r.Partition] += 3
			read++
		}
	}
}
