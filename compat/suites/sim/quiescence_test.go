package sim

import (
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/transport"
)

// sparseTopic is a partition on three brokers that gets a record now and then. Broker 1 leads it.
type sparseTopic struct {
	w  *World
	id kafkaproto.PartitionID
}

func newSparseTopic(w *World) *sparseTopic {
	s := &sparseTopic{w: w}
	w.create([]meta.NewTopic{{Name: "sparse", Partitions: -1, Replication: -1,
		Assignment: []meta.Assignment{{Replicas: []kafkaproto.NodeID{1, 2, 3}}},
	}}, func(_ int, id kafkaproto.TopicID) { s.id.Topic = id })

	if !w.await(func() bool { return s.on(1) != nil && s.on(1).Leadership().Ready }) {
		w.t.Fatal("broker 1 does not lead the partition")
	}
	for range 5 { // until the election is long past
		s.wait(2 * time.Second)
		s.write()
	}
	s.wait(2 * time.Second)
	return s
}

func (s *sparseTopic) on(n kafkaproto.NodeID) *engine.Partition {
	return s.w.broker(n).engine.ByID(s.id)
}

func (s *sparseTopic) write() {
	records := s.w.oneRecord(&Part{}, batch.BuilderOptions{}, "value")
	if _, err := s.on(1).Append(records, engine.AppendOptions{NowMs: s.w.clock.Now().UnixMilli()}); err != nil {
		s.w.t.Fatal(err)
	}
}

func (s *sparseTopic) wait(d time.Duration) {
	const step = 10 * time.Millisecond
	for range d / step {
		s.w.disks()
		s.w.pass(step)
	}
}

// TestQuiescenceRepairsLosses loses one kind of message between the leader and a follower, silently and for longer than any
// group has ticks after an event. No further write follows.
func TestQuiescenceRepairsLosses(t *testing.T) {
	losses := map[string]func(p transport.Packet, committed uint64) bool{
		"append": func(p transport.Packet, _ uint64) bool {
			return p.To == 3 && p.Message.Raft.Type == raftdata.MsgApp
		},
		"response": func(p transport.Packet, _ uint64) bool {
			return p.From == 3 && p.Message.Raft.Type == raftdata.MsgAppResp
		},
		"commit": func(p transport.Packet, committed uint64) bool {
			return p.To == 3 && p.Message.Raft.Commit > committed
		},
	}

	for name, loses := range losses {
		t.Run(name, func(t *testing.T) {
			const seed = 0
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			defer w.close()
			w.healing = true
			s := newSparseTopic(w)
			epoch := s.on(1).LeaderEpoch()

			s.writeWithLoss(loses)

			leader := s.on(1)
			if got, end := s.on(3).HighWatermark(), leader.LogEnd(); got != end || leader.LeaderEpoch() != epoch {
				t.Errorf("the follower's high watermark is %d of %d, in epoch %d after %d", got, end, leader.LeaderEpoch(), epoch)
			}
			for _, replica := range leader.Status() {
				if replica.End != leader.LogEnd() {
					t.Errorf("the leader sees broker %d at offset %d of %d", replica.Node, replica.End, leader.LogEnd())
				}
			}

			sent := 0
			w.drop = func(p transport.Packet) bool {
				if p.Message.Group == s.id {
					sent++
				}
				return false
			}
			s.wait(3 * time.Second)
			if sent > 0 {
				t.Errorf("the group sent %d messages after the repair", sent)
			}
		})
	}
}

// writeWithLoss writes a record, drops messages for three seconds, and then allows two seconds for the repair. committed is
// the commit index that the first append carries.
func (s *sparseTopic) writeWithLoss(loses func(p transport.Packet, committed uint64) bool) {
	var committed uint64
	lost := 0
	s.w.drop = func(p transport.Packet) bool {
		if p.Message.Group != s.id {
			return false
		}
		if committed == 0 {
			committed = p.Message.Raft.Commit
		}
		if !loses(p, committed) {
			return false
		}
		lost++
		return true
	}

	s.write()
	s.wait(3 * time.Second)
	s.w.drop = nil
	s.wait(2 * time.Second)

	if lost == 0 {
		s.w.t.Error("no message was lost")
	}
}
