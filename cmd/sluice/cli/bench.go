package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/load"
)

const (
	maxBenchClients  = 10_000
	defaultBenchTime = 10 * time.Second
	minEndToEndValue = 16
	// The client library accepts no batch size or linger outside these bounds.
	minBenchBatchSize = 512
	maxBenchBatchSize = 100 << 20
	maxBenchLinger    = time.Minute
)

// benchRun is a bench command and its flags.
type benchRun struct {
	run      func(context.Context, load.Options) (load.Result, error)
	options  load.Options
	producer *produceFlags // nil for a load that only consumes
	size     int
	minSize  int
	form     string
	endToEnd bool
}

func (e *env) benchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency of any Kafka cluster",
		Long: `The topic must exist. produce and e2e leave random records in it, so use a topic of its own.

Rates and latencies cover completed records. OUTSTANDING counts those that still waited at the end, and OLDEST-MS is
their longest wait. A stall, and missing or repeated records, cause a warning but do not change the exit status.`,
		Example: `  sluice topic create bench -p 12
  sluice bench produce bench
  sluice bench consume bench
  sluice bench e2e bench --rate 5000`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	produce := benchRun{run: load.Produce, producer: &produceFlags{linger: 5 * time.Millisecond, partition: -1}}
	consume := benchRun{run: load.Consume}
	e2e := benchRun{
		run: load.EndToEnd, endToEnd: true, producer: &produceFlags{partition: -1},
		options: load.Options{Rate: 1000}, minSize: minEndToEndValue,
	}
	cmd.AddCommand(produce.command(e, &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write random records and measure their acknowledgements",
		Long:  "Without --rate or --sync, latency is sampled and consists mostly of waiting in the client's buffer.",
		Example: `  sluice bench produce bench
  sluice bench produce bench --clients 100 --sync --keys --record-size 200
  sluice bench produce bench --records 1000000 -o json`,
	}), consume.command(e, &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Read a topic from start to end and measure the rate",
		Long:  "OUTSTANDING counts unread offsets. OLDEST-MS is the longest time since an unfinished partition returned a record.",
		Example: `  sluice bench consume bench
  sluice bench consume bench --duration 30s
  sluice bench consume bench --records 1000000 -o json`,
	}), e2e.command(e, &cobra.Command{
		Use:   "e2e TOPIC",
		Short: "Measure the latency from producer to consumer",
		Long: `MISSING counts records that the consumer has passed without reading them, and REPEATED those that it read again.
Both include the warm-up. A lost record is outstanding until a later one of its producer and partition arrives.`,
		Example: `  sluice bench e2e bench
  sluice bench e2e bench --rate 5000 --warm-up 5s --duration 1m
  sluice bench e2e bench -o json | jq .p99_ms`,
	}))
	return cmd
}

func (b *benchRun) command(e *env, cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.Annotations = cobra.ExactArgs(1), map[string]string{clientVerb: "yes"}
	f, o := cmd.Flags(), &b.options
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if o.Sync && !f.Changed("linger") {
			b.producer.linger = 0
		}
		o.Topic = args[0]
		return e.bench(b)
	}
	outputFlag(cmd, &b.form, formTable)
	f.Int64VarP(&o.Records, "records", "n", 0, "stop after this many records")
	if b.producer == nil {
		f.DurationVar(&o.Duration, "duration", 0, "stop after this time")
		return cmd
	}
	f.DurationVar(&o.Duration, "duration", 0, "stop after this time (default 10s without --records)")
	f.DurationVar(&o.WarmUp, "warm-up", 0, "time to run before measuring")
	f.IntVar(&b.size, "record-size", 1024, "bytes in each value")
	acceptSize(f.Lookup("record-size"))
	f.IntVar(&o.Rate, "rate", o.Rate, "records per second of all clients together; 0 is unlimited")
	f.IntVar(&o.Clients, "clients", 1, "number of producers, at most 10000")
	f.BoolVar(&o.Sync, "sync", false, "wait for each acknowledgement before the next record; --linger defaults to 0")
	f.BoolVar(&o.Keyed, "keys", false, "give each record a distinct key")
	f.StringVarP(&b.producer.codec, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	f.StringVar(&b.producer.acks, "acks", "all", "required acknowledgements: all (or -1), 1 or 0")
	f.DurationVar(&b.producer.linger, "linger", b.producer.linger, "time to wait for more records before sending a batch")
	f.Int32Var(&b.producer.maxBytes, "batch-size", 1000012, "maximum size of a record batch in bytes")
	acceptSize(f.Lookup("batch-size"))
	return cmd
}

// prepare validates the flags, completes the load's options and returns those of its clients.
func (b *benchRun) prepare(e *env) ([]kgo.Opt, error) {
	o := &b.options
	switch {
	case o.Records < 0 || o.Rate < 0 || o.Duration < 0 || o.WarmUp < 0:
		return nil, usagef("--records, --rate, --duration and --warm-up must not be negative")
	case b.producer == nil:
		return nil, nil
	case o.Clients < 1 || o.Clients > maxBenchClients:
		return nil, usagef("invalid --clients %d: must be 1 to %d", o.Clients, maxBenchClients)
	case b.producer.linger < 0 || b.producer.linger > maxBenchLinger:
		return nil, usagef("invalid --linger %v: must be 0s to %v", b.producer.linger, maxBenchLinger)
	case b.producer.maxBytes < minBenchBatchSize || b.producer.maxBytes > maxBenchBatchSize:
		return nil, usagef("invalid --batch-size %d: must be %d to %d", b.producer.maxBytes, minBenchBatchSize, maxBenchBatchSize)
	case b.size < b.minSize || b.size >= int(b.producer.maxBytes):
		return nil, usagef("invalid --record-size %d: must be at least %d bytes, and less than --batch-size (%d)",
			b.size, b.minSize, b.producer.maxBytes)
	case o.Records == 0 && o.Duration == 0:
		o.Duration = defaultBenchTime
	}
	o.Values = load.RandomValues(b.size)
	return b.producer.options(e, o.Topic)
}

func (e *env) bench(b *benchRun) error {
	opts, err := b.prepare(e)
	if err != nil {
		return err
	}
	var throttle throttleWatch
	opts = append(opts, kgo.WithHooks(&throttle))
	return e.admin(func(ctx context.Context, c *client) error {
		o := b.options
		if _, err := c.service().Topics(ctx, o.Topic); err != nil {
			return err
		}
		var creating sync.Mutex // kgo.NewClient writes to the codec list of the shared options.
		o.NewClient = func(more ...kgo.Opt) (*kgo.Client, error) {
			creating.Lock()
			defer creating.Unlock()
			return kgo.NewClient(slices.Concat(c.connectOpts, opts, more)...)
		}
		o.Timeout, o.Progress = e.timeout, e.benchProgress(&throttle)
		result, err := b.run(e.ctx, o)
		if throttle.ever() {
			e.say("a broker throttled this run, so the result reflects a quota; see: sluice quota list")
		}
		b.warn(e, result)
		if errors.Is(err, kerr.MessageTooLarge) {
			return fmt.Errorf("%w; a batch must hold one record and its headers, and fit the topic's max.message.bytes: "+
				"adjust --record-size or --batch-size", err)
		}
		if err != nil && e.ctx.Err() == nil { // An interrupted run still prints its result.
			return err
		}
		return errors.Join(show(e, b.form, b.listing(), []benchRow{b.row(result)}), err)
	})
}

// benchProgress returns a function that prints the rate of each second.
func (e *env) benchProgress(throttle *throttleWatch) func(load.Result) {
	var last load.Result
	return func(r load.Result) {
		if seconds := (r.Elapsed - last.Elapsed).Seconds(); seconds >= 0.9 {
			e.say("%4.0fs %10.0f records/s %8.1f MB/s%s", r.Elapsed.Seconds(), float64(r.Records-last.Records)/seconds,
				float64(r.Bytes-last.Bytes)/1e6/seconds, throttle.note(r.Elapsed-last.Elapsed))
			last = r
		}
	}
}
