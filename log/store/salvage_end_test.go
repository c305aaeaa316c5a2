package store

import (
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestReadersReachTheEndOfASalvagedLog continues from a compacted segment whose successor has lost its batches.
func TestReadersReachTheEndOfASalvagedLog(t *testing.T) {
	const source = "topic1-0.0123456789abcdef0123456789abcdef-lost"
	for _, end := range []kafkaproto.Offset{1, 2, 6} {
		fsys, dir, first := vfs.Memory(), path.Join("/data", source), values(1, "first")
		s := openStore(t, salvageOptions(t, fsys))
		first.SetLeaderEpoch(3)
		noError(t, fsys.MkdirAll(dir, 0o755))
		noError(t, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(0)+".log"), first))
		noError(t, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(end)+".log"), nil))
		to := salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, Source: source, End: end}
		noError(t, s.Salvage(to))
		closeStore(t, s)

		s = openStore(t, salvageOptions(t, fsys))
		l := openLog(t, s, 1, Config{RetentionAge: -1, RetentionBytes: -1})
		for at := kafkaproto.Offset(0); at < end; {
			r := must(l.Read(at, 1, end, true))
			if r.Release(); r.Len == 0 {
				t.Fatalf("no batch leads from %d to %d", at, end)
			}
			at = r.Next
		}
		wantValues(t, readAll(t, l, 0), 0, []string{"first"})
		if c := must(s.Inspect(testID(1), nil)); c.Problem != "" || c.End != end || len(c.Runs) != 1 {
			t.Errorf("the log up to %d is %+v", end, c)
		}
		closeStore(t, s)
	}
}

// TestInterruptedSalvageKeepsTheEnd stops a recovery when it writes the first batch after a gap of compaction.
func TestInterruptedSalvageKeepsTheEnd(t *testing.T) {
	const source = "topic1-0.0123456789abcdef0123456789abcdef-lost"
	disk, dir := vfs.Memory(), path.Join("/data", source)
	fsys := vfs.Inject(disk)
	s := openStore(t, salvageOptions(t, fsys))
	noError(t, fsys.MkdirAll(dir, 0o755))
	noError(t, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(0)+".log"), values(1, "first")))
	noError(t, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(6)+".log"), nil))
	fsys.Hook(func(_ vfs.Op, name string) error {
		if strings.Contains(name, ".log.") {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := s.Salvage(salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, Source: source, End: 6}); err == nil {
		t.Fatal("the recovery passed on a full disk")
	}
	closeStore(t, s)

	s = openStore(t, salvageOptions(t, disk))
	defer closeStore(t, s)
	if c := must(s.Inspect(testID(1), nil)); c.End != 6 {
		t.Errorf("a second run finds the runs %v (%s)", c.Runs, c.Problem)
	}
}

func TestEmptiedLogWithoutDirectoryKeepsItsOffsets(t *testing.T) {
	for _, records := range []int{0, 3} {
		fsys, cfg := vfs.Memory(), Config{Strict: true}
		s := openStore(t, salvageOptions(t, fsys))
		l := openLog(t, s, 1, cfg)
		for range records {
			appendTo(t, l, values(1, "deleted"))
		}
		commitAll(t, l)
		end := l.EndOffset()
		noError(t, l.DeleteRecords(end))
		closeStore(t, s)
		noError(t, fsys.RemoveAll(l.dir))

		s = openStore(t, salvageOptions(t, fsys))
		err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline()
		if kafkaproto.IsCorrupt(err) != (records > 0) {
			t.Errorf("after %d records, the log is offline with %v", records, err)
		}
		noError(t, s.Salvage(salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, End: must(s.Inspect(testID(1), nil)).KnownEnd}))
		closeStore(t, s)

		s = openStore(t, salvageOptions(t, fsys))
		if got := openLog(t, s, 1, cfg).EndOffset(); got != end {
			t.Errorf("the log continues at %d, not %d", got, end)
		}
		closeStore(t, s)
	}
}
