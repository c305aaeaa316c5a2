package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// stallEvery is how often the watch looks.
	stallEvery = time.Second
	// stallAfter is how long the disk may take for anything before that is told.
	stallAfter = 5 * time.Second
	// stallSweep is the number of logs checked per look, besides those whose lock was held at the last one.
	stallSweep = 1000
)

// stalls watches for a disk that answers no more. Who asks such a disk waits and can tell nobody, so the watch looks
// from outside, and touches neither the disk nor a lock that it would wait for.
type stalls struct {
	s     *Store
	tasks *task.Group
	clock clock.Anchor

	mu       sync.Mutex                       // of look
	lookedMs int64                            // when look last ran; 0 if never
	sync     struct{ beganMs, sinceMs int64 } // the sync that was running then
	logs     []*Log
	next     int           // where the sweep of logs continues
	held     map[*Log]held // whose lock was taken whenever the watch looked

	now atomic.Pointer[stall] // nil: the disk answers
}

// held is since when a log's writer has its lock, with the log's end then: where that moves, writers take turns.
type held struct {
	sinceMs int64
	end     kafkaproto.Offset
}

type stall struct {
	sinceMs int64
	what    string
}

func newStalls(s *Store) *stalls {
	return &stalls{s: s, tasks: task.NewGroup(s.clock, nil), clock: clock.NewAnchor(s.clock), held: make(map[*Log]held)}
}

func (w *stalls) start() {
	if !w.s.o.knobs.manual {
		w.tasks.Loop(func(context.Context) time.Duration {
			w.look()
			return clock.UntilTick(w.s.clock.Now(), stallEvery)
		})(stallEvery)
	}
}

// look finds what has waited longest, and tells when that is too long, and when it is over.
func (w *stalls) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, pausedMs := w.clock.Millis(), int64(0)
	if w.lookedMs != 0 { // time in which the process did not run is not the disk's
		pausedMs = max(0, now-w.lookedMs-stallEvery.Milliseconds())
	}
	w.lookedMs = now
	disk := w.s.sampleDisk()
	oldest := stall{sinceMs: now}
	if began := w.s.committer.beganMs.Load(); began != 0 {
		if began != w.sync.beganMs {
			w.sync.beganMs, w.sync.sinceMs = began, began
		}
		w.sync.sinceMs = min(now, w.sync.sinceMs+pausedMs)
		oldest = stall{min(now, w.sync.sinceMs+allowance(disk).Milliseconds()), "a sync"}
	}
	if w.s.mu.TryLock() { // else a log is being made
		w.logs = w.s.logsLocked()
		w.s.mu.Unlock()
	}
	before := w.held
	w.held = make(map[*Log]held)
	if w.next >= len(w.logs) {
		w.next = 0
	}
	sweep := slices.Clip(w.logs[w.next:min(w.next+stallSweep, len(w.logs))])
	w.next += stallSweep
	for _, l := range slices.AppendSeq(sweep, maps.Keys(before)) {
		if l.mu.TryLock() {
			l.mu.Unlock()
			continue
		}
		h := held{now, l.EndOffset()}
		if was, ok := before[l]; ok && was.end == h.end {
			h.sinceMs = was.sinceMs + pausedMs
		}
		if w.held[l] = h; h.sinceMs < oldest.sinceMs {
			oldest = stall{h.sinceMs, "a write to " + l.tp.String()}
		}
	}
	oldest = w.s.home.blame(oldest, now)
	was := w.now.Load()
	switch hangs := now-oldest.sinceMs >= stallAfter.Milliseconds(); {
	case hangs:
		if w.now.Store(&oldest); was == nil {
			w.s.log.Warn("the disk is stalled and writes are blocked; check the device", "waiting", oldest.what,
				"for_ms", now-oldest.sinceMs)
		}
	case was != nil:
		w.now.Store(nil)
		w.s.log.Warn("the disk is responding again; writes continue", "after_ms", now-was.sinceMs)
	}
}

// Stalled tells what has waited for the disk for seconds; "": nothing.
func (s *Store) Stalled() string {
	st := s.stalls.now.Load()
	if st == nil {
		return ""
	}
	return fmt.Sprintf("the disk is stalled: %s has waited for %d s", st.what, (s.stalls.clock.Millis()-st.sinceMs)/1000)
}
