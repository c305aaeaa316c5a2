package api

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// accessRule authorizes a request before its handler runs. It returns a response to skip the handler, or nil to run
// it. It may remove denied resources from the request and amend the response.
type accessRule func(*Request) kmsg.Response

// accessRules implements the ACL column of the API table. With an authorizer, an API without a rule is denied.
var accessRules = map[kmsg.Key]accessRule{
	kmsg.ApiVersions:               unrestricted,
	kmsg.SASLHandshake:             unrestricted,
	kmsg.SASLAuthenticate:          unrestricted,
	kmsg.GetTelemetrySubscriptions: unrestricted,
	kmsg.PushTelemetry:             unrestricted,

	kmsg.Produce:                 checkedByHandler,
	kmsg.Fetch:                   checkedByHandler,
	kmsg.Key(records.Key):        checkedByHandler,
	kmsg.Key(mirrors.Key):        checkedByHandler,
	kmsg.Key(restore.Key):        checkedByHandler,
	kmsg.Key(remotestorage.Key):  checkedByHandler,
	kmsg.CreateDelegationToken:   checkedByHandler,
	kmsg.RenewDelegationToken:    checkedByHandler,
	kmsg.ExpireDelegationToken:   checkedByHandler,
	kmsg.DescribeDelegationToken: checkedByHandler,

	kmsg.ListOffsets:             typed(listOffsetsRule),
	kmsg.Metadata:                typed(metadataRule),
	kmsg.CreateTopics:            typed(createTopicsRule),
	kmsg.DeleteTopics:            typed(deleteTopicsRule),
	kmsg.DeleteRecords:           typed(deleteRecordsRule),
	kmsg.OffsetForLeaderEpoch:    typed(offsetForLeaderEpochRule),
	kmsg.CreatePartitions:        typed(createPartitionsRule),
	kmsg.DescribeProducers:       typed(describeProducersRule),
	kmsg.DescribeTopicPartitions: typed(describeTopicPartitionsRule),
	kmsg.DescribeConfigs:         typed(describeConfigsRule),
	kmsg.AlterConfigs:            typed(alterConfigsRule),
	kmsg.IncrementalAlterConfigs: typed(incrementalAlterConfigsRule),

	kmsg.JoinGroup:        typed(joinGroupRule),
	kmsg.Heartbeat:        memberRule(func(q *kmsg.HeartbeatRequest) string { return q.Group }),
	kmsg.LeaveGroup:       memberRule(func(q *kmsg.LeaveGroupRequest) string { return q.Group }),
	kmsg.SyncGroup:        memberRule(func(q *kmsg.SyncGroupRequest) string { return q.Group }),
	kmsg.ShareFetch:       memberRule(func(q *kmsg.ShareFetchRequest) string { return unnull(q.GroupID) }),
	kmsg.ShareAcknowledge: memberRule(func(q *kmsg.ShareAcknowledgeRequest) string { return unnull(q.GroupID) }),
	kmsg.StreamsGroupTopologyDescriptionUpdate: memberRule(
		func(q *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) string { return q.Group }),

	kmsg.FindCoordinator:           typed(findCoordinatorRule),
	kmsg.DescribeGroups:            typed(describeGroupsRule),
	kmsg.ListGroups:                listGroupsRule,
	kmsg.DeleteGroups:              typed(deleteGroupsRule),
	kmsg.ConsumerGroupHeartbeat:    typed(consumerHeartbeatRule),
	kmsg.ConsumerGroupDescribe:     typed(consumerDescribeRule),
	kmsg.ShareGroupHeartbeat:       typed(shareHeartbeatRule),
	kmsg.ShareGroupDescribe:        typed(shareDescribeRule),
	kmsg.StreamsGroupHeartbeat:     typed(streamsHeartbeatRule),
	kmsg.StreamsGroupDescribe:      typed(streamsDescribeRule),
	kmsg.OffsetCommit:              typed(offsetCommitRule),
	kmsg.OffsetFetch:               typed(offsetFetchRule),
	kmsg.OffsetDelete:              typed(offsetDeleteRule),
	kmsg.DescribeShareGroupOffsets: typed(describeShareOffsetsRule),
	kmsg.AlterShareGroupOffsets:    typed(alterShareOffsetsRule),
	kmsg.DeleteShareGroupOffsets:   typed(deleteShareOffsetsRule),

	kmsg.InitProducerID:       initProducerIDRule,
	kmsg.AddPartitionsToTxn:   typed(addPartitionsToTxnRule),
	kmsg.AddOffsetsToTxn:      typed(addOffsetsToTxnRule),
	kmsg.EndTxn:               typed(endTxnRule),
	kmsg.WriteTxnMarkers:      typed(writeTxnMarkersRule),
	kmsg.TxnOffsetCommit:      typed(txnOffsetCommitRule),
	kmsg.DescribeTransactions: typed(describeTransactionsRule),
	kmsg.ListTransactions:     listTransactionsRule,

	kmsg.DescribeCluster:              describeClusterRule,
	kmsg.DescribeACLs:                 clusterRule(acl.Describe),
	kmsg.DescribeLogDirs:              clusterRule(acl.Describe),
	kmsg.DescribeQuorum:               clusterRule(acl.Describe),
	kmsg.DescribeClientQuotas:         clusterRule(acl.DescribeConfigs),
	kmsg.ListConfigResources:          clusterRule(acl.DescribeConfigs),
	kmsg.UpdateFeatures:               clusterRule(acl.Alter),
	kmsg.UnregisterBroker:             clusterRule(acl.Alter),
	kmsg.UnregisterController:         clusterRule(acl.Alter),
	kmsg.AddRaftVoter:                 clusterRule(acl.Alter),
	kmsg.RemoveRaftVoter:              clusterRule(acl.Alter),
	kmsg.CreateACLs:                   clusterRuleWith(acl.Alter, failCreateACLs),
	kmsg.DeleteACLs:                   clusterRuleWith(acl.Alter, failDeleteACLs),
	kmsg.AlterReplicaLogDirs:          clusterRuleWith(acl.Alter, denyAlterLogDirs),
	kmsg.ElectLeaders:                 clusterRuleWith(acl.Alter, denyElectLeaders),
	kmsg.AlterPartitionAssignments:    clusterRuleWith(acl.Alter, denyAlterReassignments),
	kmsg.ListPartitionReassignments:   clusterRuleWith(acl.Describe, denyListReassignments),
	kmsg.AlterClientQuotas:            clusterRuleWith(acl.AlterConfigs, denyAlterQuotas),
	kmsg.DescribeUserSCRAMCredentials: clusterRuleWith(acl.Describe, denyDescribeUsers),
	kmsg.AlterUserSCRAMCredentials:    clusterRuleWith(acl.Alter, denyAlterUsers),
}

// authorize applies the rule of a request and reports whether the handler may run.
func (b *Broker) authorize(r *Request) bool {
	if r.rejectRevoked() {
		return false
	}
	if b.Authorizer != nil && b.rejectBlocked(r) || (b.Lease.Expired() || b.unenforced()) && b.rejectStale(r) {
		return false
	}
	if b.Authorizer == nil && (b.Peers == nil || !b.authorizers().Lacking()) {
		r.observe()
		return true
	}
	r.notePresence()
	rule := accessRules[kmsg.Key(r.Key)]
	if rule == nil {
		b.Audit.Denied(r.actor(), "", "", "the API has no authorization rule")
		b.refuse(r, r.row.Name+" has no authorization rule")
		return false
	}
	resp := rule(r)
	if resp != nil {
		r.Respond(resp)
	}
	return resp == nil
}

// rejectBlocked closes the connection of a blocked client, because not every API has an error for it. The next login has one.
// A client with a certificate has no login, and can ask with calls.WhyBlocked.
func (b *Broker) rejectBlocked(r *Request) bool {
	if r.loggingIn {
		return false
	}
	err := b.Authorizer.Admit(r.actor())
	if err == nil {
		return false
	}

	if req, ok := r.Body.(*kmsg.ApiVersionsRequest); ok && calls.WhyBlocked.Has(&req.UnknownTags) {
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		calls.WhyBlocked.Put(&resp.UnknownTags, calls.Text(err.Error()))
		r.Conn.StopReading()
		r.Respond(resp)
		return true
	}
	r.Close("")
	return true
}

// rejectStale closes the connection of a client that Exclude rejects. Clients then try other brokers, whereas
// an authorization error would stop them.
func (b *Broker) rejectStale(r *Request) bool {
	err := b.Exclude(r.actor().Principal)
	if err == nil || r.loggingIn || r.Key == int16(kmsg.SASLHandshake) {
		return false
	}
	b.Audit.Denied(r.actor(), "", "", err.Error())
	r.Close("")
	return true
}

// unrestricted is the rule of the APIs that every client may use.
func unrestricted(*Request) kmsg.Response { return nil }

// checkedByHandler is the rule of the APIs whose handler authorizes each resource at the moment that it uses it.
func checkedByHandler(*Request) kmsg.Response { return nil }

func typed[Q kmsg.Request](rule func(*Request, Q) kmsg.Response) accessRule {
	return func(r *Request) kmsg.Response { return rule(r, r.Body.(Q)) }
}

// rejection returns an empty response with a top-level error, or nil if err is nil.
func (r *Request) rejection(err error) kmsg.Response {
	if err == nil {
		return nil
	}
	resp := kmsg.ResponseForKey(r.Key)
	fields := reflect.ValueOf(resp).Elem() // kmsg has no interface for the error fields
	if code := fields.FieldByName("ErrorCode"); code.IsValid() {
		code.SetInt(int64(kafkaproto.Code(err)))
	}
	if message := fields.FieldByName("ErrorMessage"); message.IsValid() {
		message.Set(reflect.ValueOf(kafkaproto.Message(err)))
	}
	return resp
}

// amend arranges for change to see the response before it is encoded. Later amendments run first.
func amend[R kmsg.Response](r *Request, change func(R)) {
	r.hooks.amendments = append(r.hooks.amendments, func(resp kmsg.Response) { change(resp.(R)) })
}

// responseHooks is the work that authorization and auditing leave for Request.Respond.
type responseHooks struct {
	recheck    accessRule // may replace the response with a denial
	amendments []func(kmsg.Response)
	observers  []func(kmsg.Response) // run after the response is encoded, so they cannot change it
}

func (r *Request) applyHooks(resp kmsg.Response) kmsg.Response {
	if r.hooks.recheck != nil {
		resp = cmp.Or(r.hooks.recheck(r), resp)
	}
	for _, change := range slices.Backward(r.hooks.amendments) {
		change(resp)
	}
	return resp
}

// withhold removes the elements that fail check from a list in the request, and later calls report to add each to the
// response. If that empties the list it returns an empty response, so that the rule can skip the handler.
func withhold[T any, R kmsg.Response](r *Request, list *[]T, check func(T) error, report func(R, T, error)) kmsg.Response {
	if r.observing {
		for _, element := range *list {
			_ = check(element) // It only feeds the client history.
		}
		return nil
	}

	var withheld []T
	var errs []error
	*list = slices.DeleteFunc(*list, func(element T) bool {
		err := check(element)
		if err != nil {
			withheld, errs = append(withheld, element), append(errs, err)
		}
		return err != nil
	})
	if len(withheld) == 0 {
		return nil
	}
	amend(r, func(resp R) {
		for i, element := range withheld {
			report(resp, element, errs[i])
		}
	})
	if len(*list) > 0 {
		return nil
	}
	return kmsg.ResponseForKey(r.Key)
}

// appendNew appends an element with kmsg's default values to a list, and returns it.
func appendNew[T any, P interface {
	*T
	Default()
}](list *[]T) P {
	*list = append(*list, *new(T))
	added := P(&(*list)[len(*list)-1])
	added.Default()
	return added
}
