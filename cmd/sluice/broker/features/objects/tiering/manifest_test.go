package tiering

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

func TestMergeBoundsItsTables(t *testing.T) {
	var f facts
	f.objectBytes = maxObjectBytes
	f.mergeSpan = time.Hour

	for tableBytes, want := range map[int64]int{100: 10, maxMergedTables / 4: 4, maxMergedTables: 0} {
		objects := slices.Repeat([]bucket.Object{{Bytes: 1 << 20, TableBytes: tableBytes}}, 10)
		if run, _ := new(machine).mergeable(&f, objects); len(run) != want {
			t.Errorf("%d objects with tables of %d bytes are merged, want %d", len(run), tableBytes, want)
		}
	}
}
