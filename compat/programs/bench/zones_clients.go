package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// A keyed load is offered for keyedLasts, of which the first keyedWarmUp is not measured.
const keyedLasts, keyedWarmUp = 15 * time.Second, 5 * time.Second

// keyedLoads and keyedClients are the columns and rows of the clients' table in docs/operate/zones.md.
var (
	keyedLoads = []stream{
		{partitions: 12, size: 200, perSecond: 1000},
		{partitions: 150, size: 200, perSecond: 1000},
		{partitions: 300, size: 200, perSecond: 1000},
		{partitions: 1000, size: 200, perSecond: 1000},
		{partitions: 12, size: 1000, perSecond: 10_000},
	}
	keyedClients = []keyedClient{
		{name: "Java, tuned", write: writeWithTunedJava},
		{name: "Java, defaults", write: writeWith("Java")},
		{name: "librdkafka, defaults", write: writeWith("librdkafka")},
		{name: "librdkafka, idempotent", write: writeWith("librdkafka", "enable.idempotence=true")},
		{name: "franz-go, tuned", write: writeWithFranz},
	}
)

type keyedClient struct {
	name  string
	write keyedWrite
}

// keyedWrite offers a load for keyedLasts. It returns each record's milliseconds from when it was due, or 0 if it failed.
type keyedWrite func(s *system, topic string, load stream) ([]float64, error)

func writeWithFranz(s *system, topic string, load stream) ([]float64, error) {
	load.clients = 1
	load.keyed = true
	load.options = []kgo.Opt{kgo.ProducerLinger(100 * time.Millisecond)}
	w, err := s.startWriter(topic, load)
	if err != nil {
		return nil, err
	}

	time.Sleep(keyedLasts)
	w.stop()
	return w.millis, nil
}

// writeWithTunedJava follows the manual's rule.
func writeWithTunedJava(s *system, topic string, load stream) ([]float64, error) {
	batchSize := max(16384, load.size*load.perSecond/load.partitions/4)
	return writeWith("Java", "linger.ms=100", "buffer.memory=134217728", fmt.Sprint("batch.size=", batchSize))(s, topic, load)
}

func writeWith(program string, settings ...string) keyedWrite {
	return func(s *system, topic string, load stream) (millis []float64, _ error) {
		args := fmt.Sprintln(program, topic, load.size, load.perSecond, keyedLasts.Seconds(), "bootstrap.servers="+s.addresses())
		producer := exec.Command(filepath.Join(cluster.Root(), "compat/programs/bench/zones_clients/run"), append(strings.Fields(args), settings...)...)
		producer.Stderr = os.Stderr
		out, err := producer.Output()
		if err != nil {
			return nil, fmt.Errorf("run the %s producer: %w", program, err)
		}

		lines := regexp.MustCompile(`(?m)^record .*$`).FindAllString(string(out), -1)
		millis = make([]float64, len(lines))
		for _, line := range lines {
			var sequence int
			var ms float64
			if _, err := fmt.Sscanf(line, "record %d %g", &sequence, &ms); err != nil || sequence >= len(millis) {
				return nil, fmt.Errorf("the %s producer printed %q among %d results", program, line, len(lines))
			}
			millis[sequence] = ms
		}
		return millis, nil
	}
}

// runKeyed writes each load through the bucket with each client. A case that fails does not end the run.
func (c *zonedCluster) runKeyed(only *regexp.Regexp) (err error) {
	for _, load := range keyedLoads {
		for _, client := range keyedClients {
			name := fmt.Sprintf("keyed, %d records/s, %d partitions, %s", load.perSecond, load.partitions, client.name)
			if !only.MatchString(name) {
				continue
			}

			config := map[string]string{"sluice.replication.path": bucketPath}
			failure := c.withTopic(load.partitions, config, func(topic string) error {
				r := &zoneRun{zonedCluster: c, name: name, path: bucketPath, topic: topic}
				return r.measureKeyed(client.write, load)
			})
			if failure != nil {
				progress("%s failed: %v", name, failure)
				err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
			}
		}
	}
	return err
}

func (r *zoneRun) measureKeyed(write keyedWrite, load stream) error {
	before, err := r.sample(&streamWriter{})
	if err != nil {
		return err
	}
	millis, err := write(r.system, r.topic, load)
	if err != nil {
		return err
	}
	after, err := r.sample(&streamWriter{})
	if err != nil {
		return err
	}

	acked := r.reportKeyedRate(millis, load)
	sent := func(label string) float64 {
		return after.sum(pathBytesMetric, label) - before.sum(pathBytesMetric, label)
	}
	r.report("through the bucket, %", "%.0f", 100*sent(bucketPath)/sent(""))
	r.report("brokers' CPU, % of a core", "%.0f", 100*(after.cpu-before.cpu)/keyedLasts.Seconds())

	stored, err := r.storedRecords()
	if err != nil {
		return err
	}
	r.report("records sent, acknowledged, stored", "%d, %d, %d", len(millis), acked, stored)
	if acked != len(millis) || stored != acked {
		return fmt.Errorf("%d records were sent, %d acknowledged and %d stored", len(millis), acked, stored)
	}
	return r.watch(time.Second)
}

// reportKeyedRate reports the time after the warm-up, and returns the number of all acknowledged records.
func (r *zoneRun) reportKeyedRate(millis []float64, load stream) (acked int) {
	var measured []float64
	written := 0
	for sequence, ms := range millis {
		if ms == 0 {
			continue
		}
		acked++

		due := float64(sequence) / float64(load.perSecond)
		if due >= keyedWarmUp.Seconds() {
			measured = append(measured, ms)
		}
		if at := due + ms/1e3; at >= keyedWarmUp.Seconds() && at < keyedLasts.Seconds() {
			written++
		}
	}

	slices.Sort(measured)
	r.report("acknowledged records/s", "%.0f", float64(written)/(keyedLasts-keyedWarmUp).Seconds())
	r.reportLatency("acknowledgement", measured)
	return acked
}

func (r *zoneRun) storedRecords() (stored int, err error) {
	err = r.administer(func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, r.topic)
		ends.Each(func(end kadm.ListedOffset) { stored += int(end.Offset) })
		return cmp.Or(err, ends.Error())
	})
	return stored, err
}
