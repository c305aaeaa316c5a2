package rolling

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

const (
	topic      = "t"
	partitions = 12
	every      = 10 * time.Millisecond // between two records of a partition
	// bound is what no silence may pass on a machine that has other work, too. The aim is 300 ms for 99 of 100.
	bound = 20 * time.Second
)

// load writes to every partition at a steady pace, whatever becomes of earlier records.
type load struct {
	t      *testing.T
	cl     *kgo.Client
	failed atomic.Int64
	acked  atomic.Int64
	read   atomic.Int64

	mu     sync.Mutex
	last   [partitions]time.Time     // acknowledgement
	silent [partitions]time.Duration // the longest time without one, since reset
}

func (l *load) acknowledged(r *kgo.Record, err error) {
	if err != nil {
		l.failed.Add(1)
		l.t.Errorf("record of partition %d: %v", r.Partition, err)
		return
	}
	l.acked.Add(1)
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := l.last[r.Partition]; !last.IsZero() {
		l.silent[r.Partition] = max(l.silent[r.Partition], now.Sub(last))
	}
	l.last[r.Partition] = now
}

// reset gives the longest silence of each partition since the last call.
func (l *load) reset() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := slices.Clone(l.silent[:])
	clear(l.silent[:])
	return out
}

func (l *load) write(ctx context.Context) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		<-tick.C
		for p := range int32(partitions) {
			l.cl.Produce(context.Background(), &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 100)}, l.acknowledged)
		}
	}
}

func (l *load) consume(ctx context.Context, seeds []string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topic))
	if err != nil {
		l.t.Error(err)
		return
	}
	defer cl.Close()
	for ctx.Err() == nil {
		f := cl.PollFetches(ctx)
		f.EachError(func(_ string, p int32, err error) {
			if ctx.Err() == nil {
				l.t.Errorf("consumer, partition %d: %v", p, err)
			}
		})
		l.read.Add(int64(f.NumRecords()))
	}
}

// until asks a broker until it answers 200.
func until(t *testing.T, b *cluster.Broker, path string) time.Duration {
	t.Helper()
	c := http.Client{Timeout: 2 * time.Second}
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		resp, err := c.Get("http://" + b.HTTP() + path)
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return time.Since(began)
			}
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("%s is not 200: %v, %v", path, resp, err)
		}
	}
}

// TestRollingRestart: no client sees an error, and no partition is silent for long.
func TestRollingRestart(t *testing.T) {
	rounds := tier.Of(t, 1, 0)
	brokers := cluster.StartSeveral(t, 3, cluster.Options{Overrides: []string{
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=4",
	}})
	var seeds []string
	for _, b := range brokers {
		seeds = append(seeds, b.Address())
		until(t, b, "/readyz")
	}
	l := &load{t: t}
	var err error
	if l.cl, err = kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		t.Fatal(err)
	}
	defer l.cl.Close()
	if _, err := kadm.NewClient(l.cl).CreateTopic(t.Context(), partitions, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	writing, enough := context.WithCancel(t.Context())
	reading, end := context.WithCancel(t.Context())
	defer end()
	var writer, reader sync.WaitGroup
	writer.Go(func() { l.write(writing) })
	reader.Go(func() { l.consume(reading, seeds) })
	time.Sleep(2 * time.Second)
	calm := l.reset()
	var gaps []time.Duration
	for range rounds.Amount {
		for i, b := range brokers {
			safe := until(t, b, "/api/v1/safe-to-restart")
			began := time.Now()
			if err := b.Stop(); err != nil {
				t.Error(err)
			}
			stopped := time.Since(began)
			if err := b.TryRestart(); err != nil {
				t.Fatal(err)
			}
			ready := until(t, b, "/readyz")
			time.Sleep(500 * time.Millisecond)
			each := l.reset()
			t.Logf("broker %d: safe after %s, stopped in %s, ready %s after its port opened; longest silence of each partition %s",
				i+1, short(safe), short(stopped), short(ready), short(each...))
			gaps = append(gaps, each...)
		}
	}
	enough()
	writer.Wait()
	if err := l.cl.Flush(t.Context()); err != nil {
		t.Error(err)
	}
	for deadline := time.Now().Add(30 * time.Second); l.read.Load() < l.acked.Load(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Errorf("the group has read %d of %d records", l.read.Load(), l.acked.Load())
			break
		}
	}
	end()
	reader.Wait()
	slices.Sort(gaps)
	slices.Sort(calm)
	worst := gaps[len(gaps)-1]
	rounds.Report(t, "%d restarts, %d records acknowledged, %d failed, %d read; silence of a partition around a restart: "+
		"median %s, 99 of 100 %s, longest %s; longest before %s", len(gaps)/partitions, l.acked.Load(), l.failed.Load(), l.read.Load(),
		short(gaps[len(gaps)/2]), short(gaps[len(gaps)*99/100]), short(worst), short(calm[len(calm)-1]))
	if worst > bound {
		t.Errorf("a partition was silent for %s", worst)
	}
}

func short(all ...time.Duration) string {
	out := ""
	for i, d := range all {
		if i > 0 {
			out += " "
		}
		out += fmt.Sprint(d.Round(time.Millisecond))
	}
	return out
}
