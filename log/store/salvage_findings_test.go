package store

import (
	"path"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestRestClaimsOnlyItsOwnOffsets(t *testing.T) {
	const rest = "topic1-0.0123456789abcdef0123456789abcdef-lost"
	for _, corrupt := range [][]kafkaproto.Offset{{0}, {0, 12}} {
		fsys, size := vfs.Memory(), len(values(1, "x"))
		s := openStore(t, salvageOptions(t, fsys))
		l := openLog(t, s, 1, Config{SegmentBytes: 3 * size, RetentionAge: -1, RetentionBytes: -1})
		for range 15 {
			appendTo(t, l, values(1, "x"))
		}
		closeStore(t, s)
		for _, base := range corrupt {
			name := path.Join(l.dir, segmentName(base)+".log")
			data := must(vfs.ReadFile(fsys, name, 1<<20))
			data[2*size-1] ^= 0xff
			noError(t, vfs.WriteFileAtomic(fsys, name, data))
		}

		s = openStore(t, salvageOptions(t, fsys))
		noError(t, s.Salvage(salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, Start: 2, End: 13, Rest: rest}))
		var held, claimed []kafkaproto.Offset
		for _, r := range must(s.InspectOther(rest, func(b batch.Batch) { held = append(held, b.BaseOffset()) })).Runs {
			for offset := r.Start; offset < r.End; offset++ {
				claimed = append(claimed, offset)
			}
		}
		if len(held) == 0 || !slices.Equal(claimed, held) {
			t.Errorf("with the corrupt segments %v, the rest claims %v and holds %v", corrupt, claimed, held)
		}
		closeStore(t, s)
	}
}
