package streams

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Describe returns the topology, members and assignments of a group.
func (p *Protocol) Describe(id string) (kmsg.StreamsGroupDescribeResponseGroup, error) {
	out := kmsg.NewStreamsGroupDescribeResponseGroup()
	g := p.groups[id]
	if g == nil {
		return out, p.env.NotFound(id, shard.Streams)
	}
	out.Group, out.State, out.Epoch, out.AssignmentEpoch = g.id, g.state(), g.metadata.epoch, g.target.epoch
	out.Topology, out.AssignorName = g.describeTopology(), kmsg.StringPtr(assignorName)
	for _, m := range g.sortedMembers() {
		out.Members = append(out.Members, m.describe())
	}
	return out, nil
}

func (g *group) describeTopology() *kmsg.StreamsGroupDescribeResponseGroupTopology {
	l := g.currentLayout()
	sized := func(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
		topics = slices.Clone(topics)
		if l.problem == nil {
			for i := range topics {
				topics[i].NumPartitions = l.partitions[topics[i].Topic]
			}
		}
		return topics
	}
	described := make([]kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology, len(g.topology.subtopologies))
	for i, s := range g.topology.subtopologies {
		d := &described[i]
		d.SubtopologyID, d.SourceTopics, d.RepartitionSinkTopics = s.SubtopologyID, s.SourceTopics, s.RepartitionSinkTopics
		d.StateChangelogTopics, d.RepartitionSourceTopics = sized(s.StateChangelogTopics), sized(s.RepartitionSourceTopics)
	}
	return &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: g.topology.epoch, Subtopologies: described}
}

func (m *member) describe() kmsg.StreamsGroupDescribeResponseGroupMember {
	p := &m.profile
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.current.epoch, InstanceID: wire.Nullable(p.instance), RackID: wire.Nullable(p.rack),
		ClientID: p.client.ID, ClientHost: p.client.Host, TopologyEpoch: p.topologyEpoch, ProcessID: p.process,
		TaskOffsets: describeOffsets(m.offsets), TaskEndOffsets: describeOffsets(m.endOffsets),
		Assignment: describeTasks(m.current.tasks), TargetAssignment: describeTasks(m.target),
	}
	if e := p.endpoint; e != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.host, Port: e.port}
	}
	for _, key := range slices.Sorted(maps.Keys(p.tags)) {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: key, Value: p.tags[key]})
	}
	return out
}

func describeTasks(s taskSet) kmsg.StreamsAssignment {
	lists := s.lists()
	return kmsg.StreamsAssignment{ActiveTasks: lists[active], StandbyTasks: lists[standby], WarmupTasks: lists[warmup]}
}

func describeOffsets(offsets map[task]int64) (out []kmsg.TaskOffset) {
	for _, t := range slices.SortedFunc(maps.Keys(offsets), compareTasks) {
		out = append(out, kmsg.TaskOffset{SubtopologyID: t.subtopology, Partition: t.partition, Offset: offsets[t]})
	}
	return out
}
