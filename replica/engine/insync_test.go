package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// appendAll appends a record as acks=all does, and gives the channel on which its fate is told.
func appendAll(t *testing.T, p *Partition, value string) chan error {
	t.Helper()
	a, err := p.Append(oneRecord(value), AppendOptions{NowMs: testNow, All: true})
	if err != nil {
		t.Fatal(err)
	}
	fate := make(chan error, 1)
	p.WhenAppended(a, func(err error) { fate <- err })
	return fate
}

func wantWaiting(t *testing.T, what string, fate chan error) {
	t.Helper()
	synctest.Wait()
	select {
	case err := <-fate:
		t.Errorf("%s: told %v", what, err)
	default:
	}
}

func wantTold(t *testing.T, what string, fate chan error, want error) {
	t.Helper()
	if err := fateOf(fate); !errors.Is(err, want) {
		t.Errorf("%s: told %v, want %v", what, err, want)
	}
}

// TestMinInSyncAboveMajority: with min.insync.replicas at 3 of 3 a write on two can be read, and is
// acknowledged once the third has it too.
func TestMinInSyncAboveMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3), MinInSync: 3})
		p := f.leader()
		f.same(1, 2, 3)
		wantTold(t, "all there", appendAll(t, p, "one"), nil)

		f.isolate(3, true)
		fate := appendAll(t, p, "two")
		wantWaiting(t, "on two of three", fate)
		if hw := p.HighWatermark(); hw != 2 {
			t.Errorf("high watermark %d: a majority has it", hw)
		}
		mustCommit(t, p, "three: acks=1 does not ask")
		f.isolate(3, false)
		time.Sleep(2 * time.Second)
		wantTold(t, "on all three", fate, nil)

		f.isolate(3, true)
		fate = appendAll(t, p, "four")
		wantWaiting(t, "on two of three again", fate)
		p.SetMinInSync(2)
		wantTold(t, "two are enough now", fate, nil)
		p.SetMinInSync(3)
		fate = appendAll(t, p, "five")
		f.brokers[0].engine.BrokerDown(3)
		time.Sleep(2 * tickEvery)
		wantTold(t, "one has died since", fate, kerr.NotEnoughReplicasAfterAppend)
		if _, err := p.Append(oneRecord("six"), AppendOptions{All: true}); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("with a dead broker: %v", err)
		}
		if p.LogEnd() != 5 {
			t.Errorf("log end %d: something of what was refused is there", p.LogEnd())
		}
	})
}

// TestMinInSyncLeadLost: who waits for a third replica at a leader that is deposed is told that it is not
// known, whether it has registered before or after; who needs a majority only is told the truth.
func TestMinInSyncLeadLost(t *testing.T) {
	for _, c := range []struct {
		min  int32
		want error
	}{{2, nil}, {3, kerr.NotEnoughReplicasAfterAppend}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFabric(t, 3)
			defer f.close()
			f.open(Spec{Replicas: on(1, 2, 3), MinInSync: c.min})
			p := f.leader()
			f.same(1, 2, 3)
			f.isolate(3, true)
			fate := appendAll(t, p, "before")
			late, err := p.Append(oneRecord("late"), AppendOptions{NowMs: testNow, All: true})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			f.brokers[0].engine.BrokerUp(2)
			f.brokers[0].engine.HandOver(func(*Partition) bool { return false })
			if q := f.leader(1, 3); q != f.at(2) {
				t.Fatal("not handed over")
			}
			wantTold(t, "registered before", fate, c.want)
			fate = make(chan error, 1)
			p.WhenAppended(late, func(err error) { fate <- err })
			wantTold(t, "registered after", fate, c.want)
		})
	}
}

// TestNoMajority: without a majority in sync nothing is taken for all, whatever min.insync.replicas says,
// and who waits already is told.
func TestNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3), MinInSync: 1})
		p := f.leader()
		f.same(1, 2, 3)
		f.isolate(1, true)
		fate := appendAll(t, p, "one")
		wantWaiting(t, "cut off", fate)
		for _, n := range []kafkaproto.NodeID{2, 3} {
			f.brokers[0].engine.BrokerDown(n)
		}
		if _, err := p.Append(oneRecord("two"), AppendOptions{All: true}); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("alone of three: %v", err)
		}
		if _, err := p.Append(oneRecord("three"), AppendOptions{}); err != nil {
			t.Errorf("acks=1: %v", err)
		}
		time.Sleep(2 * tickEvery)
		wantTold(t, "alone of three", fate, kerr.NotEnoughReplicasAfterAppend)
	})
}

// A write to a disk that hangs keeps the group's lock.
func TestRejectionDoesNotWaitForTheGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3), MinInSync: 3})
		p := f.leader()
		f.same(1, 2, 3)
		f.brokers[0].engine.BrokerDown(3)
		synctest.Wait()

		r := p.rep.Load()
		r.mu.Lock()
		defer r.mu.Unlock()
		if _, err := p.Append(oneRecord("x"), AppendOptions{All: true}); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("got %v, want NOT_ENOUGH_REPLICAS", err)
		}
	})
}
