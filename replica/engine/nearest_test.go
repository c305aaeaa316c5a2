package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// TestNearest: a reader is sent to a replica that has what it asks for next, and to nobody else.
func TestNearest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		f.open(Spec{Replicas: on(1)})
		want := func(p *Partition, off kafkaproto.Offset, want kafkaproto.NodeID, near ...kafkaproto.NodeID) {
			t.Helper()
			if got, ok := p.Nearest(near, off); got != want || ok != (want > 0) {
				t.Errorf("near %v, offset %d: %d, %t, want %d", near, off, got, ok, want)
			}
		}
		want(f.at(1), 0, -1, 1, 2)
		f.open(Spec{Replicas: on(1, 2, 3), Adding: on(2, 3), First: []uint64{10}})
		wantPlaced(t, f, 1, on(1, 2, 3))
		p := f.leader()
		for i := range 3 {
			mustCommit(t, p, fmt.Sprint("value ", i))
		}
		f.same(1, 2, 3)
		want(p, 3, 3, 2, 3)
		want(p, 0, 2, 2, 4)
		want(p, 4, -1, 2, 3) // above the end: the leader says so
		want(p, 0, -1, 1)
		want(p, 0, -1, 4)
		want(f.at(2), 0, -1, 3) // no leader

		f.isolate(3, true)
		mustCommit(t, p, "two have it")
		want(p, 4, -1, 3)
		want(p, 3, 3, 3)
		want(p, 3, 2, 2, 3) // it has more
		f.brokers[0].engine.BrokerDown(2)
		want(p, 4, -1, 2, 3)
	})
}

// A write to a hung disk keeps the group's lock.
func TestNearestDoesNotWaitForTheGroup(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		f.isolate(3, true)
		mustCommit(t, p, "two have it")
		time.Sleep(2 * tickEvery)
		synctest.Wait()

		r := p.rep.Load()
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, c := range []struct {
			near []kafkaproto.NodeID
			off  kafkaproto.Offset
			want kafkaproto.NodeID
		}{
			{near: []kafkaproto.NodeID{2, 3}, off: 1, want: 2},
			{near: []kafkaproto.NodeID{2, 3}, off: 2, want: 2},
			{near: []kafkaproto.NodeID{2, 3}, off: 3, want: noNode},
			{near: []kafkaproto.NodeID{3}, off: 2, want: noNode},
		} {
			if got, _ := p.Nearest(c.near, c.off); got != c.want {
				t.Errorf("near %v, offset %d: broker %d, want %d", c.near, c.off, got, c.want)
			}
		}
	})
}
