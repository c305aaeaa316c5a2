package quorum

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// brokenSeeds refuses connections to a:1, and lets the others hang.
type brokenSeeds struct{}

func (brokenSeeds) CallAddr(ctx context.Context, addr string, _ uint16, _ []byte) ([]byte, error) {
	if addr == "a:1" {
		return nil, errors.New("connection refused")
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestStalledFoundingWarns(t *testing.T) {
	for _, c := range []struct {
		peer     string
		runFor   time.Duration
		warnings int
		remedy   string
	}{
		{peer: "a:1", runFor: 15 * time.Second},
		{peer: "a:1", runFor: 100 * time.Second, warnings: 2, remedy: "does not reach its own peer listener at a:1"},
		{peer: "c:1", runFor: 30 * time.Second, warnings: 1, remedy: "start every seed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			static, _, err := config.NewStatic()
			fsys := vfs.Memory()
			if err = errors.Join(err, fsys.MkdirAll("data", 0o755)); err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			f, err := NewFounding(FoundOptions{
				FS: fsys, Dir: "data", Static: static, Seeds: []string{"a:1", "b:1"}, Peer: c.peer, Transport: brokenSeeds{}, Clock: clock.System,
				Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
			})
			if err != nil {
				t.Fatal(err)
			}

			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(c.runFor, cancel).Stop()
			if _, err := f.Run(ctx); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}

			got := log.String()
			if strings.Count(got, "a:1: connection refused; b:1: no response in time") != c.warnings || !strings.Contains(got, c.remedy) {
				t.Errorf("%+v:\n%s", c, got)
			}
		})
	}
}
