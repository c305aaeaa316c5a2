package journal

import (
	"runtime"
	"testing"
	"weak"

	"github.com/sluicelog/sluice/log/vfs"
)

func TestTrimmedEntriesAreFreed(t *testing.T) {
	j, _ := mustOpen(t, vfs.Memory(), Options{})
	defer j.Close()

	const last = 100
	id := groupN(1)
	var noops []Record
	for n := uint64(1); n <= last; n++ {
		noops = append(noops, Record{Group: id, Body: Side{Index: n, Term: n, Kind: SideNoop}})
	}
	mustAppend(t, j, noops...)

	g, _ := j.Group(id)
	first := weak.Make(&g.Sides[0])
	mustAppend(t, j, Record{Group: id, Body: Window{FirstIndex: last + 1, Term: last}})

	runtime.GC()
	if first.Value() != nil {
		t.Error("the journal still holds the entries before the retained Raft log")
	}
}
