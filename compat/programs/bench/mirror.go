package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// mirrorCase copies a backlog from three Kafka brokers to three Sluice brokers, with a mirror and with MirrorMaker 2.
// The clock starts when the first record has arrived, which excludes the start of MirrorMaker's JVM.
type mirrorCase struct{ records int64 }

const mirrorPartitions = 6

func (mirrorCase) key() string { return "mirror catch-up 1 KiB, 6 partitions" }
func (mirrorCase) size() int   { return 3 }

// copyTool starts copying a topic. It returns the processes that do the work and a function that ends it.
type copyTool func(from, to *system, topic string) (workers []*broker, stop func() error, err error)

func (c mirrorCase) run(t *table, systems []*system, s settings) error {
	if len(systems) < 2 {
		progress("%s: skipped, because it needs Kafka", c.key())
		return nil
	}
	to, from := systems[0], systems[1]
	rates, peaks := make([][]float64, 2), make([][]float64, 2)
	err := from.withTopic(mirrorPartitions, nil, func(topic string) error {
		backlog := loadOptions{
			Kind: "fill", Address: from.addresses(), Topic: topic, Partitions: mirrorPartitions, Size: 1024, Records: c.records,
			Linger: 5 * time.Millisecond, BatchBytes: 64 << 10,
		}
		if _, err := generate(backlog); err != nil {
			return err
		}
		for range s.pairs {
			for i, start := range []copyTool{startMirror, startMirrorMaker} {
				workers, stop, err := start(from, to, topic)
				if err != nil {
					return err
				}
				perSecond, peakMB, err := c.watch(to, topic, workers)
				if err = errors.Join(err, stop(), to.deleteTopic(topic)); err != nil {
					return err
				}
				progress("%s, %s: %.0f/s, %.0f MB", c.key(), workers[0].name, perSecond, peakMB)
				rates[i], peaks[i] = append(rates[i], perSecond), append(peaks[i], peakMB)
				time.Sleep(2500 * time.Millisecond) // until the files are gone
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	t.add(c.key(), "mirror", "MirrorMaker 2", rate.atLeast(3), rates)
	t.add(c.key(), "largest broker", "MirrorMaker 2", line{what: "peak resident MB", format: "%.0f", less: true}.bound(200), peaks)
	return nil
}

// watch waits for the whole backlog and returns its rate, and the largest resident memory of any worker.
func (c mirrorCase) watch(to *system, topic string, workers []*broker) (perSecond, peakMB float64, err error) {
	err = to.administer(func(_ context.Context, admin *kadm.Client) error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		var began time.Time
		var first, copied int64
		for ; copied < c.records; time.Sleep(50 * time.Millisecond) {
			for _, w := range workers {
				mb, err := residentMB(w.pid())
				if err = errors.Join(err, ctx.Err()); err != nil {
					return fmt.Errorf("%d records copied, see %s: %w", copied, w.output, err)
				}
				peakMB = max(peakMB, mb)
			}
			ends, err := admin.ListEndOffsets(ctx, topic)
			if err != nil || ends.Error() != nil { // the partitions have no leaders yet
				continue
			}
			copied = 0
			ends.Each(func(o kadm.ListedOffset) { copied += o.Offset })
			if first == 0 {
				first, began = copied, time.Now()
			}
			perSecond = float64(copied-first) / time.Since(began).Seconds()
		}
		if first > c.records/2 {
			return fmt.Errorf("%d records had arrived before the measurement began", first)
		}
		return nil
	})
	return perSecond, peakMB, err
}

func startMirror(from, to *system, topic string) ([]*broker, func() error, error) {
	run := func(args ...string) error {
		out, err := exec.Command(to.brokers[0].argv[0], append([]string{"-b", to.addresses(), "mirror"}, args...)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("sluice mirror %s: %w: %s", args[0], err, out)
		}
		return nil
	}
	stop := func() error { return run("delete", "bench", "--yes") }
	return to.brokers, stop, run("create", "bench", "--from", from.addresses(), "--topics", topic)
}

// startMirrorMaker runs one task for each partition, with the default clients. Each run has a new source alias, and so
// no stored offsets.
func startMirrorMaker(from, to *system, topic string) ([]*broker, func() error, error) {
	file := filepath.Join(filepath.Dir(to.brokers[0].output), "mirror-maker.properties")
	text := fmt.Sprintf(`clusters=%[1]s,to
%[1]s.bootstrap.servers=%[2]s
to.bootstrap.servers=%[3]s
%[1]s->to.enabled=true
%[1]s->to.topics=%[4]s
tasks.max=%[5]d
replication.factor=3
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
emit.heartbeats.enabled=false
`, fmt.Sprint("from", time.Now().Unix()), from.addresses(), to.addresses(), topic, mirrorPartitions)
	err := to.administer(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, mirrorPartitions, 3, nil, topic)
		return err
	})
	if err = errors.Join(err, os.WriteFile(file, []byte(text), 0o644)); err != nil {
		return nil, nil, err
	}
	maker := &broker{
		name: "MirrorMaker 2", argv: []string{kafkaTool(), "connect-mirror-maker", file}, output: file + ".log",
		env: []string{"KAFKA_TOOL_FLAGS=-Xms256M -Xmx2G -XX:+UseG1GC"}, // Kafka's heap for it, and the optimizing compiler
	}
	stop := func() error {
		maker.signal(syscall.SIGKILL)
		maker.reap()
		return nil
	}
	return []*broker{maker}, stop, maker.launch()
}
