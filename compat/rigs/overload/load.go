package overload

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Load is clients that write as fast as the brokers let them.
type Load struct {
	Clients     int
	Acks        int // -1, 0 or 1
	BatchBytes  int
	RecordBytes int
	// Bytes is the size of all values together.
	Bytes int64
}

// ClientID is that of a Load's clients.
const ClientID = "bulk-load"

// bufferedBytes is what all clients of a Load buffer together.
const bufferedBytes = 256 << 20

// Records returns the number of records that Run sends.
func (l Load) Records() int64 { return l.recordsEach() * int64(l.Clients) }

func (l Load) recordsEach() int64 { return l.Bytes / int64(l.RecordBytes*l.Clients) }

// Run returns when every record is acknowledged, or with acks=0 sent.
func (l Load) Run(ctx context.Context, seeds []string, topic string, opts ...kgo.Opt) error {
	value := make([]byte, l.RecordBytes)
	_, _ = rand.Read(value) // It never fails.

	opts = slices.Concat(opts, l.options(), []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(topic)})
	errs := make([]error, l.Clients)
	var running sync.WaitGroup
	for i := range errs {
		running.Go(func() { errs[i] = l.runOne(ctx, value, opts) })
	}

	running.Wait()
	return errors.Join(errs...)
}

func (l Load) options() []kgo.Opt {
	opts := []kgo.Opt{
		kgo.ClientID(ClientID),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(l.BatchBytes)),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MaxBufferedRecords(max(min(bufferedBytes/l.Clients/l.RecordBytes, 100_000), 1)),
	}

	switch l.Acks {
	case 0:
		return append(opts, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck()))
	case 1:
		return append(opts, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(5))
	}
	return opts
}

func (l Load) runOne(ctx context.Context, value []byte, opts []kgo.Opt) error {
	client, err := process.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
	}

	for left := l.recordsEach(); left > 0 && ctx.Err() == nil; left-- {
		client.Produce(ctx, &kgo.Record{Value: value}, done)
	}
	_ = client.Flush(ctx) // It fails only with ctx.
	return context.Cause(ctx)
}
