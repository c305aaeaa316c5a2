//go:build synctests

package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// twoDiskSite starts brokers with sluice.wal.dir and the topic t, whose 20 records are in the write-ahead logs.
func twoDiskSite(t *testing.T, size int) *rig {
	bubble.TrackWrites(1)
	setting := noBalancer
	if size == 1 {
		setting = "sluice.http.listeners=" + cluster.FreeAddress(t)
	}
	s := &rig{site.New(t, size, cluster.Options{Overrides: []string{setting}})}
	for _, b := range s.Brokers {
		b.SeparateWAL(true)
	}
	s.Start()
	s.Sluice(fmt.Sprint("topic create first t -p 1 -r ", size))
	s.Healthy()
	s.Produce("first", 0, 1) // prepares the files
	s.Produce("t", 0, 20)
	return s
}

func (s *rig) refusesToStart(broker int, message string) {
	s.T.Helper()
	b := s.Brokers[broker-1]
	before := len(b.Output())
	if err := b.TryRestart(); err == nil || !strings.Contains(b.Output()[before:], message) {
		s.T.Fatalf("the start gave %v, want %q in\n%s", err, message, b.Output()[before:])
	}
}

// offline runs a command that needs no broker, and checks its status and its output.
func (s *rig) offline(succeeds bool, message string, args ...string) {
	s.T.Helper()
	if r := s.Exec("", args...); (r.Err() == nil) != succeeds || !strings.Contains(r.Stdout+r.Stderr, message) {
		s.T.Fatalf("sluice %v: %v, want %q in\n%s%s", args, r.Err(), message, r.Stdout, r.Stderr)
	}
}

func TestWALDirMovesAfterACleanStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 1)
		b, end := s.Brokers[0], 20
		lint := []string{"config", "lint", "--data", b.DataDir(), "--override", "sluice.wal.dir=" + filepath.Join(b.Dir(), "next")}
		s.offline(true, "only after a clean stop", lint...)
		bubble.PowerOff(t, b)
		b.SeparateWAL(false)
		s.refusesToStart(1, "start once with sluice.wal.dir="+b.WALDir())
		for _, separate := range []bool{true, false, true} {
			b.SeparateWAL(separate)
			b.Restart()
			for range 2 {
				s.Produce("t", end, end+10)
				end += 10
			}
			if inside := len(s.Files(1, "wal/*.redo")) > 0; inside == separate {
				t.Fatalf("separate: %v, files in the data directory: %v", separate, inside)
			}
			bubble.PowerOff(t, b)
			s.Start()
			s.Holds("t", 0, end)
		}
	})
}

func TestWALDirOfASingleNodeIsUnmountedAndThenLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 1)
		b, away := s.Brokers[0], filepath.Join(t.TempDir(), "away")
		time.Sleep(3 * time.Second) // for the recovery point
		b.Kill()
		if !emptyIfInWAL(t, s.Path(1, "t-0", "00000000000000000000.log")) {
			t.Fatal("the write-ahead log lacks the records")
		}
		s.offline(true, "no corruption", "log", "verify", b.DataDir())
		s.offline(true, "lastOffset: 19", "log", "dump", s.Path(1, "t-0"))
		s.offline(true, "nothing to recover", "recover", b.DataDir())
		s.offline(false, "is intact", "log", "reset-wal", b.DataDir(), "--yes")

		s.Must(os.Rename(b.WALDir(), away))
		const missing = "is missing, or its volume is not mounted"
		s.refusesToStart(1, missing)
		for _, command := range [][]string{
			{"log", "verify"}, {"log", "dump"}, {"recover"}, {"config", "lint", "--override", "sluice.wal.dir=" + b.WALDir(), "--data"},
		} {
			s.offline(false, missing, append(command, b.DataDir())...)
		}
		s.Must(os.Rename(away, b.WALDir()))
		s.recover("__cluster_metadata-0", b.DataDir(), "--restored")
		s.Start()
		s.Sluice("cluster confirm-settings")
		s.Holds("t", 0, 20)

		b.Kill()
		s.Must(os.RemoveAll(b.WALDir()))
		s.offline(false, "acknowledged records may be lost; pass --yes", "log", "reset-wal", b.DataDir())
		s.refusesToStart(1, "sluice log reset-wal "+b.DataDir())
		s.offline(true, "", "log", "reset-wal", b.DataDir(), "--yes")
		s.Start()
		confirmed := s.Problem("settings_unconfirmed")
		s.Sluice("cluster confirm-settings")
		confirmed()
		s.Holds("t", 0, 20)
	})
}

func TestWALDirOfOneBrokerIsLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 3)
		b := s.Brokers[1]
		bubble.PowerOff(t, b)
		s.Must(os.RemoveAll(b.WALDir()))
		s.refusesToStart(2, "sluice log reset-wal")
		s.offline(true, "", "log", "reset-wal", b.DataDir(), "--yes")
		s.Start(2)
		s.Logs(2, "the write-ahead log was given up")
		s.servedBy(2, 0, 20)

		s.Stop(2)
		s.Must(os.RemoveAll(b.DataDir()))
		s.refusesToStart(2, "if that directory is permanently gone, empty "+b.WALDir())
		if left := s.Files(2, "*"); len(left) > 0 {
			t.Errorf("the rejected start wrote %v", left)
		}
		s.Must(os.RemoveAll(b.WALDir()))
		s.Start(2)
		s.servedBy(2, 0, 20)
	})
}

func TestWALDirFillsUpAndFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 3)
		b := s.Brokers[0]
		bubble.SetWALDisk(b, 1<<30, 1<<30)
		cleared := s.Problem("wal_disk_full")
		s.Start(1)
		s.Produce("t", 20, 30)
		bubble.SetWALDisk(b, 1<<30, 0)
		cleared()
		bubble.FailWALDisk(b)
		s.Produce("t", 30, 40)
		s.Poll("the exit", func() bool { return !b.Running() })
		s.Logs(1, b.WALDir())
		s.Start(1)
		s.servedBy(1, 0, 40)
	})
}
