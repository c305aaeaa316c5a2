package engine

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/log/segment"
)

// withUnidentified runs a test in which broker 3 has restarted without its journal and its replica's partition.metadata.
func withUnidentified(t *testing.T, test func(t *testing.T, f *fabric, b *testBroker)) {
	onThree(t, func(t *testing.T, f *fabric, leader *Partition) {
		mustCommit(t, leader, "kept")
		f.same(1, 2, 3)
		b := f.brokers[2]
		b.engine.Close()
		metadata := path.Join("/data", partitionName(1).String(), segment.MetadataFile)
		if err := errors.Join(b.store.Close(), b.fs.RemoveAll("/data/journal"), b.fs.Remove(metadata)); err != nil {
			t.Fatal(err)
		}
		b.start()
		test(t, f, b)
	})
}

// directoriesWithRecords lists the partition's directories whose first segment is not empty.
func (b *testBroker) directoriesWithRecords() (names []string) {
	entries, err := b.fs.ReadDir("/data")
	if err != nil {
		b.f.t.Fatal(err)
	}
	for _, e := range entries {
		if st, err := b.fs.Stat(path.Join("/data", e.Name(), "00000000000000000000.log")); err == nil && st.Size() > 0 {
			names = append(names, e.Name())
		}
	}
	return names
}

func TestUnidentifiedDirectoryIsReplaced(t *testing.T) {
	next := append(on(1, 2), Replica{ID: 31, Node: 3})
	for name, c := range map[string]struct {
		opensLostReplica bool
		healing          []Replica
	}{"after its report": {true, next[2:]}, "after a restart": {false, next[2:]}, "in a reassignment": {}} {
		t.Run(name, func(t *testing.T) {
			withUnidentified(t, func(t *testing.T, f *fabric, b *testBroker) {
				own := partitionName(1).String()
				if c.opensLostReplica {
					f.open(Spec{Replicas: on(1, 2, 3), Lost: []uint64{30}})
					if got := b.directoriesWithRecords(); !f.at(3).Damaged() || !slices.Equal(got, []string{own}) {
						t.Fatalf("damaged: %v, with the directories %v", f.at(3).Damaged(), got)
					}
				}

				f.open(Spec{Replicas: next, Adding: next[2:], Healing: c.healing})
				wantPlaced(t, f, 1, next)
				f.same(1, 2, 3)
				if got := b.directoriesWithRecords(); len(got) != 2 || got[0] != own || !strings.HasSuffix(got[1], "-lost") {
					t.Errorf("the directories are %v", got)
				}
			})
		})
	}
}

func TestUnidentifiedDirectoryOfAnotherReplicaStays(t *testing.T) {
	withUnidentified(t, func(t *testing.T, _ *fabric, b *testBroker) {
		err := b.engine.Open(Spec{ID: partitionID(1), TP: partitionName(1), Replicas: on(1, 2, 3)})
		if got := b.directoriesWithRecords(); err == nil || !slices.Equal(got, []string{partitionName(1).String()}) {
			t.Errorf("opened with %v and the directories %v", err, got)
		}
	})
}
