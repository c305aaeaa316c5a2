package audit

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	// window is the period in which repeats of a failure or denial are merged.
	window = 10 * time.Second
	// maxPerWindow and maxPerAddress limit the distinct failures and denials of a window.
	maxPerWindow  = 2000
	maxPerAddress = 200
	// maxQueued limits the events that wait to be written. Failures and denials are dropped from maxPerWindow on.
	maxQueued = 16384
)

// Options configure a Log.
type Options struct {
	Clock clock.Clock
	// Logger receives the events, whatever its level, if File is empty or cannot be written.
	Logger   *slog.Logger
	File     string
	MaxBytes int64 // the size at which File is rotated
}

// Log is the audit log. A nil *Log discards all events.
type Log struct {
	o         Options
	decisions atomic.Pointer[activity.Decisions]

	writeMu sync.Mutex // taken before mu
	file    *rotatingFile
	out     slog.Handler

	mu         sync.Mutex
	queue      []line
	repeats    map[event]int // the events of this window, and how often each has recurred
	perAddress map[netip.Addr]int
	dropped    int
	windowEnd  clock.Timer // nil between windows
	totals     map[Kind]int64
	closed     bool
}

// Open returns a log that appends to the configured file.
func Open(o Options) (*Log, error) {
	l := &Log{o: o, out: o.Logger.Handler(), repeats: map[event]int{}, perAddress: map[netip.Addr]int{}, totals: map[Kind]int64{}}
	if o.File != "" {
		l.file = &rotatingFile{path: o.File, maxBytes: o.MaxBytes}
		if err := l.file.open(); err != nil {
			return nil, fmt.Errorf("open the audit log: %w", err)
		}
		l.out = slog.NewJSONHandler(wording.JSONWriter{W: l.file}, nil)
	}
	return l, nil
}

// HasFile reports whether events go to a file of their own.
func (l *Log) HasFile() bool { return l != nil && l.file != nil }

// ListIn adds later failures and denials to a list.
func (l *Log) ListIn(d *activity.Decisions) {
	if l != nil {
		l.decisions.Store(d)
	}
}

// AuthenticationFailed records a failed login. The actor's principal is the claimed one, or empty.
func (l *Log) AuthenticationFailed(a Actor, mechanism, reason string) {
	l.add(event{Actor: a, kind: AuthenticationFailure, mechanism: mechanism, detail: reason})
}

// Denied records a denied operation and the rule that denied it.
func (l *Log) Denied(a Actor, operation, resource, rule string) {
	l.add(event{Actor: a, kind: Denial, operation: operation, resource: resource, detail: rule})
}

// Blocked records a login or a request that the block of a principal has denied.
func (l *Log) Blocked(a Actor, principal string) {
	l.add(event{Actor: a, kind: Denial, blocked: true, detail: principal + " is blocked"})
}

// Changed records an authorized administrative change. err is nil if it succeeded.
func (l *Log) Changed(a Actor, resource, detail string, err error) {
	e := event{Actor: a, kind: Change, resource: resource, detail: detail}
	if err != nil {
		e.failure = err.Error()
	}
	l.add(e)
}

// Total returns the number of events of a kind since the start, including merged and dropped ones.
func (l *Log) Total(kind Kind) int64 {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals[kind]
}

func (l *Log) add(e event) {
	if l == nil {
		return
	}
	e.detach()
	if list := l.decisions.Load(); list != nil && e.kind != Change {
		list.Add(e.decision(), l.o.Clock)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.totals[e.kind]++
	if l.windowEnd == nil {
		l.windowEnd = l.o.Clock.AfterFunc(window, func() { l.flush(true) })
	}
	_, repeated := l.repeats[e]
	switch {
	case e.kind == Change && e.failure == "" && len(l.queue) < maxQueued:
		l.enqueue(e)
	case repeated:
		l.repeats[e]++
	case max(len(l.repeats), len(l.queue)) < maxPerWindow && l.perAddress[e.Addr] < maxPerAddress:
		l.repeats[e] = 0
		l.perAddress[e.Addr]++
		l.enqueue(e)
	default:
		l.dropped++
		l.totals[Dropped]++
	}
}

func (l *Log) enqueue(e event) {
	if l.queue = append(l.queue, line{e, l.o.Clock.Now(), 1}); len(l.queue) == 1 {
		l.o.Clock.AfterFunc(0, func() { l.flush(false) })
	}
}

// take empties the queue. At the end of a window it adds the counts of repeated and dropped events.
func (l *Log) take(endWindow bool) []line {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, now := l.queue, l.o.Clock.Now()
	l.queue = nil
	if !endWindow || l.windowEnd == nil {
		return lines
	}
	for e, count := range l.repeats {
		if count > 0 {
			lines = append(lines, line{e, now, count})
		}
	}
	if l.dropped > 0 {
		lines = append(lines, line{event{kind: Dropped}, now, l.dropped})
	}
	clear(l.repeats)
	clear(l.perAddress)
	l.windowEnd.Stop()
	l.dropped, l.windowEnd = 0, nil
	return lines
}

func (l *Log) flush(endWindow bool) {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	for _, next := range l.take(endWindow) {
		r := next.record()
		if err := l.out.Handle(context.Background(), r); err != nil && l.file != nil {
			r.AddAttrs(slog.String("audit_file_error", err.Error()))
			_ = l.o.Logger.Handler().Handle(context.Background(), r) // there is no third place to report to
		}
	}
}

// Close writes the pending events and closes the file. Call it once.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.flush(true)
	if l.file == nil {
		return nil
	}
	return l.file.close()
}
