package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/volume"
)

const (
	expansionKey        = "one busy topic among four, from three brokers to six"
	expansionPartitions = 12
	expansionBusy       = "views"
	// expansionKiB is the size of a record. Such a batch skips the write-ahead log.
	expansionKiB = 256
)

// expansionResult is one run.
type expansionResult struct {
	before, after loadResult
	took          time.Duration // from the start of the new brokers until nothing moves
	replicas      int           // of the busy topic, on the broker that has most
}

// runExpansion measures the highest rate of one topic before and after three brokers join, each with its own volume.
// Kafka has no such row, because it moves nothing.
func (s settings) runExpansion(t *table, binary string) (err error) {
	stage := volumeStage{settings: s, binary: binary, dir: filepath.Join(s.dir, "of-6")}
	defer func() { err = errors.Join(err, stage.volumes.close()) }()

	var devices []volume.Options
	for i := range 6 {
		o := s.volume.device
		o.Dir = filepath.Join(stage.dir, fmt.Sprint("data-", i+1))
		devices = append(devices, o)
		stage.data = append(stage.data, o.Dir)
	}
	if stage.volumes, err = newVolumes(devices); err != nil {
		return err
	}

	var results []expansionResult
	for range s.pairs {
		r, err := stage.expand()
		if err = errors.Join(err, stage.volumes.trim()); err != nil {
			return fmt.Errorf("%s: %w", expansionKey, err)
		}
		results = append(results, r)
	}

	add := func(l line, of func(expansionResult) float64) {
		var figures []float64
		for _, r := range results {
			figures = append(figures, of(r))
		}
		t.add(expansionKey, strict.name, "", l, [][]float64{figures})
	}
	add(figure("MB/s on three", "%.1f"), func(r expansionResult) float64 { return megabytesPerSecond(r.before) })
	add(figure("MB/s on six", "%.1f"), func(r expansionResult) float64 { return megabytesPerSecond(r.after) })
	add(line{what: "six / three", format: "%.2f", goal: 1.7, alone: true}, func(r expansionResult) float64 {
		return r.after.rate() / r.before.rate()
	})
	add(figure("most of its 36 replicas on one broker", "%.0f"), func(r expansionResult) float64 { return float64(r.replicas) })
	add(figure("seconds until balanced", "%.0f"), func(r expansionResult) float64 { return r.took.Seconds() })
	return t.print(s.out)
}

func (s *volumeStage) expand() (r expansionResult, err error) {
	six, err := newSluice(s.binary, s.dir, s.data, s.with)
	if err != nil {
		return r, err
	}
	seedWithFirst(six, 3)
	three := &system{name: six.name, brokers: six.brokers[:3], dataDirs: six.dataDirs[:3]}
	added := &system{name: six.name, brokers: six.brokers[3:]}
	defer func() {
		six.kill()
		for _, dir := range six.dataDirs {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()

	if err := s.volumes.unlimited(func() error { return startWithTopics(three) }); err != nil {
		return r, err
	}
	if r.before, err = s.highestRate(three); err != nil {
		return r, err
	}

	began := time.Now()
	if err := s.join(three, added); err != nil {
		return r, err
	}
	r.took = time.Since(began)

	if r.after, err = s.highestRate(six); err != nil {
		return r, err
	}
	r.replicas, err = mostReplicas(six)
	return r, err
}

// seedWithFirst lets the first n brokers bootstrap the cluster without the others.
func seedWithFirst(s *system, n int) {
	for _, b := range s.brokers {
		at := slices.IndexFunc(b.argv, func(arg string) bool { return strings.HasPrefix(arg, "sluice.seeds=") })
		b.argv[at] = strings.Join(strings.Split(b.argv[at], ",")[:n], ",")
	}
}

func startWithTopics(s *system) error {
	if _, err := s.start(); err != nil {
		return err
	}

	err := s.poll("the topics", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		_, err := admin.CreateTopics(ctx, expansionPartitions, 3, nil, "audit", "billing", "orders", expansionBusy)
		if err != nil {
			return false, err
		}
		topics, err := admin.ListTopics(ctx)
		return len(topics) == 4, err
	})
	if err != nil {
		return err
	}
	return s.awaitPartitions(expansionBusy, expansionPartitions)
}

// highestRate writes to the partitions in turn, so the busiest broker limits it.
func (s *volumeStage) highestRate(b *system) (loadResult, error) {
	o := loadOptions{
		Kind: "produce", Partitions: expansionPartitions, Waiting: 2 * expansionPartitions, Size: expansionKiB << 10,
		Warm: 5 * time.Second, Spell: cmp.Or(s.spell, 20*time.Second),
	}
	return generate(o.against(b, expansionBusy))
}

// join starts the added brokers and waits for the balancer. Meanwhile the topic is written at a quarter of the
// volumes' rate, because the balancer would wait half an hour for saturated disks.
func (s *volumeStage) join(three, added *system) (err error) {
	rate := fmt.Sprint(int(s.volume.device.MiBps * 1024 / 4))
	writer := exec.Command(s.binary, "-b", three.addresses(), "bench", "produce", expansionBusy,
		"--rate", rate, "--keys", "--linger", "1s", "--duration", "1h")
	writer.SysProcAttr = process.EndWithParent()
	if err := writer.Start(); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, writer.Process.Kill())
		_ = writer.Wait() // It was killed.
	}()

	if _, err := added.start(); err != nil {
		return err
	}
	return three.poll("the balancer", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		time.Sleep(time.Second)
		if done, err := settledOn(ctx, admin, 6); !done {
			return false, err
		}
		plan, err := command(s.binary, "-b", three.addresses(), "cluster", "rebalance", "--dry-run")
		return strings.Contains(plan, "no reassignments:\n  replicas, bytes and leaders are balanced"), err
	})
}

// settledOn reports whether so many brokers lead partitions, and no partition has a replica too many.
func settledOn(ctx context.Context, admin *kadm.Client, brokers int) (bool, error) {
	topics, err := admin.ListTopics(ctx)
	leaders := make(map[int32]bool)
	moving := false
	topics.EachPartition(func(p kadm.PartitionDetail) {
		leaders[p.Leader] = true
		moving = moving || len(p.Replicas) != 3 || p.Leader != p.Replicas[0]
	})
	return len(leaders) == brokers && !moving, err
}

func mostReplicas(s *system) (most int, err error) {
	err = s.administer(func(ctx context.Context, admin *kadm.Client) error {
		topics, err := admin.ListTopics(ctx, expansionBusy)
		count := make(map[int32]int)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			for _, id := range p.Replicas {
				count[id]++
				most = max(most, count[id])
			}
		})
		return err
	})
	return most, err
}
