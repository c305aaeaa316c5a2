package store

import (
	"testing"

	"github.com/sluicelog/sluice/log/vfs"
)

// Without a journal, a corrupt base offset must not pass as a gap that compaction left.
func TestCorruptBaseOffsetWithoutJournal(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, "first")
	name, second := l.mu.active.Path(), l.mu.active.Size()
	r.write(l, "second")
	closeStore(t, r.Store)
	data := must(vfs.ReadFile(r.disk, name, 1<<20))
	data[second+6] ^= 0xff
	noError(t, vfs.WriteFileAtomic(r.disk, name, data))
	r.loseJournal(vfs.KillCrash)
	if end := r.strict(1).EndOffset(); end != 1 {
		t.Errorf("the log ends at %d", end)
	}
}
