package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// A broker restarts and does not open its replica of an idle partition. The ISR and Raft's match index do not change.
func TestCaughtUpNeedsResponseAfterRestart(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		want := func(nodes ...kafkaproto.NodeID) {
			t.Helper()
			p.Replication()
			time.Sleep(time.Minute)
			if got, _ := p.Replication(); !slices.Equal(got.CaughtUp, nodes) {
				t.Errorf("caught up: %v, want %v", got.CaughtUp, nodes)
			}
		}
		f.allUp()
		want(1, 2, 3)
		f.isolate(3, true)
		f.brokers[0].engine.BrokerDown(3)
		f.brokers[0].engine.BrokerUp(3)
		want(1, 2)
		f.isolate(3, false)
		want(1, 2, 3)
	})
}

func TestLostSnapshotMessageIsRepeated(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.isolate(3, true)
		mustCommit(t, p, "missed")
		if err := p.Roll(); err != nil {
			t.Fatal(err)
		}
		mustCommit(t, p, "kept")
		if _, err := p.DeleteRecords(2); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute) // retention removes the first segment
		lost := make(chan transport.Message, 1)
		dropped := false
		f.dropWhen(func(_ kafkaproto.NodeID, m *transport.Message) bool {
			if m.Raft.Type != raftdata.MsgSnap || dropped {
				return false
			}
			dropped = true
			lost <- *m
			return true
		})
		f.isolate(3, false)
		var late transport.Message
		select {
		case late = <-lost:
		case <-time.After(time.Minute):
			t.Fatal("the leader sent no snapshot")
		}
		time.Sleep(time.Second)
		if got := f.at(3).LogEnd(); got != p.LogEnd() {
			t.Fatalf("a second after the loss the replica ends at %d, want %d", got, p.LogEnd())
		}
		f.brokers[2].engine.Raft(1, []transport.Message{late})
		time.Sleep(time.Second)
		if n := f.brokers[2].streams.Load(); n != 1 {
			t.Errorf("the snapshot was fetched %d times", n)
		}
	})
}
