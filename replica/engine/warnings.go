package engine

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// In each warnEvery, a repeated warning is logged once for each of at most warnPartitions partitions.
const (
	warnEvery      = time.Minute
	warnPartitions = 10
)

// limitWarnings returns a logger for failures that Raft retries at every tick or heartbeat, possibly in thousands of
// partitions. The next line with the same message counts the omitted ones. Other levels pass unchanged.
func limitWarnings(log *slog.Logger, c clock.Clock) *slog.Logger {
	limit := &warningLimit{clock: c, periods: make(map[string]*warningPeriod)}
	return slog.New(limitedHandler{Handler: log.Handler(), limit: limit})
}

type limitedHandler struct {
	slog.Handler
	limit *warningLimit
}

// Handle implements slog.Handler.
func (h limitedHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level != slog.LevelWarn {
		return h.Handler.Handle(ctx, r)
	}

	var partition string
	for a := range r.Attrs {
		if a.Key == "partition" {
			partition = a.Value.String()
		}
	}

	omitted, ok := h.limit.allow(r.Message, partition)
	if !ok {
		return nil
	}
	if omitted > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("omitted", omitted))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h limitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limitedHandler{Handler: h.Handler.WithAttrs(attrs), limit: h.limit}
}

// WithGroup implements slog.Handler.
func (h limitedHandler) WithGroup(name string) slog.Handler {
	return limitedHandler{Handler: h.Handler.WithGroup(name), limit: h.limit}
}

type warningLimit struct {
	clock clock.Clock

	mu      sync.Mutex
	periods map[string]*warningPeriod // by message
}

type warningPeriod struct {
	began      time.Duration // monotonic
	partitions []string      // that have been logged
	omitted    int           // since the last line
}

// allow reports whether to log a warning, and how many with its message were omitted before it.
func (l *warningLimit) allow(message, partition string) (omitted int, ok bool) {
	now := l.clock.Steady()
	l.mu.Lock()
	defer l.mu.Unlock()

	p := l.periods[message]
	switch {
	case p == nil: // Raft's own messages contain numbers, so the set is not fixed.
		maps.DeleteFunc(l.periods, func(_ string, old *warningPeriod) bool { return now-old.began > 2*warnEvery })
		p = &warningPeriod{began: now}
		l.periods[message] = p
	case now-p.began >= warnEvery:
		p.began = now
		p.partitions = nil
	}

	if len(p.partitions) == warnPartitions || slices.Contains(p.partitions, partition) {
		p.omitted++
		return 0, false
	}

	p.partitions = append(p.partitions, partition)
	omitted = p.omitted
	p.omitted = 0
	return omitted, true
}
