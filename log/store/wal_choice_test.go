package store

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

// Under a heavy load, medium batches take the route that the disk makes cheaper. Small ones stay in the write-ahead log.
func TestHeavyLoadTakesTheCheaperRoute(t *testing.T) {
	medium, bulk := strings.Repeat("m", 5<<10), strings.Repeat("b", 520<<10)
	for slowFile, wantCommits := range map[string]int64{".redo": 0, "topic1-0/00000000000000000000.log": 1} {
		r := newWALRig(t, 1)
		l, other := r.strict(1), r.strict(2)
		r.faults.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpSync && strings.HasSuffix(name, "topic2-0/00000000000000000000.log") {
				r.clk.Advance(250 * time.Millisecond)
			} else if op == vfs.OpSync && strings.HasSuffix(name, slowFile) {
				r.clk.Advance(time.Second)
			}
			return nil
		})
		var want []string
		round := func(value string) (commits int64) {
			noError(t, r.wal.Maintain())
			before := r.WALStats().Commits
			appendTo(t, other, values(1, bulk))
			r.write(l, value)
			want = append(want, value)
			return r.WALStats().Commits - before
		}
		for range 7 { // the first trial ends
			round("small")
			if r.committer.PrefersSegments() {
				break
			}
		}
		round(medium)
		round(medium)
		if got, small := round(medium), round("small"); got != wantCommits || small != 1 {
			t.Errorf("slow %s: a medium batch took %d commits and a small one %d, want %d and 1", slowFile, got, small, wantCommits)
		}
		r.crash(vfs.PowerCrash)
		r.start()
		wantValues(t, readAll(t, r.strict(1), 0), 0, want)
	}
}
