package main

import (
	"flag"
	"fmt"
	"syscall"
	"time"
)

// sustainedSettings are the flags of the sustained case.
type sustainedSettings struct {
	gigabytes      float64
	catchUp, paced time.Duration
	relaxed        bool
}

func (s *sustainedSettings) register(f *flag.FlagSet) {
	f.Float64Var(&s.gigabytes, "gb", 8, "sustained case: GB to write at the top rate, over all replicas; a run needs up to twice as much disk space")
	f.DurationVar(&s.catchUp, "catch-up", 5*time.Second, "sustained case: how long consumers read from disk beside the producers; 0 omits them")
	f.DurationVar(&s.paced, "paced", 15*time.Second, "sustained case: how long latency is measured at half the top rate; 0 omits it")
	f.BoolVar(&s.relaxed, "relaxed", true, "sustained case: run Sluice with relaxed durability too")
}

func (s sustainedSettings) bytes() int64 { return int64(s.gigabytes * 1e9) }

// sustainedCase runs the pre-encoded load of 16 KiB batches for long enough to include checkpoints and writeback.
// A run has these steps, on one topic:
//
//  1. Write a fixed number of bytes at the top rate, between two syncs of the file system.
//  2. Evict the topic from the page cache, and write until the kernel starts writeback again.
//  3. Consume from the start while the producers continue at their top rate.
//  4. Produce at half the rate of step 1, on a fixed schedule.
type sustainedCase struct{ brokers int }

func (c sustainedCase) key() string { return fmt.Sprintf("sustained, RF %d: 16 x 1 KiB", c.brokers) }
func (c sustainedCase) size() int   { return c.brokers }

// sustainedResult has the results of the steps of one run.
type sustainedResult struct {
	top, catchUp, paced loadResult
	sync                time.Duration // of the data that step 1 left in the page cache
	disk                diskLatency
}

func megabytesPerSecond(r loadResult) float64 { return float64(r.Bytes) / 1e6 / r.Seconds }

// sustainedLine is a line whose figure comes from a sustainedResult.
type sustainedLine struct {
	line
	from func(sustainedResult) float64
}

func (s sustainedSettings) lines(ours mode) []sustainedLine {
	type result = sustainedResult
	top, written := figure("MB/s", "%.0f"), writeAmplification
	if ours.name == strict.name {
		top, written = top.atLeast(1.25), written.bound(1.3)
	}
	all := []sustainedLine{
		{top, func(r result) float64 { return megabytesPerSecond(r.top) }},
		{figure("MB/s until all is on disk", "%.0f"), func(r result) float64 { return float64(r.top.Bytes) / 1e6 / (r.top.Seconds + r.sync.Seconds()) }},
		{figure("MB in the worst second", "%.0f"), func(r result) float64 { return r.top.WorstSecond / 1e6 }},
		{cpu, func(r result) float64 { return r.top.cpuPerGB() }},
		{written, func(r result) float64 { return written.of(r.top) }},
	}
	if s.catchUp > 0 {
		all = append(all,
			sustainedLine{figure("catch-up: consumers' MB/s", "%.0f"), func(r result) float64 { return float64(r.catchUp.Consumed) / 1e6 / r.catchUp.Seconds }},
			sustainedLine{figure("catch-up: producers' MB/s", "%.0f"), func(r result) float64 { return megabytesPerSecond(r.catchUp) }},
			sustainedLine{figure("catch-up: device bytes read/byte consumed", "%.2f"), func(r result) float64 { return float64(r.catchUp.DeviceRead) / float64(r.catchUp.Consumed) }})
	}
	if s.paced > 0 {
		all = append(all,
			sustainedLine{figure("half rate: p50 ms", "%.1f"), func(r result) float64 { return r.paced.P50 }},
			sustainedLine{figure("half rate: p99 ms", "%.1f"), func(r result) float64 { return r.paced.P99 }},
			sustainedLine{figure("half rate: device bytes/payload byte", "%.2f"), func(r result) float64 { return written.of(r.paced) }})
	}
	return append(all, diskLines()...)
}

func (c sustainedCase) run(t *table, systems []*system, s settings) error {
	cache, err := readPageCache()
	if err != nil {
		return err
	}
	s.sustained.gigabytes /= float64(c.brokers)
	name := fmt.Sprintf("%s, %.2g GB", c.key(), s.sustained.gigabytes)
	if s.sustained.bytes()*int64(c.brokers) <= cache.dirtyLimit {
		name += fmt.Sprintf(" (LESS than the %.1f GB that may be dirty)", float64(cache.dirtyLimit)/1e9)
	}
	progress("%s: the kernel starts writeback at %.1f GB of dirty pages, and allows %.1f GB", name,
		float64(cache.writebackLimit)/1e9, float64(cache.dirtyLimit)/1e9)
	pairings := []pairing{{strict, unsynced}}
	if s.sustained.relaxed && c.brokers == 1 {
		pairings = append(pairings, pairing{relaxed, unsynced})
	}
	results, err := inTurn(pairings, systems, s.pairs, func(b *system, m mode, profiled bool) (sustainedResult, error) {
		return c.runOnce(b, m, profiled, s)
	})
	if err != nil {
		return err
	}
	for _, p := range pairings {
		for _, l := range s.sustained.lines(p.ours) {
			t.add(name, p.ours.name, p.their.name, l.line, figuresOf(results, p, l.from))
		}
	}
	return nil
}

// runOnce measures one run and reports it.
func (c sustainedCase) runOnce(b *system, m mode, profiled bool, s settings) (r sustainedResult, err error) {
	o := encodedLoads()[0].load
	var during func()
	if profiled { // The length of step 1 is not known, so the profile covers what a fast disk needs.
		during = benchCase{name: c.key(), load: loadOptions{Spell: time.Duration(s.sustained.gigabytes*2+1) * time.Second}}.profiler(b, m, s)
	}
	err = b.withTopic(o.Partitions, m.config, func(topic string) (err error) {
		o = o.against(b, topic)
		if r.disk, err = measureDisk(o.Dir); err != nil {
			return err
		}
		if r.top, r.sync, err = s.sustained.writeAll(o, during); err != nil {
			return err
		}
		r.catchUp, r.paced, err = s.sustained.continueOn(b, o, r.top.rate())
		return err
	})
	if err != nil {
		return r, fmt.Errorf("%s on %s: %w", c.key(), b.name, err)
	}
	r.report(fmt.Sprintf("%s, %s %s: %.1f s", c.key(), b.name, m.name, r.top.Seconds), s.sustained.lines(m))
	return r, nil
}

func (r sustainedResult) report(title string, lines []sustainedLine) {
	for _, l := range lines {
		title += fmt.Sprintf("; %s "+l.format, l.what, l.from(r))
	}
	progress("%s", title)
}

// writeAll is step 1. It also returns the duration of the final sync, whose writes the result includes.
func (s sustainedSettings) writeAll(o loadOptions, during func()) (loadResult, time.Duration, error) {
	o.Kind, o.Bytes = "sustained", int64(4*o.Partitions*o.PerBatch*o.Size) // Nearly all partitions open their files.
	if _, err := generate(o); err != nil {
		return loadResult{}, 0, err
	}
	syscall.Sync()
	before := writesTo(o.Dir)
	if during != nil {
		go during()
	}
	o.Bytes = s.bytes()
	r, err := generate(o)
	began := time.Now()
	syscall.Sync()
	took := time.Since(began)
	awaitBufferedAppends()
	syscall.Sync()
	r.Device = writesTo(o.Dir).since(before)
	return r, took, err
}

// continueOn runs steps 2 to 4. The top rate is in records per second.
func (s sustainedSettings) continueOn(b *system, o loadOptions, topRate float64) (caughtUp, paced loadResult, err error) {
	if s.catchUp == 0 && s.paced == 0 {
		return caughtUp, paced, nil
	}
	if err = b.evict(o.Topic); err == nil {
		o.Kind, o.Bytes = "refill", s.bytes()/2
		_, err = generate(o)
	}
	if err == nil && s.catchUp > 0 {
		o.Kind, o.Spell, o.Bytes = "catch-up", s.catchUp, s.bytes()*3/4 // The consumers stay within the evicted records.
		caughtUp, err = generate(o)
	}
	if err == nil && s.paced > 0 {
		o.Kind, o.Warm, o.Spell, o.Rate = "paced", time.Second, s.paced, int(topRate/2)
		paced, err = generate(o)
	}
	return caughtUp, paced, err
}

// awaitBufferedAppends waits until Sluice has written the batches in its memory to their segments.
func awaitBufferedAppends() { time.Sleep(1300 * time.Millisecond) }
