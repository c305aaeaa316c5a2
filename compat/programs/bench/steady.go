package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// steadySettings are the flags of the steady case.
type steadySettings struct {
	megabytes, pairs int
	spell            time.Duration
}

func (s *steadySettings) register(f *flag.FlagSet) {
	f.IntVar(&s.megabytes, "steady-rate", 60, "steady case: MB/s for both brokers")
	f.IntVar(&s.pairs, "steady-pairs", 5, "steady case: runs on each broker")
	f.DurationVar(&s.spell, "steady", time.Minute, "steady case: the length of a run, which should include the kernel's writeback")
}

// steadyCase sends the pre-encoded load of 16 KiB batches to both brokers at the same rate, on a fixed schedule.
type steadyCase struct{}

func (steadyCase) key() string { return "steady 16 x 1 KiB" }
func (steadyCase) size() int   { return 1 }

func (c steadyCase) run(t *table, systems []*system, s settings) error {
	type result = sustainedResult
	lines := append([]sustainedLine{
		{figure("p50 ms", "%.1f"), func(r result) float64 { return r.paced.P50 }},
		{figure("p99 ms", "%.1f").atMost(1), func(r result) float64 { return r.paced.P99 }},
		{figure("p99.9 ms", "%.1f"), func(r result) float64 { return r.paced.P999 }},
		{writeAmplification, func(r result) float64 { return writeAmplification.of(r.paced) }},
	}, diskLines()...)
	name, p := fmt.Sprintf("%s, %d MB/s for %s", c.key(), s.steady.megabytes, s.steady.spell), pairing{strict, unsynced}
	results, err := inTurn([]pairing{p}, systems, s.steady.pairs, func(b *system, m mode, _ bool) (r result, err error) {
		o := encodedLoads()[0].load
		o.Kind, o.Spell, o.Rate = "paced", s.steady.spell, s.steady.megabytes*1e6/o.Size
		err = b.withTopic(o.Partitions, m.config, func(topic string) (err error) {
			o = o.against(b, topic)
			if r.disk, err = measureDisk(o.Dir); err == nil {
				r.paced, err = generate(o)
			}
			return err
		})
		r.report(name+", "+b.name, lines)
		return r, err
	})
	if err != nil {
		return err
	}
	for _, l := range lines {
		t.add(name, p.ours.name, p.their.name, l.line, figuresOf(results, p, l.from))
	}
	return nil
}

// diskLatency is how long the idle disk takes to overwrite and sync 16 KiB, in milliseconds.
type diskLatency struct{ p50, p99 float64 }

func diskLines() []sustainedLine {
	return []sustainedLine{
		{figure("the disk's sync before the run: p50 ms", "%.2f"), func(r sustainedResult) float64 { return r.disk.p50 }},
		{figure("the disk's sync before the run: p99 ms", "%.2f"), func(r sustainedResult) float64 { return r.disk.p99 }},
	}
}

// measureDisk syncs a file in dir for a second.
func measureDisk(dir string) (diskLatency, error) {
	f, err := os.CreateTemp(dir, "sync-")
	if err != nil {
		return diskLatency{}, err
	}
	unix.Sync()
	var took []float64
	for block, began := make([]byte, 16<<10), time.Now(); err == nil && time.Since(began) < time.Second; {
		at := time.Now()
		if _, err = f.WriteAt(block, 0); err == nil {
			err = f.Sync()
		}
		took = append(took, time.Since(at).Seconds()*1e3)
	}
	slices.Sort(took)
	return diskLatency{quantile(took, 0.5), quantile(took, 0.99)}, errors.Join(err, f.Close(), os.Remove(f.Name()))
}
