package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// flip flips a bit at a position of the first segment of the partition on a broker.
func (b *testBroker) flip(at int64) {
	b.f.t.Helper()
	name := path.Join("/data", partitionName(1).String(), "00000000000000000000.log")
	file, err := b.fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		b.f.t.Fatal(err)
	}
	var one [1]byte
	_, err = file.ReadAt(one[:], at)
	one[0] ^= 1
	_, werr := file.WriteAt(one[:], at)
	if err := errors.Join(err, werr, file.Close()); err != nil {
		b.f.t.Fatal(err)
	}
}

// TestDamagedStaysOut: the preferred leader finds a sealed segment damaged. Another one leads, and goes on leading
// when the damaged one is started again: that neither leads, nor votes, nor counts as in sync, until another replica
// has its place.
func TestDamagedStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		spec := Spec{Replicas: on(1, 2, 3), First: []uint64{10, 20, 30}}
		spec.Config.SegmentBytes, spec.Config.RetentionBytes, spec.Config.RetentionAge = 1<<10, -1, -1
		f.open(spec)
		for i := range 100 {
			mustCommit(t, f.leader(), fmt.Sprint("value ", i))
		}
		f.same(1, 2, 3)
		f.brokers[0].restart()
		f.brokers[0].flip(68) // in the first batch's record
		f.allUp()
		f.open(spec)
		for range 100 {
			if f.at(1).Leadership().Ready {
				break
			}
			time.Sleep(time.Second)
			synctest.Wait()
		}
		bad := f.at(1)
		if !bad.Leadership().Ready || bad.Damaged() {
			t.Fatalf("%+v, damaged: %v", bad.Leadership(), bad.Damaged())
		}
		began := time.Now()
		if _, err := bad.Log().Read(0, 1<<20, 100, true); !kafkaproto.IsCorrupt(err) {
			t.Fatalf("read: %v", err)
		}
		p := f.leader(1)
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("nobody led for %s", took)
		}
		mustCommit(t, p, "by another leader")
		p.Unfit(10)
		for range 2 {
			time.Sleep(time.Minute)
			synctest.Wait()
			lead := f.leader(1).Leadership()
			if bad = f.at(1); !bad.Damaged() || bad.Leadership().Leader != noNode || len(lead.InSync) != 2 {
				t.Errorf("damaged: %v, %+v; %+v", bad.Damaged(), bad.Leadership(), lead)
			}
			f.brokers[0].restart()
			f.allUp()
			f.open(spec)
		}

		f.isolate(3, true) // one is left, with one that may not vote
		if _, fate := appendOne(t, f.leader(1, 3), "on one alone"); !errors.Is(waitFor(fate, time.Minute), errNoAnswer) {
			t.Error("a damaged replica was counted")
		}
		f.isolate(3, false)
		f.leader(1)

		next := append([]Replica{{ID: 40, Node: 1}}, on(2, 3)...)
		spec.Replicas, spec.Adding = next, next[:1]
		f.open(spec)
		spec.Adding = nil
		wantPlacedSomewhere(t, f, next)
		f.open(spec)
		f.same(2, 1, 3)
		if f.at(1).Damaged() || f.at(1).Offline() != nil {
			t.Error("it is damaged still")
		}
		wantForgotten(t, p, 10)
		if _, err := f.at(1).Append(oneRecord("x"), AppendOptions{}); errors.Is(err, kerr.KafkaStorageError) {
			t.Error(err)
		}
	})
}

// comesBack opens the partition after a broker was started anew, which the others take for the end of what it led.
func (f *fabric) comesBack(node kafkaproto.NodeID, spec Spec) {
	f.t.Helper()
	for _, b := range f.brokers {
		if b.node != node {
			b.engine.BrokerDown(node)
			b.engine.Campaign(partitionID(1), f.at(b.node).LeaderEpoch())
		}
	}
	synctest.Wait()
	f.allUp()
	f.open(spec)
}

// TestDamagedHeader: raft is told of entries by the headers of their batches. One that is damaged, wherever it lies, ends
// the replica, not the broker: at its start, or when raft reads it.
func TestDamagedHeader(t *testing.T) {
	const batches = 50
	for _, at := range []int64{0, 7, batches - 2, batches - 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFabric(t, 3)
			defer f.close()
			f.allUp()
			spec := Spec{Replicas: on(1, 2, 3)}
			f.open(spec)
			for range batches {
				mustCommit(t, f.leader(), "value 0")
			}
			f.same(1, 2, 3)
			f.brokers[0].engine.Close()
			if err := f.brokers[0].store.Close(); err != nil {
				t.Fatal(err)
			}
			f.brokers[0].flip(at * int64(len(oneRecord("value 0")))) // the first byte of a base offset
			f.brokers[0].start()
			f.comesBack(1, spec)
			if p := f.at(1); !p.Damaged() {
				t.Logf("batch %d: found when it is read", at)
				if _, err := p.log.RaftStorage().Entries(1, batches+2, 1<<20); !kafkaproto.IsCorrupt(err) {
					t.Errorf("batch %d: %v", at, err)
				}
			}
			mustCommit(t, f.leader(1), "by another leader")
			if !f.at(1).Damaged() {
				t.Error("it was not noticed")
			}
		})
	}
}

// TestSpare: a damaged replica is thrown away only once a majority has all that is committed without it: it may have the
// only copy beside the leader's. Replicas that are out of use themselves do not count.
func TestSpare(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		f.same(1, 2, 3)
		lose := func(drops func(to kafkaproto.NodeID, m *transport.Message) bool) {
			f.mu.Lock()
			f.drops = drops
			f.mu.Unlock()
		}
		spare := func(replica uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			return p.Spare(ctx, replica)
		}
		lose(func(to kafkaproto.NodeID, m *transport.Message) bool { return to == 3 && len(m.Raft.Entries) > 0 })
		mustCommit(t, p, "on one and two")
		f.isolate(2, true) // it is damaged now
		synctest.Wait()    // a message in flight would show the replica as usable again
		if err := spare(20); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Fatalf("the only other copy is spared: %v", err)
		}
		lose(nil)
		time.Sleep(5 * time.Second)
		if lead := p.Leadership(); !lead.Leading || slices.Contains(lead.InSync, 2) {
			t.Errorf("%+v", lead)
		}
		if err := spare(20); err != nil {
			t.Fatal(err)
		}
		f.isolate(3, true)
		synctest.Wait()
		for _, replica := range []uint64{20, 30} {
			if err := spare(replica); !errors.Is(err, kerr.NotEnoughReplicas) {
				t.Errorf("two of three are damaged, and %d is spared: %v", replica, err)
			}
		}
		time.Sleep(time.Second)
		if _, err := p.Append(oneRecord("x"), AppendOptions{All: true}); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("append: %v", err)
		}
	})
}

// TestUnusableWhileIdle: the preferred leader's disk fails a write that cannot be taken back, and nothing is written for a
// while, so that its replica lacks nothing. It is out of sync all the same, and not asked to lead, until it was restarted.
func TestUnusableWhileIdle(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		f.same(1, 2, 3)
		disk := f.brokers[0].fs.(*vfs.ErrFS)
		disk.Add(vfs.Rule{Op: vfs.OpWrite | vfs.OpTruncate, Glob: "*.log", Times: -1, Short: 10})
		_, _ = p.Append(oneRecord("x"), AppendOptions{})
		p = f.leader(1)
		if at := f.at(1); !at.Unusable() || at.Damaged() {
			t.Fatalf("unusable: %v, damaged: %v, %v", at.Unusable(), at.Damaged(), at.Offline())
		}
		p.Unfit(10)
		time.Sleep(time.Minute)
		synctest.Wait()
		if lead := p.Leadership(); !lead.Leading || !slices.Equal(lead.InSync, []kafkaproto.NodeID{2, 3}) {
			t.Errorf("%+v", lead)
		}
		for range 30 {
			mustCommit(t, p, "refused while the lead is handed over")
			time.Sleep(time.Second)
		}
		disk.Clear()
		f.isolate(1, true)
		time.Sleep(time.Second) // what was on its way has arrived
		synctest.Wait()
		f.brokers[0].restart()
		f.isolate(1, false)
		f.allUp()
		f.open(Spec{Replicas: on(1, 2, 3)})
		for range 30 {
			time.Sleep(time.Second)
			synctest.Wait()
		}
		if lead := f.leader().Leadership(); len(lead.InSync) != 3 || lead.Leader != 1 {
			t.Errorf("after its restart: %+v", lead)
		}
	})
}

// TestCrashWhileReplaced: the broker with the damaged replica dies between any two steps of making room for the new one.
// That is there after the next start, with all records, and what the damaged one had is gone once it counts.
func TestCrashWhileReplaced(t *testing.T) {
	for n := 1; ; n++ {
		over := false
		synctest.Test(t, func(t *testing.T) { over = crashWhileReplaced(t, n) })
		if over || t.Failed() {
			t.Logf("%d steps", n-1)
			return
		}
	}
}

// crashWhileReplaced lets n changes of files succeed; over: there are no more.
func crashWhileReplaced(t *testing.T, n int) (over bool) {
	f := newFabric(t, 3)
	defer f.close()
	f.allUp()
	spec := Spec{Replicas: on(1, 2, 3), First: []uint64{10, 20, 30}}
	spec.Config.SegmentBytes, spec.Config.RetentionBytes, spec.Config.RetentionAge = 1<<10, -1, -1
	f.open(spec)
	for range 20 {
		mustCommit(t, f.leader(), "value")
	}
	f.same(1, 2, 3)
	b := f.brokers[2]
	b.restart()
	b.flip(68)
	f.allUp()
	f.open(spec)
	if _, err := f.at(3).Log().Read(0, 1<<20, 1, true); !kafkaproto.IsCorrupt(err) {
		t.Fatal(err)
	}
	synctest.Wait()
	if !f.at(3).Damaged() {
		t.Fatal("it is not out of use")
	}

	spec.Replicas = append(on(1, 2), Replica{ID: 40, Node: 3})
	spec.Adding = spec.Replicas[2:]
	died := errors.New("the broker has died")
	var done atomic.Int64
	disk := b.fs.(*vfs.ErrFS)
	disk.Hook(func(op vfs.Op, _ string) error {
		if op&(vfs.OpRead|vfs.OpOpen) != 0 || done.Add(1) <= int64(n) {
			return nil
		}
		return died
	})
	s := spec
	s.ID, s.TP, s.Config.Strict, s.Config.Delete = partitionID(1), partitionName(1), true, true
	_ = b.engine.Open(s)
	b.engine.Close()
	over = done.Load() <= int64(n)
	_ = b.store.Close()
	disk.Hook(func(vfs.Op, string) error { return nil })
	b.start()
	f.allUp()
	f.open(spec)
	spec.Adding = nil
	wantPlacedSomewhere(t, f, spec.Replicas)
	f.open(spec)
	mustCommit(t, f.leader(), "after it")
	f.same(1, 2, 3)
	time.Sleep(10 * time.Second)
	names, err := b.fs.ReadDir("/data")
	for _, e := range names {
		if strings.Contains(e.Name(), "damaged") || strings.Contains(e.Name(), "delete") {
			t.Errorf("%s is left", e.Name())
		}
	}
	if f.at(3).Replica() != 40 || err != nil {
		t.Error(f.at(3).Replica(), err)
	}
	return over
}

// TestLostJournal: a replica that has lost the journal knows neither its votes nor whose votes it needs. It must not lead
// alone beside the others, but gets another one in its place. Where nobody else has the records it goes on.
func TestLostJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		lose := func() {
			b := f.brokers[0]
			b.engine.Close()
			if err := errors.Join(b.store.Close(), b.fs.RemoveAll("/data/journal")); err != nil {
				t.Fatal(err)
			}
			b.start()
			f.allUp()
		}
		f.allUp()
		f.open(Spec{Replicas: on(1)})
		mustCommit(t, f.leader(), "alone")
		lose()
		f.brokers[0].restart()
		f.open(Spec{Replicas: on(1)})
		mustCommit(t, f.leader(), "still alone")
		f.brokers[0].restart()
		spec := Spec{Replicas: on(1, 2, 3), Adding: on(2, 3), First: []uint64{10}}
		f.open(spec)
		wantPlacedSomewhere(t, f, on(1, 2, 3))
		spec.Adding = nil
		f.open(spec)
		mustCommit(t, f.leader(), "on three")
		f.same(1, 2, 3)
		for range 2 {
			lose()
			f.brokers[0].restart()
			f.comesBack(1, spec)
			mustCommit(t, f.leader(1), "without it")
			if bad := f.at(1); !bad.Damaged() || bad.Leadership().Leading {
				t.Fatalf("damaged: %v, %+v", bad.Damaged(), bad.Leadership())
			}
		}
	})
}

var errNoAnswer = errors.New("no answer")

func waitFor(fate chan error, d time.Duration) error {
	select {
	case err := <-fate:
		return err
	case <-time.After(d):
		return errNoAnswer
	}
}

// wantPlacedSomewhere waits until the leader, whoever that is, tells that the partition is on want.
func wantPlacedSomewhere(t *testing.T, f *fabric, want []Replica) {
	t.Helper()
	for range 300 {
		synctest.Wait()
		f.mu.Lock()
		for _, b := range f.brokers {
			if n := len(b.placed); n > 0 && fmt.Sprint(b.placed[n-1]) == fmt.Sprint(want) {
				f.mu.Unlock()
				return
			}
		}
		f.mu.Unlock()
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("the partition is not on %v", want)
}

// Spare waits for WhenSpare.
func (p *Partition) Spare(ctx context.Context, replica uint64) error {
	result := make(chan error, 1)
	p.WhenSpare(replica, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "%s has no responding quorum without the corrupt replica", p.tp)
	}
}
