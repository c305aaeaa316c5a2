package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/streams"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (m *Machine) streamsSettings(id string) *config.StreamsSettings {
	return &m.cluster.group(id).Streams
}

// StreamsHeartbeat handles StreamsGroupHeartbeat. The caller should create the missing internal topics of the group's
// topology, and must not modify that list.
func (s *Service) StreamsHeartbeat(
	client Client, req *kmsg.StreamsGroupHeartbeatRequest, reply func(resp *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo),
) {
	done := func(result streams.Result, err error) {
		if err != nil {
			result.Response = streams.NewResponse()
			result.Response.ErrorCode, result.Response.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		}
		reply(result.Response, result.Missing)
	}
	err := s.enabled(meta.StreamsVersion)
	if err == nil {
		err = streams.CheckHeartbeat(req)
	}
	if err != nil {
		done(streams.Result{}, err)
		return
	}
	update(s, req.Group, func(m *Machine) (streams.Result, error) {
		if err := m.chargeMember(client.User, req.Group, req.MemberID, req.MemberEpoch, req.Topology != nil); err != nil {
			return streams.Result{}, err
		}
		return m.streams.Heartbeat(req, client.member())
	}, done)
}

// DescribeStreams handles StreamsGroupDescribe.
func (s *Service) DescribeStreams(req *kmsg.StreamsGroupDescribeRequest, reply func(*kmsg.StreamsGroupDescribeResponse)) {
	type described = kmsg.StreamsGroupDescribeResponseGroup
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	resp.Groups = make([]described, len(req.Groups))
	disabled := s.enabled(meta.StreamsVersion)
	gather(len(req.Groups), func(i int, done func()) {
		id := req.Groups[i]
		store := func(g described, err error) {
			if err != nil {
				g = kmsg.NewStreamsGroupDescribeResponseGroup()
				g.Group, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
			}
			resp.Groups[i] = g
			done()
		}
		switch {
		case disabled != nil:
			store(described{}, disabled)
		case id == "":
			store(described{}, kerr.InvalidGroupID)
		default:
			query(s, id, func(m *Machine) (described, error) { return m.streams.Describe(id) }, store)
		}
	}, func() { reply(resp) })
}
