package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	perfRecordBytes = 1000
	// defaultBatchKiB is the Java producer's batch.size.
	defaultBatchKiB = 16
	// syncedDivisor shortens the runs of a Kafka that syncs small batches, which would take many minutes each.
	syncedDivisor = 5
	// syncedPartitions chooses its rows. It syncs one batch after the other, however many partitions there are.
	syncedPartitions = 12
	// perfToolFlags keep the optimizing compiler, as Kafka's own script does.
	perfToolFlags = "KAFKA_TOOL_FLAGS=-Xmx512M -XX:+UseSerialGC"
)

func perfTestRows() []volumeRow {
	return []volumeRow{
		{perfTest: true, brokers: 1, partitions: 1, kib: defaultBatchKiB},
		{perfTest: true, brokers: 1, partitions: 3, kib: defaultBatchKiB},
		{perfTest: true, brokers: 1, partitions: 12, kib: defaultBatchKiB},
		{perfTest: true, brokers: 1, partitions: 50, kib: defaultBatchKiB},
		{perfTest: true, brokers: 1, partitions: 300, kib: defaultBatchKiB},
		{perfTest: true, brokers: 1, partitions: 12, kib: 256},
		{perfTest: true, brokers: 3, partitions: 12, kib: defaultBatchKiB},
		{perfTest: true, brokers: 3, partitions: 12, kib: 256},
	}
}

func (r volumeRow) withKafkaSyncing() volumeRow {
	r.kafkaSyncs = true
	return r
}

// syncingRows returns the further rows on which Kafka runs with flush.messages=1.
func syncingRows(rows []volumeRow) (more []volumeRow) {
	for _, r := range rows {
		if r.perfTest && r.partitions == syncedPartitions {
			more = append(more, r.withKafkaSyncing())
		}
	}
	return more
}

func (r volumeRow) perfTestLoad(size int64) loadOptions {
	o := loadOptions{Kind: "perf-test", Size: perfRecordBytes, Records: size / perfRecordBytes}
	if r.kafkaSyncs && r.kib == defaultBatchKiB {
		o.Records /= syncedDivisor
	}
	if r.kib != defaultBatchKiB {
		o.BatchBytes = r.kib << 10
	}
	return o
}

// addPerfTestLines adds the rate that the tool prints, which omits Kafka's writeback.
func addPerfTestLines(t *table, r volumeRow, results map[string][]volumeResult) {
	printed := func(v volumeResult) float64 { return float64(v.Records) / (v.Seconds - v.finalSync.Seconds()) }

	for _, their := range []mode{unsynced, flushed} {
		if their.name == unsynced.name || len(results[their.name]) > 0 {
			t.add(r.key(), strict.name, their.name, figure("records/s that the tool prints", "%.0f"), figuresOf(results, pairing{strict, their}, printed))
		}
	}
}

// addBandwidth adds the rate at which the first broker's disk stores one large file.
func (s *volumeStage) addBandwidth(t *table) error {
	const mebibytes = 512
	name := filepath.Join(s.data[0], "bandwidth")

	var rates []float64
	for range s.pairs {
		began := time.Now()
		if _, err := command("dd", "if=/dev/zero", "of="+name, "bs=1M", fmt.Sprint("count=", mebibytes), "oflag=direct", "conv=fdatasync"); err != nil {
			return err
		}
		rates = append(rates, (mebibytes<<20)/1e6/time.Since(began).Seconds())
	}

	t.add("the disk, with direct writes of 1 MiB", "", "", figure("MB/s", "%.0f"), [][]float64{rates})
	return errors.Join(os.Remove(name), s.volumes.trim())
}

var perfTestSummary = regexp.MustCompile(`(?m)^(\d+) records sent, ([\d.]+) records/sec.* 99th`)

// perfTest runs Kafka's producer-perf-test, and takes the rate from its summary. The producer has its defaults, except for o.BatchBytes.
func perfTest(o loadOptions) (loadResult, error) {
	var sent atomic.Int64
	s, err := o.begin(&sent)
	if err != nil {
		return loadResult{}, err
	}

	tool := exec.Command(kafkaTool(), "producer-perf-test", "--bootstrap-server", o.Address, "--topic", o.Topic,
		"--num-records", fmt.Sprint(o.Records), "--record-size", fmt.Sprint(o.Size), "--throughput", "-1")
	if o.BatchBytes > 0 {
		tool.Args = append(tool.Args, "--command-property", fmt.Sprint("batch.size=", o.BatchBytes))
	}
	tool.Env = append(os.Environ(), perfToolFlags)

	out, err := tool.CombinedOutput()
	summary := perfTestSummary.FindStringSubmatch(string(out))
	if err != nil || summary == nil || summary[1] != fmt.Sprint(o.Records) {
		return loadResult{}, errors.Join(err, fmt.Errorf("producer-perf-test did not send %d records:\n%s", o.Records, out))
	}

	sent.Store(o.Records)
	r, err := s.end()
	perSecond, parseErr := strconv.ParseFloat(summary[2], 64)
	r.Seconds = float64(o.Records) / perSecond
	return r, errors.Join(err, parseErr)
}
