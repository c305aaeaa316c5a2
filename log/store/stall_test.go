package store

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestStalledDisk: a sync or a write that the disk does not answer is told after some seconds, and when it is over.
func TestStalledDisk(t *testing.T) {
	for _, c := range []struct {
		op   vfs.Op
		what string
		load int // appends of 512 KiB in each second of the stall
	}{
		{vfs.OpSync | vfs.OpSyncFS, "a sync", 0},
		{vfs.OpSync | vfs.OpSyncFS, "a sync", 8},
		{vfs.OpWrite, "a write to topic1-0", 0},
	} {
		clk, warned := clock.NewManual(testStart), &warnings{}
		inject := vfs.Inject(vfs.Memory())
		o := testOptions(t, inject, clk)
		o.Logger = slog.New(warned)
		s := openStore(t, o)
		s.stalls.tasks.Close() // Its own rounds would also run in the middle of the pause.
		l := openLog(t, s, 1, Config{Strict: true})
		hangs, thaw := make(chan struct{}, 1), make(chan struct{})
		inject.Hook(func(op vfs.Op, _ string) error {
			if op&c.op != 0 {
				select {
				case hangs <- struct{}{}:
				default:
				}
				<-thaw
			}
			return nil
		})
		written := make(chan error)
		go func() {
			_, err := l.Append(values(1, "a"), AppendOptions{})
			if err == nil {
				err = l.Flush()
			}
			written <- err
		}()
		<-hangs
		s.stalls.look()
		if got := s.Stalled(); got != "" {
			t.Errorf("at once: %s", got)
		}
		clk.Advance(time.Minute)
		if s.stalls.look(); s.Stalled() != "" {
			t.Errorf("after a pause of the process: %s", s.Stalled())
		}
		for range stallAfter / stallEvery {
			for range c.load {
				must(l.Append(values(1, strings.Repeat("a", 512<<10)), AppendOptions{}))
			}
			clk.Advance(stallEvery)
			s.stalls.look()
		}
		if got := s.Stalled(); !strings.Contains(got, c.what+" has waited for 6 s") {
			t.Errorf("%s: %q", c.what, got)
		}
		close(thaw)
		if err := <-written; err != nil {
			t.Fatal(err)
		}
		settle(s)
		s.stalls.look()
		if got := s.Stalled(); got != "" || len(warned.lines) != 2 {
			t.Errorf("%s: afterwards %q, told %q", c.what, got, warned.lines)
		}
		closeStore(t, s)
	}
}
