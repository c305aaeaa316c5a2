package store

import (
	"errors"
	"fmt"
	"os"
	"path"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

func salvageOptions(t *testing.T, fsys vfs.FS) Options {
	o := testOptions(t, fsys, clock.System)
	o.Manual, o.Logger = true, nil
	return o
}

// threeSegments writes the offsets 0 to 5, two to a segment.
func threeSegments(t *testing.T, fsys vfs.FS) (dir string) {
	s := openStore(t, salvageOptions(t, fsys))
	l := openLog(t, s, 1, Config{SegmentBytes: 2 * len(values(1, "0")), RetentionAge: -1, RetentionBytes: -1})
	for n := range 6 {
		appendTo(t, l, values(1, fmt.Sprint(n)))
	}
	closeStore(t, s)
	return l.dir
}

// TestSalvageSurvivesPowerLoss interrupts Salvage at each disk operation and repeats it.
func TestSalvageSurvivesPowerLoss(t *testing.T) {
	remove := func(base kafkaproto.Offset) func(vfs.FS, string) error {
		return func(fsys vfs.FS, dir string) error { return fsys.Remove(path.Join(dir, segmentName(base)+".log")) }
	}
	for name, c := range map[string]struct {
		damage     func(fsys vfs.FS, dir string) error
		start, end kafkaproto.Offset
	}{
		"first segment":  {remove(0), 2, 6},
		"middle segment": {remove(2), 0, 2},
		"last segment":   {remove(4), 0, 4},
		"directory":      {vfs.FS.RemoveAll, 6, 6},
		"batch": {func(fsys vfs.FS, dir string) error {
			f := must(fsys.OpenFile(path.Join(dir, segmentName(2)+".log"), os.O_RDWR, 0))
			_, err := f.WriteAt([]byte{0xff}, must(f.Size())-1)
			return errors.Join(err, f.Close())
		}, 0, 3},
		"bad sector": {func(fsys vfs.FS, dir string) error {
			name := path.Join(dir, segmentName(2)+".log")
			f := must(fsys.OpenFile(name, os.O_RDWR, 0))
			return errors.Join(f.Truncate(2*sectorTestPage), f.Close(), vfs.AddBadSector(fsys, name, sectorTestPage))
		}, 0, 4},
	} {
		t.Run(name, func(t *testing.T) {
			to := salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, End: c.end}
			for crashAt, finished := 1, false; !finished; crashAt++ {
				disk := vfs.PowerLoss(uint64(crashAt))
				if err := errors.Join(c.damage(disk, threeSegments(t, disk)), disk.SyncFS("/data")); err != nil {
					t.Fatal(err)
				}
				if disk, finished = salvageUntil(t, disk, to, crashAt); !finished {
					disk, _ = salvageUntil(t, disk, to, -1)
				}
				s := openStore(t, salvageOptions(t, disk))
				l := openLog(t, s, 1, Config{})
				if l.StartOffset() != c.start || l.EndOffset() != c.end || l.Term() <= 50 {
					t.Fatalf("crash at %d: offsets %d to %d in term %d", crashAt, l.StartOffset(), l.EndOffset(), l.Term())
				}
				wantValues(t, readAll(t, l, c.start), int(c.start), []string{"0", "1", "2", "3", "4", "5"}[c.start:c.end])
				closeStore(t, s)
			}
		})
	}
}

// salvageUntil cuts the power at an operation of Salvage, or after it has finished.
func salvageUntil(t *testing.T, disk *vfs.PowerFS, to salvage.Target, operations int) (left *vfs.PowerFS, finished bool) {
	fsys := vfs.Inject(disk)
	s := openStore(t, salvageOptions(t, fsys))
	fsys.Hook(func(vfs.Op, string) error {
		if left == nil {
			if operations--; operations == 0 {
				left = disk.Crash(vfs.PowerCrash)
			}
		}
		return nil
	})
	err := s.Salvage(to)
	if finished = left == nil; finished {
		if err != nil {
			t.Fatal(err)
		}
		left = disk.Crash(vfs.PowerCrash)
	}
	_ = s.Close() // the disk is gone
	return left, finished
}
