package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/load"
)

// loadOptions is one run of the load generator.
type loadOptions struct {
	Kind        string // see runLoad
	Address     string // of the brokers, with commas
	Login       login
	Topic       string
	Partitions  int
	Size        int           // bytes of a record's value
	Rate        int           // records per second, e2e and paced
	Records     int64         // what the topic holds, consume
	Bytes       int64         // of values: what sustained writes, and the most that refill writes or catch-up reads
	Warm, Spell time.Duration // run before the measured spell, and the spell
	Linger      time.Duration
	Codec       string        // if set, values are JSON and batches are compressed with this codec
	JSON        bool          // values are JSON also without a codec
	BatchBytes  int           // the largest batch before compression; 0 is the client's default
	PerBatch    int           // records of a request, encoded
	Keys        bool          // each record has a key of its own, produce
	ByKey       bool          // partition by key instead of round robin
	Waiting     int           // producers that each wait for every acknowledgement; 0 is one that does not
	Dir         string        // a directory on the device whose writes are counted
	Commit      time.Duration // a transaction lasts that long, txn; 0: until it has PerCommit records
	PerCommit   int64
	Every       time.Duration // a transaction begins that long after the one before, txn; 0: as soon as that is over
	Offsets     bool          // each transaction also commits a consumed offset, remote-txn
	Members     int           // consumers, share, settle and an application
	Producers   int           // of an application
	Assigned    int           // partitions that the consumer reads, trickle
	HTTP        string        // the broker's HTTP address, delay
	PIDs        string        // the brokers, with commas, whose CPU time is read at both ends of the spell
}

// loadResult is what a run measured.
type loadResult struct {
	Records int64
	Seconds float64
	CPU     float64 // seconds of the brokers
	Bytes   int64   // of values
	P50     float64 // end to end, milliseconds
	P99     float64
	P999    float64
	HeapMB  float64 // growth of the broker's live heap
	Device  deviceWrites

	Batches     int64   // of an encoded load
	WorstSecond float64 // the fewest bytes acknowledged within one second, sustained
	Consumed    int64   // bytes of values, catch-up
	DeviceRead  int64   // bytes, catch-up
}

func (r loadResult) rate() float64     { return float64(r.Records) / r.Seconds }
func (r loadResult) cpuPerGB() float64 { return r.CPU / (float64(r.Bytes) / 1e9) }

// runLoad is the load generator's process. It reads loadOptions and prints a loadResult, both as JSON.
func runLoad(in io.Reader, out io.Writer) error {
	var o loadOptions
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return err
	}
	run := map[string]func(loadOptions) (loadResult, error){"produce": produce, "consume": consume, "e2e": endToEnd, "fill": fill,
		"txn": transactions, "share": consumeShared, "settle": settle, "delay": consumeDelayed,
		"encoded": produceEncoded, "sustained": produceBytes, "refill": refill, "catch-up": catchUp, "paced": producePaced,
		"trickle": trickle, "remote-txn": remoteTransactions}[o.Kind]
	if run == nil {
		return fmt.Errorf("no kind of load %q", o.Kind)
	}
	// A collection here every few hundred milliseconds would be a good part of a p99 that is to be the broker's.
	debug.SetGCPercent(1000)
	r, err := run(o)
	if err != nil {
		return fmt.Errorf("%s: %w", o.Kind, err)
	}
	return json.NewEncoder(out).Encode(r)
}

// values are a few random ones: a broker that looked at them could not make them smaller. With a codec they are JSON.
func (o loadOptions) values() [][]byte {
	if o.Codec != "" || o.JSON {
		return jsonValues(o.Size)
	}
	return load.RandomValues(o.Size)
}

func (o loadOptions) producer(opts ...kgo.Opt) (*kgo.Client, error) {
	codec, ok := codecs[o.Codec]
	if !ok {
		return nil, fmt.Errorf("unknown codec %q", o.Codec)
	}
	if o.BatchBytes > 0 {
		opts = append(opts, kgo.ProducerBatchMaxBytes(int32(o.BatchBytes)))
	}
	if !o.ByKey {
		opts = append([]kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}, opts...)
	}
	return o.newClient(append([]kgo.Opt{
		kgo.DefaultProduceTopic(o.Topic),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(o.Linger),
	}, opts...)...)
}

// spell measures records and the broker's CPU time between begin and end.
type spell struct {
	o      loadOptions
	count  *atomic.Int64
	begun  time.Time
	first  int64
	cpu    float64
	device deviceWrites
}

func (o loadOptions) begin(count *atomic.Int64) (spell, error) {
	cpu, err := cpuOf(o.PIDs)
	return spell{o, count, time.Now(), count.Load(), cpu, writesTo(o.Dir)}, err
}

func (s spell) end() (loadResult, error) {
	n, took := s.count.Load()-s.first, time.Since(s.begun)
	cpu, err := cpuOf(s.o.PIDs)
	return loadResult{Records: n, Seconds: took.Seconds(), CPU: cpu - s.cpu, Bytes: n * int64(s.o.Size),
		Device: writesTo(s.o.Dir).since(s.device)}, err
}

// shared converts the options for the load generator of `sluice bench`.
func (o loadOptions) shared() load.Options {
	return load.Options{
		NewClient: o.producer, Topic: o.Topic, Values: o.values(), Keyed: o.Keys || o.ByKey, Clients: o.Waiting, Sync: o.Waiting > 0,
		Timeout: givenUp,
	}
}

// timed runs a load and samples the brokers at both ends of its measurement.
func (o loadOptions) timed(run func(context.Context, load.Options) (load.Result, error)) (r loadResult, err error) {
	var count atomic.Int64
	var s spell
	shared := o.shared()
	shared.Rate, shared.WarmUp, shared.Duration = o.Rate, o.Warm, o.Spell
	shared.Progress = func(now load.Result) {
		if count.Store(now.Records); s.begun.IsZero() {
			s, err = o.begin(&count)
		} else if err == nil {
			r, err = s.end()
		}
	}
	result, runErr := run(context.Background(), shared)
	r.P50, r.P99, r.P999 = result.P50.Seconds()*1e3, result.P99.Seconds()*1e3, result.P999.Seconds()*1e3
	return r, errors.Join(runErr, err)
}

func produce(o loadOptions) (loadResult, error)  { return o.timed(load.Produce) }
func endToEnd(o loadOptions) (loadResult, error) { return o.timed(load.EndToEnd) }

// fill puts Records into the topic.
func fill(o loadOptions) (loadResult, error) {
	shared := o.shared()
	shared.Records = o.Records
	_, err := load.Produce(context.Background(), shared)
	return loadResult{Records: o.Records, Seconds: 1, Bytes: 1}, err
}

// consume reads the whole topic from its first offset, again and again with a new client each time,
// until the spell is over. A first reading warms up.
func consume(o loadOptions) (loadResult, error) {
	var read atomic.Int64
	if err := o.readAll(&read); err != nil {
		return loadResult{}, err
	}
	s, err := o.begin(&read)
	for err == nil && time.Since(s.begun) < o.Spell {
		err = o.readAll(&read)
	}
	if err != nil {
		return loadResult{}, err
	}
	return s.end()
}

func (o loadOptions) readAll(read *atomic.Int64) error {
	r, err := load.Consume(context.Background(), load.Options{NewClient: o.newClient, Topic: o.Topic, Timeout: givenUp})
	read.Add(r.Records)
	return err
}

// quantile of sorted values, 0 of none.
func quantile(sorted []float64, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}
