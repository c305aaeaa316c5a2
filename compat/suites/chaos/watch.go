package chaos

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// watch finds the longest time in which some partition acknowledged nothing. Writers go on without a pause,
// so that this is the time in which it took nothing.
//
// A machine that has too much to do stands still for everybody. What counts is the time in which the watch
// ran, too: of what lies between two of its looks no more than turn.
type watch struct {
	mu    sync.Mutex
	since time.Time // earlier silence does not count; zero: nobody asks
	worst silence
	ticks []moment // ascending
}

// moment is a time of the wall, and how long the watch had run by then.
type moment struct {
	wall time.Time
	ran  time.Duration
}

const (
	turn     = 100 * time.Millisecond
	lookEach = 20 * time.Millisecond
	keptFor  = 10 * time.Minute
)

// silence is how long a partition acknowledged nothing.
type silence struct {
	history.Place
	lasted time.Duration
}

func (s silence) String() string {
	return fmt.Sprintf("%s took no writes for %s", s.Place, s.lasted.Round(time.Millisecond))
}

func (s silence) orLonger(o silence) silence {
	if o.lasted > s.lasted {
		return o
	}
	return s
}

// long is when a silence is worth a look at what the brokers think.
const long = 3500 * time.Millisecond

// run looks again and again until done is closed, and tells of each long silence while it lasts.
func (w *watch) run(l *history.Load, done <-chan struct{}, tell func(silence)) {
	told := false
	var telling sync.WaitGroup
	defer telling.Wait()
	for {
		select {
		case <-done:
			return
		case <-time.After(lookEach):
		}
		w.ticked(time.Now())
		now := w.look(l)
		if now.lasted > long && !told {
			telling.Go(func() { tell(now) })
		}
		told = now.lasted > long
	}
}

// ticked notes that the watch ran.
func (w *watch) ticked(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := moment{wall: now}
	if n := len(w.ticks); n > 0 {
		m.ran = w.ticks[n-1].ran + min(turn, now.Sub(w.ticks[n-1].wall))
	}
	w.ticks = append(w.ticks, m)
	if w.ticks[0].wall.Before(now.Add(-2 * keptFor)) {
		w.ticks = slices.DeleteFunc(w.ticks, func(m moment) bool { return m.wall.Before(now.Add(-keptFor)) })
	}
}

// ran is how long the machine has run since a time. The caller holds mu.
func (w *watch) ran(since time.Time) time.Duration {
	if len(w.ticks) == 0 {
		return 0
	}
	at, _ := slices.BinarySearchFunc(w.ticks, since, func(m moment, t time.Time) int { return m.wall.Compare(t) })
	if at == len(w.ticks) {
		return 0
	}
	return w.ticks[len(w.ticks)-1].ran - w.ticks[at].ran
}

// Ran is how long the machine has run since a time.
func (w *watch) Ran(since time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ran(since)
}

// look gives the silence that lasts now.
func (w *watch) look(l *history.Load) silence {
	last, at := l.LastAcked()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		return silence{}
	}
	if last.Before(w.since) {
		last = w.since
	}
	now := silence{at, w.ran(last)}
	w.worst = w.worst.orLonger(now)
	return now
}

func (w *watch) begin(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since, w.worst = since, silence{}
}

// end gives the longest silence since begin.
func (w *watch) end(l *history.Load) silence {
	w.look(l)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Time{}
	return w.worst
}
