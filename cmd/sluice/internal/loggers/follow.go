package loggers

import (
	"context"
	"log/slog"
	"slices"
	"sync"
)

// Follow returns a logger that writes to base, and also passes a summary of each new message to report, until stop has
// returned. Debug messages are left out.
func Follow(base *slog.Logger, report func(summary string)) (logger *slog.Logger, stop func()) {
	f := &follower{report: report}
	return slog.New(followHandler{Handler: base.Handler(), f: f}), func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.report = nil
	}
}

type follower struct {
	mu     sync.Mutex
	report func(string) // nil once stopped
	last   string
}

func (f *follower) see(r slog.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.report == nil {
		return
	}

	summary := r.Message
	r.Attrs(func(a slog.Attr) bool {
		if slices.Contains([]string{"reason", "error", "remedy"}, a.Key) {
			summary += "; " + a.Value.String()
		}
		return true
	})
	if summary != f.last {
		f.last = summary
		f.report(summary)
	}
}

type followHandler struct {
	slog.Handler
	f *follower
}

// Handle implements slog.Handler.
func (h followHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		h.f.see(r)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h followHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return followHandler{Handler: h.Handler.WithAttrs(attrs), f: h.f}
}

// WithGroup implements slog.Handler.
func (h followHandler) WithGroup(name string) slog.Handler {
	return followHandler{Handler: h.Handler.WithGroup(name), f: h.f}
}
