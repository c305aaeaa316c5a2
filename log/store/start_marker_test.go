package store

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// loseJournal crashes the store and restarts it without its journal.
func (r *walRig) loseJournal(kind vfs.CrashKind) {
	r.crash(kind)
	noError(r.t, r.disk.RemoveAll("/data/journal"))
	r.start()
}

func TestDeletedRecordsStayDeletedWithoutJournal(t *testing.T) {
	for seed := range uint64(10) {
		r := newWALRig(t, seed)
		noError(t, r.RaiseFormat(feature.Level6))
		l := r.strict(1)
		r.write(l, "a", "b", "c", "d")
		noError(t, l.DeleteRecords(1))
		noError(t, l.DeleteRecords(3))
		for range 2 {
			r.loseJournal(vfs.PowerCrash)
			l = r.strict(1)
			wantValues(t, readAll(t, l, l.StartOffset()), 3, []string{"d"})
		}
	}
}

func TestStartMarkerAppearsWithLevel6(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, "a", "b")
	noError(t, l.DeleteRecords(1))
	r.Step()
	if m := findStartMarker(must(segment.List(r.disk, l.dir)).Other); m != 0 {
		t.Fatalf("level 5 has a marker at %d", m)
	}
	noError(t, r.RaiseFormat(feature.Level6))
	r.Step()
	r.loseJournal(vfs.KillCrash)
	if start := r.strict(1).StartOffset(); start != 1 {
		t.Errorf("the log starts at %d", start)
	}
}

func TestReplicaKeepsStartMarker(t *testing.T) {
	r := newWALRig(t, 1)
	noError(t, r.RaiseFormat(feature.Level6))
	l := must(r.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 2))
	l.raiseStart(1)
	closeStore(t, r.Store)
	r.loseJournal(vfs.PowerCrash)
	if start := r.Logs()[0].StartOffset(); start != 1 {
		t.Errorf("the log starts at %d", start)
	}
}

// A marker past the end of the log must not hide the records that reuse those offsets.
func TestStartMarkerPastTheEnd(t *testing.T) {
	r := newWALRig(t, 1)
	noError(t, r.RaiseFormat(feature.Level6))
	l := r.strict(1)
	r.write(l, "deleted")
	noError(t, vfs.WriteFileAtomic(r.disk, startMarker(9).path(l.dir), nil))
	r.loseJournal(vfs.KillCrash)
	r.write(r.strict(1), "new")
	r.loseJournal(vfs.PowerCrash)
	l = r.strict(1)
	wantValues(t, readAll(t, l, l.StartOffset()), 1, []string{"new"})
}

// Without a journal, only the marker tells deleted segments from lost ones.
func TestStartMarkerOfForgetfulReplica(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		r := newWALRig(t, 1)
		noError(t, r.RaiseFormat(feature.Level6))
		l := openLog(t, r.Store, 1, Config{Strict: true, SegmentBytes: 100})
		noError(t, l.SetReplica(1))
		r.write(l, "a", "b", "c")
		second, want := l.list.Local()[1].BaseOffset(), kafkaproto.Offset(0)
		if deleted {
			noError(t, l.DeleteRecords(second))
			want = second
		}
		closeStore(t, r.Store)
		noError(t, segment.RemoveFiles(r.disk, l.dir, 0, ""))
		noError(t, r.disk.RemoveAll("/data/journal"))
		r.start()
		r.Step()
		if got := must(r.Inspect(testID(1), nil)).KnownStart; got != want {
			t.Errorf("the records below %d count as deleted, want %d", got, want)
		}
	}
}
