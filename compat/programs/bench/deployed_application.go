package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// application is the franz-go counterpart of the programs in apps, whose script describes the output.
// Without members, a record arrives when it is acknowledged.
type application struct {
	loadOptions

	mu      sync.Mutex
	out     *bufio.Writer
	started time.Time
	owned   []int // partitions of each member
}

// runApplication reads loadOptions as JSON, and runs until it is killed.
func runApplication(in io.Reader, out io.Writer) error {
	a := &application{out: bufio.NewWriterSize(out, 64<<10)}
	if err := json.NewDecoder(in).Decode(&a.loadOptions); err != nil {
		return err
	}
	debug.SetGCPercent(1000) // as in runLoad

	var producers []*kgo.Client
	for range a.Producers {
		producer, err := a.producer(kgo.WithHooks(a))
		if err != nil {
			return err
		}
		producers = append(producers, producer)
	}

	a.owned = make([]int, a.Members)
	for member := range a.Members {
		if err := a.join(member); err != nil {
			return err
		}
	}
	for !a.startIfSettled() {
		time.Sleep(10 * time.Millisecond)
	}

	go a.produce(producers)
	for {
		a.mu.Lock()
		err := a.out.Flush()
		a.mu.Unlock()
		if err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// member returns a consumer in a group. The range assignor needs one rebalance, and the short fetches let a member
// start on a new partition soon.
func (o loadOptions) member(group string, opts ...kgo.Opt) (*kgo.Client, error) {
	return o.newClient(append(opts, kgo.ConsumeTopics(o.Topic), kgo.ConsumerGroup(group),
		kgo.Balancers(kgo.RangeBalancer()), kgo.FetchMaxWait(500*time.Millisecond))...)
}

func (a *application) join(member int) error {
	change := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.owned[member] += sign * len(partitions[a.Topic])
		}
	}
	consumer, err := a.member(a.Topic,
		kgo.OnPartitionsAssigned(change(1)), kgo.OnPartitionsRevoked(change(-1)), kgo.OnPartitionsLost(change(-1)))
	if err != nil {
		return err
	}

	go func() {
		for {
			fetches := consumer.PollFetches(context.Background())
			fetches.EachError(func(_ string, _ int32, err error) { fmt.Fprintln(os.Stderr, err) })
			fetches.EachRecord(a.arrived)
		}
	}()
	return nil
}

// startIfSettled starts the schedule if every member has partitions, and together they have all.
func (a *application) startIfSettled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	total := 0
	for _, n := range a.owned {
		total += n
	}
	settled := total == a.Partitions && !slices.Contains(a.owned, 0)
	if a.Members > 0 && !settled {
		return false
	}

	a.started = time.Now()
	fmt.Fprintln(a.out, "start")
	return true
}

func (a *application) produce(producers []*kgo.Client) {
	acknowledged := func(r *kgo.Record, err error) {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else if a.Members == 0 {
			a.arrived(r)
		}
	}

	noise := a.values()[0]
	for n := range a.Records {
		time.Sleep(time.Until(a.started.Add(dueAfter(n, a.Rate))))
		producers[n%int64(len(producers))].Produce(context.Background(), numberedRecord(n, noise), acknowledged)
	}
}

// dueAfter is the time of record n in the schedule.
func dueAfter(n int64, rate int) time.Duration {
	return time.Duration(n) * time.Second / time.Duration(rate)
}

func numberedRecord(n int64, noise []byte) *kgo.Record {
	value := slices.Clone(noise)
	binary.BigEndian.PutUint64(value, uint64(n))
	return &kgo.Record{Key: strconv.AppendInt(nil, n, 10), Value: value}
}

func (a *application) arrived(r *kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fmt.Fprintln(a.out, "arrived", time.Since(a.started).Microseconds(), binary.BigEndian.Uint64(r.Value))
}

// OnProduceBatchWritten is a hook of franz-go.
func (a *application) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fmt.Fprintln(a.out, "batch", time.Since(a.started).Microseconds())
}
