package group

import (
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// In startCases the group has just started. Partition 0 had older records, 1 had lost all of its 5, and the others had none.
var startCases = map[string]func(r *logRig){
	"a late first commit": func(r *logRig) {
		r.starts("t", -1, -1, -1)
		r.wait(3600)
		r.write(4)
		r.commit(2, 7)
		r.stop()
		r.failOver()
		r.starts("t", -1, 5, 7, 0)
	},
	"never commits": func(r *logRig) {
		written := len(r.machine.offsets.Keys("g", ""))
		r.write(3)
		r.stop()
		r.start()
		r.starts("t", -1, 5, 0, -1)
		r.wait(30)
		r.rebalance()
		r.starts("t", -1, -1, -1, -1)
		if r.machine.offsets.Has("g") || written > 0 {
			r.Error("the group has offsets")
		}
	},
	"a long stop without a commit": func(r *logRig) {
		r.stop()
		r.write(3)
		r.advance(offerMs)
		r.start()
		r.commit(0, 7)
		r.starts("t", 7, -1, -1, 0)
	},
	"a failover before the first commit": func(r *logRig) {
		r.failOver()
		r.write(4)
		r.commit(0, 7)
		r.starts("t", 7, 5, 0, 0)
	},
	"a leader is missing": func(r *logRig) {
		r.leaderless = true
		r.failOver()
		r.commit(0, 7)
		r.wait(600)
		if r.starts("t", 7, -1); r.requests > 30 {
			r.Errorf("the coordinator has asked %d times", r.requests)
		}

		r.leaderless = false
		r.wait(62)
		requests := r.requests
		r.wait(1200)
		if r.starts("t", 7, 5); r.requests > requests {
			r.Error("the coordinator keeps asking")
		}
	},
	"the result is lost": func(r *logRig) {
		r.machine.withBounds = func([]kafkaproto.PartitionID, func(Bounds)) { r.prepare(r.machine) }
		r.commit(0, 7)
		r.grow(5)
		r.rebalance()
		r.logs[4] = LogBounds{3, 9}
		r.starts("t", 7, 5, 0, 0, 0)
	},
	"a loss stays visible": func(r *logRig) {
		r.commit(0, 7)
		r.stop()
		r.logs[0], r.logs[2] = LogBounds{8, 20}, LogBounds{8, 20}
		r.start()
		r.starts("t", 7, 5, 0)
	},
	"an aborted first commit": func(r *logRig) {
		r.write(4)
		producer := coord.Producer{ID: 1}
		r.commitBy(&producer, 2, 9)
		r.submit(&endTxnInput{marker: coord.Marker{Producer: producer}})
		r.starts("t", -1, 5, 0)
	},
	"another topic of a group that commits": func(r *logRig) {
		r.stop()
		r.createTopic("u", 3)
		r.start()
		r.commit(0, 7)
		r.subscribe("t", "u")
		r.stop()
		r.write(3)
		r.failOver()
		r.starts("u", -1, 5, 0)
	},
	"offsets deleted": func(r *logRig) {
		r.stop()
		r.commit(0, 7) // a tool's
		r.write(4)
		r.submit(&deleteOffsetsInput{group: "g", topics: r.topic(0, 1, 2, 3)})
		r.start()
		r.starts("t", -1, -1, -1)
	},
	"group deleted": func(r *logRig) {
		r.stop()
		r.write(4)
		r.submit(replying(func(m *Machine) (bool, error) { return true, m.deleteGroup("g") }))
		r.start()
		r.starts("t", -1, -1, -1)
	},
	"an added partition has lost records": func(r *logRig) {
		r.commit(0, 7)
		r.stop()
		r.grow(5)
		r.logs[4] = LogBounds{10, 100}
		r.starts("t", 7, 5, 0, 0, 10)
		r.commit(0, 8) // a tool's, which stores the start
		r.failOver()
		r.logs[4] = LogBounds{20, 100}
		r.starts("t", 8, 5, 0, 0, 20)

		r.leaderless = true
		r.starts("t", 8, 5, 0, 0, 0)
		r.leaderless = false

		r.start()
		r.stop()
		r.logs[4] = LogBounds{30, 100}
		r.starts("t", 8, 5, 0, 0, 20)
	},
	"a missing topic is created": func(r *logRig) {
		r.commit(0, 7)
		r.subscribe("t", "u")
		r.createTopic("u", 3)
		r.wait(2) // A classic member has not found it.
		r.stop()
		r.failOver()
		r.write(3)
		r.starts("u", 0, 5, 0)
	},
	"a topic is created again": func(r *logRig) {
		r.commit(0, 7)
		r.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
		r.createTopic("t", 6)
		r.starts("t", 0, 5, 0)
	},
	"a restart before a missing topic is found": func(r *logRig) {
		r.subscribe("u")
		r.createTopic("u", 3)
		r.write(3)
		r.wait(2) // A classic member has not found it.
		r.stop()
		r.startOn("u")
		r.starts("u", 0, 5, 0)
	},
	"a topic with offsets joins the subscription": func(r *logRig) {
		r.commit(0, 7)
		r.stop()
		r.createTopic("u", 3)
		r.startOn("u")
		r.subscribe("t", "u")
		r.stop()
		r.write(3)
		r.failOver()
		r.starts("u", -1, 5, 0)
	},
	"a new topic is found after a restart": func(r *logRig) {
		r.commit(0, 7)
		r.createTopic("u", 3)
		r.write(3)
		r.wait(500)
		r.stop()
		r.start()
		r.subscribe("t", "u")
		r.failOver()
		r.starts("u", 0, 5, 0)

		r.stop()
		r.submit(&deleteOffsetsInput{group: "g", topics: []fetchTopic{{topic: "u", topicID: r.image.Topic("u").ID, partitions: []int32{0, 1, 2}}}})
		r.start()
		r.subscribe("t", "u")
		r.starts("u", -1, -1, -1)
	},
	"a new topic of a group that never commits": func(r *logRig) {
		r.createTopic("u", 3)
		r.write(3)
		r.subscribe("t", "u")
		r.starts("u", 0, 5, 0)
		r.wait(62)
		r.starts("u", -1, -1, -1)
		r.stop()
		r.start()
		r.subscribe("t", "u")
		r.starts("u", -1, -1, -1)
	},
	"a failover before a new topic is found": func(r *logRig) {
		r.commit(0, 7)
		r.createTopic("u", 3)
		r.write(3)
		r.failOver()
		r.wait(500)
		r.failOver()
		r.subscribe("t", "u")
		r.starts("u", 0, 5, 0)
	},
	"a topic is created while the group has no coordinator": func(r *logRig) {
		r.subscribe("u")
		r.createTopic("u", 3)
		r.write(3)
		r.failOver()
		r.rebalance()
		r.starts("u", 0, 5, 0)
	},
	"a failover after a stop before a new topic is found": func(r *logRig) {
		r.createTopic("u", 3)
		r.stop()
		r.createTopic("late", 3)
		r.write(3)
		r.failOver()
		r.start()
		r.failOver()
		r.subscribe("u", "late")
		r.starts("u", 0, 5, 0)
		r.starts("late", -1, -1, -1)
	},
	"a failover makes no topic new": func(r *logRig) {
		r.stop()
		r.createTopic("earlier", 3)
		r.write(3)
		r.startOn("earlier")
		r.createTopic("u", 3)
		r.failOver()
		r.starts("earlier", -1, -1, -1)

		r.wait(590)
		r.failOver()
		r.subscribe("earlier")
		r.subscribe("u")
		r.starts("u", -1, -1, -1)
	},
	"a failover does not keep the offer of a new topic open": func(r *logRig) {
		r.createTopic("u", 3)
		r.write(3)
		r.subscribe("u")
		r.failOver()
		r.wait(62)
		r.rebalance()
		r.starts("u", -1, -1, -1)
	},
	"a failover after the offer of a new topic has ended": func(r *logRig) {
		r.offerNewTopic()
		r.wait(62)
		r.reload()
		r.starts("u", -1, -1, -1)

		r.stop()
		r.reload()
		r.startOn("u")
		r.starts("u", -1, -1, -1)
	},
	"the offer of a new topic ends while the group is stopped": func(r *logRig) {
		r.offerNewTopic()
		r.stop()
		r.advance(offerMs)
		r.reload()
		r.startOn("u")
		r.starts("u", -1, -1, -1)
	},
	"a failover within the offer of a new topic": func(r *logRig) {
		r.offerNewTopic()
		r.reload()
		r.starts("u", 0, 5, 0)

		r.wait(62)
		r.reload()
		r.starts("u", -1, -1, -1)
	},
	"a first commit within the offer of a new topic": func(r *logRig) {
		r.offerNewTopic()
		r.commitInNewTopic(0, 7)
		r.wait(62)
		r.reload()
		r.starts("u", 7, 5, 0)
	},
	"a failover before a late first commit in a new topic": func(r *logRig) {
		r.offerNewTopic()
		r.wait(62)
		r.reload()
		r.commitInNewTopic(2, 7)
		r.stop()
		r.failOver()
		r.starts("u", 0, 5, 7)
	},
	"offsets are deleted within the offer of a new topic": func(r *logRig) {
		r.offerNewTopic()
		r.stop()
		r.submit(&deleteOffsetsInput{group: "g", topics: []fetchTopic{{topic: "u", topicID: r.image.Topic("u").ID, partitions: []int32{0, 1, 2}}}})
		r.startOn("u")
		r.wait(62)
		r.reload()
		r.commitInNewTopic(2, 7)
		r.starts("u", -1, -1, 7)
	},
	"a group is deleted after the offer of a new topic": func(r *logRig) {
		r.offerNewTopic()
		r.wait(62)
		r.stop()
		r.submit(replying(func(m *Machine) (bool, error) { return true, m.deleteGroup("g") }))
		r.startOn("u")
		r.reload()
		r.commitInNewTopic(2, 7)
		r.starts("u", -1, -1, 7)
	},
	"a failover after the offsets of a new topic were deleted": func(r *logRig) {
		r.commit(0, 7)
		r.createTopic("u", 3)
		r.write(3)
		r.subscribe("t", "u")
		r.stop()
		r.failOver()
		r.submit(&deleteOffsetsInput{group: "g", topics: []fetchTopic{{topic: "u", topicID: r.image.Topic("u").ID, partitions: []int32{0, 1, 2}}}})
		r.startOn("u")
		r.starts("u", -1, -1, -1)

		r.reload()
		r.starts("u", -1, -1, -1)
	},
	"a failover after the group of a new topic was deleted": func(r *logRig) {
		r.createTopic("u", 3)
		r.write(3)
		r.stop()
		r.submit(replying(func(m *Machine) (bool, error) { return true, m.deleteGroup("g") }))
		r.reload()
		r.startOn("u")
		r.starts("u", -1, -1, -1)
	},
	"the coordinator is cut off from the controller": func(r *logRig) {
		r.stop()
		known := r.image
		r.options.Image = func() *meta.Image { return known }
		r.createTopic("u", 3)
		r.write(3)
		r.advance(120_000)
		r.start()

		r.options.Image = func() *meta.Image { return r.image }
		r.subscribe("u")
		r.starts("u", -1, -1, -1)
	},
	"a mirror's topic is promoted": func(r *logRig) {
		r.mirror("u")
		r.write(3)
		r.promote()
		r.failOver()
		r.subscribe("u")
		r.starts("u", -1, -1, -1)
	},
	"a start is copied": func(r *logRig) {
		r.stop()
		r.logs[2], r.logs[3] = LogBounds{4, 9}, LogBounds{4, 9}
		for p, copies := range map[int32]bool{2: true, 3: false} {
			r.submit(&commitInput{group: "g", generation: -1, retention: -1, seek: true, copies: copies, partitions: []shard.CommitPartition{
				{Topic: "t", TopicID: r.image.Topic("t").ID, Partition: p, Offset: 1, LeaderEpoch: StartEpoch},
			}})
		}
		r.failOver()
		r.starts("t", -1, -1, 4, 1)
	},
	"a new topic is found too late": func(r *logRig) {
		r.commit(0, 7)
		r.createTopic("u", 3)
		r.write(3)
		r.wait(604)
		r.subscribe("t", "u")
		r.starts("u", -1, -1, -1)
		r.stop()
		r.advance(2 * newTopicMs)
		if b := r.machine.creations; len(b.topics)+len(b.runs)+len(b.claimed)+len(r.machine.noted) > 0 {
			r.Errorf("state is left: %+v, %v", b, r.machine.noted)
		}
	},
	"a topic is created while the group is stopped": func(r *logRig) {
		r.commit(0, 7)
		r.stop()
		r.createTopic("u", 3)
		r.write(3)
		r.start()
		r.subscribe("t", "u")
		r.starts("u", -1, -1, -1)
	},
	"acked retention lists the group": func(r *logRig) {
		r.commit(0, 7)
		r.execute(meta.CreateTopics{Topics: []meta.NewTopic{{Name: "u", Partitions: 3, Replication: 1, Config: []meta.ConfigValue{
			{Name: "retention.policy", Value: new("acked")}, {Name: "retention.acked.groups", Value: new("g")},
		}}}})
		r.subscribe("t", "u")
		r.starts("u", -1, -1, -1)
	},
}
