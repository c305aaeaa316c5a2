package share

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

const (
	joinEpoch  = 0
	leaveEpoch = -1
	// maxMemberID is the length of a UUID in text form.
	maxMemberID = 36
)

// Validate checks the parts of a heartbeat that do not depend on the group.
func Validate(req *kmsg.ShareGroupHeartbeatRequest, recordLimit int) error {
	switch {
	case len(req.MemberID) > maxMemberID:
		return shard.Invalid(fmt.Sprintf("MemberId is limited to %d bytes.", maxMemberID))
	case req.MemberEpoch < leaveEpoch:
		return shard.Invalid("MemberEpoch is invalid.")
	case req.MemberEpoch == joinEpoch && len(req.SubscribedTopicNames) == 0:
		return shard.Invalid("SubscribedTopicNames must be set in first request.")
	}
	return cmp.Or(shard.CheckID("MemberId", &req.MemberID), shard.CheckID("GroupId", &req.GroupID),
		shard.CheckID("RackId", req.RackID), shard.CheckSubscription(req.SubscribedTopicNames, recordLimit))
}

// Heartbeat handles a ShareGroupHeartbeat that has passed Validate.
func (m *Machine) Heartbeat(client shard.Client, req *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, error) {
	joining := req.MemberEpoch == joinEpoch
	g, err := m.find(req.GroupID, joining)
	if err != nil {
		return nil, err
	}
	settings := m.settings(g.id)
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: &req.MemberID, MemberEpoch: leaveEpoch}
	switch mb := g.members[req.MemberID]; {
	case mb == nil && !joining:
		return nil, shard.UnknownMember(g.id, req.MemberID)
	case mb == nil && len(g.members) >= settings.MaxSize:
		return nil, shard.GroupFull(shard.Share, settings.MaxSize)
	case req.MemberEpoch == leaveEpoch:
		g.leave(mb, shard.HeartbeatLeaveCause(mb.client, client))
		return resp, nil
	case !joining && req.MemberEpoch != mb.epoch && req.MemberEpoch != mb.previousEpoch:
		return nil, shard.FencedEpoch(req.MemberEpoch, mb.epoch)
	}
	mb := g.ensureMember(req.MemberID)
	epoch, topics := g.Epoch, mb.topics
	g.update(mb, client, req)
	if g.assignsAll != settings.AssignAll {
		g.assignsAll = settings.AssignAll
		g.Refresh(true)
	}
	if g.Due(settings.AssignmentInterval) {
		members := make([]assign.Member, 0, len(g.members))
		for _, other := range g.members {
			members = append(members, assign.Member{ID: other.id, Topics: other.topics})
		}
		if g.assignsAll {
			g.Assign(assign.All, members)
		} else {
			g.Assign(assign.Simple, members)
		}
	}
	if g.Epoch != epoch {
		m.env.Rebalances.NoteEpoch(g.id, joining, !slices.Equal(topics, mb.topics), shard.Member{Client: client, Protocol: shard.Share}, "")
	}
	// A member that sends its old epoch has missed the response that carried its assignment.
	missed := req.MemberEpoch != mb.epoch && len(mb.assigned) > 0
	if g.reconcile(mb) || missed || req.SubscribedTopicNames != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range mb.assigned.ByTopic() {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Indexes})
		}
	}
	g.armSession(mb)
	resp.MemberEpoch, resp.HeartbeatIntervalMillis = mb.epoch, assign.HeartbeatInterval(settings.HeartbeatInterval, g.Stale())
	return resp, nil
}

// update records changed metadata and bumps the group epoch if necessary.
func (g *group) update(mb *member, client shard.Client, req *kmsg.ShareGroupHeartbeatRequest) {
	next := metadata{rack: cmp.Or(wire.Deref(req.RackID), mb.rack), client: client, topics: mb.topics}
	if req.SubscribedTopicNames != nil {
		next.topics = assign.SortedNames(req.SubscribedTopicNames)
	}
	resubscribed := !slices.Equal(next.topics, mb.topics)
	if resubscribed || next.rack != mb.rack || next.client != mb.client {
		g.setMetadata(mb, next)
		g.Write(metadataRecord, mb.id, next.encode())
	}
	g.Refresh(resubscribed)
}

// reconcile moves a member to its target assignment and reports whether its partitions changed.
func (g *group) reconcile(mb *member) bool {
	target := g.SubscribedTarget(mb.id, mb.topics)
	changed := !slices.Equal(target, mb.assigned)
	if changed || mb.epoch != g.TargetEpoch {
		mb.assignment = assignment{epoch: g.TargetEpoch, previousEpoch: mb.epoch, assigned: target}
		g.Write(assignmentRecord, mb.id, mb.assignment.encode())
	}
	return changed
}
