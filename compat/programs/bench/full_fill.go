package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// Both systems roll a segment when a batch is more than segment.ms newer than the segment's first.
	fullSegmentAge = time.Hour
	// fullHistory is within the default retention.
	fullHistory = 6 * 24 * time.Hour
	// A sealed segment has two batches of this size, so that its offset index has an entry.
	sealedBatchBytes = 5 << 10
)

// fill starts the brokers and writes the shape. A restart follows the sealed segments, so that they are as settled as old ones.
func (r *fullRun) fill() (err error) {
	began := time.Now()
	if _, err := r.b.start(); err != nil {
		return err
	}
	if r.topic, err = r.b.createTopic(r.partitions, map[string]string{"segment.ms": fmt.Sprint(fullSegmentAge.Milliseconds())}); err != nil {
		return err
	}
	if err := r.b.awaitPartitions(r.topic, r.partitions); err != nil {
		return err
	}
	if err := r.writeSealed(); err != nil {
		return err
	}
	if err := r.b.stopCleanly(); err != nil {
		return err
	}
	if err := r.start(); err != nil {
		return err
	}
	progress("%s: %d sealed segments in %d partitions after %.0f s", r.b.name, r.sealed, r.partitions, time.Since(began).Seconds())

	if err := r.write(r.activeBytes); err != nil {
		return err
	}
	_, err = r.stage.settle()
	progress("%s: %d MB in active segments after %.0f s", r.b.name, r.activeBytes/1e6, time.Since(began).Seconds())
	return errors.Join(err, r.addSealed())
}

// addSealed reports the sealed segments on the disk, since Kafka may have fewer.
func (r *fullRun) addSealed() error {
	sealed := 0
	for partition := range r.partitions {
		n, err := r.segmentsOf(partition)
		if err != nil {
			return err
		}
		sealed += n - 1
	}
	r.add("after filling", figure("sealed segments", "%.0f"), float64(sealed))
	return nil
}

// writeSealed gives each partition its segments, one at a time. The next current batch seals the last of them.
func (r *fullRun) writeSealed() error {
	o := loadOptions{Address: r.b.addresses(), Topic: r.topic, Size: sealedBatchBytes}
	client, err := o.producer(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequestTimeoutOverhead(givenUp), kgo.ProduceRequestTimeout(givenUp))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), senderTimeout)
	defer cancel()

	value := o.values()[0]
	for at := time.Now().Add(-fullHistory); time.Since(at) > 2*fullSegmentAge; at = at.Add(fullSegmentAge + time.Minute) {
		lacking, err := r.lackingSegments()
		if err != nil || len(lacking) == 0 {
			return err
		}
		for range 2 {
			var records []*kgo.Record
			for _, partition := range lacking {
				records = append(records, &kgo.Record{Partition: partition, Timestamp: at, Value: value})
			}
			if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("%s has not rolled %d segments", r.b.name, r.sealed)
}

// lackingSegments returns the partitions that need more segments. It looks at the disk, because a broker may postpone a roll.
func (r *fullRun) lackingSegments() (partitions []int32, err error) {
	for partition := range r.partitions {
		n, err := r.segmentsOf(partition)
		if err != nil && !os.IsNotExist(err) { // A follower may not have opened it yet.
			return nil, err
		}
		if n < r.sealedIn(partition) {
			partitions = append(partitions, int32(partition))
		}
	}
	return partitions, nil
}

func (r *fullRun) load() loadOptions {
	return r.stage.volume.load(r.b, volumeRow{partitions: r.partitions, kib: 16}, r.topic)
}

// write adds batches of 16 KiB to the active segments.
func (r *fullRun) write(bytes int64) error {
	o := r.load()
	o.Bytes = bytes
	_, err := generate(o)
	return err
}

// start returns when every partition is served.
func (r *fullRun) start() error {
	if _, err := r.b.start(); err != nil {
		return err
	}
	return r.b.awaitPartitions(r.topic, r.partitions)
}

// segmentsOf counts the segments of a partition on the first broker.
func (r *fullRun) segmentsOf(partition int) (n int, err error) {
	entries, err := os.ReadDir(filepath.Join(r.b.dataDirs[0], fmt.Sprint(r.topic, "-", partition)))
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".log" {
			n++
		}
	}
	return n, err
}
