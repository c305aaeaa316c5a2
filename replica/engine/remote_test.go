package engine

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

func newTieredFabric(t *testing.T, n int) *fabric {
	f := newFabric(t, n)
	for _, b := range f.brokers {
		if err := b.store.RaiseFormat(feature.Level6); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// commitUpload proposes a pointer that ends at an offset.
func commitUpload(p *Partition, term uint64, end kafkaproto.Offset) (bucket.Pointer, chan error) {
	ptr, done := bucket.Pointer{State: bucket.Tiered, Manifest: bucket.Name{Term: term, Counter: uint64(end)}, End: end}, make(chan error, 1)
	p.CommitRemote(term, ptr, func(err error) { done <- err })
	return ptr, done
}

// The uploaded end lies inside the only segment, and no replica has deleted anything.
func TestReassignmentCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFabric(t, 5)
		defer f.close()
		s := Spec{Replicas: on(1), First: []uint64{10}}
		s.Config.Tiering = store.Tiering{Enabled: true}
		f.open(s)
		for _, target := range [][]Replica{on(1, 2, 3), on(2, 3, 4), on(4), on(5)} {
			current := s.Replicas
			var others []kafkaproto.NodeID
			for _, b := range f.brokers {
				if !slices.ContainsFunc(current, func(r Replica) bool { return r.Node == b.node }) {
					others = append(others, b.node)
				}
			}
			p := f.leader(others...)
			for i := range 10 {
				mustCommit(t, p, fmt.Sprint("value ", i))
			}
			ptr, done := commitUpload(p, uint64(p.LeaderEpoch()), p.HighWatermark()-3)
			if err := <-done; err != nil || p.Log().Remote() != ptr {
				t.Fatalf("the leader of %v has the pointer %+v: %v", current, p.Log().Remote(), err)
			}
			end := p.LogEnd()
			s.Adding = slices.DeleteFunc(slices.Clone(target), func(r Replica) bool { return r.isIn(current) })
			s.Removing = slices.DeleteFunc(slices.Clone(current), func(r Replica) bool { return r.isIn(target) })
			s.Replicas = slices.Concat(current, s.Adding)
			f.open(s)
			time.Sleep(20 * time.Second)
			for _, r := range s.Adding {
				if l := f.at(r.Node).Log(); l.StartOffset() != 0 || l.LocalStart() != ptr.End || l.EndOffset() != end || l.Remote() != ptr {
					t.Fatalf("broker %d has offsets %d to %d from %d and %+v, want %+v", r.Node, l.StartOffset(), l.EndOffset(), l.LocalStart(), l.Remote(), ptr)
				}
			}
			s.Replicas, s.Adding, s.Removing = target, nil, nil
			f.open(s)
		}
		if f.brokers[4].restart(); f.brokers[4].store.Logs()[0].Remote().End != 37 {
			t.Error("the last replica has lost its pointer")
		}
	})
}

func TestDeposedLeaderCannotCommitPointer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		old := f.leader()
		mustCommit(t, old, "a")
		mustCommit(t, old, "b")
		f.same(1, 2, 3)
		term, node := uint64(old.LeaderEpoch()), old.Leadership().Leader
		f.isolate(node, true)
		_, done := commitUpload(old, term, 2)
		if err := <-done; !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Fatalf("an isolated leader's commit returns %v", err)
		}
		p := f.leader(node)
		if _, done = commitUpload(p, term, 2); !errors.Is(<-done, kerr.NotLeaderForPartition) {
			t.Fatal("a pointer of an earlier term was committed")
		}
		want, done := commitUpload(p, uint64(p.LeaderEpoch()), 1)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		f.isolate(node, false)
		time.Sleep(10 * time.Second)
		for n := range kafkaproto.NodeID(3) {
			if got := f.at(n + 1).Log().Remote(); got != want {
				t.Errorf("broker %d has %+v, want %+v", n+1, got, want)
			}
		}
	})
}
