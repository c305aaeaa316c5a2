package consumer

import (
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Settings are the settings that apply to one group.
type Settings struct {
	config.Membership
	// Assignors are the enabled assignors. The first is the default.
	Assignors []string
	// Upgrade and Downgrade allow the conversion of a group that has members.
	Upgrade, Downgrade bool
}

var assignors = map[string]assign.Assignor{"uniform": assign.Uniform, "range": assign.Range}

// Machine holds the consumer groups of one shard. It implements shard.Protocol.
type Machine struct {
	env      *shard.Env
	classic  *classic.Machine
	settings func(group string) Settings
	groups   map[string]*group
}

// New returns a machine without groups. Groups migrate from and to classicGroups.
func New(env *shard.Env, classicGroups *classic.Machine, settings func(group string) Settings) *Machine {
	return &Machine{env: env, classic: classicGroups, settings: settings, groups: make(map[string]*group)}
}

// Group implements shard.Protocol.
func (m *Machine) Group(id string) shard.Group {
	if g := m.groups[id]; g != nil {
		return g
	}
	return nil
}

// GroupIDs implements shard.Protocol.
func (m *Machine) GroupIDs() iter.Seq[string] { return maps.Keys(m.groups) }

// Loaded implements shard.Protocol.
func (m *Machine) Loaded() {
	for _, id := range slices.Sorted(m.GroupIDs()) {
		g := m.groups[id]
		for _, mb := range g.sortedMembers() {
			g.armSession(mb)
			if mb.state == unrevoked {
				m.env.After(&mb.rebalance, mb.rebalanceTimeout)
			}
		}
	}
}

// Describe handles one group of a ConsumerGroupDescribe.
func (m *Machine) Describe(id string) (kmsg.ConsumerGroupDescribeResponseGroup, error) {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	g := m.groups[id]
	if g == nil {
		return out, m.env.NotFound(id, shard.Consumer)
	}
	out.Group, out.State, out.AssignorName = id, g.state(), g.assignor()
	out.Epoch, out.AssignmentEpoch = g.Epoch, g.TargetEpoch
	for _, mb := range g.sortedMembers() {
		d := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: mb.id, InstanceID: wire.Nullable(mb.instance), RackID: wire.Nullable(mb.rack), MemberEpoch: mb.epoch,
			ClientID: mb.client.ID, ClientHost: mb.client.Host,
			SubscribedTopics: slices.Clone(mb.topics), SubscribedTopicRegex: kmsg.StringPtr(mb.regex),
			Assignment: m.describeSet(mb.assigned.Union(mb.revoking)), TargetAssignment: m.describeSet(g.Target(mb.id)),
		}
		if !mb.isClassic() {
			d.MemberType = 1
		}
		out.Members = append(out.Members, d)
	}
	return out, nil
}

func (m *Machine) describeSet(s assign.Set) (out kmsg.Assignment) {
	for _, t := range s.Named(m.env.Topics()) {
		out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: t.Indexes})
	}
	return out
}
