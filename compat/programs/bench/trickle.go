package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// trickleCase compares a consumer of many partitions with a consumer of one, when each fetch returns one record.
// The CPU includes the record's produce request.
type trickleCase struct{}

const tricklePartitions = 300

func (trickleCase) key() string { return "one record for each fetch" }
func (trickleCase) size() int   { return 1 }

func (c trickleCase) run(t *table, systems []*system, s settings) error {
	load := loadOptions{Kind: "trickle", Partitions: tricklePartitions, Size: 200, Warm: time.Second, Spell: 4 * time.Second}
	one := make([][]float64, len(systems))
	many := make([][]float64, len(systems))
	ratios := make([][]float64, len(systems))
	for range s.pairs {
		for i, b := range systems {
			var perRecord []float64
			for _, assigned := range []int{1, tricklePartitions} {
				load.Assigned = assigned
				run := benchCase{name: fmt.Sprintf("%s, %d partitions", c.key(), assigned), load: s.shorten(load)}
				r, err := run.runOnce(b, []mode{strict, unsynced}[i], i == 0, s)
				if err != nil {
					return err
				}
				perRecord = append(perRecord, cpuPerRecord.of(r))
			}
			one[i] = append(one[i], perRecord[0])
			many[i] = append(many[i], perRecord[1])
			ratios[i] = append(ratios[i], perRecord[1]/perRecord[0])
		}
	}

	t.add(c.key()+", 1 partition", strict.name, unsynced.name, cpuPerRecord, one)
	t.add(fmt.Sprintf("%s, %d partitions", c.key(), tricklePartitions), strict.name, unsynced.name, cpuPerRecord, many)
	t.add(c.key(), strict.name, unsynced.name, line{what: "CPU of many partitions / of one", format: "%.2f", less: true}.bound(1.5), ratios)
	return nil
}

// trickle writes a record to partition 0 each time that a consumer of o.Assigned partitions has received the previous one.
func trickle(o loadOptions) (loadResult, error) {
	from := map[int32]kgo.Offset{}
	for partition := range int32(o.Assigned) {
		from[partition] = kgo.NewOffset().AtStart()
	}
	client, err := o.producer(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.Topic: from}))
	if err != nil {
		return loadResult{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()

	var received atomic.Int64
	value := o.values()[0]
	runFor := func(d time.Duration) error {
		for began := time.Now(); time.Since(began) < d; received.Add(1) {
			if err := client.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(); err != nil {
				return err
			}
			if err := client.PollRecords(ctx, 1).Err(); err != nil {
				return err
			}
			time.Sleep(time.Millisecond) // The next fetch waits in the broker before the next record arrives.
		}
		return nil
	}
	if err := runFor(o.Warm); err != nil {
		return loadResult{}, err
	}
	s, err := o.begin(&received)
	if err != nil {
		return loadResult{}, err
	}
	if err := runFor(o.Spell); err != nil {
		return loadResult{}, err
	}
	return s.end()
}
