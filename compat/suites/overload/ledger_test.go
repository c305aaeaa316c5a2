//go:build synctests

package overload

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ledger is a light writer that remembers what was acknowledged. Like a default sarama, it is not idempotent, and gives up
// a send after three retries that are 100 ms apart.
type ledger struct {
	r      *rig
	topic  string
	client *kgo.Client
	cancel context.CancelFunc
	writer sync.WaitGroup

	// The client's promises run one after the other, and end waits for them.
	acknowledged map[string]bool
	failures     []error
	longest      time.Duration
}

func (r *rig) startLedger(topic string, acks int) *ledger {
	required := kgo.AllISRAcks()
	if acks == 1 {
		required = kgo.LeaderAck()
	}

	l := &ledger{r: r, topic: topic, acknowledged: make(map[string]bool)}
	l.client = r.Connect(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.DisableIdempotentWrite(), kgo.RequiredAcks(required), kgo.MaxProduceRequestsInflightPerBroker(1),
		kgo.RecordRetries(3), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))

	var ctx context.Context
	ctx, l.cancel = context.WithCancel(r.T.Context())
	l.writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			l.send(strconv.Itoa(i))
			time.Sleep(100 * time.Millisecond)
		}
	})
	return l
}

func (l *ledger) send(key string) {
	began := time.Now()
	l.client.Produce(l.r.T.Context(), &kgo.Record{Key: []byte(key)}, func(_ *kgo.Record, err error) {
		l.longest = max(l.longest, time.Since(began))
		if err != nil {
			l.failures = append(l.failures, err)
		} else {
			l.acknowledged[key] = true
		}
	})
}

func (l *ledger) end() {
	l.cancel()
	l.writer.Wait()
	l.r.Must(l.client.Flush(l.r.T.Context()))
}

// verify reads the topic until it has found all acknowledged records, or nothing arrives for a long time.
func (l *ledger) verify() {
	total := len(l.acknowledged)
	reader := l.r.Connect(kgo.ConsumeTopics(l.topic))
	defer reader.Close()

	for arriving := true; arriving && len(l.acknowledged) > 0; {
		ctx, cancel := context.WithTimeout(l.r.T.Context(), 30*time.Second)
		for _, record := range reader.PollFetches(ctx).Records() {
			delete(l.acknowledged, string(record.Key))
		}
		arriving = ctx.Err() == nil
		cancel()
	}

	if lost := len(l.acknowledged); lost > 0 || total == 0 {
		l.r.T.Errorf("%s has lost %d of %d acknowledged records", l.topic, lost, total)
	}
}
