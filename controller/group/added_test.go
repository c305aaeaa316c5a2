package group

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// growingRig has the group "g" and the topic "t", which begins with four partitions.
type growingRig struct {
	*shardRig
	protocol shard.Type
	member   *testMember // nil while the group is stopped
}

func (r *growingRig) start() { r.startOn("t") }

func (r *growingRig) startOn(topic string) {
	r.member = &testMember{protocol: r.protocol, topics: []string{topic}}
	if r.protocol != shard.Classic {
		r.member.id = "m"
	}
	r.pollFor(20, r.member)
}

func (r *growingRig) stop() {
	r.member.leave(r.shardRig)
	r.member = nil
}

func (r *growingRig) rebalance() {
	r.member.synced = false
	r.pollFor(20, r.member)
}

func (r *growingRig) grow(count int32) {
	r.execute(meta.CreatePartitions{Topics: []meta.GrowTopic{{Name: "t", Count: count}}})
}

func (r *growingRig) topic(partitions ...int32) []fetchTopic {
	return []fetchTopic{{topic: "t", topicID: r.image.Topic("t").ID, partitions: partitions}}
}

func (r *growingRig) commitBy(producer *coord.Producer, partition int32, offset kafkaproto.Offset) {
	r.Helper()
	in := &commitInput{
		version: 9, group: "g", generation: -1, retention: -1, producer: producer,
		partitions: []shard.CommitPartition{{Topic: "t", TopicID: r.image.Topic("t").ID, Partition: partition, Offset: offset}},
	}
	if r.member != nil {
		in.member, in.generation = r.member.id, r.member.epoch
	}

	reply := r.replies[r.submit(in)]
	if codes, _ := reply.([]int16); !slices.Equal(codes, []int16{0}) {
		r.Fatalf("commit: %v", reply)
	}
}

func (r *growingRig) commit(partition int32, offset kafkaproto.Offset) {
	r.Helper()
	r.commitBy(nil, partition, offset)
}

func (r *growingRig) offsets(in *fetchInput) (all []kafkaproto.Offset) {
	for _, t := range r.replies[r.submit(in)].([]fetchedTopic) {
		for _, p := range t.partitions {
			all = append(all, p.offset)
		}
	}
	return all
}

func (r *growingRig) fetch(partitions ...int32) []kafkaproto.Offset {
	return r.offsets(&fetchInput{group: "g", topics: r.topic(partitions...), epoch: -1})
}

// want checks the offsets of the partitions from 3 on, and that a request for them writes nothing.
func (r *growingRig) want(offsets ...kafkaproto.Offset) {
	r.Helper()
	written := len(r.log)
	if got := r.fetch([]int32{3, 4, 5, 6}[:len(offsets)]...); !slices.Equal(got, offsets) || len(r.log) != written {
		r.Fatalf("offsets %v and %d new records, want %v", got, len(r.log)-written, offsets)
	}
}

func (r *growingRig) failOver() {
	r.compact(len(r.log))
	r.reload()
}

var growthCases = map[string]func(r *growingRig){
	"running": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.grow(6)
		r.failOver()
		r.want(-1, 0, 0, -1)
		r.commit(0, 8) // before the member has found the partitions
		r.failOver()
		r.want(-1, 0, 0, -1)
		r.rebalance()
		r.commit(4, 9)
		r.want(-1, 9, 0, -1)
	},
	"stopped": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.stop()
		r.grow(5)
		r.commit(1, 2) // a tool's
		r.grow(6)
		r.failOver()
		r.want(-1, 0, 0, -1)

		listed := r.offsets(&fetchInput{group: "g", all: ImageTopics(r.image), epoch: -1})
		if stats := r.machine.stats(); !slices.Equal(listed, []kafkaproto.Offset{7, 2, 0, 0}) || len(stats[0].Offsets) != 4 {
			r.Errorf("the listing has %v, and the metrics %+v", listed, stats)
		}
	},
	"no commit yet": func(r *growingRig) {
		r.start()
		r.failOver()
		r.grow(5)
		r.rebalance()
		r.want(-1, 0, -1)
		r.commit(0, 7)
		r.pollFor(2*offerMs/1000, r.member)
		r.want(-1, 0, -1)
	},
	"never commits": func(r *growingRig) {
		r.start()
		r.grow(5) // before its first OffsetFetch
		r.rebalance()
		r.want(-1, 0)
		r.pollFor(2*offerMs/1000, r.member)
		r.grow(6)
		r.rebalance()
		r.want(-1, -1, 0)
	},
	"stopped without a commit": func(r *growingRig) {
		r.start()
		r.stop()
		r.grow(5)
		r.start()
		r.want(-1, -1)
	},
	"aborted transaction": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.grow(6)
		r.rebalance()
		for partition, commit := range map[int32]bool{4: false, 5: true} {
			producer := coord.Producer{ID: kafkaproto.ProducerID(partition)}
			r.commitBy(&producer, partition, 9)
			r.submit(&endTxnInput{marker: coord.Marker{Producer: producer, Commit: commit}})
		}
		r.want(-1, 0, 9)
	},
	"pending transaction": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		stale := r.image
		r.grow(6)
		r.rebalance()
		current := r.image

		producer := coord.Producer{ID: 1}
		r.image = stale // The coordinator has yet to learn of the partitions, so it stores no offset 0.
		r.commitBy(&producer, 4, 9)
		r.image = current
		r.commit(0, 8)
		r.submit(&endTxnInput{marker: coord.Marker{Producer: producer, Commit: true}})
		r.want(-1, 9, 0)
	},
	"begins later": func(r *growingRig) {
		r.grow(6)
		r.start()
		r.want(-1, -1, -1)
		r.commit(0, 7)
		r.failOver()
		r.want(-1, -1, -1)
	},
	"no members": func(r *growingRig) {
		r.commit(0, 7)
		r.grow(6)
		r.want(-1, -1, -1)
		r.start()
		r.commit(0, 8)
		r.want(-1, -1, -1)
	},
	"topic created again": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
		r.createTopic("t", 6)
		r.want(-1, -1, -1, -1) // until level 14
	},
	"topic created again while stopped": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.stop()
		r.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
		r.createTopic("t", 6)
		r.start()
		r.want(-1, -1, -1)
	},
	"offset deleted": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.stop()
		r.grow(6)
		r.submit(&deleteOffsetsInput{group: "g", topics: r.topic(4)})
		r.want(-1, -1, 0)
		r.submit(&deleteOffsetsInput{group: "g", topics: r.topic(5)})
		r.failOver()
		r.want(-1, -1, -1)
	},
	"offsets expired": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.stop()
		r.grow(6)
		r.advance(DefaultConfig().OffsetRetentionMs + 1)
		if len(r.machine.sighted) > 0 {
			r.Errorf("sightings are left: %v", r.machine.sighted)
		}
		r.start()
		r.want(-1, -1, -1)
	},
	"group deleted": func(r *growingRig) {
		r.start()
		r.commit(0, 7)
		r.stop()
		r.grow(6)
		r.submit(replying(func(m *Machine) (bool, error) { return true, m.deleteGroup("g") }))
		r.start()
		r.want(-1, -1, -1)
	},
}

func TestAddedPartitions(t *testing.T) {
	for name, play := range growthCases {
		for _, protocol := range []shard.Type{shard.Classic, shard.Consumer} {
			t.Run(name+"/"+string(protocol), func(t *testing.T) {
				play(&growingRig{shardRig: newShardRig(t, feature.Level13, nil), protocol: protocol})
			})
		}
	}
}

// Below level 13 a running group is covered with ordinary offsets, which an older release reads.
func TestAddedPartitionsBeforeTheFinalization(t *testing.T) {
	r := &growingRig{shardRig: newShardRig(t, feature.Level12, nil), protocol: shard.Classic}
	r.start()
	r.commit(0, 7)
	r.grow(5)
	r.want(-1, 0)
	r.commit(0, 8)
	r.stop()
	r.grow(6)
	r.failOver()
	r.want(-1, 0, -1)

	if known := r.machine.offsets.KnownPartitions("g", "t", r.image.Topic("t").ID); known != 0 {
		t.Errorf("the partition count %d was stored", known)
	}
}

// A group that has not committed since the finalization is covered from the next check for expired offsets.
func TestAddedPartitionsOfAnEarlierLevel(t *testing.T) {
	for _, protocol := range []shard.Type{shard.Classic, shard.Consumer} {
		for hadMembers, want := range map[bool]kafkaproto.Offset{true: 0, false: -1} {
			r := &growingRig{shardRig: newShardRig(t, feature.Level12, nil), protocol: protocol}
			if hadMembers {
				r.start()
			}
			r.commit(3, 7)
			if hadMembers {
				r.stop()
			}

			r.grow(5) // The group may have read this partition without a commit.
			r.execute(meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: feature.Name, Level: int16(feature.Level13), Type: meta.FeatureUpgrade}}})
			r.advance(DefaultConfig().RetentionCheckMs)
			r.grow(6)
			r.failOver()
			r.want(7, -1, want, -1)

			written := len(r.log)
			r.advance(DefaultConfig().RetentionCheckMs)
			if len(r.log) != written {
				t.Errorf("%s: the second check wrote %d records", protocol, len(r.log)-written)
			}
		}
	}
}

func TestMonitoringDoesNotUseUpAnOffer(t *testing.T) {
	r := &growingRig{shardRig: newShardRig(t, feature.Level13, nil), protocol: shard.Classic}
	r.start()
	r.grow(5)
	r.want(-1, 0)
	r.pollFor(2*offerMs/1000, r.member)
	r.rebalance()
	r.want(-1, 0)
}

func TestAddedPartitionThatOnlyTheLeaderKnows(t *testing.T) {
	r := &growingRig{shardRig: newShardRig(t, feature.Level13, nil), protocol: shard.Classic}
	r.start()
	r.commit(0, 7)
	stale := r.image
	r.grow(5)
	r.rebalance()
	r.image = stale
	r.want(-1, 0, -1)
}

func TestAddedPartitionsOfAStreamsGroup(t *testing.T) {
	r := &growingRig{shardRig: newShardRig(t, feature.Level13, nil), member: &testMember{id: "m", topics: []string{"t"}}}
	streams := rebalanceRig{shardRig: r.shardRig}
	streams.streamsPoll(r.member)
	r.commit(0, 7)
	r.member.epoch = -1
	streams.streamsPoll(r.member)
	r.grow(5)
	r.failOver()
	r.want(-1, 0, -1)
}
