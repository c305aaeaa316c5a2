package store

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestRestClaimsOnlyItsOwnOffsets damages the second batch of some segments, which have three batches each.
func TestRestClaimsOnlyItsOwnOffsets(t *testing.T) {
	const rest = "topic1-0.0123456789abcdef0123456789abcdef-lost"
	value := strings.Repeat("x", 10_000)
	size := len(values(1, value))
	for name, c := range map[string]struct {
		corrupt, unreadable, missing []kafkaproto.Offset
		start, end                   kafkaproto.Offset
		failsAt                      string // the segment that the first run fails to move
	}{
		"a shortened run":           {corrupt: []kafkaproto.Offset{0}, start: 2, end: 13},
		"a run between two faults":  {corrupt: []kafkaproto.Offset{0, 12}, start: 2, end: 13},
		"a run before a bad sector": {corrupt: []kafkaproto.Offset{0}, unreadable: []kafkaproto.Offset{12}, start: 2, end: 13},
		"missing segments":          {missing: []kafkaproto.Offset{9, 18}, end: 9},
		"a repeated recovery":       {missing: []kafkaproto.Offset{9, 18}, end: 9, failsAt: segmentName(12) + ".log"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.PowerLoss(1)
			s := openStore(t, salvageOptions(t, disk))
			l := openLog(t, s, 1, Config{SegmentBytes: 3 * size, RetentionAge: -1, RetentionBytes: -1})
			for range 24 {
				appendTo(t, l, values(1, value))
			}
			closeStore(t, s)
			file := func(base kafkaproto.Offset) string { return path.Join(l.dir, segmentName(base)+".log") }
			for _, base := range c.corrupt {
				data := must(vfs.ReadFile(disk, file(base), 1<<20))
				data[2*size-1] ^= 0xff
				noError(t, vfs.WriteFileAtomic(disk, file(base), data))
			}
			for _, base := range c.unreadable {
				noError(t, vfs.AddBadSector(disk, file(base), int64(size+size/2)))
			}
			for _, base := range c.missing {
				noError(t, disk.Remove(file(base)))
			}

			to := salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, Start: c.start, End: c.end, Rest: rest}
			if c.failsAt != "" {
				failToSalvage(t, disk, to, c.failsAt)
			}
			s = openStore(t, salvageOptions(t, disk))
			noError(t, s.Salvage(to))
			var held, claimed []kafkaproto.Offset
			for _, r := range must(s.InspectOther(rest, func(b batch.Batch) { held = append(held, b.BaseOffset()) })).Runs {
				for offset := r.Start; offset < r.End; offset++ {
					claimed = append(claimed, offset)
				}
			}
			if len(held) == 0 || !slices.Equal(claimed, held) {
				t.Errorf("the rest claims %v and holds %v", claimed, held)
			}
			closeStore(t, s)
		})
	}
}

func failToSalvage(t *testing.T, disk vfs.FS, to salvage.Target, file string) {
	fsys, failure := vfs.Inject(disk), errors.New("interrupted")
	fsys.Hook(func(op vfs.Op, name string) error {
		if op == vfs.OpRename && path.Base(name) == file {
			return failure
		}
		return nil
	})
	s := openStore(t, salvageOptions(t, fsys))
	if err := s.Salvage(to); !errors.Is(err, failure) {
		t.Fatalf("the first run ends with %v", err)
	}
	closeStore(t, s)
}
