package store

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

func TestSaturatedDiskWritesMediumBatchesOnce(t *testing.T) {
	medium, bulk := strings.Repeat("m", 8<<10), strings.Repeat("b", 9<<20)
	for seed := range uint64(3) {
		r := newWALRig(t, seed)
		l := r.strict(1)
		var want []string
		write := func(value string, wantCommits int64) {
			t.Helper()
			before := r.WALStats().Commits
			r.write(l, value)
			if got := r.WALStats().Commits - before; got != wantCommits {
				t.Fatalf("%d bytes took %d write-ahead log commits, want %d", len(value), got, wantCommits)
			}
			want = append(want, value)
		}
		write(medium, 1)
		r.clk.Advance(250 * time.Millisecond)
		r.write(r.strict(2), bulk)
		write(medium, 0)
		write("small", 1)
		r.clk.Advance(time.Second)
		write(medium, 0)
		write(medium, 1)

		r.crash(vfs.PowerCrash)
		r.start()
		wantValues(t, readAll(t, r.strict(1), 0), 0, want)
	}
}
