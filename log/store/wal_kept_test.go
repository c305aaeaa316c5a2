package store

import (
	"bytes"
	"fmt"
	"path"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

var keptValues = []string{"first", "second", "third"}

// hideAfterPowerLoss leaves the records of log 1 in the write-ahead log alone, and moves one of its files out of reach. With
// recorded, the recovery point shows that they existed.
func (r *walRig) hideAfterPowerLoss(file string, recorded bool) (restore func()) {
	l := r.strict(1)
	r.write(l, keptValues...)
	if recorded {
		r.loseSegment(l)
	} else {
		r.crash(vfs.PowerCrash)
		noError(r.t, must(vfs.Create(r.disk, l.mu.active.Path())).Close())
	}
	move := func(from, to string) {
		noError(r.t, r.disk.Rename(from, to))
		noError(r.t, r.disk.SyncDir(path.Dir(from)))
		noError(r.t, r.disk.SyncDir(path.Dir(to)))
	}
	move(path.Join(l.dir, file), "/data/hidden")
	return func() { move("/data/hidden", path.Join(l.dir, file)) }
}

func (r *walRig) keptPartitions() int { return len(must(r.disk.ReadDir("/data/" + keptWALDir))) }

func TestWALEntriesWaitForTheirPartition(t *testing.T) {
	seed := uint64(0)
	for _, file := range []string{segment.MetadataFile, ".", segmentName(0) + ".log"} {
		for _, recorded := range []bool{true, false} {
			for _, loseJournal := range []bool{false, true} {
				if path.Ext(file) == ".log" && (!recorded || loseJournal) {
					continue // nothing may show that the segment is missing, and the log then continues
				}
				seed++
				t.Run(fmt.Sprint(file, recorded, loseJournal), func(t *testing.T) {
					r := newWALRig(t, seed)
					restore := r.hideAfterPowerLoss(file, recorded)
					if loseJournal {
						noError(t, r.disk.RemoveAll("/data/journal"))
					}
					var others []string
					for _, stop := range []func(){
						func() { r.crash(vfs.PowerCrash) }, func() { closeStore(t, r.Store) }, func() { r.crash(vfs.PowerCrash) },
					} {
						r.start()
						if l := must(r.OpenLog(testID(1), testTP(1), Config{})); !kafkaproto.IsCorrupt(l.Offline()) || r.keptPartitions() != 1 {
							t.Fatalf("the log reports %v, and %d partitions have kept entries", l.Offline(), r.keptPartitions())
						}
						others = append(others, "other")
						r.write(r.strict(2), "other")
						stop()
					}
					restore()
					r.start()
					wantValues(t, readAll(t, r.strict(1), 0), 0, keptValues)
					wantValues(t, readAll(t, r.strict(2), 0), 0, others)
					if n := r.keptPartitions(); n > 0 {
						t.Errorf("%d partitions still have kept entries", n)
					}
				})
			}
		}
	}
}

// wantCopy checks that one directory that no log uses has all of keptValues.
func (r *walRig) wantCopy() {
	r.t.Helper()
	copies := must(r.InspectOthers())
	if len(copies) != 1 || copies[0].Start != 0 || int(copies[0].End) != len(keptValues) || r.keptPartitions() > 0 {
		r.t.Errorf("the other copies are %+v, and %d partitions have kept entries", copies, r.keptPartitions())
	}
}

func TestWALEntriesOfAContinuedLogAreSetAside(t *testing.T) {
	r := newWALRig(t, 1)
	restore := r.hideAfterPowerLoss(segment.MetadataFile, false)
	noError(t, r.disk.RemoveAll("/data/journal"))
	r.start()
	closeStore(t, r.Store)
	restore()
	noError(t, r.disk.Rename("/data/"+keptWALDir, "/data/ignored")) // as by an earlier release
	r.start()
	r.write(r.strict(1), "new")
	closeStore(t, r.Store)
	noError(t, r.disk.Rename("/data/ignored", "/data/"+keptWALDir))
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"new"})
	r.wantCopy()
}

func TestWALEntriesDoNotReachANewReplica(t *testing.T) {
	r := newWALRig(t, 1)
	r.hideAfterPowerLoss(".", true)
	r.start()
	must(r.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, r.ReplaceLog(testID(1)))
	r.write(r.strict(1), "new")
	closeStore(t, r.Store)
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"new"})
	r.wantCopy()
}

func TestWALEntriesCountAsACopy(t *testing.T) {
	for _, file := range []string{segment.MetadataFile, ".", segmentName(0) + ".log"} {
		r := newWALRig(t, 1)
		r.hideAfterPowerLoss(file, true)
		r.start()
		noError(t, r.AttachKeptEntries(testID(1), testTP(1)))
		r.wantCopy()
	}
}

func TestWALEntriesEndWithTheirPartition(t *testing.T) {
	r := newWALRig(t, 1)
	r.write(r.strict(2), "deleted before the crash")
	noError(t, r.DeleteLogs(testID(2)))
	r.hideAfterPowerLoss(".", true)
	r.start()
	must(r.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, r.DeleteLogs(testID(1)))
	if n := r.keptPartitions(); n > 0 {
		t.Errorf("%d deleted partitions have kept entries", n)
	}
}

func TestReplicaThatIsSetAsideHasItsWALEntries(t *testing.T) {
	for seed := range uint64(8) {
		r := newWALRig(t, seed)
		r.write(r.strict(1), keptValues...)
		noError(t, r.ReplaceLog(testID(1)))
		r.crash(vfs.PowerCrash)
		r.start()
		if copies := must(r.InspectOthers()); len(copies) != 1 || int(copies[0].End) != len(keptValues) {
			t.Fatalf("seed %d: the other copies are %+v", seed, copies)
		}
	}
}

func TestSwapWithoutItsJournalKeepsTheOldSegments(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, keptValues[:2]...)
	noError(t, l.Roll())
	r.write(l, keptValues[2])
	closeStore(t, r.Store)
	old := path.Join(l.dir, segmentName(0)+".log")
	noError(t, vfs.WriteFileAtomic(r.disk, old+segment.Cleaned, bytes.Clone(must(vfs.ReadFile(r.disk, old, 1<<20)))))
	noError(t, segment.RenameFiles(r.disk, l.dir, 0, "", segment.Deleted))
	noError(t, r.disk.RemoveAll("/data/journal"))
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, keptValues)
}
