package activity

import (
	"slices"
	"testing"
	"time"
)

func TestSlowDiskNeedsSustainedEvidence(t *testing.T) {
	type interval struct{ syncs, slow int64 }
	times := func(n int, i ...interval) []interval { return slices.Repeat(i, n) }
	slow := interval{syncs: 70, slow: 70}
	fast := interval{syncs: 70}
	single := interval{syncs: 1, slow: 1}
	var idle interval

	for name, c := range map[string]struct {
		intervals []interval
		want      bool
	}{
		"slow":                 {times(8, slow), true},
		"busy, but fast":       {times(100, interval{syncs: 1300, slow: 5}), false},
		"slow, rarely written": {times(20, idle, idle, single), true},
		"briefly slow":         {times(7, slow), false},
		"a few stalls":         {times(10, single), false},
		"lack of CPU":          {times(100, interval{syncs: 50, slow: 35}), false},
		"recurring stalls":     {times(20, slow, slow, slow, fast), false},
		"recovered":            {append(times(20, slow), fast), false},
		"idle since":           {append(times(20, slow), times(8, idle)...), false},
	} {
		var history WriteHistory
		var now WriteSample
		history.Record(now)
		for _, i := range c.intervals {
			now.At += 4 * time.Second
			now.Syncs += i.syncs
			now.SlowSyncs += i.slow
			history.Record(now)
		}

		if got := history.Latency(now).DiskSlow; got != c.want {
			t.Errorf("%s: the disk is slow: %t", name, got)
		}
	}
}

func TestLatencyCoversOnlyTheWindow(t *testing.T) {
	const ms = time.Millisecond
	bounds := []time.Duration{10 * ms, 100 * ms}
	var history WriteHistory
	history.Record(WriteSample{Produce: ProduceTimes{Buckets: []int64{0, 0, 0}, Bounds: bounds}})

	early := ProduceTimes{Total: time.Hour, Sync: time.Hour, Buckets: []int64{0, 0, 50}, Bounds: bounds}
	if got := history.Latency(WriteSample{At: time.Second, Produce: early}); got.P99Ms != -1 || got.SyncMs != 72_000 {
		t.Errorf("above the highest bound: %+v", got)
	}
	for at := 5 * time.Second; at <= time.Minute; at += 5 * time.Second {
		history.Record(WriteSample{At: at, Produce: early})
	}

	got := history.Latency(WriteSample{At: time.Minute, Syncs: 4, SyncTime: 10 * ms, Produce: ProduceTimes{
		Total: time.Hour + 1000*ms, Sync: time.Hour + 400*ms, Replicas: 300 * ms, Quota: 200 * ms, Buckets: []int64{98, 1, 51}, Bounds: bounds,
	}})
	want := Latency{WindowMs: 30_000, Requests: 100, MeanMs: 10, P99Ms: 100, SyncMs: 4, ReplicasMs: 3, QuotaMs: 2, OtherMs: 1, DiskSyncs: 4, DiskSyncMs: 2.5}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCPULimitIsNamedInsteadOfTheDisk(t *testing.T) {
	const ms, period = time.Millisecond, 100 * time.Millisecond
	for name, c := range map[string]struct {
		intervals, throttled int64 // of 40 periods each
		sync                 time.Duration
		percent              int
		diskSlow             bool
		cause                string
	}{
		"half of the periods":          {intervals: 10, throttled: 20, sync: 60 * ms, percent: 50, cause: ByCPULimit},
		"nearly all, on a fast disk":   {intervals: 10, throttled: 38, sync: ms, percent: 95, cause: ByCPULimit},
		"beside a much slower disk":    {intervals: 10, throttled: 20, sync: 500 * ms, percent: 50, diskSlow: true, cause: ByDisk},
		"lightly":                      {intervals: 10, throttled: 8, sync: ms, cause: ByDisk},
		"lightly, on a slow disk":      {intervals: 10, throttled: 8, sync: 60 * ms, diskSlow: true, cause: ByDisk},
		"only while the broker starts": {intervals: 4, throttled: 40, sync: ms, cause: ByDisk},
	} {
		var history WriteHistory
		now := WriteSample{CPU: CPUQuota{Cores: 0.1, Period: period, Throttled: 1000}}
		history.Record(now)
		for range c.intervals {
			now.At += 40 * period
			now.CPU.Throttled += c.throttled
			now.Slowed.Disk += 20 * period
			now.Syncs += 8
			now.SyncTime += 8 * c.sync
			if c.sync > ms {
				now.SlowSyncs += 8
			}
			history.Record(now)
		}

		got := history.Latency(now)
		var percent int
		if got.CPULimit != nil {
			percent = got.CPULimit.Percent
		}
		if percent != c.percent || got.DiskSlow != c.diskSlow || got.Slowed.Cause != c.cause {
			t.Errorf("%s: %d %% throttled, slowed by %s: %+v", name, percent, got.Slowed.Cause, got)
		}
	}
}

func TestChangedCPULimitIsNotBlamedForEarlierPeriods(t *testing.T) {
	const period = 100 * time.Millisecond
	now := WriteSample{At: LatencyWindow, CPU: CPUQuota{Cores: 2, Period: period, Throttled: 1200}}

	for name, before := range map[string]CPUQuota{"raised": {Cores: 0.1, Period: period, Throttled: 1000}, "lifted and set again": {}} {
		if got := cpuLimitBetween(WriteSample{CPU: before}, now); got != nil {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
