package engine

import (
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// logLines collects the warnings and errors of a logger.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logLines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func TestFullFollowerWarnsOfSnapshotsOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 2)
		defer f.close()
		f.open(Spec{Replicas: on(1)})
		fill(t, f.leader(), filesFrom>>20+4)

		full := f.brokers[1]
		f.open(Spec{Replicas: on(1, 2), Adding: on(2), First: []uint64{10}})
		full.fs.(*vfs.ErrFS).Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, ".log.swap") {
				return syscall.ENOSPC
			}
			return nil
		})
		time.Sleep(90 * time.Second)

		if attempts, lines := full.streams.Load(), full.logs.count("failed to fetch a snapshot"); attempts < 10 || lines != 2 {
			t.Errorf("%d attempts in 90 s gave %d warnings, want many and 2", attempts, lines)
		}
	})
}

func TestRejectedMessagesWarnOnceAMinute(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		follower := f.brokers[1]
		for range 90 {
			malformed := raftdata.Message{Type: raftdata.MsgApp, From: 10, To: 20, Term: uint64(p.LeaderEpoch()), Entries: []raftdata.Entry{{Data: []byte{0xff}}}}
			follower.engine.Raft(1, []transport.Message{{Group: p.ID(), Raft: malformed}})
			time.Sleep(time.Second)
		}

		if lines := follower.logs.count("rejected a Raft message"); lines != 2 {
			t.Errorf("got %d warnings in 90 s, want 2", lines)
		}
	})
}

func TestWarningLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines logLines
		log := limitWarnings(lines.logger(), clock.System).With("component", "replica")
		for range 2 {
			for partition := range 100 {
				log.Warn("retrying", "partition", partition)
				log.Error("offline", "partition", partition)
			}
		}
		log.Warn("another cause", "partition", 0)
		time.Sleep(warnEvery)
		log.Warn("retrying", "partition", 99)

		for text, want := range map[string]int{
			"retrying": warnPartitions + 1, "offline": 200, "another cause": 1, "partition=99 omitted=190": 1, "omitted": 1,
		} {
			if got := lines.count(text); got != want {
				t.Errorf("%d lines contain %q, want %d", got, text, want)
			}
		}
	})
}
