package store

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// The disk has space for one of two snapshots.
func TestSnapshotsLeaveHalfOfTheReserve(t *testing.T) {
	const size = 6 << 20
	fsys := vfs.Inject(vfs.Memory())
	o := testOptions(t, fsys, clock.NewManual(testStart))
	o.Reserve = 4 << 20
	fsys.SetBudget(2 * size)
	s := openStore(t, o)
	defer closeStore(t, s)
	a, b := openLog(t, s, 1, Config{}), openLog(t, s, 2, Config{})
	m := &Manifest{Index: 1, Term: 1, Next: 1, Segments: []SnapshotSegment{{Next: 1, Size: size}}}
	first := must(a.Stage(m))
	for range 2 {
		if _, err := b.Stage(m); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("a second snapshot returned %v", err)
		}
		if err := first.Write(0, make([]byte, size/2)); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.Discard(); err != nil {
		t.Fatal(err)
	}
	s.space.exhausted()
	settle(s)
	second := must(b.Stage(m))

	fsys.SetBudget(o.Reserve) // another writer takes its space
	s.space.exhausted()
	settle(s)
	var err error
	for err == nil {
		err = second.Write(0, make([]byte, o.Reserve/16))
	}
	if disk, _ := s.Disk(); !errors.Is(err, kerr.KafkaStorageError) || disk.Free < o.Reserve/4 {
		t.Errorf("the snapshot stopped with %d bytes free: %v", disk.Free, err)
	}
	if err := second.Discard(); err != nil || s.space.claimed.Load() != 0 {
		t.Errorf("%d bytes are still claimed: %v", s.space.claimed.Load(), err)
	}
}
