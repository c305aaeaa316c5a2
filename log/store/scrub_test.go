package store

import (
	"fmt"
	"math/rand/v2"
	"path"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	scrubLogs, scrubSegments = 3, 4
	scrubInterval            = 10 * time.Minute
	// scrubSegmentTime is about how long the rate allows for one segment.
	scrubSegmentTime = 20 * time.Second
	scrubPassTime    = scrubLogs * scrubSegments * (scrubSegmentTime + 2*time.Second)
)

// scrubRig is a store in virtual time that counts the reads of its sealed segments after each start.
type scrubRig struct {
	t      *testing.T
	disk   *vfs.PowerFS
	faults *vfs.ErrFS
	s      *Store
	boots  int

	mu    sync.Mutex
	reads map[string]int
}

func newScrubRig(t *testing.T, seed uint64) *scrubRig {
	r := &scrubRig{t: t, disk: vfs.PowerLoss(seed), reads: make(map[string]int)}
	r.open()
	for n := range byte(scrubLogs) {
		l := openLog(t, r.s, n, Config{})
		for range scrubSegments {
			r.addSegment(l)
		}
	}
	return r
}

func (r *scrubRig) addSegment(l *Log) {
	appendTo(r.t, l, values(clock.Millis(time.Now()), strings.Repeat("x", 2000)))
	if err := l.Roll(); err != nil {
		r.t.Fatal(err)
	}
	commitAll(r.t, l)
	settle(r.s)
}

func (r *scrubRig) open() {
	r.faults = vfs.Inject(r.disk)
	o := testOptions(r.t, r.faults, clock.System)
	r.boots++
	o.BootID = fmt.Sprint(r.boots)
	o.Scrub = ScrubOptions{Interval: scrubInterval, BytesPerSec: 100}
	r.s = openStore(r.t, o)
	r.faults.Hook(func(op vfs.Op, name string) error {
		if op == vfs.OpRead && path.Ext(name) == ".log" {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.reads[name]++
		}
		return nil
	})
}

func (r *scrubRig) restart() {
	closeStore(r.t, r.s)
	r.open()
}

func (r *scrubRig) losePower() {
	r.disk = r.disk.Crash(vfs.PowerCrash)
	_ = r.s.Close() // its disk is gone
	r.open()
}

// scrubbed returns how many segments were read, and forgets them.
func (r *scrubRig) scrubbed() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer clear(r.reads)
	return len(r.reads)
}

func (r *scrubRig) completed() bool {
	_, completedMs := r.s.ScrubProgress()
	return completedMs > 0
}

// No run is as long as the interval or the pass.
func TestScrubFinishesAcrossRestarts(t *testing.T) {
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			r := newScrubRig(t, seed)
			random := rand.New(rand.NewPCG(seed, 0))
			for runs := 0; !r.completed(); runs++ {
				if runs > 30 {
					t.Fatalf("seed %d: the pass does not end: %+v", seed, r.s.scrubber.state.Load())
				}
				if random.IntN(2) == 0 {
					r.restart()
				} else {
					r.losePower()
				}
				time.Sleep(time.Duration(55+random.IntN(40)) * time.Second)
			}
			if n := r.scrubbed(); n != scrubLogs*scrubSegments {
				t.Errorf("seed %d: %d segments were read", seed, n)
			}

			r.losePower()
			time.Sleep(scrubInterval / 2)
			if n := r.scrubbed(); n != 0 || !r.completed() {
				t.Errorf("seed %d: %d segments were read within the interval", seed, n)
			}
			closeStore(t, r.s)
		})
	}
}

func TestScrubProgressRises(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScrubRig(t, 1)
		time.Sleep(scrubInterval + time.Second)
		for i := range scrubLogs * scrubSegments {
			if ratio, _ := r.s.ScrubProgress(); int(ratio*scrubLogs*scrubSegments+0.5) != i {
				t.Errorf("%f at segment %d", ratio, i)
			}
			time.Sleep(time.Duration(r.s.Logs()[0].list.Local()[0].Size()) * time.Second / 100)
		}
		if ratio, _ := r.s.ScrubProgress(); ratio != 1 || !r.completed() {
			t.Errorf("%f after the pass", ratio)
		}
		closeStore(t, r.s)
	})
}

// A pass over a full broker takes weeks.
func TestScrubKeepsNoDeletedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScrubRig(t, 1)
		defer closeStore(t, r.s)
		time.Sleep(scrubInterval + time.Second)

		deleted := weak.Make(r.s.Logs()[1])
		if err := r.s.DeleteLogs(testID(1)); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(3 * scrubSegmentTime)
		runtime.GC()
		if deleted.Value() != nil || r.completed() {
			t.Errorf("the deleted log is reachable, or the pass has ended: %+v", r.s.scrubber.state.Load())
		}

		time.Sleep(scrubPassTime)
		if n := r.scrubbed(); n != (scrubLogs-1)*scrubSegments || !r.completed() {
			t.Errorf("the pass read %d segments: %+v", n, r.s.scrubber.state.Load())
		}
	})
}

func TestScrubLeavesALogThatGrowsFaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScrubRig(t, 1)
		time.Sleep(scrubInterval)
		for runs := 0; !r.completed(); runs++ {
			if runs > 2*scrubLogs*scrubSegments {
				t.Fatalf("the pass does not end: %+v", r.s.scrubber.state.Load())
			}
			for range 2 {
				r.addSegment(openLog(t, r.s, 0, Config{}))
			}
			r.restart()
			time.Sleep(scrubStartDelay + scrubSegmentTime*3/2)
		}
		closeStore(t, r.s)
	})
}

func TestScrubSurvivesAnyCheckpoint(t *testing.T) {
	const running = `{"running":true,"topic":"topic1","partition":0,"from":2,"until":4}`
	for name, content := range map[string]string{
		"missing":       "",
		"torn":          running[:30],
		"zeros":         strings.Repeat("\x00", 512),
		"too large":     strings.Repeat(" ", maxScrubFileBytes) + running,
		"stale":         running,
		"deleted topic": `{"running":true,"topic":"zzz"}`,
		"bad offsets":   `{"running":true,"topic":"topic1","from":-9223372036854775808,"until":9223372036854775807}`,
		"future":        `{"idle_since_ms":9223372036854775807}`,
		"far past":      `{"idle_since_ms":-9223372036854775808}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newScrubRig(t, 1)
			closeStore(t, r.s)
			file := path.Join("/data", scrubFile)
			err := removeIfThere(r.disk, file)
			if content != "" {
				err = vfs.WriteFileAtomic(r.disk, file, []byte(content))
			}
			if err != nil {
				t.Fatal(err)
			}

			r.open()
			time.Sleep(scrubInterval / 2)
			r.losePower()
			time.Sleep(scrubInterval/2 + 2*scrubPassTime)
			if n := r.scrubbed(); n != scrubLogs*scrubSegments {
				t.Errorf("%s: %d segments were read", name, n)
			}
			for _, l := range r.s.Logs() {
				if got := readAll(t, l, 0); len(got) != scrubSegments {
					t.Errorf("%s: %d records in %s", name, len(got), l.tp)
				}
			}
			closeStore(t, r.s)
		})
	}
}

// The power fails at each step of the checkpoint's replacement.
func TestScrubCheckpointIsAtomic(t *testing.T) {
	for i, op := range []vfs.Op{vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
		synctest.Test(t, func(t *testing.T) {
			r := newScrubRig(t, uint64(i))
			time.Sleep(scrubInterval + scrubPassTime/2)
			before, _ := r.s.ScrubProgress()
			crashed := make(chan *vfs.PowerFS, 1)
			crash := sync.OnceFunc(func() { crashed <- r.disk.Crash(vfs.PowerCrash) })
			r.faults.Hook(func(got vfs.Op, name string) error {
				if got == op && (name == "/data" || strings.Contains(name, scrubFile)) {
					crash()
				}
				return nil
			})
			next := <-crashed
			_ = r.s.Close() // its disk is gone

			r.disk = next
			r.open()
			if after, _ := r.s.ScrubProgress(); after < before || after > before+0.1 {
				t.Errorf("step %d: the progress went from %f to %f", i, before, after)
			}
			closeStore(t, r.s)
		})
	}
}

func TestScrubGoesOnWithoutSpaceForItsCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScrubRig(t, 1)
		r.faults.Add(vfs.Rule{Op: vfs.OpWrite, Glob: scrubFile + "*", Times: -1, Err: syscall.ENOSPC})
		time.Sleep(scrubInterval + scrubPassTime)
		if n := r.scrubbed(); n != scrubLogs*scrubSegments || !r.completed() {
			t.Errorf("%d segments were read", n)
		}
		closeStore(t, r.s)
	})
}
