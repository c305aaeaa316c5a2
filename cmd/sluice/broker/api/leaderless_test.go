package api

import (
	"iter"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/liveness"
)

// voting is the other brokers while they elect leaders: each partition gets one some time after it was
// asked for.
type voting struct {
	*others
	mu    sync.Mutex
	after time.Duration
	term  kafkaproto.LeaderEpoch
	asked map[kafkaproto.PartitionID]time.Time
}

func (v *voting) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	at, ok := v.asked[id]
	if !ok {
		at = time.Now()
		v.asked[id] = at
	}
	return liveness.Leader{Node: 8, Term: v.term, Live: true}, time.Since(at) >= v.after
}

func (v *voting) Leaders(topics iter.Seq2[kafkaproto.TopicID, []liveness.Leader]) {
	fillLeaders(v, topics)
}

// TestWaitsForTheLeader: while a partition changes hands, who writes, reads or asks is answered when the new
// leader is known, and told who it is; a partition that stays without a leader keeps nobody waiting for long.
func TestWaitsForTheLeader(t *testing.T) {
	r := newRig(t, rigOptions{})
	v := &voting{others: r.withOthers()}
	topic := r.place("t", []kafkaproto.NodeID{8})
	if err := r.broker.Engine.Delete(kafkaproto.PartitionID{Topic: topic.ID}); err != nil {
		t.Fatal(err)
	}
	r.broker.PublishTopics(r.broker.Controller.Image())
	topic = r.topic("t")
	r.broker.Peers = v
	c := r.dial()
	metadata := func() kmsg.MetadataResponseTopicPartition {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}
		return ask[*kmsg.MetadataResponse](c, req, 9).Topics[0].Partitions[0]
	}
	begin := func(after time.Duration) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.after, v.asked = after, map[kafkaproto.PartitionID]time.Time{}
		v.term++
	}
	const soon = 50 * time.Millisecond
	begin(soon)
	if p := c.produceOne(topic, -1, recordsOf(batch.BuilderOptions{}, 1), 11); p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 8 {
		t.Errorf("produce: %+v", p)
	}
	begin(soon)
	fetch := fetchOf(asking{topic: topic})
	fetch.MaxWaitMillis = 5000
	if p := ask[*kmsg.FetchResponse](c, fetch, 17).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 8 {
		t.Errorf("fetch: %+v", p)
	}
	begin(soon)
	if p := metadata(); p.ErrorCode != 0 || p.Leader != 8 {
		t.Errorf("metadata: %+v", p)
	}
	begin(400 * time.Millisecond)
	if p := metadata(); p.ErrorCode != 0 || p.Leader != 8 {
		t.Errorf("metadata after a slow election: %+v", p)
	}
	begin(time.Hour) // The first request waits in vain.
	for range 20 {
		if p := metadata(); p.ErrorCode != kerr.LeaderNotAvailable.Code || p.Leader != -1 {
			t.Errorf("metadata: %+v", p)
		}
	}
}

// TestElectionsInARow: a partition that changes hands again soon after it did is awaited again; one that merely
// stays without a leader is not.
func TestElectionsInARow(t *testing.T) {
	var e leaderless
	id, at := kafkaproto.PartitionID{Partition: 1}, time.Unix(0, 0)
	for _, c := range []struct {
		after time.Duration
		epoch kafkaproto.LeaderEpoch
		young bool
	}{
		{0, 0, true}, {900 * time.Millisecond, 0, true}, {200 * time.Millisecond, 0, false},
		{600 * time.Millisecond, 1, true}, {1100 * time.Millisecond, 1, false}, {100 * time.Millisecond, 0, false},
		{100 * time.Millisecond, 2, true}, {electionOver + 1, 2, true}, {sameEpochWithin, 2, false},
		{electionOver + 1, 3, true}, {900 * time.Millisecond, 3, true},
		{electionOver + 1, 3, true}, {100 * time.Millisecond, 4, true}, {900 * time.Millisecond, 4, true},
		{leaderlessKept + 1, 4, true}, {900 * time.Millisecond, 4, true},
	} {
		at = at.Add(c.after)
		if got := e.electing(at, id, c.epoch, electionWithin); got != c.young {
			t.Errorf("after %s, epoch %d: %v", at.Sub(time.Unix(0, 0)), c.epoch, got)
		}
	}
}

// A broker that is cut off may hold a topic that has been deleted and created again, so it must not attract clients.
func TestCutOffBrokerNamesNoLeader(t *testing.T) {
	r := newRig(t, rigOptions{})
	o := r.withOthers()
	o.setDown(8, true)
	o.setDown(9, true)
	r.place("three", []kafkaproto.NodeID{7, 8, 9})
	r.place("two", []kafkaproto.NodeID{7, 8})
	for name, want := range map[string]int32{"three": -1, "two": 7} {
		if got := r.broker.partitionFacts(r.topic(name).PartitionID(0)).Likely(); int32(got) != want {
			t.Errorf("%s: named the leader %d, want %d", name, got, want)
		}
	}
}

func TestFollowerKeepsItsPatienceAfterAGap(t *testing.T) {
	var e leaderless
	var id kafkaproto.PartitionID
	at := time.Unix(0, 0)
	for _, after := range []time.Duration{0, electionOver + 1, followerPatience - 1} {
		at = at.Add(after)
		if !e.young(at, id, 1, followerPatience) {
			t.Errorf("the follower is outdated after %v", at.Sub(time.Unix(0, 0)))
		}
	}
}
