package store

import (
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// damagedLog is a replica's log of several segments, started again with a flipped bit in the first of them.
func damagedLog(t *testing.T) (vfs.FS, *clock.Manual, *Store, *Log) {
	t.Helper()
	fsys, clk, cfg := vfs.Memory(), clock.NewManual(testStart), Config{SegmentBytes: 500, Strict: true}
	s, l := replicaOf(t, fsys, clk, cfg)
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 50))
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.CommitEntries(51, 50)
	s.janitor.pass()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := fsys.OpenFile(path.Join(l.Dir(), segmentName(0)+".log"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	_, err = f.ReadAt(b[:], 100)
	b[0] ^= 1
	if _, err2 := f.WriteAt(b[:], 100); err != nil || err2 != nil || f.Close() != nil {
		t.Fatal(err, err2)
	}
	s, l = replicaOf(t, fsys, clk, cfg)
	return fsys, clk, s, l
}

// TestExportOfDamage: files for another replica are verified as what clients read is. Else that one would refuse them,
// again and again, and the leader know nothing of it.
func TestExportOfDamage(t *testing.T) {
	_, _, s, l := damagedLog(t)
	defer s.Close()
	x, err := l.Export()
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	p := make([]byte, x.Manifest.Segments[0].Size)
	if _, err := x.ReadAt(0, p, 0); !kafkaproto.IsCorrupt(err) || l.Offline() == nil {
		t.Errorf("read: %v, offline: %v", err, l.Offline())
	}
}

// TestReplaceDamaged: what a damaged replica had stays beside the new one's log, over restarts too, until that has
// everything, the topic is deleted, or the disk is nearly full. It is never taken for a log.
func TestReplaceDamaged(t *testing.T) {
	for end, over := range map[string]func(s *Store){
		"in sync": func(s *Store) { s.ForgetDamaged(testID(1)) },
		"deleted": func(s *Store) {
			if err := s.DeleteLogs(testID(1)); err != nil {
				t.Error(err)
			}
		},
		"disk full": func(s *Store) {
			s.space.low.Store(true)
			if s.janitor.pass(); len(s.aside.dirs) == 0 {
				t.Error("the directory was removed although no leader has sent records")
			}
			if err := s.Logs()[0].checkSpaceToReplicate(false, 1); err == nil {
				t.Error("a full disk accepts records")
			}
		},
	} {
		t.Run(end, func(t *testing.T) {
			fsys, clk, s, l := damagedLog(t)
			kept := func() (names []string) {
				s.janitor.pass()
				entries, err := fsys.ReadDir(s.o.Dir)
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range entries {
					if strings.HasSuffix(e.Name(), damagedSuffix) {
						names = append(names, e.Name())
					}
				}
				return names
			}
			if _, err := l.Read(0, 1<<20, 1, true); !kafkaproto.IsCorrupt(err) {
				t.Fatal(err)
			}
			if err := s.ReplaceLog(testID(1)); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				clk.Advance(time.Hour)
				if n := kept(); len(n) != 1 || n[0] == "" {
					t.Fatalf("kept: %v", n)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s, l = replicaOf(t, fsys, clk, Config{})
				if l.EndOffset() != 0 || l.Offline() != nil || len(s.Logs()) != 1 {
					t.Fatalf("end %d, offline %v, %d logs", l.EndOffset(), l.Offline(), len(s.Logs()))
				}
			}
			over(s)
			if kept(); len(kept()) > 0 {
				t.Errorf("left: %v", kept())
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestReplacedReplicaSurvivesCrash crashes at each disk operation of a replacement.
func TestReplacedReplicaSurvivesCrash(t *testing.T) {
	for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
		for at, crashed := 1, true; crashed; at++ {
			r := newWALRig(t, uint64(at))
			r.write(r.strict(1), "the last copy")
			closeStore(t, r.Store)
			r.start()
			left, disk := at, r.disk
			crashed = false
			r.faults.Hook(func(vfs.Op, string) error {
				if left--; left == 0 {
					crashed, r.disk = true, disk.Crash(kind)
				}
				return nil
			})
			err := r.ReplaceLog(testID(1))
			if left = -1; !crashed {
				noError(t, err)
				r.disk = disk.Crash(kind)
			}
			_ = r.Close()
			r.start()
			r.Step()
			if len(r.Logs())+len(must(r.InspectOthers())) != 1 {
				t.Fatalf("a crash at operation %d has lost the replica", at)
			}
		}
	}
}
