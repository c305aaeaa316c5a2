package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/compat/rigs/shareconsumer"
)

const (
	queueTopic, letterTopic = "jobs", "dlq.jobs"
	queuePartitions         = 3
	// drainTime is how long before the end of a run the producer stops, so that draining overlaps the last fault.
	drainTime = 5 * time.Second
)

// queueLoad is a producer and two share groups on a topic with acked retention.
type queueLoad struct {
	t         *testing.T
	seeds     []string
	client    *kgo.Client
	producing context.Context // consumers are killed only until it ends
	producer  sync.WaitGroup
	stop      func()

	stopProducing func()

	mu       sync.Mutex
	history  queuecheck.History
	logStart [queuePartitions]int64
	logEnd   [queuePartitions]int64
	kills    int
}

func startQueue(t *testing.T, seeds []string, seed uint64, lasts time.Duration) *queueLoad {
	q := &queueLoad{t: t, seeds: seeds}
	q.history.Groups = []queuecheck.Group{
		{Name: "ordered", DeliveryLimit: 5, KeyOrder: true, Delays: true}, {Name: "plain", DeliveryLimit: 3},
	}
	q.client = q.newClient(kgo.DefaultProduceTopic(queueTopic), kgo.UnknownTopicRetries(-1))
	t.Cleanup(q.client.Close)
	if err := q.create(t.Context()); err != nil {
		t.Fatal(err)
	}
	var clients sync.WaitGroup
	running, stop := context.WithCancel(t.Context())
	producing, stopProducing := context.WithTimeout(running, max(lasts-drainTime, lasts/2))
	q.producing, q.stop = producing, func() {
		stopProducing()
		stop()
		q.producer.Wait()
		clients.Wait()
	}
	q.stopProducing = stopProducing
	t.Cleanup(q.stop)
	q.producer.Go(func() { q.produce(running, rand.New(rand.NewPCG(seed, 0))) })
	clients.Go(func() { q.watchRetention(running) })
	for i := range uint64(4) {
		clients.Go(func() {
			for rng := rand.New(rand.NewPCG(seed, i+1)); running.Err() == nil; {
				q.consume(running, q.history.Groups[i%2].Name, rng)
			}
		})
	}
	return q
}

// newClient returns a client that gives up quickly on a broker that is paused or partitioned.
func (q *queueLoad) newClient(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(q.seeds...), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(),
		kgo.DialTimeout(time.Second), kgo.RequestTimeoutOverhead(2*time.Second), kgo.ProduceRequestTimeout(time.Second),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	if err != nil {
		panic(err) // only invalid options fail
	}
	return cl
}

func (q *queueLoad) create(ctx context.Context) error {
	admin := kadm.NewClient(q.client)
	if _, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, letterTopic); err != nil {
		return err
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, g := range q.history.Groups {
		res := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name}
		for name, value := range g.Settings(letterTopic) {
			res.Configs = append(res.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		req.Resources = append(req.Resources, res)
	}
	resp, err := req.RequestWith(ctx, q.client)
	if err != nil {
		return err
	}
	// The topic comes last, so that a broker that knows it also knows the group settings.
	_, err = admin.CreateTopic(ctx, queuePartitions, 3, map[string]*string{
		"retention.policy": new("acked"), "retention.acked.groups": new("ordered,plain"),
	}, queueTopic)
	for _, res := range resp.Resources {
		err = errors.Join(err, kerr.ErrorForCode(res.ErrorCode))
	}
	return err
}

// produce writes batches of several records, and retries each until it is acknowledged.
func (q *queueLoad) produce(ctx context.Context, rng *rand.Rand) {
	for n := 0; q.producing.Err() == nil; n++ {
		r := queuecheck.Record{Key: fmt.Sprint("key", rng.IntN(150)), Value: fmt.Sprint("job ", n)}
		rec := kgo.KeyStringRecord(r.Key, r.Value)
		if rng.IntN(10) == 0 {
			r.NotBefore = time.UnixMilli(time.Now().UnixMilli() + rng.Int64N(2000))
			rec.Headers = []kgo.RecordHeader{{Key: queuecheck.DelayHeader, Value: fmt.Append(nil, r.NotBefore.UnixMilli())}}
		}
		q.client.Produce(ctx, rec, func(rec *kgo.Record, err error) {
			q.mu.Lock()
			defer q.mu.Unlock()
			if err == nil {
				r.Position = queuecheck.Position{Partition: rec.Partition, Offset: rec.Offset}
				q.history.Records, q.logEnd[rec.Partition] = append(q.history.Records, r), rec.Offset+1
			} else if ctx.Err() == nil {
				q.t.Errorf("produce %q: %v", r.Value, err)
			}
		})
		if n%10 == 0 {
			time.Sleep(200 * time.Millisecond)
		}
	}
}

// consume runs a consumer until the context ends, or kills it at a random moment at which it holds records.
func (q *queueLoad) consume(ctx context.Context, group string, rng *rand.Rand) {
	c := shareconsumer.New(group, queueTopic, q.newClient)
	defer c.Kill()
	diesAt := time.Now().Add(time.Duration(rng.Int64N(int64(20 * time.Second))))
	for dies := false; !dies && ctx.Err() == nil; {
		doomed := time.Now().After(diesAt) && q.producing.Err() == nil
		held := c.Step(ctx, func(offset int64) queuecheck.Ack {
			if dies = doomed; dies {
				return 0
			}
			return queuecheck.ChooseAck(rng, offset)
		})
		q.mu.Lock()
		if q.history.Deliveries = append(q.history.Deliveries, held...); dies {
			q.kills++
		}
		q.mu.Unlock()
	}
}

func (q *queueLoad) watchRetention(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		starts, _ := kadm.NewClient(q.client).ListStartOffsets(ctx, queueTopic) // during faults, partial results are expected
		q.mu.Lock()
		starts.Each(func(o kadm.ListedOffset) {
			if o.Err == nil && o.Offset > q.logStart[o.Partition] {
				q.logStart[o.Partition] = o.Offset
				at := queuecheck.Position{Partition: o.Partition, Offset: o.Offset}
				q.history.LogStarts = append(q.history.LogStarts, queuecheck.LogStart{Position: at, Seen: time.Now()})
			}
		})
		q.mu.Unlock()
	}
}

func (q *queueLoad) drained() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.logStart == q.logEnd
}

// finish waits until acked retention has emptied the topic, checks the history and returns a summary.
// brokerTime gives the brokers' latest time at a time of the test.
func (q *queueLoad) finish(brokerTime func(time.Time) time.Time) string {
	t, h, began := q.t, &q.history, time.Now()
	q.producer.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := q.client.Flush(ctx); err != nil {
		t.Fatalf("flush the queue's producer: %v", err)
	}
	for !q.drained() && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
	}
	if q.stop(); !q.drained() {
		t.Errorf("the queue is not drained: log starts %v, log ends %v", q.logStart, q.logEnd)
	}
	if err := q.readLetters(); err != nil {
		t.Fatalf("read the dead letters: %v", err)
	}
	for _, d := range h.Deliveries {
		d.BrokerTime = brokerTime(d.Received)
	}
	found := queuecheck.Check(h)
	for _, v := range found[:min(20, len(found))] {
		t.Error(v)
	}
	confirmed := 0
	for _, d := range h.Deliveries {
		if !d.Confirmed.IsZero() {
			confirmed++
		}
	}
	if confirmed < len(h.Records) || len(h.DeadLetters) == 0 {
		t.Error("the queue had too few confirmed acknowledgements or dead letters to test anything")
	}
	return fmt.Sprintf("%d records, %d deliveries, %d confirmed, %d dead letters, %d consumers killed, %d violations, drained in %s",
		len(h.Records), len(h.Deliveries), confirmed, len(h.DeadLetters), q.kills, len(found), time.Since(began).Round(time.Millisecond))
}

// readLetters appends an end marker to the dead-letter topic and reads up to it.
func (q *queueLoad) readLetters() error {
	ctx, cancel := context.WithTimeout(q.t.Context(), time.Minute)
	defer cancel()
	cl := q.newClient(kgo.ConsumeTopics(letterTopic))
	defer cl.Close()
	end, err := cl.ProduceSync(ctx, &kgo.Record{Topic: letterTopic}).First()
	for ; err == nil; err = ctx.Err() {
		for _, rec := range cl.PollFetches(ctx).Records() {
			if rec.Offset == end.Offset {
				return nil
			}
			headers := map[string]string{}
			for _, h := range rec.Headers {
				headers[h.Key] = string(h.Value)
			}
			letter, err := queuecheck.ParseDeadLetter(string(rec.Value), headers)
			if err != nil {
				return err
			}
			q.history.DeadLetters = append(q.history.DeadLetters, letter)
		}
	}
	return err
}
