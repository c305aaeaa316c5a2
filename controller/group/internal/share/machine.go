package share

import (
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// deletionTimeoutMs bounds how long an unfinished DeleteGroups keeps members from joining.
const deletionTimeoutMs = 60_000

// Machine holds the share groups of one shard. It implements shard.Protocol.
type Machine struct {
	env      *shard.Env
	settings func(group string) *config.ShareSettings
	groups   map[string]*group
}

// New returns a machine without groups.
func New(env *shard.Env, settings func(group string) *config.ShareSettings) *Machine {
	return &Machine{env: env, settings: settings, groups: make(map[string]*group)}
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
		for _, mb := range m.groups[id].sortedMembers() {
			m.groups[id].armSession(mb)
		}
	}
}

func (m *Machine) newGroup(id string) *group {
	return &group{Plan: assign.NewPlan(m.env, &layout, id), machine: m, id: id, members: make(map[string]*member)}
}

func (m *Machine) find(id string, create bool) (*group, error) {
	if g := m.groups[id]; g != nil {
		if create && m.env.Now.Steady < g.deletingUntil {
			return nil, kafkaproto.Faultf(kerr.CoordinatorLoadInProgress, "The group is being deleted.")
		}
		return g, nil
	}
	if !create {
		return nil, m.env.NotFound(id, shard.Share)
	}
	if err := m.env.Claim(id, shard.Share); err != nil {
		return nil, err
	}
	g := m.newGroup(id)
	m.groups[id] = g
	g.Start(assign.InitialEpoch)
	return g, nil
}

// IsEmpty reports whether a share group has no members. If create is true, it creates a missing group.
func (m *Machine) IsEmpty(id string, create bool) (bool, error) {
	g, err := m.find(id, create)
	return err == nil && len(g.members) == 0, err
}

// BeginDelete keeps members from joining while the delivery state of a group is removed. It returns false unless the
// ID names an empty share group.
func (m *Machine) BeginDelete(id string) bool {
	g := m.groups[id]
	if g == nil || len(g.members) > 0 {
		return false
	}
	g.deletingUntil = m.env.Now.Steady + deletionTimeoutMs
	return true
}

// AbortDelete undoes BeginDelete.
func (m *Machine) AbortDelete(id string) {
	if g := m.groups[id]; g != nil {
		g.deletingUntil = 0
	}
}

// Describe handles one group of a ShareGroupDescribe.
func (m *Machine) Describe(id string) (kmsg.ShareGroupDescribeResponseGroup, error) {
	out := kmsg.NewShareGroupDescribeResponseGroup()
	g, err := m.find(id, false)
	if err != nil {
		return out, err
	}
	out.GroupID, out.GroupState, out.Assignor = id, g.Summary().State, "simple"
	out.GroupEpoch, out.AssignmentEpoch = g.Epoch, g.TargetEpoch
	for _, mb := range g.sortedMembers() {
		d := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: mb.id, RackID: wire.Nullable(mb.rack), MemberEpoch: mb.epoch,
			ClientID: mb.client.ID, ClientHost: mb.client.Host, SubscribedTopicNames: slices.Clone(mb.topics),
		}
		for _, t := range mb.assigned.Named(m.env.Topics()) {
			d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: t.Indexes})
		}
		out.Members = append(out.Members, d)
	}
	return out, nil
}
