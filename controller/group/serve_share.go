package group

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/share"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// ShareEnabled returns UNSUPPORTED_VERSION, with the remedy, unless share groups may be used.
func (s *Service) ShareEnabled() error { return s.enabled(meta.ShareVersion) }

// ShareHeartbeat handles ShareGroupHeartbeat.
func (s *Service) ShareHeartbeat(c Client, req *kmsg.ShareGroupHeartbeatRequest, reply func(*kmsg.ShareGroupHeartbeatResponse)) {
	done := func(resp *kmsg.ShareGroupHeartbeatResponse, err error) {
		if err != nil {
			resp = &kmsg.ShareGroupHeartbeatResponse{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)}
		}
		reply(resp)
	}
	if err := cmp.Or(s.ShareEnabled(), share.Validate(req, s.o.Config.recordLimit(s.o.MaxMessageBytes()))); err != nil {
		done(nil, err)
		return
	}
	update(s, req.GroupID, func(m *Machine) (*kmsg.ShareGroupHeartbeatResponse, error) {
		if err := m.chargeMember(c.User, req.GroupID, req.MemberID, req.MemberEpoch, false); err != nil {
			return nil, err
		}
		if m.joinsOrStays(req.GroupID, req.MemberID, req.MemberEpoch) {
			if err := m.chargeShareTopics(c.User, req.GroupID, req.SubscribedTopicNames); err != nil {
				return nil, err
			}
		}
		return m.share.Heartbeat(c.member(), req)
	}, done)
}

// ShareDescribe handles ShareGroupDescribe.
func (s *Service) ShareDescribe(req *kmsg.ShareGroupDescribeRequest, reply func(*kmsg.ShareGroupDescribeResponse)) {
	type described = kmsg.ShareGroupDescribeResponseGroup
	describeEach(s, meta.ShareVersion, req.GroupIDs,
		func(m *Machine, id string) (described, error) { return m.share.Describe(id) },
		func(id string, err error) described {
			g := kmsg.NewShareGroupDescribeResponseGroup()
			g.GroupID, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
			return g
		},
		func(groups []described) { reply(&kmsg.ShareGroupDescribeResponse{Groups: groups}) })
}

// ShareGroupStatus reports whether a share group that this broker coordinates has no members. If create is true, it
// creates a missing group. The error is GROUP_ID_NOT_FOUND if the group is missing or of another type.
func (s *Service) ShareGroupStatus(group string, create bool, done func(empty bool, err error)) {
	step := func(m *Machine) (bool, error) { return m.share.IsEmpty(group, create) }
	switch disabled, invalid := s.ShareEnabled(), checkGroupID(group); {
	case disabled != nil:
		done(false, disabled)
	case invalid != nil:
		done(false, invalid)
	case create:
		update(s, group, step, done)
	default:
		query(s, group, step, done)
	}
}

// OnDeleteShareGroup sets the function with which DeleteGroups removes the delivery state of an empty share group. The
// function must be idempotent and must not block.
func (s *Service) OnDeleteShareGroup(deleteState func(group string, done func(error))) {
	s.deleteShareState.Store(&deleteState)
}

// deleteGroup deletes a group of any type. A share group outlives its delivery state, so a failed attempt can be retried.
func (s *Service) deleteGroup(id string, done func(error)) {
	deleteState := s.deleteShareState.Load()
	query(s, id, func(m *Machine) (bool, error) {
		if deleteState != nil && m.share.BeginDelete(id) {
			return true, nil
		}
		return false, m.deleteGroup(id)
	}, func(hasState bool, err error) {
		if !hasState {
			done(err)
			return
		}
		(*deleteState)(id, func(failure error) {
			query(s, id, func(m *Machine) (struct{}, error) {
				if failure != nil {
					m.share.AbortDelete(id)
					return struct{}{}, failure
				}
				return struct{}{}, m.deleteGroup(id)
			}, func(_ struct{}, err error) { done(err) })
		})
	})
}
