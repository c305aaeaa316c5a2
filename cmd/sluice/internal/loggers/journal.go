package loggers

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
)

// priority returns the prefix from which the journal takes the priority of a line. See sd-daemon(3).
func priority(level slog.Level) string {
	switch {
	case level >= slog.LevelError:
		return "<3>"
	case level >= slog.LevelWarn:
		return "<4>"
	case level >= slog.LevelInfo:
		return "<6>"
	}
	return "<7>"
}

// JournalError marks each line of a text as an error for the journal.
func JournalError(text string) string {
	prefix := priority(slog.LevelError)
	return prefix + strings.ReplaceAll(text, "\n", "\n"+prefix)
}

// ForJournal returns a handler that starts each line with its priority. The handler that format returns must write a record
// as one line, in one call.
func ForJournal(w io.Writer, format func(io.Writer) slog.Handler) slog.Handler {
	out := &prefixWriter{w: w}
	return journalHandler{Handler: format(out), out: out}
}

type prefixWriter struct {
	w io.Writer

	mu     sync.Mutex // held while a record is handled
	prefix string
}

func (p *prefixWriter) Write(line []byte) (int, error) {
	n, err := p.w.Write(append([]byte(p.prefix), line...))
	return max(n-len(p.prefix), 0), err
}

type journalHandler struct {
	slog.Handler
	out *prefixWriter
}

// Handle implements slog.Handler.
func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()

	h.out.prefix = priority(r.Level)
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journalHandler{Handler: h.Handler.WithAttrs(attrs), out: h.out}
}

// WithGroup implements slog.Handler.
func (h journalHandler) WithGroup(name string) slog.Handler {
	return journalHandler{Handler: h.Handler.WithGroup(name), out: h.out}
}
