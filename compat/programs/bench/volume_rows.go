package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicelog/sluice/compat/rigs/volume"
)

// volumeSettings are the flags of -volume.
type volumeSettings struct {
	on, replay  bool
	connections int
	gigabytes   float64
	device      volume.Options
}

func (s *volumeSettings) register(f *flag.FlagSet) {
	f.BoolVar(&s.on, "volume", false, "measure the rows for a cloud volume instead of the other cases; needs root, /dev/fuse and xfsprogs")
	f.Float64Var(&s.gigabytes, "volume-gb", 3, "with -volume, GB to write in each run, over all replicas; the volumes take that much memory, and 3 GB more")
	f.BoolVar(&s.replay, "volume-replay", true, "with -volume, end the runs of some rows with kill -9 and a start")
	f.IntVar(&s.connections, "volume-connections", 100, "with -volume, connections that each wait for their batch")
	f.Float64Var(&s.device.MiBps, "volume-mibps", 125, "with -volume, MiB per second of each volume; 0 uses the disk of -dir instead")
	f.Float64Var(&s.device.IOPS, "volume-iops", 3000, "with -volume, operations per second of each volume")
	f.DurationVar(&s.device.Latency, "volume-latency", 600*time.Microsecond, "with -volume, the latency of each request")
}

func (s volumeSettings) String() string {
	return fmt.Sprintf("%g GB over all replicas, from %d connections with one acks=all request in flight on each. %s", s.gigabytes, s.connections, s.disk())
}

func (s volumeSettings) disk() string {
	if d := s.device; d.MiBps > 0 {
		return fmt.Sprintf("Each volume has XFS, %g MiB/s, %g IOPS and a latency of %s.", d.MiBps, d.IOPS, d.Latency)
	}
	return "All brokers share the machine's disk."
}

// volumeRow is a load on brokers that each have their own volume.
type volumeRow struct {
	brokers, partitions int
	kib                 int  // of a batch
	json                bool // which the producer does not compress; otherwise the values are random
	two                 bool // the write-ahead log has a second volume; Kafka has no such row
	replay              bool // the run ends with kill -9 and a start
}

func (s volumeSettings) rows() []volumeRow {
	return []volumeRow{
		{brokers: 1, partitions: 300, kib: 16},
		{brokers: 1, partitions: 300, kib: 16, two: true},
		{brokers: 1, partitions: 300, kib: 16, json: true, replay: true},
		{brokers: 1, partitions: 12, kib: 16},
		{brokers: 1, partitions: 2000, kib: 16, replay: true},
		{brokers: 1, partitions: 2000, kib: 16, two: true},
		{brokers: 1, partitions: 300, kib: 256},
		{brokers: 3, partitions: 300, kib: 16},
		{brokers: 3, partitions: 300, kib: 16, two: true},
		{brokers: 3, partitions: 300, kib: 16, json: true},
	}
}

func (r volumeRow) key() string {
	values, where := "random", "one volume"
	if r.json {
		values = "JSON"
	}
	if r.two {
		where = "two volumes"
	}
	return fmt.Sprintf("RF %d, %d partitions, %d KiB %s, %s", r.brokers, r.partitions, r.kib, values, where)
}

// volumeResult is one run. Its Seconds include the final sync.
type volumeResult struct {
	loadResult
	replay, start time.Duration // from the exec after kill -9
}

// volumeStage is the volumes of one size of cluster.
type volumeStage struct {
	settings
	binary, dir string
	data, wal   []string // by broker
	volumes     volumes
	kafka       *system // nil without -kafka
}

// runVolume measures the rows whose names match.
func (s settings) runVolume(t *table, binary string, only *regexp.Regexp) (err error) {
	for _, n := range []int{1, 3} {
		rows := slices.DeleteFunc(s.volume.rows(), func(r volumeRow) bool { return r.brokers != n || !only.MatchString(r.key()) })
		if len(rows) > 0 {
			stage := volumeStage{settings: s, binary: binary, dir: filepath.Join(s.dir, fmt.Sprint("of-", n))}
			err = errors.Join(err, stage.run(t, rows))
		}
	}
	err = errors.Join(err, s.runBackground(t, binary, only))
	if err == nil && len(t.rows) == 0 {
		return fmt.Errorf("no row of -volume matches %q", only)
	}
	return errors.Join(err, t.print(s.out))
}

// bytes is what a run sends to each of n brokers.
func (s volumeSettings) bytes(n int) int64 { return int64(s.gigabytes*1e9) / int64(n) }

// mount creates the directories of n brokers.
func (s *volumeStage) mount(n int, two bool) (err error) {
	var devices []volume.Options
	add := func(name string, resident int64) string {
		o := s.volume.device
		o.Dir, o.Resident = filepath.Join(s.dir, name), resident
		devices, err = append(devices, o), errors.Join(err, os.MkdirAll(o.Dir, 0o755))
		return o.Dir
	}
	for i := range n {
		s.data = append(s.data, add(fmt.Sprint("data-", i+1), s.volume.bytes(n)+1500e6/int64(n)))
		if two {
			s.wal = append(s.wal, add(fmt.Sprint("wal-", i+1), 600e6/int64(n)))
		}
	}
	if err == nil && s.volume.device.MiBps > 0 {
		s.volumes, err = newVolumes(devices)
	}
	return err
}

func (s *volumeStage) run(t *table, rows []volumeRow) (err error) {
	defer func() { err = errors.Join(err, s.volumes.close()) }()
	if err := s.mount(rows[0].brokers, slices.ContainsFunc(rows, func(r volumeRow) bool { return r.two })); err != nil {
		return err
	}
	if s.settings.kafka && slices.ContainsFunc(rows, func(r volumeRow) bool { return !r.two }) {
		progress("formatting Kafka's directories")
		if s.kafka, err = newKafka(s.dir, s.data); err != nil {
			return err
		}
	}

	ours, err := s.measureRows(rows, s.onSluice)
	theirs, kafkaErr := s.measureKafka(rows)
	for _, r := range rows {
		if len(ours[r]) > 0 {
			s.addRow(t, r, map[string][]volumeResult{strict.name: ours[r], unsynced.name: theirs[r]})
		}
	}
	return errors.Join(err, kafkaErr)
}

// volumeRuns are the results of one system.
type volumeRuns map[volumeRow][]volumeResult

// measureRows runs each row on one system, as often as -pairs says. A row that fails has no results, and does not end the others.
func (s *volumeStage) measureRows(rows []volumeRow, measure func(r volumeRow, first bool) (volumeResult, error)) (runs volumeRuns, failures error) {
	runs = volumeRuns{}
	for _, r := range rows {
		for pair := range s.pairs {
			result, err := measure(r, pair == 0)
			if err = errors.Join(err, s.volumes.trim()); err != nil {
				progress("%s FAILED: %v", r.key(), err)
				failures = errors.Join(failures, fmt.Errorf("%s: %w", r.key(), err))
				delete(runs, r)
				break
			}

			runs[r] = append(runs[r], result)
		}
	}
	return runs, failures
}

func (s *volumeStage) addRow(t *table, r volumeRow, results map[string][]volumeResult) {
	p := pairing{strict, unsynced}
	systems := 1
	if len(results[p.their.name]) > 0 {
		systems = 2
	}

	add := func(l line, of func(volumeResult) float64, sides int) {
		t.add(r.key(), p.ours.name, p.their.name, l, figuresOf(results, p, of)[:sides])
	}
	add(figure("MB/s until all is on disk", "%.0f"), func(v volumeResult) float64 { return megabytesPerSecond(v.loadResult) }, systems)
	add(figure("device bytes per byte and replica", "%.2f"),
		func(v volumeResult) float64 { return writeAmplification.of(v.loadResult) / float64(r.brokers) }, systems)
	add(figure("device writes per second and broker", "%.0f"),
		func(v volumeResult) float64 { return float64(v.Device.Requests) / v.Seconds / float64(r.brokers) }, systems)
	add(cpu, func(v volumeResult) float64 { return v.cpuPerGB() }, systems)
	if r.replay && s.volume.replay {
		add(figure("cold start after kill -9: replayed, s", "%.1f"), func(v volumeResult) float64 { return v.replay.Seconds() }, 1)
		add(figure("cold start after kill -9: serving, s", "%.1f"), func(v volumeResult) float64 { return v.start.Seconds() }, 1)
	}
}

// measureKafka starts Kafka after Sluice's runs, because it keeps its volume busy, and once, because a restart undoes the warm-up.
func (s *volumeStage) measureKafka(all []volumeRow) (volumeRuns, error) {
	if s.kafka == nil {
		return volumeRuns{}, nil
	}

	defer s.kafka.stop()
	if _, err := s.kafka.start(); err != nil {
		return nil, err
	}

	rows := slices.DeleteFunc(slices.Clone(all), func(r volumeRow) bool { return r.two })
	if err := s.volumes.unlimited(func() error { return s.warmKafka(rows) }); err != nil {
		return nil, err
	}
	return s.measureRows(rows, s.onKafka)
}

// warmKafka writes a third of each row's bytes in each step.
func (s *volumeStage) warmKafka(rows []volumeRow) error {
	var steps []warmUpStep
	for _, r := range rows {
		steps = append(steps, func(time.Duration) error {
			err := s.kafka.withTopic(r.partitions, unsynced.config, func(topic string) error {
				_, err := s.volume.send(s.kafka, r, topic, s.volume.bytes(r.brokers)/3)
				return err
			})
			return errors.Join(err, s.volumes.trim())
		})
	}

	_, err := warmUntilCompiled(s.kafka, steps, s.warm)
	return err
}

func (s *volumeStage) onKafka(r volumeRow, _ bool) (result volumeResult, err error) {
	err = s.kafka.withTopic(r.partitions, unsynced.config, func(topic string) (err error) {
		result, err = s.write(s.kafka, r, topic, nil)
		return err
	})
	return result, err
}

// onSluice starts new brokers for each run, because the log adapts to its load.
func (s *volumeStage) onSluice(r volumeRow, profiled bool) (result volumeResult, err error) {
	b, err := newSluice(s.binary, s.dir, s.data, s.with)
	if err != nil {
		return result, err
	}
	dirs := slices.Clone(b.dataDirs)
	for i := 0; r.two && i < r.brokers; i++ {
		wal := filepath.Join(s.wal[i], "sluice")
		dirs = append(dirs, wal)
		b.brokers[i].argv = append(b.brokers[i].argv, "--override", "sluice.wal.dir="+wal)
		if err := os.MkdirAll(wal, 0o755); err != nil {
			return result, err
		}
	}
	defer func() {
		b.kill()
		for _, dir := range dirs {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if _, err := b.start(); err != nil {
		return result, err
	}
	topic, err := b.createTopic(r.partitions, strict.config)
	if err == nil {
		err = b.awaitPartitions(topic, r.partitions)
	}
	var during func()
	if profiled {
		during = benchCase{name: r.key(), load: loadOptions{Spell: time.Duration(s.volume.gigabytes*2+1) * time.Second}}.profiler(b, strict, s.settings)
	}
	if err == nil {
		result, err = s.write(b, r, topic, during)
	}
	if err == nil && r.replay && s.volume.replay {
		if err = s.crash(b, r, topic); err == nil {
			result.replay, result.start, err = timeStart(b, r, topic)
		}
	}
	return result, err
}

func (s volumeSettings) load(b *system, r volumeRow, topic string) loadOptions {
	return loadOptions{Kind: "sustained", Partitions: r.partitions, Waiting: s.connections, Size: 1024, PerBatch: r.kib, JSON: r.json}.against(b, topic)
}

// send writes so many bytes of values.
func (s volumeSettings) send(b *system, r volumeRow, topic string, size int64) (loadResult, error) {
	o := s.load(b, r, topic)
	o.Bytes = size
	return generate(o)
}

// write measures a run between two syncs. Before it, the write-ahead log reaches its size.
func (s *volumeStage) write(b *system, r volumeRow, topic string, during func()) (volumeResult, error) {
	size := s.volume.bytes(r.brokers)
	if _, err := s.volume.send(b, r, topic, max(size/16, int64(r.partitions)*256<<10)); err != nil {
		return volumeResult{}, err
	}
	if _, err := s.settle(); err != nil {
		return volumeResult{}, err
	}
	before := s.written()
	if during != nil {
		go during()
	}
	result, err := s.volume.send(b, r, topic, size)
	took, syncErr := s.settle()
	result.Seconds, result.Device = result.Seconds+took.Seconds(), s.written().since(before)
	return volumeResult{loadResult: result}, cmp.Or(err, syncErr)
}

// settle returns how long it takes to sync everything, including the batches that Sluice still holds in memory.
func (s *volumeStage) settle() (took time.Duration, err error) {
	for i := range 2 {
		if i > 0 {
			awaitBufferedAppends()
		}
		began := time.Now()
		var syncs errgroup.Group
		for _, dir := range slices.Concat(s.data, s.wal) {
			syncs.Go(func() error {
				_, err := command("sync", "--file-system", dir)
				return err
			})
		}
		if err := syncs.Wait(); err != nil {
			return 0, err
		}
		took += time.Since(began)
	}
	return took, nil
}

// written sums up the writes of all devices.
func (s *volumeStage) written() (sum deviceWrites) {
	if len(s.volumes) == 0 {
		return writesTo(s.dir)
	}
	for _, v := range s.volumes {
		w := writesTo(v.Dir)
		sum.Requests, sum.Bytes = sum.Requests+w.Requests, sum.Bytes+w.Bytes
	}
	return sum
}

// crash kills a loaded broker shortly before a checkpoint ends, when the write-ahead log holds the most, and empties the page cache.
func (s *volumeStage) crash(b *system, r volumeRow, topic string) error {
	load, err := s.volume.load(b, r, topic).startSenders(nil)
	if err != nil {
		return err
	}
	var ends [2]time.Time
	for i := range ends {
		before := b.brokers[0].metric("sluice_wal_checkpoints_total")
		load.await(func() bool {
			time.Sleep(50 * time.Millisecond)
			return b.brokers[0].metric("sluice_wal_checkpoints_total") != before
		})
		ends[i] = time.Now()
	}
	time.Sleep(ends[1].Sub(ends[0]) * 8 / 10)
	if load.stopped.Load() {
		return load.stop()
	}
	b.kill()
	_ = load.stop() // The kill breaks the connections.
	return s.dropCaches(b, topic)
}

// timeStart returns how long a broker takes to replay its write-ahead log and sync the segments, and to serve every partition.
func timeStart(b *system, r volumeRow, topic string) (replay, start time.Duration, err error) {
	began := time.Now()
	if _, err := b.start(); err != nil {
		return 0, 0, err
	}
	if err := b.awaitPartitions(topic, r.partitions); err != nil {
		return 0, 0, err
	}
	start = time.Since(began)
	output, err := os.ReadFile(b.brokers[0].output)
	for line := range bytes.Lines(output) {
		var entry struct {
			Time time.Time
			Msg  string
		}
		if json.Unmarshal(line, &entry) == nil && entry.Msg == "replayed the write-ahead log" && entry.Time.After(began) {
			return entry.Time.Sub(began), start, nil
		}
	}
	return 0, 0, errors.Join(err, errors.New("the start replayed nothing"))
}

// dropCaches mounts the volumes again. On the machine's disk it can evict only the segments.
func (s *volumeStage) dropCaches(b *system, topic string) error {
	if _, err := s.settle(); err != nil || len(s.volumes) == 0 {
		return cmp.Or(err, b.evict(topic))
	}
	for _, v := range s.volumes {
		if err := cmp.Or(v.Unmount(), v.Mount()); err != nil {
			return err
		}
	}
	return nil
}

// kill ends all brokers with kill -9.
func (s *system) kill() {
	for _, b := range s.brokers {
		b.signal(syscall.SIGKILL)
		b.reap()
	}
}

// metric returns the value of a metric without labels, or nothing if the broker does not respond.
func (b *broker) metric(name string) string {
	resp, err := http.Get("http://" + b.http + "/metrics")
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // A partial response lacks the metric.
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
