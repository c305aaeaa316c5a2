package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// bucketCase measures what Kafka's tier does not do, on a cluster of its own with the model of S3.
type bucketCase struct{}

func (bucketCase) key() string { return "object storage, cluster" }
func (bucketCase) size() int   { return 3 }

// bucketRun is one execution of bucketCase.
type bucketRun struct {
	*system
	store *objectStore
	table *table
	runs  int
}

func (bucketCase) run(t *table, systems []*system, s settings) (err error) {
	dir := filepath.Join(s.dir, "bucket")
	store, err := newObjectStore(dir)
	defer func() { store.Close(); err = errors.Join(err, os.RemoveAll(dir)) }()
	if err != nil {
		return err
	}
	data := []string{filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")}
	with := slices.Concat(store.settings(), promptTiering, []string{"sluice.balancer.enable=false"})
	sys, err := newSluice(systems[0].brokers[0].argv[0], dir, data, strings.Join(with, ","))
	if err != nil {
		return err
	}
	defer sys.stop()
	if _, err := sys.start(); err != nil {
		return err
	}
	r := &bucketRun{sys, store, t, s.pairs}
	return errors.Join(r.lookUp(), r.grow(), r.restore())
}

// measure adds a figure of which less is better.
func (r *bucketRun) measure(what, format string, goal float64, once func(run int) (float64, error)) error {
	var figures []float64
	for run := range r.runs {
		f, err := once(run)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		figures = append(figures, f)
	}
	r.table.add(bucketCase{}.key(), strict.name, "", line{what: what, format: format, less: true}.bound(goal), [][]float64{figures})
	return nil
}

func (r *bucketRun) create(topic string, partitions, replicas int, extra map[string]string) error {
	values := maps.Clone(tiered)
	maps.Copy(values, extra)
	args := []string{"topic", "create", topic, "-p", strconv.Itoa(partitions), "-r", strconv.Itoa(replicas)}
	for name, value := range values {
		args = append(args, "-c", name+"="+value)
	}
	return r.sluice(args...)
}

// write sends records of 1 KiB with the keys 0, 1 and so on, to each partition in turn.
func (r *bucketRun) write(topic string, partitions, records int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.brokers[0].address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	if err != nil {
		return err
	}
	defer client.Close()
	all, value := make([]*kgo.Record, records), make([]byte, 1024)
	for i := range all {
		all[i] = &kgo.Record{Topic: topic, Partition: int32(i % partitions), Key: []byte(strconv.Itoa(i)), Value: value}
	}
	return client.ProduceSync(context.Background(), all...).FirstErr()
}

func (r *bucketRun) lookUp() error {
	const records = 102_000 // about 1,000 to an object
	if err := r.create("keys", 1, 3, map[string]string{"index.keys": "key", "segment.bytes": "1048576"}); err != nil {
		return err
	}
	if err := r.write("keys", 1, records); err != nil {
		return err
	}
	if err := errors.Join(r.awaitCold("keys", records-2000), r.sluice("get", "keys", "0")); err != nil {
		return err
	}
	return r.measure("GETs for a key among 100 objects", "%.0f", 5, func(run int) (float64, error) {
		before := r.store.gets.Load()
		err := r.sluice("get", "keys", strconv.Itoa(3000*(run+1)))
		return float64(r.store.gets.Load() - before), err
	})
}

// grow restarts the cluster with 1 GiB and with 10 GiB in the bucket, and then moves that partition.
func (r *bucketRun) grow() error {
	if err := r.create("large", 1, 1, nil); err != nil {
		return err
	}
	for gib := int64(1); gib <= 10; gib++ {
		if err := r.fillCold("large", recordsPerGiB, gib*recordsPerGiB-recordsPerGiB/4); err != nil {
			return err
		}
		if gib == 1 || gib == 10 {
			if err := r.restart(gib); err != nil {
				return err
			}
		}
	}
	return r.measure("reassignment of 10 GiB, s", "%.1f", 10, func(int) (float64, error) {
		var to int32
		err := r.administer(func(ctx context.Context, admin *kadm.Client) error {
			listed, err := admin.ListTopics(ctx, "large")
			to = listed["large"].Partitions[0].Leader%3 + 1
			return err
		})
		began := time.Now()
		err = errors.Join(err, r.sluice("partition", "move", "large/0", "--to", fmt.Sprint(to), "--wait"))
		return time.Since(began).Seconds(), err
	})
}

func (r *bucketRun) restart(gib int64) error {
	var resident []float64
	err := r.measure(fmt.Sprintf("start with %d GiB remote, ms", gib), "%.0f", 0, func(int) (float64, error) {
		r.stop()
		took, err := r.start()
		if err != nil {
			return 0, err
		}
		time.Sleep(5 * time.Second) // until the cluster owns the prefix again
		most := 0.0
		for _, b := range r.brokers {
			mb, failure := residentMB(b.pid())
			most, err = max(most, mb), errors.Join(err, failure)
		}
		resident = append(resident, most)
		return took.Seconds() * 1e3, err
	})
	if err != nil {
		return err
	}
	return r.measure(fmt.Sprintf("resident MB with %d GiB remote", gib), "%.1f", 0, func(run int) (float64, error) { return resident[run], nil })
}

func (r *bucketRun) restore() error {
	const partitions, fencing = 1000, 6 * time.Second
	if err := r.create("many", partitions, 3, nil); err != nil {
		return err
	}
	if err := r.write("many", partitions, partitions); err != nil {
		return err
	}
	err := r.poll("uploads", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		listed, err := admin.ListLatestRemoteOffsets(ctx, "many")
		return len(listed["many"]) == partitions &&
			!slices.ContainsFunc(slices.Collect(maps.Values(listed["many"])), func(o kadm.ListedOffset) bool { return o.Offset < 0 }), err
	})
	if err != nil {
		return err
	}
	return r.measure("restore of 1,000 partitions after fencing, s", "%.1f", 60, func(int) (float64, error) {
		time.Sleep(7 * time.Second) // two backups
		if err := r.recreate(); err != nil {
			return 0, err
		}
		if err := r.sluice("cluster", "wait", "--nodes", "3"); err != nil {
			return 0, err
		}
		began := time.Now()
		err := r.sluice("cluster", "restore", "--yes")
		return (time.Since(began) - fencing).Seconds(), err
	})
}
