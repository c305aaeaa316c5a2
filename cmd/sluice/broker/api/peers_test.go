package api

import (
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// others are brokers beside the one under test: registered, and alive unless they are down.
type others struct {
	mu      sync.Mutex // guards down, and leaders while a request waits
	down    map[kafkaproto.NodeID]bool
	leaders map[kafkaproto.PartitionID]liveness.Leader
	elect   func(leader kafkaproto.NodeID, all []engine.Election) []error
	leading []kafkaproto.NodeID
	stream  func(ctx context.Context, to kafkaproto.NodeID) (io.ReadCloser, error)
	traffic func() balancer.Traffic
}

func (o *others) Up(n kafkaproto.NodeID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return n >= 8 && n <= 9 && !o.down[n]
}

func (o *others) setDown(n kafkaproto.NodeID, down bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.down[n] = down
}

func (o *others) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l, ok := o.leaders[id]
	return l, ok
}

func (o *others) setLeader(id kafkaproto.PartitionID, l liveness.Leader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.leaders[id] = l
}

func (o *others) Elect(leader kafkaproto.NodeID, all []engine.Election) []error {
	return o.elect(leader, all)
}

func (o *others) Leaders(topics iter.Seq2[kafkaproto.TopicID, []liveness.Leader]) {
	fillLeaders(o, topics)
}

// fillLeaders implements Peers.Leaders through Peers.Leader.
func fillLeaders(p Peers, topics iter.Seq2[kafkaproto.TopicID, []liveness.Leader]) {
	for topic, leaders := range topics {
		for n := range leaders {
			lead, led := p.Leader(kafkaproto.PartitionID{Topic: topic, Partition: int32(n)})
			lead.Live = led
			leaders[n] = lead
		}
	}
}

func (o *others) Leads(n kafkaproto.NodeID) bool      { return slices.Contains(o.leading, n) }
func (o *others) Alive(n kafkaproto.NodeID) bool      { return o.Up(n) }
func (o *others) Direct(kafkaproto.NodeID) bool       { return true }
func (o *others) Doubted(kafkaproto.NodeID) bool      { return false }
func (o *others) Reconnecting(kafkaproto.NodeID) bool { return false }
func (o *others) WhenOpen(_ []string, done func())    { done() }
func (o *others) FirstQueued(t *meta.Topic) int       { return len(t.Partitions) }

func (o *others) OpenStream(ctx context.Context, to kafkaproto.NodeID, _ uint16, _ []byte) (io.ReadCloser, error) {
	return o.stream(ctx, to)
}

func (o *others) Traffic(context.Context) (balancer.Traffic, error) { return o.traffic(), nil }

// withOthers gives the rig's broker two peers, 8 and 9.
func (r *rig) withOthers() *others {
	r.t.Helper()
	for id := kafkaproto.NodeID(8); id <= 9; id++ {
		directory := kafkaproto.TopicID{1, byte(id)}
		_, err := r.broker.Controller.Do(meta.RegisterBroker{
			ID: id, Directory: directory.String(), Rack: fmt.Sprint("r", id),
			Endpoints: []meta.Endpoint{{Listener: "PLAINTEXT", Host: fmt.Sprint("b", id), Port: 9092}},
		})
		if err != nil {
			r.t.Fatal(err)
		}
	}
	o := &others{down: map[kafkaproto.NodeID]bool{}, leaders: map[kafkaproto.PartitionID]liveness.Leader{}}
	r.broker.Peers = o
	return o
}

// place makes a topic with its partitions on these brokers.
func (r *rig) place(name string, partitions ...[]kafkaproto.NodeID) *Topic {
	r.t.Helper()
	nt := meta.NewTopic{Name: name, Partitions: -1, Replication: -1}
	for n, on := range partitions {
		nt.Assignment = append(nt.Assignment, meta.Assignment{Partition: int32(n), Replicas: on})
	}
	res, err := r.broker.Controller.Do(meta.CreateTopics{Topics: []meta.NewTopic{nt}})
	if err == nil {
		err = res.(meta.CreateTopicsResult).Topics[0].Err
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return r.topic(name)
}

// TestFencedBrokers: brokers that are away are shown to who asks for them, and to nobody else.
func TestFencedBrokers(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers().down[9] = true
	c := r.dial()
	for _, fenced := range []bool{false, true} {
		var got []string
		for _, b := range describeCluster(c, 2, fenced).Brokers {
			got = append(got, fmt.Sprintf("%d=%s:%d/%s %t", b.NodeID, b.Host, b.Port, unnull(b.Rack), b.IsFenced))
		}
		want := "[7=broker.example:9092/ false 8=b8:9092/r8 false]"
		if fenced {
			want = "[7=broker.example:9092/ false 8=b8:9092/r8 false 9=b9:9092/r9 true]"
		}
		if fmt.Sprint(got) != want {
			t.Errorf("fenced %t: %v", fenced, got)
		}
	}
}

// TestFencedLeaderIsListed: clients cannot use a partition whose leader is not among the brokers.
func TestFencedLeaderIsListed(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers().leading = []kafkaproto.NodeID{8}
	for id := kafkaproto.NodeID(8); id <= 9; id++ {
		if _, err := r.broker.Controller.Do(meta.ChangeBroker{ID: id, Change: meta.FenceBroker}); err != nil {
			t.Fatal(err)
		}
	}
	c := r.dial()
	for fenced, want := range map[bool]string{false: "[7 false 8 false]", true: "[7 false 8 true 9 true]"} {
		var got []string
		for _, b := range describeCluster(c, 2, fenced).Brokers {
			got = append(got, fmt.Sprint(b.NodeID, b.IsFenced))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("with fenced brokers %t: %v", fenced, got)
		}
	}
}
