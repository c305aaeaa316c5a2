package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// fullSettings are the flags of -full.
type fullSettings struct {
	on    bool
	sizes string
}

func (s *fullSettings) register(f *flag.FlagSet) {
	f.BoolVar(&s.on, "full", false, "measure a full broker on the volume of -volume instead of the other cases")
	f.StringVar(&s.sizes, "full-sizes", "0.1,1", "with -full, the sizes to run; 1 is 2,000 partitions, 33,000 sealed segments and -volume-gb in active ones")
}

// shape is what one broker stores.
type shape struct {
	partitions, sealed int
	activeBytes        int64
}

// shapeOf scales a broker with 33 TB. Its sealed segments are small, and its active ones partly filled.
func (s settings) shapeOf(size float64) shape {
	return shape{partitions: max(int(2000*size), 1), sealed: int(33_000 * size), activeBytes: int64(s.volume.gigabytes * 1e9 * size)}
}

// sealedIn spreads the sealed segments evenly.
func (s shape) sealedIn(partition int) int {
	return (s.sealed + s.partitions - 1 - partition) / s.partitions
}

// fullStep measures some rows. It begins and ends with running brokers.
type fullStep struct {
	name    string // for -only
	brokers int
	kafka   bool // Kafka takes it too
	run     func(*fullRun) error
}

var fullSteps = []fullStep{
	{name: "memory", brokers: 1, kafka: true, run: (*fullRun).memory},
	{name: "crash", brokers: 1, kafka: true, run: (*fullRun).crashes},
	{name: "clean stop", brokers: 1, kafka: true, run: (*fullRun).cleanRestart},
	{name: "metrics", brokers: 1, run: (*fullRun).metrics},
	{name: "health", brokers: 1, run: (*fullRun).health},
	{name: "log-dirs", brokers: 1, run: (*fullRun).logDirs},
	{name: "retention", brokers: 1, run: (*fullRun).retention},
	{name: "replace", brokers: 3, run: (*fullRun).replace},
}

// runFull measures the steps whose names match, at each size.
func (s settings) runFull(t *table, binary string, only *regexp.Regexp) (err error) {
	for text := range strings.SplitSeq(s.full.sizes, ",") {
		size, parseErr := strconv.ParseFloat(text, 64)
		if parseErr != nil || !(size > 0) {
			return fmt.Errorf("-full-sizes needs positive numbers, not %q", text)
		}
		for _, n := range []int{1, 3} {
			steps := slices.DeleteFunc(slices.Clone(fullSteps), func(step fullStep) bool { return step.brokers != n || !only.MatchString(step.name) })
			if len(steps) > 0 {
				err = errors.Join(err, s.compareFull(t, binary, s.shapeOf(size/float64(n)), steps))
			}
		}
	}
	if err == nil && len(t.rows) == 0 {
		return fmt.Errorf("no step of -full matches %q", only)
	}
	return errors.Join(err, t.print(s.out))
}

// compareFull takes the steps on both systems in turn. After a failure it adds the rows that it has.
func (s settings) compareFull(t *table, binary string, sh shape, steps []fullStep) (err error) {
	var rows figureRows
	forKafka := slices.DeleteFunc(slices.Clone(steps), func(step fullStep) bool { return !step.kafka || !s.kafka })
	for range s.pairs {
		for side, steps := range [][]fullStep{steps, forKafka} {
			if len(steps) > 0 {
				run := fullRun{shape: sh, rows: &rows, side: side}
				err = errors.Join(err, run.take(s, binary, steps))
			}
		}
	}
	for _, row := range rows {
		if len(row.figures[0]) > 0 {
			t.add(fmt.Sprintf("%d partitions: %s", sh.partitions, row.name), strict.name, unsynced.name, row.line, row.figures)
		}
	}
	return err
}

// figureRows collects the figures of each side, in the order of their first measurement.
type figureRows []*figureRow

type figureRow struct {
	name    string
	line    line
	figures [][]float64 // by side
}

func (rows *figureRows) add(name string, l line, side int, value float64) {
	at := slices.IndexFunc(*rows, func(r *figureRow) bool { return r.name == name && r.line.what == l.what })
	if at < 0 {
		at = len(*rows)
		*rows = append(*rows, &figureRow{name: name, line: l})
	}
	row := (*rows)[at]
	for len(row.figures) <= side {
		row.figures = append(row.figures, nil)
	}
	row.figures[side] = append(row.figures[side], value)
}

// fullRun is one system with a topic of a shape, on new volumes.
type fullRun struct {
	shape
	stage *volumeStage
	b     *system
	topic string
	rows  *figureRows
	side  int // 0 is Sluice, and 1 is Kafka
}

func (r *fullRun) isKafka() bool { return r.side == 1 }

func (r *fullRun) add(name string, l line, value float64) {
	progress("%s, %d partitions: %s: "+l.format+" %s", r.b.name, r.partitions, name, value, l.what)
	r.rows.add(name, l, r.side, value)
}

func (r *fullRun) take(s settings, binary string, steps []fullStep) error {
	if r.isKafka() {
		most, err := kafkaSegmentLimit()
		if err != nil {
			return err
		}
		r.sealed = max(min(r.sealed, most-r.partitions), 0)
	}
	n := steps[0].brokers
	s.volume.gigabytes = float64(r.activeBytes) * float64(n) / 1e9
	return s.onNewVolumes(binary, n, r.isKafka(), func(stage *volumeStage, b *system) error {
		r.stage, r.b = stage, b
		if err := stage.volumes.unlimited(r.fill); err != nil {
			return fmt.Errorf("fill %s: %w", b.name, err)
		}
		for _, step := range steps {
			if err := step.run(r); err != nil {
				return fmt.Errorf("%s on %s: %w", step.name, b.name, err)
			}
		}
		return nil
	})
}

// kafkaSegmentLimit is the number of segments that Kafka can open here. Each takes a descriptor and two memory maps.
func kafkaSegmentLimit() (int, error) {
	const otherFiles, otherMaps = 1000, 4000
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0, err
	}
	text, err := os.ReadFile("/proc/sys/vm/max_map_count")
	if err != nil {
		return 0, err
	}
	maps, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return min(int(min(files.Max, math.MaxInt32))-otherFiles, (maps-otherMaps)/2), err
}

// onNewVolumes calls use with n brokers that are not started. It keeps only their output.
func (s settings) onNewVolumes(binary string, n int, kafka bool, use func(*volumeStage, *system) error) (err error) {
	stage := &volumeStage{settings: s, binary: binary}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	if stage.dir, err = os.MkdirTemp(s.dir, "run-"); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, stage.volumes.limit(false), stage.volumes.close())
		for _, dir := range stage.data {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if err := stage.mount(n, false); err != nil {
		return err
	}

	var b *system
	if kafka {
		b, err = newKafka(stage.dir, stage.data)
	} else {
		b, err = newSluice(binary, stage.dir, stage.data, s.with)
	}
	if err != nil {
		return err
	}
	defer b.kill()
	return use(stage, b)
}
