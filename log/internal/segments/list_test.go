package segments_test

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// describe lists each source as its base, l or r for local or remote, and its write time.
func describe(v *segments.View) (s string) {
	for _, info := range v.Infos(vfs.Memory(), 99) {
		s += fmt.Sprintf("%d%s%d ", info.Base, map[bool]string{true: "l", false: "r"}[info.Local], info.WrittenMs)
	}
	return s
}

func TestListChanges(t *testing.T) {
	var list segments.List
	list.Init(noIndexes{})
	want := func(what, sources string) {
		t.Helper()
		var size int64
		for _, seg := range list.Local() {
			size += seg.Size()
		}
		if got := describe(list.View()); got != sources || list.View().LocalSize() != size {
			t.Errorf("after %s: %q and %d bytes, want %q and %d", what, got, list.View().LocalSize(), sources, size)
		}
	}
	at := func(offsets ...kafkaproto.Offset) *segment.Segment {
		seg, _ := create(t, vfs.Memory(), offsets[0], offsets...)
		return seg
	}
	want("Init", "")
	list.Reset(at(0), at(2))
	list.Roll(at(4), 10)
	list.Roll(at(6), 20)
	before := list.View()
	list.Roll(at(8), 30)
	list.Roll(at(10), 40)
	list.DeleteFirst(1)
	want("DeleteFirst", "2l10 4l20 6l30 8l40 10l99 ")
	list.Replace(list.Local()[1:3], at(4, 6))
	want("Replace", "2l10 4l30 8l40 10l99 ")

	list.GuardDeletion(func(upTo kafkaproto.Offset) kafkaproto.Offset { return upTo - 1 })
	guarded := list.Released(9)
	if list.GuardDeletion(nil); guarded != 2 || list.Released(9) != 3 {
		t.Errorf("%d segments are released with a guard, %d without", guarded, list.Released(9))
	}
	first, second := list.Pin(), list.Pin()
	first()
	first()
	pinned := list.Pinned()
	if second(); !pinned || list.Pinned() {
		t.Error("pins are miscounted")
	}

	if ms := list.Truncate(3); ms != 40 {
		t.Errorf("the new active segment was written at %d", ms)
	}
	want("Truncate", "2l10 4l30 8l99 ")
	list.Reset(at(20))
	want("Reset", "20l99 ")
	if got := describe(before); got != "0l-1 2l10 4l20 6l99 " {
		t.Errorf("an earlier view changed to %q", got)
	}
}
