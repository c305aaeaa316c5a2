package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/log/vfs"
)

var (
	manyWaiting  = loadOptions{Kind: "produce", Partitions: 300, Size: 200, ByKey: true, Waiting: 100, Warm: 3 * time.Second, Spell: 10 * time.Second}
	oneWaiting   = loadOptions{Kind: "produce", Partitions: 1, Size: 200, ByKey: true, Waiting: 1, Warm: time.Second, Spell: 4 * time.Second}
	smallBatches = loadOptions{
		Kind: "produce", Partitions: 300, Size: 1024, ByKey: true, BatchBytes: 16 << 10, Linger: 5 * time.Millisecond,
		Warm: 3 * time.Second, Spell: 8 * time.Second,
	}
	cpuPerRecord = line{what: "broker CPU µs/record", format: "%.2f", less: true,
		of: func(r loadResult) float64 { return r.CPU * 1e6 / float64(r.Records) }}
)

// everyday returns the loads of ordinary applications. Their targets apply to a single broker.
func everyday(brokers int) []benchCase {
	var all []benchCase
	add := func(name string, load loadOptions, lines ...line) {
		for i := 0; brokers > 1 && i < len(lines); i++ {
			lines[i].goal = 0
		}
		all = append(all, benchCase{fmt.Sprintf("everyday, RF %d: %s", brokers, name), brokers, strict, unsynced, load, lines})
	}
	many := manyWaiting
	many.Spell = 35 * time.Second // includes a checkpoint of the write-ahead log, which writes the segments
	add("100 waiting clients, keyed 200 B, 300 partitions", many,
		rate.atLeast(1.5), writesPerRecord.bound(0.2), writeAmplification.bound(5), cpuPerRecord.atMost(0.4), tail)
	add("1 waiting client, 200 B", oneWaiting, rate, median)
	add("end to end at 5000/s, keyed 1 KiB, 12 partitions",
		loadOptions{Kind: "e2e", Partitions: 12, Size: 1024, ByKey: true, Rate: 5000, Warm: 2 * time.Second, Spell: 10 * time.Second},
		median, tail.atMost(0.5))
	add("keyed 1 KiB, 16 KiB batches, 300 partitions", smallBatches, rate.atLeast(1.5), cpu)
	return all
}

// floorCase compares the latency of one waiting client with its lower bound: one round trip plus one fdatasync.
type floorCase struct{}

func (floorCase) key() string { return "everyday, RF 1: latency floor" }
func (floorCase) size() int   { return 1 }

func (c floorCase) run(t *table, systems []*system, s settings) error {
	r, err := benchCase{name: c.key(), load: oneWaiting}.measure(systems[0], strict, nil)
	if err != nil {
		return err
	}
	unsynced, err := benchCase{name: c.key(), load: oneWaiting}.measure(systems[0], relaxed, nil)
	if err != nil {
		return err
	}
	client, err := loadOptions{Address: systems[0].addresses()}.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	roundTrips, err := sampleMillis(func(int64) error {
		_, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(context.Background(), client)
		return err
	})
	if err != nil {
		return err
	}
	syncs, err := syncMillis(filepath.Join(s.dir, "floor"))
	if err != nil {
		return err
	}
	roundTrip, sync := middle(roundTrips), middle(syncs)
	add := func(l line, figure float64) { t.add(c.key(), strict.name, "", l, [][]float64{{figure}}) }
	add(line{what: "round trip p50 ms", format: "%.3f"}, roundTrip)
	add(line{what: "write and fdatasync p50 ms", format: "%.3f"}, sync)
	add(line{what: "produce p50 / their sum", format: "%.2f", less: true}.bound(1.2), r.P50/(roundTrip+sync))
	add(line{what: "produce p50 ms", format: "%.3f"}, r.P50)
	add(line{what: "produce p50 ms without a sync", format: "%.3f"}, unsynced.P50)
	add(line{what: "fdatasync p99 ms, weighted by time", format: "%.2f"}, timeWeightedP99(syncs))
	return nil
}

// timeWeightedP99 is the p99 duration of the call in progress at a random moment. A slow sync delays every record
// that arrives meanwhile, so this is the tail that a steady load sees.
func timeWeightedP99(took []float64) float64 {
	var total, sum float64
	for _, ms := range took {
		total += ms
	}
	for _, ms := range slices.Sorted(slices.Values(took)) {
		if sum += ms; sum >= 0.99*total {
			return ms
		}
	}
	return 0
}

const floorSamples = 20_000

// syncMillis times small sequential writes to allocated blocks, each followed by fdatasync.
func syncMillis(name string) (ms []float64, err error) {
	f, err := vfs.Create(vfs.OS(), name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	record := make([]byte, 300)
	write := func(i int64) error {
		_, err := f.WriteAt(record, i*int64(len(record)))
		return errors.Join(err, f.Sync())
	}
	if _, err := sampleMillis(write); err != nil { // The first pass allocates the blocks.
		return nil, err
	}
	return sampleMillis(write)
}

func sampleMillis(call func(i int64) error) ([]float64, error) {
	took := make([]float64, floorSamples)
	for i := range took {
		start := time.Now()
		if err := call(int64(i)); err != nil {
			return nil, err
		}
		took[i] = time.Since(start).Seconds() * 1e3
	}
	return took, nil
}
