package consumer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Heartbeat is a ConsumerGroupHeartbeat with its sender.
type Heartbeat struct {
	*kmsg.ConsumerGroupHeartbeatRequest
	Client shard.Client
	// MayDescribe filters the topics that match a regular expression. Nil allows all.
	MayDescribe func(topic string) bool
}

// Validate checks the parts of a heartbeat that do not depend on the group.
func (h *Heartbeat) Validate(enabledAssignors []string, recordLimit int) error {
	err := cmp.Or(shard.CheckID("MemberId", &h.MemberID), shard.CheckID("GroupId", &h.Group),
		shard.CheckID("InstanceId", h.InstanceID), shard.CheckID("RackId", h.RackID),
		shard.CheckSubscription(h.SubscribedTopicNames, recordLimit))
	switch joining := h.MemberEpoch == joinEpoch; {
	case err != nil:
		return err
	case joining && h.RebalanceTimeoutMillis < 0:
		return shard.Invalid("RebalanceTimeoutMs must be provided in first request.")
	case joining && (h.Topics == nil || len(h.Topics) > 0):
		return shard.Invalid("TopicPartitions must be empty when (re-)joining.")
	case joining && h.SubscribedTopicNames == nil && h.SubscribedTopicRegex == nil:
		return shard.Invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case h.MemberEpoch == staticLeaveEpoch && h.InstanceID == nil:
		return shard.Invalid("InstanceId can't be null.")
	case h.MemberEpoch < staticLeaveEpoch:
		return shard.Invalid("MemberEpoch is invalid.")
	case h.ServerAssignor != nil && !slices.Contains(enabledAssignors, *h.ServerAssignor):
		return kafkaproto.Faultf(kerr.UnsupportedAssignor, "ServerAssignor %.255s is not supported. Supported assignors: %s.",
			*h.ServerAssignor, strings.Join(enabledAssignors, ", "))
	case wire.Deref(h.SubscribedTopicRegex) != "":
		if _, err := compileRegex(*h.SubscribedTopicRegex); err != nil {
			return kafkaproto.Faultf(kerr.InvalidRegularExpression,
				"SubscribedTopicRegex `%.255s` is not a valid regular expression: %.255s.", *h.SubscribedTopicRegex, err.Error())
		}
	}
	return nil
}

func (h *Heartbeat) owned() ownership {
	var list []assign.Partition
	for _, t := range h.Topics {
		list = assign.Append(list, t.TopicID, t.Partitions...)
	}
	return ownership{reported: h.Topics != nil, partitions: assign.NewSet(list)}
}

// isFull reports whether the heartbeat has all fields, which a client sends when it joins and after an error.
func (h *Heartbeat) isFull() bool {
	return h.RebalanceTimeoutMillis >= 0 && h.Topics != nil && (h.SubscribedTopicNames != nil || h.SubscribedTopicRegex != nil)
}

// merge returns a member's metadata with the fields that the heartbeat carries. A join replaces the subscription.
func (h *Heartbeat) merge(d metadata) metadata {
	if h.MemberEpoch == joinEpoch {
		d.topics, d.regex = nil, ""
	}
	d.client, d.offers, d.sessionTimeout = h.Client, nil, 0
	d.instance = cmp.Or(wire.Deref(h.InstanceID), d.instance)
	d.rack = cmp.Or(wire.Deref(h.RackID), d.rack)
	d.assignor = cmp.Or(wire.Deref(h.ServerAssignor), d.assignor)
	if h.RebalanceTimeoutMillis >= 0 {
		d.rebalanceTimeout = h.RebalanceTimeoutMillis
	}
	if h.SubscribedTopicNames != nil {
		d.topics = assign.SortedNames(h.SubscribedTopicNames)
	}
	if h.SubscribedTopicRegex != nil {
		d.regex = *h.SubscribedTopicRegex
	}
	return d
}

// Heartbeat handles a heartbeat that has passed Validate.
func (m *Machine) Heartbeat(h *Heartbeat) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	g, err := m.groupFor(h)
	if err != nil {
		return nil, err
	}
	owned := h.owned()
	mb, err := g.memberFor(h, owned)
	if err != nil {
		return nil, err
	}
	resp := &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &h.MemberID, MemberEpoch: h.MemberEpoch}
	switch h.MemberEpoch {
	case leaveEpoch:
		g.leave(mb, shard.Left)
		return resp, nil
	case staticLeaveEpoch:
		m.env.Timers.Cancel(&mb.rebalance)
		g.writeAssignment(mb, assignment{epoch: staticLeaveEpoch, previousEpoch: mb.epoch, assigned: mb.assigned})
		return resp, nil
	}
	epoch, changed := g.Epoch, g.update(mb, h.merge(mb.metadata))
	g.Refresh(g.resolveRegex(mb.regex, h.MayDescribe) || changed)
	g.updateTarget(g.settings().AssignmentInterval)
	if g.Epoch != epoch {
		m.env.Rebalances.NoteEpoch(g.id, h.MemberEpoch == joinEpoch, changed, mb.identity(), "")
	}
	if g.reconcile(mb, owned) || h.isFull() {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, t := range mb.assigned.ByTopic() {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: t.Indexes})
		}
	}
	g.armSession(mb)
	resp.MemberEpoch = mb.epoch
	resp.HeartbeatIntervalMillis = assign.HeartbeatInterval(g.settings().HeartbeatInterval, g.Stale() || mb.state == unreleased)
	return resp, nil
}

// groupFor finds the group of a heartbeat. A join creates the group or converts a classic group.
func (m *Machine) groupFor(h *Heartbeat) (*group, error) {
	if g := m.groups[h.Group]; g != nil {
		return g, nil
	}
	if h.MemberEpoch != joinEpoch {
		return nil, m.env.NotFound(h.Group, shard.Consumer)
	}
	if old := m.classic.Group(h.Group); old != nil && !old.Summary().Empty {
		return m.upgrade(h)
	}
	if err := m.env.Claim(h.Group, shard.Consumer); err != nil {
		return nil, err
	}
	g := m.newGroup(h.Group)
	m.groups[g.id] = g
	g.Start(assign.InitialEpoch)
	return g, nil
}

// memberFor finds or admits the sender of a heartbeat.
func (g *group) memberFor(h *Heartbeat, owned ownership) (*member, error) {
	instance := wire.Deref(h.InstanceID)
	if h.MemberEpoch != joinEpoch {
		mb, err := g.lookup(h.MemberID, instance)
		if err == nil && h.MemberEpoch > 0 && !mb.acceptsEpoch(h.MemberEpoch, owned) {
			return nil, shard.FencedEpoch(h.MemberEpoch, mb.epoch)
		}
		return mb, err
	}
	if old := g.static[instance]; old != nil && old.id != h.MemberID {
		// A classic static member never announces that it leaves.
		if old.epoch != staticLeaveEpoch && !old.isClassic() {
			return nil, shard.UnreleasedInstance(instance, g.sessionOf(old), g.machine.env.Now.Steady)
		}
		if g.members[h.MemberID] != nil {
			return nil, shard.Invalid("MemberId is in use by another instance.")
		}
	}
	if err := g.checkSize(h.MemberID, instance); err != nil {
		return nil, err
	}
	return g.admit(h.MemberID, instance), nil
}
