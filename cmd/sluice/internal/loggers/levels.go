package loggers

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
)

// Root is the name of the root logger.
const Root = "root"

// levelNames are Kafka's levels. They map to slog's, which are levelStep apart.
var levelNames = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}

const levelStep = slog.LevelInfo - slog.LevelDebug

// ParseLevel returns the level with one of Kafka's names.
func ParseLevel(name string) (slog.Level, bool) {
	i := slices.Index(levelNames, name)
	return slog.LevelDebug + slog.Level(i-1)*levelStep, i >= 0
}

// override is the level that an operator has set, or nil.
type override = atomic.Pointer[slog.Level]

// Levels holds the log levels of one broker. It is safe for concurrent use.
type Levels struct {
	base slog.Handler
	root override

	mu     sync.Mutex
	byName map[string]*override
}

// Wrap returns a logger that writes to base, and its levels. The level of base applies until one is set.
func Wrap(base *slog.Logger) (*slog.Logger, *Levels) {
	l := &Levels{base: base.Handler()}
	l.byName = map[string]*override{Root: &l.root}
	return slog.New(handler{l.base, l, &l.root}), l
}

// All returns the name of the effective level of each logger. A nil Levels has no loggers.
func (l *Levels) All() map[string]string {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make(map[string]string, len(l.byName))
	for logger, own := range l.byName {
		for _, name := range levelNames {
			all[logger] = name
			if level, _ := ParseLevel(name); (handler{l.base, l, own}).Enabled(context.Background(), level) {
				break
			}
		}
	}
	return all
}

// Set changes the level of a logger. With nil the logger follows the root again.
func (l *Levels) Set(logger string, level *slog.Level) { l.logger(logger).Store(level) }

func (l *Levels) logger(name string) *override {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byName[name] == nil {
		l.byName[name] = new(override)
	}
	return l.byName[name]
}

type handler struct {
	slog.Handler
	levels *Levels
	own    *override
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	for _, o := range [...]*override{h.own, &h.levels.root} {
		if lowest := o.Load(); lowest != nil {
			return level >= *lowest
		}
	}
	return h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler. The audit log ignores levels, so it is not offered as a logger.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "component" && a.Value.String() != "audit" {
			h.own = h.levels.logger(a.Value.String())
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
