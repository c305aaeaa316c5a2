package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// memberRule requires Read on the group. It checks again before responding, because the request may be parked.
func memberRule[Q kmsg.Request](groupOf func(Q) string) accessRule {
	check := typed(func(r *Request, req Q) kmsg.Response { return r.rejection(r.check(acl.Read, acl.Group(groupOf(req)))) })
	return func(r *Request) kmsg.Response {
		resp := check(r)
		if resp == nil && !r.observing {
			r.hooks.recheck = check
		}
		return resp
	}
}

var joinerRule = memberRule(func(q *kmsg.JoinGroupRequest) string { return q.Group })

func joinGroupRule(r *Request, req *kmsg.JoinGroupRequest) kmsg.Response {
	resp := joinerRule(r)
	if resp == nil {
		r.noteJoin(req)
	}
	return resp
}

// groupCheck returns a function that authorizes an operation on a group.
func (r *Request) groupCheck(op acl.Operation) func(id string) error {
	return func(id string) error { return r.check(op, acl.Group(id)) }
}

func findCoordinatorRule(r *Request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	check := func(key string) error {
		switch req.CoordinatorType {
		case groupCoordinator:
			return r.check(acl.Describe, acl.Group(key))
		case txnCoordinator:
			return r.check(acl.Describe, acl.TransactionalID(key))
		}
		return r.check(acl.ClusterAction, acl.Cluster())
	}
	if r.Version < findCoordinatorBatch {
		if err := check(req.CoordinatorKey); err != nil {
			return &kmsg.FindCoordinatorResponse{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err), NodeID: -1, Port: -1}
		}
		return nil
	}
	return withhold(r, &req.CoordinatorKeys, check, func(resp *kmsg.FindCoordinatorResponse, key string, err error) {
		c := appendNew(&resp.Coordinators)
		c.Key, c.NodeID, c.Port, c.ErrorCode = key, -1, -1, kafkaproto.Code(err)
	})
}

func describeGroupsRule(r *Request, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	amend(r, func(resp *kmsg.DescribeGroupsResponse) {
		for i, g := range resp.Groups {
			r.restrict(&resp.Groups[i].AuthorizedOperations, acl.Group(g.Group))
		}
	})
	return withhold(r, &req.Groups, r.groupCheck(acl.Describe), func(resp *kmsg.DescribeGroupsResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		g.Group, g.ErrorCode = id, kafkaproto.Code(err)
	})
}

func listGroupsRule(r *Request) kmsg.Response {
	if !r.permits(acl.Describe, acl.Cluster()) {
		amend(r, func(resp *kmsg.ListGroupsResponse) {
			resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
				return !r.permits(acl.Describe, acl.Group(g.Group))
			})
		})
	}
	return nil
}

func deleteGroupsRule(r *Request, req *kmsg.DeleteGroupsRequest) kmsg.Response {
	check := func(id string) error {
		if err := r.check(acl.Delete, acl.Group(id)); err != nil {
			return err
		}
		return r.checkRestart(id)
	}
	return withhold(r, &req.Groups, check, func(resp *kmsg.DeleteGroupsResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		if g.Group, g.ErrorCode = id, kafkaproto.Code(err); errors.Is(err, kerr.TopicAuthorizationFailed) {
			g.ErrorMessage = kafkaproto.Message(err)
		}
	})
}

// checkSubscription requires Read on the group and Describe on every topic.
func (r *Request) checkSubscription(group string, topics []string) error {
	err := r.check(acl.Read, acl.Group(group))
	for i := 0; err == nil && i < len(topics); i++ {
		err = r.check(acl.Describe, acl.Topic(topics[i]))
	}
	return err
}

// subscriptionRule is the rule of a heartbeat that names the topics which its member consumes.
func (r *Request) subscriptionRule(group string, topics []string) kmsg.Response {
	err := r.checkSubscription(group, topics)
	if err == nil {
		r.noteSubscription(topics...)
	}
	return r.rejection(err)
}

// topicFilter returns the filter for the matches of a regex subscription, or nil if there is no authorizer. The
// filter may outlive the request.
func (r *Request) topicFilter() func(topic string) bool {
	authorizer, actor := r.broker.Authorizer, r.actor()
	if authorizer == nil {
		return nil
	}
	return func(topic string) bool { return authorizer.Permits(actor, acl.Describe, acl.Topic(topic)) }
}

// shareCheck returns the check that precedes every acquisition and acknowledgement. It may be nil.
// It includes the group, whose permission may be revoked while a ShareFetch is parked.
func (r *Request) shareCheck(group *string) func(kafkaproto.TopicID) error {
	if r.broker.Authorizer == nil {
		return r.shareObserver()
	}
	return func(topic kafkaproto.TopicID) error {
		if !r.allow(acl.Read, acl.Group(unnull(group))) {
			return kerr.TopicAuthorizationFailed // clients accept no group error for a partition
		}
		_, err := r.authorizedTopic(acl.Read, "", topic, true)
		return err
	}
}

func consumerHeartbeatRule(r *Request, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	return r.subscriptionRule(req.Group, req.SubscribedTopicNames)
}

func shareHeartbeatRule(r *Request, req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	return r.subscriptionRule(req.GroupID, req.SubscribedTopicNames)
}

// streamsHeartbeatRule checks the settings of internal topics when a topology is submitted, because the heartbeat
// of another member may create them.
func streamsHeartbeatRule(r *Request, req *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	var topics []string
	var internal []kmsg.TopicInfo
	if req.Topology != nil {
		for _, s := range req.Topology.Subtopologies {
			topics = append(append(topics, s.SourceTopics...), s.RepartitionSinkTopics...)
			internal = append(append(internal, s.StateChangelogTopics...), s.RepartitionSourceTopics...)
		}
	}
	err := r.checkSubscription(req.Group, append(topics, topicInfoNames(internal)...))
	for _, t := range internal {
		for i := 0; err == nil && i < len(t.Configs); i++ {
			err = r.checkSetting(acl.Topic(t.Topic), t.Configs[i].Key, &t.Configs[i].Value)
		}
	}
	if err == nil && req.Topology != nil {
		for _, s := range req.Topology.Subtopologies {
			r.noteSubscription(s.SourceTopics...)
		}
	}
	return r.rejection(err)
}

func topicInfoNames(topics []kmsg.TopicInfo) (names []string) {
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	return names
}

var errHiddenTopics = kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "The group uses topics that the client may not describe.")

func consumerDescribeRule(r *Request, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	report := func(resp *kmsg.ConsumerGroupDescribeResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		g.Group, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
	}
	hidden := func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions),
			func(t kmsg.AssignmentTopicPartition) bool { return !r.allow(acl.Describe, acl.Topic(t.Topic)) })
	}
	amend(r, func(resp *kmsg.ConsumerGroupDescribeResponse) {
		for _, g := range takeAll(&resp.Groups) {
			if r.restrict(&g.AuthorizedOperations, acl.Group(g.Group)); slices.ContainsFunc(g.Members, hidden) {
				report(resp, g.Group, errHiddenTopics)
			} else {
				resp.Groups = append(resp.Groups, g)
			}
		}
	})
	return withhold(r, &req.Groups, r.groupCheck(acl.Describe), report)
}

func shareDescribeRule(r *Request, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	report := func(resp *kmsg.ShareGroupDescribeResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		g.GroupID, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
	}
	hidden := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(m.Assignment.TopicPartitions, func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
			return !r.allow(acl.Describe, acl.Topic(t.Topic))
		})
	}
	amend(r, func(resp *kmsg.ShareGroupDescribeResponse) {
		for _, g := range takeAll(&resp.Groups) {
			if r.restrict(&g.AuthorizedOperations, acl.Group(g.GroupID)); slices.ContainsFunc(g.Members, hidden) {
				report(resp, g.GroupID, errHiddenTopics)
			} else {
				resp.Groups = append(resp.Groups, g)
			}
		}
	})
	return withhold(r, &req.GroupIDs, r.groupCheck(acl.Describe), report)
}

func streamsDescribeRule(r *Request, req *kmsg.StreamsGroupDescribeRequest) kmsg.Response {
	report := func(resp *kmsg.StreamsGroupDescribeResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		g.Group, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
	}
	hidden := func(s kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) bool {
		internal := topicInfoNames(slices.Concat(s.StateChangelogTopics, s.RepartitionSourceTopics))
		return slices.ContainsFunc(slices.Concat(s.SourceTopics, s.RepartitionSinkTopics, internal),
			func(topic string) bool { return !r.allow(acl.Describe, acl.Topic(topic)) })
	}
	amend(r, func(resp *kmsg.StreamsGroupDescribeResponse) {
		for _, g := range takeAll(&resp.Groups) {
			r.restrict(&g.AuthorizedOperations, acl.Group(g.Group))
			if g.Topology != nil && slices.ContainsFunc(g.Topology.Subtopologies, hidden) {
				report(resp, g.Group, errHiddenTopics)
			} else {
				resp.Groups = append(resp.Groups, g)
			}
		}
	})
	return withhold(r, &req.Groups, r.groupCheck(acl.Describe), report)
}

// takeAll empties a list and returns its elements.
func takeAll[T any](list *[]T) (all []T) {
	all, *list = *list, nil
	return all
}
