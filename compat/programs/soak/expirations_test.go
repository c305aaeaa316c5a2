//go:build synctests

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	// slack covers the time to create the state, the intervals of the checks and the delays of deletions.
	slack = time.Hour
	// settled is when the charts, the caches and the series of backups are full.
	settled = 2 * day
)

// TestDefaultExpirations lets a cluster with the default periods age for eight days. Each kind of state must be there
// until shortly before its time, and gone soon after. The amount is the number of brokers.
func TestDefaultExpirations(t *testing.T) {
	if os.Getenv(tier.AmountVar) == "" {
		t.Skip("it takes minutes; make soak runs it")
	}

	bubble.Test(t, func(t *testing.T) {
		isolate.Extend(2 * week)
		run := tier.Of(t, 1, 1)
		c := startAging(t, int(run.Amount))
		began := time.Now()
		states := c.createStates()

		at := make(map[time.Duration]footprint)
		heapGrowthKiB := 0 // between the checks, because the test keeps its closed clients
		for _, age := range []time.Duration{
			slack, day - slack, day + slack, 36 * time.Hour, settled, 2*day + 20*time.Hour, 3*day + 16*time.Hour,
			4*day + 12*time.Hour, 5*day + 8*time.Hour, 6*day + 4*time.Hour, week - slack, week + slack, week + day,
		} {
			c.client.Close()
			time.Sleep(time.Minute)
			before := c.footprint()
			time.Sleep(time.Until(began.Add(age)))
			at[age] = c.footprint()
			if age > settled {
				heapGrowthKiB += at[age].heapKiB - before.heapKiB
			}
			t.Logf("after %v: %+v; the heap has grown by %d KiB", age, at[age], heapGrowthKiB)

			c.connect()
			for _, s := range states {
				if want := age < s.lasts; s.exists() != want {
					t.Errorf("after %v, %s: exists is %t", age, s.name, !want)
				}
			}
			c.NoProblems()
		}

		at[week-slack].requireWithin(t, at[settled], 0)
		at[week+slack].requireWithin(t, at[settled], at[settled].logs) // segment.ms has rolled each log
		at[week+day].requireWithin(t, at[week+slack], 0)
		if heapGrowthKiB > 512*len(c.Brokers) {
			t.Errorf("the heap has grown by %d KiB", heapGrowthKiB)
			_ = pprof.Lookup("heap").WriteTo(t.Output(), 1)
		}
		run.Report(t, "%d kinds of state; the heap grew by %d KiB in six days", len(states), heapGrowthKiB)
	})
}

// footprint is what the process and the brokers' directories hold.
type footprint struct{ goroutines, descriptors, logs, files, objects, heapKiB int }

// requireWithin fails if there is more than at an earlier time, apart from some new segments and one job in progress.
func (f footprint) requireWithin(t *testing.T, earlier footprint, segments int) {
	t.Helper()
	const filesPerSegment, inProgress = 8, 2
	growth := max(f.goroutines-earlier.goroutines, f.objects-earlier.objects,
		f.descriptors-earlier.descriptors-segments, f.files-earlier.files-filesPerSegment*segments)
	if growth > inProgress {
		t.Errorf("the cluster has grown from %+v to %+v", earlier, f)
	}
}

func (c *agingCluster) footprint() footprint {
	runtime.GC()
	runtime.GC() // empties the pools
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	descriptors, err := os.ReadDir("/dev/fd")
	c.Must(err)

	f := footprint{
		goroutines:  runtime.NumGoroutine(),
		descriptors: len(descriptors),
		objects:     len(filesUnder(c.bucket)),
		heapKiB:     int(memory.HeapAlloc >> 10),
	}
	for i, b := range c.Brokers {
		f.logs += len(c.Files(i+1, "*-0"))
		f.files += len(filesUnder(b.DataDir()))
	}
	return f
}

func filesUnder(dir string) (names []string) {
	_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() { // A running broker may remove files.
			names = append(names, name)
		}
		return nil
	})
	return names
}
