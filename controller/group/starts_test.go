package group

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// starts requires what OffsetFetch returns for the first partitions of a topic.
func (r *logRig) starts(topic string, want ...kafkaproto.Offset) {
	r.Helper()
	asked := fetchTopic{topic: topic, topicID: r.image.Topic(topic).ID}
	for p := range want {
		asked.partitions = append(asked.partitions, int32(p))
	}
	found := r.replies[r.submit(&fetchInput{group: "g", topics: []fetchTopic{asked}, epoch: -1})].([]fetchedTopic)

	s := Service{o: Options{Bounds: func(partitions []kafkaproto.PartitionID, done func(Bounds)) { done(r.bounds(partitions)) }}}
	var got []kafkaproto.Offset
	s.resolveStarts(found, func() {
		for _, o := range found[0].partitions {
			got = append(got, o.offset)
		}
	})
	if !slices.Equal(got, want) {
		r.Fatalf("topic %s has the offsets %v, want %v", topic, got, want)
	}
}

// write appends ten records to the first partitions of every topic.
func (r *logRig) write(partitions int32) {
	for p := range partitions {
		r.logs[p] = LogBounds{Start: r.logs[p].Start, End: r.logs[p].End + 10}
	}
}

func (r *logRig) subscribe(topics ...string) {
	r.member.topics = topics
	r.rebalance()
}

func (r *logRig) wait(seconds int) { r.pollFor(seconds, r.member) }

// offerNewTopic creates the topic u with records, and has the member find it and get its starts.
func (r *logRig) offerNewTopic() {
	r.Helper()
	r.createTopic("u", 3)
	r.write(3)
	r.subscribe("u")
	r.starts("u", 0, 5, 0)
}

func (r *logRig) commitInNewTopic(partition int32, offset kafkaproto.Offset) {
	r.Helper()
	in := &commitInput{version: 9, group: "g", member: r.member.id, generation: r.member.epoch, retention: -1}
	in.partitions = []shard.CommitPartition{{Topic: "u", TopicID: r.image.Topic("u").ID, Partition: partition, Offset: offset}}
	reply := r.replies[r.submit(in)]
	if codes, _ := reply.([]int16); !slices.Equal(codes, []int16{0}) {
		r.Fatalf("the commit got %v", reply)
	}
}

func TestStarts(t *testing.T) {
	for name, play := range startCases {
		for _, protocol := range []shard.Type{shard.Classic, shard.Consumer} {
			t.Run(name+"/"+string(protocol), func(t *testing.T) {
				r := newLogRig(t, feature.Level14, protocol)
				r.logs = map[int32]LogBounds{0: {0, 9}, 1: {5, 5}}
				r.start()
				play(r)
			})
		}
	}
}

func TestPatternThatGainsAPermissionGetsNoStart(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Consumer)
	r.createTopic("t2", 1)
	r.write(1)
	r.member = &testMember{protocol: shard.Consumer, id: "m", regex: "t.*", mayDescribe: func(topic string) bool { return topic != "t2" }}
	r.wait(20)
	r.commit(0, 7)

	r.member.mayDescribe = nil
	r.createTopic("t3", 1) // Any change of the metadata evaluates the pattern again, as one of ACLs does.
	r.wait(20)
	r.starts("t2", -1)
	r.starts("t3", 0)
}

// An older release would read the start of an empty partition as an ordinary offset, and must find no mark.
func TestStartsBeforeTheFinalization(t *testing.T) {
	r := newLogRig(t, feature.Level13, shard.Classic)
	r.start()
	r.commit(0, 7)
	r.stop()
	r.grow(5)
	r.commit(0, 8)
	r.starts("t", 8, -1, -1, -1, 0)

	for _, record := range r.log {
		for _, h := range record.Headers {
			if h.Key == "start" || h.Key == runsHeader {
				t.Fatalf("a record has the header %s at level 13", h.Key)
			}
		}
	}
}

func TestFinalizationGivesRunningGroupsTheirStarts(t *testing.T) {
	for _, protocol := range []shard.Type{shard.Classic, shard.Consumer} {
		r := newLogRig(t, feature.Level13, protocol)
		r.logs = map[int32]LogBounds{0: {0, 9}, 1: {0, 9}, 2: {5, 5}}
		r.start()
		r.commit(0, 7)
		r.createTopic("earlier", 1)
		r.starts("t", 7, -1, -1, -1)

		r.execute(meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: feature.Name, Level: int16(feature.Level14), Type: meta.FeatureUpgrade}}})
		r.submit(stepInput(func(m *Machine, _ coord.Ticket) { m.followFinalization() }))
		r.createTopic("u", 1)
		r.write(4)
		r.failOver() // The group's records are still those of level 13.
		r.starts("t", 7, -1, 5, 0)

		r.subscribe("t", "u", "earlier")
		r.starts("u", 0)
		r.starts("earlier", -1)
	}
}

func TestStartsStayWithinTheLimitOfTheirUser(t *testing.T) {
	r := newLogRig(t, feature.Level14, shard.Classic)
	r.options.Settings = newShardRig(t, feature.Level14, map[string]string{"sluice.user.max.bytes": "4096"}).options.Settings
	r.createTopic("wide", 100)
	r.start()
	r.must(r.machine.chargeGroup(&usage.User{Name: "User:a", Limit: 4096}, "g", 0))
	r.subscribe("t", "wide")
	r.commit(0, 7)

	if topics := r.machine.offsets.Topics("g"); !slices.Equal(topics, []string{"t"}) || r.machine.env.Charges.Used("User:a", usage.Offset) == 0 {
		t.Errorf("the group has offsets in %q, and its user is charged %d bytes", topics, r.machine.env.Charges.Used("User:a", usage.Offset))
	}
}
