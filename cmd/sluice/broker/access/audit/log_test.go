package audit

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

type parsed struct {
	Event           Kind
	Resource, Error string
	Count           int
}

func parse(t *testing.T, text []byte) (all []parsed) {
	t.Helper()
	for line := range bytes.Lines(text) {
		var p parsed
		if err := json.Unmarshal(line, &p); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		all = append(all, p)
	}
	return all
}

// open returns a log whose broker logger is set to a level above that of all events.
func open(t *testing.T, file string) (*Log, *clock.Manual, *bytes.Buffer) {
	t.Helper()
	now, out := clock.NewManual(time.Unix(1, 0)), new(bytes.Buffer)
	logger := slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: slog.LevelError}))
	l, err := Open(Options{Clock: now, Logger: logger, File: file, MaxBytes: 4096})
	if err != nil {
		t.Fatal(err)
	}
	return l, now, out
}

func TestFloodIsBoundedAndCounted(t *testing.T) {
	l, now, out := open(t, "")
	noisy := Actor{Addr: netip.MustParseAddr("10.0.0.1")}
	for n := range 5000 {
		l.Denied(noisy, "Read", "same", "")
		l.Denied(noisy, "Read", strconv.Itoa(n), "")
	}
	l.Changed(noisy, "changed", "", nil)
	l.Denied(Actor{Addr: noisy.Addr.Next()}, "Read", "other client", "")
	now.Advance(window)
	l.Denied(noisy, "Read", "next window", "")
	now.Advance(0)

	lines, counts, total := parse(t, out.Bytes()), map[string]int{}, 0
	for _, p := range lines {
		counts[p.Resource] += p.Count
		total += p.Count
	}
	if len(lines) != maxPerAddress+5 || total != 10_003 {
		t.Errorf("%d lines account for %d events", len(lines), total)
	}
	for resource, want := range map[string]int{"same": 5000, "changed": 1, "other client": 1, "next window": 1, "": int(l.Total(Dropped))} {
		if counts[resource] != want {
			t.Errorf("%q: %d events, want %d", resource, counts[resource], want)
		}
	}
}

func TestStalledWriterDropsEvents(t *testing.T) {
	l, _, _ := open(t, "")
	for range maxQueued + 7 {
		l.Changed(Actor{}, "r", "", nil)
	}
	if got := l.Total(Dropped); got != 7 {
		t.Errorf("%d events dropped, want 7", got)
	}
}

func TestFileRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	l, _, _ := open(t, path)
	for range 50 {
		l.Changed(Actor{}, "line\nbreak"+strings.Repeat("x", 30_000), "", nil)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(path + "*")
	if len(files) != keptFiles+1 {
		t.Fatalf("files: %v", files)
	}
	for _, name := range files {
		text, _ := os.ReadFile(name)
		info, err := os.Stat(name)
		if err != nil || info.Mode() != 0o600 || len(text) > 4096 || !strings.HasPrefix(parse(t, text)[0].Resource, "line\nbreak") {
			t.Errorf("%s: %v, %v, %d bytes", name, err, info, len(text))
		}
	}
}

func TestUnwritableFileFallsBackToLogger(t *testing.T) {
	dir := t.TempDir()
	l, now, out := open(t, filepath.Join(dir, "audit.log"))
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for n := range 100 {
		l.Changed(Actor{}, strconv.Itoa(n), "", nil)
	}
	now.Advance(0)
	if lines := parse(t, out.Bytes()); len(lines) == 0 || lines[len(lines)-1].Resource != "99" {
		t.Errorf("broker log: %v", lines)
	}
}
