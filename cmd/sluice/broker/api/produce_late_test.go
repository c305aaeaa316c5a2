package api

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
	"github.com/sluicelog/sluice/replica/transport"
)

// voters are the replicas on brokers 8 and 9. They give their votes and take entries while willing.
type voters struct {
	engine  atomic.Pointer[engine.Engine]
	willing atomic.Bool
	full    atomic.Bool // they take no entries: who leads by their votes is not ready
}

func (v *voters) Send(to kafkaproto.NodeID, m transport.Message) {
	m.Drop()
	a := raftdata.Message{From: m.Raft.To, To: m.Raft.From, Term: m.Raft.Term}
	switch m.Raft.Type {
	case raftdata.MsgPreVote:
		a.Type = raftdata.MsgPreVoteResp
	case raftdata.MsgVote:
		a.Type = raftdata.MsgVoteResp
	case raftdata.MsgHeartbeat:
		a.Type, a.Context = raftdata.MsgHeartbeatResp, m.Raft.Context
	case raftdata.MsgApp:
		if v.full.Load() {
			return
		}
		a.Type, a.Index = raftdata.MsgAppResp, m.Raft.Index+uint64(len(m.Raft.Entries))
	default:
		return
	}
	if v.willing.Load() {
		v.engine.Load().Raft(to, []transport.Message{{Group: m.Group, Raft: a}})
	}
}

// replicated puts a topic's partition on the rig's broker, the preferred one, and on two others.
func (r *rig) replicated(name string) (*Topic, kafkaproto.PartitionID, *voters) {
	r.t.Helper()
	t := r.place(name, []kafkaproto.NodeID{7, 8, 9})
	id := kafkaproto.PartitionID{Topic: t.ID}
	if err := r.broker.Engine.Delete(id); err != nil {
		r.t.Fatal(err)
	}
	v := &voters{}
	e := engine.New(engine.Options{Store: r.store, Clock: clock.System, Logger: slog.New(slog.DiscardHandler), Self: 7, Transport: v})
	v.engine.Store(e)
	r.t.Cleanup(e.Close)
	err := e.Open(engine.Spec{ID: id, TP: kafkaproto.TopicPartition{Topic: name}, Config: t.Config.StoreConfig(id),
		Replicas: []engine.Replica{{ID: 1, Node: 7}, {ID: 2, Node: 8}, {ID: 3, Node: 9}}})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, n := range []kafkaproto.NodeID{8, 9} {
		e.BrokerUp(n)
	}
	r.broker.Engine = e
	r.broker.PublishTopics(r.broker.Controller.Image())
	return r.topic(name), id, v
}

// TestProduceDuringElection: who writes to the broker that is about to lead is served by it, in the order of arrival;
// who writes to one that hands over is told so.
func TestProduceDuringElection(t *testing.T) { produceDuringElection(t, batch.CreateTime) }

// The first attempt marks the batch as LogAppendTime, which a producer may not do. The second must not see that mark.
func TestProduceDuringElectionWithLogAppendTime(t *testing.T) {
	produceDuringElection(t, batch.LogAppendTime)
}

func produceDuringElection(t *testing.T, timestamps batch.TimestampType) {
	r := newRig(t, rigOptions{})
	o := r.withOthers()
	topic, id, v := r.replicated("t")
	topic.Check.TimestampType = timestamps
	answers := make([]chan kmsg.ProduceResponseTopicPartition, 3)
	for i := range answers {
		answers[i] = make(chan kmsg.ProduceResponseTopicPartition, 1)
		c := r.dial()
		go func() { answers[i] <- c.produceOne(topic, -1, recordsOf(batch.BuilderOptions{}, 1), 11) }()
		for waits := 0; waits <= i; time.Sleep(time.Millisecond) {
			r.broker.lines.mu.Lock()
			if waits = 0; r.broker.lines.of[id] != nil {
				waits = len(r.broker.lines.of[id].all)
			}
			r.broker.lines.mu.Unlock()
		}
	}
	v.willing.Store(true)
	r.broker.Engine.Campaign(id, 0)
	for i := range answers {
		if p := <-answers[i]; p.ErrorCode != 0 || p.BaseOffset != int64(i) {
			t.Errorf("%d: %+v", i, p)
		}
	}
	if r.broker.lines.has(id) {
		t.Error("the line is not over")
	}
	epoch, later := r.broker.Engine.ByID(id).Leadership().Epoch, r.broker.Clock.Now().Add(2*electionWithin)
	if !r.broker.leaderless.young(later, id, epoch, electionWithin) {
		t.Error("once this broker has led for a while, nobody waits for the next one")
	}
	done := make(chan struct{})
	go func() { // 8 does not take over
		defer close(done)
		r.broker.Engine.Elect(context.Background(), []engine.Election{{Partition: id, To: 8}})
	}()
	for code := int16(0); code == 0; {
		p := r.dial().produceOne(topic, -1, recordsOf(batch.BuilderOptions{}, 1), 11)
		if code = p.ErrorCode; code != 0 && code != kerr.NotLeaderForPartition.Code {
			t.Errorf("while it is handed over: %+v", p)
		}
	}
	<-done
	// The replica here hears of a new leader before the brokers tell each other.
	o.leaders[id] = liveness.Leader{Node: 9, Term: 1, Live: true}
	r.broker.Engine.Raft(8, []transport.Message{{Group: id, Raft: raftdata.Message{Type: raftdata.MsgHeartbeat, From: 2, To: 1, Term: 50}}})
	for r.broker.leads(id) {
		time.Sleep(time.Millisecond)
	}
	p := r.dial().produceOne(topic, -1, recordsOf(batch.BuilderOptions{}, 1), 11)
	if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 8 || p.CurrentLeader.LeaderEpoch != 50 {
		t.Errorf("led by another: %+v", p)
	}
}

// A script sends its records and exits, while the broker that it was sent to is still being elected.
func TestProduceWithoutAcksDuringElection(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.broker.Clock = clock.NewManual(time.Now()) // The line's patience does not end.
	r.withOthers()
	topic, id, v := r.replicated("t")

	const batches = 3
	c := r.dial()
	for range batches {
		req := produceRequest(topic, 0, recordsOf(batch.BuilderOptions{}, 1), 0)
		req.Version = 11
		c.send(req)
	}
	r.inLine(id, batches)
	c.conn.Close()

	v.willing.Store(true)
	r.broker.Engine.Campaign(id, 0)
	for r.broker.lines.has(id) {
		time.Sleep(time.Millisecond)
	}
	if end := r.broker.Engine.ByID(id).LogEnd(); end != batches {
		t.Errorf("the log ends at %d, want %d", end, batches)
	}
}

// held puts somebody at the head of a partition's line who is not served before the gate opens.
func (r *rig) held(id kafkaproto.PartitionID) (gate chan struct{}) {
	gate = make(chan struct{})
	go r.broker.stand(id, late{until: r.broker.Clock.Now().Add(time.Hour), try: func(bool) bool {
		<-gate
		return true
	}})
	r.inLine(id, 1)
	return gate
}

// inLine waits until so many stand in a partition's line, and gives the last one.
func (r *rig) inLine(id kafkaproto.PartitionID, n int) *late {
	for {
		r.broker.lines.mu.Lock()
		if l := r.broker.lines.of[id]; l != nil && len(l.all) == n {
			defer r.broker.lines.mu.Unlock()
			return &l.all[n-1]
		}
		r.broker.lines.mu.Unlock()
		time.Sleep(time.Millisecond)
	}
}

// TestProduceLateTimesOut: what stands in a line still when the request's time is over is not told to be written.
func TestProduceLateTimesOut(t *testing.T) {
	r := newRig(t, rigOptions{})
	now := clock.NewManual(time.Now())
	r.broker.Clock = now
	topic := r.create("t", 1)
	for _, acks := range []int16{1, -1} {
		gate := r.held(topic.PartitionID(0))
		answer := make(chan kmsg.ProduceResponseTopicPartition, 1)
		c := r.dial()
		go func() { answer <- c.produceOne(topic, acks, recordsOf(batch.BuilderOptions{}, 1), 11) }()
		r.inLine(topic.PartitionID(0), 2)
		for answered := false; !answered; time.Sleep(time.Millisecond) {
			select {
			case p := <-answer:
				if answered = true; p.ErrorCode != kerr.RequestTimedOut.Code {
					t.Errorf("acks=%d: %+v", acks, p)
				}
			default:
				now.Advance(time.Second)
			}
		}
		close(gate)
		for r.broker.lines.has(topic.PartitionID(0)) {
			time.Sleep(time.Millisecond)
		}
	}
}

// TestProduceBehindLine: who came behind others to a broker that leads by now is served when his turn comes. A
// transaction's batch is refused then, and holds up nobody.
func TestProduceBehindLine(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers()
	topic := r.create("t", 1)
	id := topic.PartitionID(0)
	gate := r.held(id)
	inTxn, plain := make(chan kmsg.ProduceResponseTopicPartition, 1), make(chan kmsg.ProduceResponseTopicPartition, 1)
	a, b := r.dial(), r.dial()
	go func() {
		req := produceRequest(topic, 1, recordsOf(batch.BuilderOptions{}, 1), 0)
		req.TransactionID = kmsg.StringPtr("x")
		inTxn <- ask[*kmsg.ProduceResponse](a, req, 11).Topics[0].Partitions[0]
	}()
	x := r.inLine(id, 2)
	r.broker.lines.mu.Lock()
	try := x.try
	x.try = func(last bool) bool {
		served := try(last)
		if !served {
			t.Error("it is led here, and a batch that is not kept stays at the head of the line")
		}
		return served
	}
	r.broker.lines.mu.Unlock()
	go func() { plain <- b.produceOne(topic, 1, recordsOf(batch.BuilderOptions{}, 1), 11) }()
	r.inLine(id, 3)
	close(gate)
	if p := <-inTxn; p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("of a transaction: %+v", p)
	}
	if p := <-plain; p.ErrorCode != 0 || p.BaseOffset != 0 {
		t.Errorf("behind it: %+v", p)
	}
}
