package quorum

import (
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestIncarnationFormat(t *testing.T) {
	in := incarnation{
		History: runHistory{Directory: "a", Epoch: 7, Runs: []uint64{1, 2}},
		Retired: &StateLostError{Successor: "b", MetadataOnly: true, Reason: "c"},
		Recovery: &meta.CompleteRecovery{Broker: 1, Restored: true, Metadata: true, LostDirectories: []string{"d"},
			Survivors: []meta.Survivor{{TopicID: "e", Partition: 2, Replica: 3, NextReplica: 4}}},
	}
	fsys := vfs.Memory()
	if err := in.write(fsys, "/"); err != nil {
		t.Fatal(err)
	}
	got, readErr := vfs.ReadFile(fsys, "/"+incarnationFile, 1<<10)
	want, err := os.ReadFile("testdata/" + incarnationFile)
	if err = errors.Join(err, readErr); err != nil || string(got) != string(want) {
		t.Errorf("wrote %s, want %s: %v", got, want, err)
	}
	if back, err := readIncarnation(fsys, "/"); err != nil || !reflect.DeepEqual(back, in) {
		t.Errorf("read %+v: %v", back, err)
	}
}

func TestOlderCopyIsDetectedAfterCrashLoop(t *testing.T) {
	h := runHistory{Directory: "a", Epoch: 7}.with(1)
	for run := range uint64(2 * maxRuns) {
		h = h.with(100 + run)
		if h.misses(registeredRun{"a", 7, 1}) || h.misses(registeredRun{"a", 9, 100 + run}) {
			t.Fatalf("start %d: the directory does not recognize its own registration", run)
		}
		if !h.misses(registeredRun{"a", 8, 2}) || len(h.Runs) > maxRuns {
			t.Fatalf("start %d: the later registration is accepted, or %d runs are kept", run, len(h.Runs))
		}
	}
}

func TestStateLossNeedsLevel5(t *testing.T) {
	o := Options{FS: vfs.Memory(), Dir: "/data"}
	var err error
	if o.Store, err = store.Open(store.Options{FS: o.FS, Dir: o.Dir, Manual: true}); err != nil {
		t.Fatal(err)
	}
	for _, level := range []feature.Level{feature.Level4, feature.Level5} {
		err := errors.Join(o.Store.RaiseFormat(level), new(incarnation).stateLost(o, errOlderCopy, false))
		_, missing := o.FS.Stat("/data/" + incarnationFile)
		if below := level < feature.Level5; below != (missing != nil) || below != strings.Contains(err.Error(), "below feature level 5") {
			t.Errorf("level %d: %v; file: %v", level, err, missing)
		}
	}
	if err := o.Store.Close(); err != nil {
		t.Error(err)
	}
}

func TestUnreadableIncarnationNamesTheRepair(t *testing.T) {
	fsys := vfs.Memory()
	if err := errors.Join(new(incarnation).write(fsys, "/"), vfs.AddBadSector(fsys, "/"+incarnationFile, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := readIncarnation(fsys, "/"); !vfs.IsUnreadable(err) || !strings.Contains(err.Error(), "sluice recover --restored") {
		t.Errorf("got %v", err)
	}
}
