package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const recordsPerGiB = 1 << 20

// tiered deletes each segment as soon as it is uploaded.
var tiered = map[string]string{
	"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "134217728", "file.delete.delay.ms": "1000",
}

// promptTiering shortens the intervals that a run would otherwise wait for.
var promptTiering = []string{
	"sluice.remote.owner.interval.ms=2000", "sluice.remote.delete.delay.ms=7000", "sluice.remote.upload.interval.ms=3000",
	"log.retention.check.interval.ms=1000",
}

func figure(what, format string) line { return line{what: what, format: format} }

// tieringCase restarts both systems with a tier: Sluice with the model of S3, and Kafka with its directory-backed tier,
// which has no added latency.
type tieringCase struct{}

func (tieringCase) key() string { return "object storage, tiering" }
func (tieringCase) size() int   { return 1 }

func (c tieringCase) run(t *table, systems []*system, s settings) (err error) {
	dir, err := os.MkdirTemp(s.tier, "sluice-bench-")
	if err != nil {
		return err
	}
	store, err := newObjectStore(dir)
	defer func() { store.Close(); err = errors.Join(err, os.RemoveAll(dir)) }()
	for i := 0; err == nil && i < len(systems); i++ {
		sys, b := systems[i], systems[i].brokers[0]
		before := slices.Clone(b.argv)
		defer func() { err = errors.Join(err, sys.restartWith(before, nil)) }()
		if i == 0 {
			err = sys.restartWith(before, slices.Concat(store.settings(), promptTiering))
		} else if err = sys.restartWithTier(dir); err == nil {
			err = warmUp(sys, s.warm, nil)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(c.produce(t, systems, store, s), c.read(t, systems, store, s))
}

func (c tieringCase) produce(t *table, systems []*system, store *objectStore, s settings) error {
	load := benchCase{name: c.key(), load: s.shorten(tieringLoad)}
	plain := map[string]string{"segment.bytes": tiered["segment.bytes"]}
	expiring := maps.Clone(tiered) // deletes segments as fast as a tiered topic does
	delete(expiring, "remote.storage.enable")
	expiring["retention.bytes"] = "1"
	rates, costs := make([][]float64, len(systems)), make([][]float64, len(systems))
	uploading, hung, deleting := make([][]float64, len(systems)), [][]float64{nil}, [][]float64{nil}
	uploaded, hollow := [][]float64{nil}, [][]float64{nil}
	for pair := range s.pairs {
		for i, sys := range systems {
			var during func()
			if i == 0 && pair == 0 {
				during = load.profiler(sys, strict, s)
			}
			without, err1 := load.measure(sys, mode{config: plain}, nil)
			before := store.stored.Load()
			with, err2 := load.measure(sys, mode{config: tiered}, during)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			progress("%s, %s: %.0f/s and %.2f CPU-s/GB untiered, %.0f/s and %.2f tiered", c.key(), sys.name,
				without.rate(), without.cpuPerGB(), with.rate(), with.cpuPerGB())
			rates[i], costs[i] = append(rates[i], with.rate()), append(costs[i], with.cpuPerGB())
			if uploading[i] = append(uploading[i], with.rate()/without.rate()); i > 0 {
				continue
			}
			uploaded[0] = append(uploaded[0], float64(store.stored.Load()-before)/1e6/(load.load.Warm+load.load.Spell).Seconds())
			expired, err := load.measure(sys, mode{config: expiring}, nil)
			if err != nil {
				return err
			}
			deleting[0] = append(deleting[0], with.rate()/expired.rate())
			store.hollow.Store(true)
			with, err = load.measure(sys, mode{config: tiered}, nil)
			if store.hollow.Store(false); err != nil {
				return err
			}
			hollow[0] = append(hollow[0], with.rate()/without.rate())
			resume := store.hang()
			with, err = load.measure(sys, mode{config: tiered}, nil)
			if resume(); err != nil {
				return err
			}
			hung[0] = append(hung[0], with.rate()/without.rate())
		}
	}
	t.add(c.key(), strict.name, unsynced.name, rate, rates)
	t.add(c.key(), strict.name, unsynced.name, cpu, costs)
	t.add(c.key(), strict.name, unsynced.name, figure("produce rate, tiered / untiered", "%.2f").bound(0.9), uploading)
	t.add(c.key(), strict.name, "", figure("uploads during those runs, MB/s", "%.0f"), uploaded)
	t.add(c.key(), strict.name, "", figure("produce rate, tiered / untiered with retention", "%.2f"), deleting)
	t.add(c.key(), strict.name, "", figure("produce rate, tiered to a store that keeps no bytes / untiered", "%.2f"), hollow)
	t.add(c.key(), strict.name, "", figure("produce rate while the store hangs / untiered", "%.2f").bound(0.9), hung)
	return nil
}

func (c tieringCase) read(t *table, systems []*system, store *objectStore, s settings) error {
	const cold = recordsPerGiB / 2
	first, rates, gets := make([][]float64, len(systems)), make([][]float64, len(systems)), [][]float64{nil}
	for range s.pairs {
		for i, sys := range systems {
			err := sys.withTopic(1, tiered, func(topic string) error {
				if err := sys.fillCold(topic, cold+recordsPerGiB/4, cold); err != nil {
					return err
				}
				before := store.gets.Load()
				wait, whole, err := sys.readFromStart(topic, cold)
				first[i], rates[i] = append(first[i], wait.Seconds()*1e3), append(rates[i], cold*1024/1e6/whole.Seconds())
				if i == 0 {
					gets[0] = append(gets[0], float64(store.gets.Load()-before)*recordsPerGiB/cold)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	t.add(c.key(), strict.name, unsynced.name, line{what: "first cold record, ms", format: "%.0f", less: true}.bound(200), first)
	t.add(c.key(), strict.name, unsynced.name, figure("one cold partition, MB/s", "%.0f").bound(100), rates)
	t.add(c.key(), strict.name, "", line{what: "GETs per GiB", format: "%.0f", less: true}.bound(200), gets)
	return nil
}

// restartWith restarts a system of one broker with a command line and more settings.
func (s *system) restartWith(argv, settings []string) error {
	s.stop()
	b := s.brokers[0]
	b.argv = slices.Clone(argv)
	for _, setting := range settings {
		b.argv = append(b.argv, "--override", setting)
	}
	_, err := s.start()
	return err
}

// restartWithTier gives Kafka the tier of its own tests, which Maven fetches.
func (s *system) restartWithTier(dir string) error {
	fetch := exec.Command("mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory="+dir, "-Dartifact=org.apache.kafka:kafka-storage:4.4.0:jar:test-fixtures")
	if out, err := fetch.CombinedOutput(); err != nil {
		return fmt.Errorf("fetch Kafka's directory tier: %w\n%s", err, out)
	}
	argv := slices.Clone(s.brokers[0].argv)
	argv[slices.Index(argv, "-cp")+1] += ":" + filepath.Join(dir, "kafka-storage-4.4.0-test-fixtures.jar")
	const metadata = "rlmm.config.remote.log.metadata.topic."
	return s.restartWith(argv, []string{
		"remote.log.storage.system.enable=true", "rsm.config.dir=" + dir, "remote.log.metadata.manager.listener.name=PLAINTEXT",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		metadata + "replication.factor=1", metadata + "min.isr=1", metadata + "num.partitions=1",
		"remote.log.manager.task.interval.ms=1000", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000",
	})
}

// fillCold adds records of 1 KiB to a topic of one partition, and waits until those below an offset are not local.
func (s *system) fillCold(topic string, records, cold int64) error {
	if _, err := generate(loadOptions{Kind: "fill", Address: s.addresses(), Topic: topic, Size: 1024, Records: records, Linger: 5 * time.Millisecond}); err != nil {
		return err
	}
	return s.awaitCold(topic, cold)
}

func (s *system) awaitCold(topic string, cold int64) error {
	return s.poll("local deletion", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		listed, err := admin.ListLocalLogStartOffsets(ctx, topic)
		return !slices.ContainsFunc(slices.Collect(maps.Values(listed[topic])), func(o kadm.ListedOffset) bool { return o.Offset < cold }) &&
			len(listed[topic]) > 0, err
	})
}

// poll repeats a check until it holds. It retries errors, and gives up after ten minutes.
func (s *system) poll(what string, check func(context.Context, *kadm.Client) (bool, error)) error {
	var err error
	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(100 * time.Millisecond) {
		done := false
		if err = s.administer(func(ctx context.Context, admin *kadm.Client) (err error) { done, err = check(ctx, admin); return err }); err == nil && done {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("%s: timed out waiting for %s", s.name, what), err)
}

// readFromStart returns the time from a new client to its first record, and to its last.
func (s *system) readFromStart(topic string, records int) (first, whole time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	began := time.Now()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.addresses(), ",")...), kgo.ConsumeTopics(topic))
	if err != nil {
		return 0, 0, err
	}
	defer client.Close()
	for records > 0 {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			return 0, 0, err
		}
		if records -= fetched.NumRecords(); first == 0 && fetched.NumRecords() > 0 {
			first = time.Since(began)
		}
	}
	return first, time.Since(began), nil
}
