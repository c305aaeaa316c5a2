package api

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// clusterRule requires an operation on the cluster, for an API whose response has a top-level error.
func clusterRule(op acl.Operation) accessRule {
	return func(r *Request) kmsg.Response { return r.rejection(r.check(op, acl.Cluster())) }
}

// clusterRuleWith is clusterRule for an API whose denial has a row for each element of the request.
func clusterRuleWith[Q kmsg.Request, R kmsg.Response](op acl.Operation, addRows func(Q, R, error)) accessRule {
	return typed(func(r *Request, req Q) kmsg.Response {
		err := r.check(op, acl.Cluster())
		resp := r.rejection(err)
		if err != nil {
			addRows(req, resp.(R), err)
		}
		return resp
	})
}

func describeClusterRule(r *Request) kmsg.Response {
	if err := r.authorizeControllers(); err != nil {
		return r.rejection(err)
	}
	amend(r, func(resp *kmsg.DescribeClusterResponse) { r.restrict(&resp.ClusterAuthorizedOperations, acl.Cluster()) })
	return nil
}

func denyAlterLogDirs(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, err error) {
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			rt := appendNew(&resp.Topics)
			rt.Topic = t.Topic
			for _, n := range t.Partitions {
				rp := appendNew(&rt.Partitions)
				rp.Partition, rp.ErrorCode = n, kafkaproto.Code(err)
			}
		}
	}
}

func denyElectLeaders(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, err error) {
	for _, t := range req.Topics {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, n := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = n, kafkaproto.Code(err)
		}
	}
}

func denyAlterReassignments(req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse, err error) {
	for _, t := range req.Topics {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	}
}

func denyListReassignments(req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse, _ error) {
	for _, t := range req.Topics {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, n := range t.Partitions {
			appendNew(&rt.Partitions).Partition = n
		}
	}
}

func denyAlterQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, err error) {
	for _, e := range req.Entries {
		row := appendNew(&resp.Entries)
		row.ErrorCode, row.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		for _, part := range e.Entity {
			row.Entity = append(row.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
	}
}

func denyDescribeUsers(req *kmsg.DescribeUserSCRAMCredentialsRequest, resp *kmsg.DescribeUserSCRAMCredentialsResponse, err error) {
	for range req.Users {
		appendNew(&resp.Results).ErrorCode = kafkaproto.Code(err)
	}
}

func denyAlterUsers(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, err error) {
	for _, user := range slices.Sorted(maps.Keys(credentialChanges(req))) {
		row := appendNew(&resp.Results)
		row.User, row.ErrorCode, row.ErrorMessage = user, kafkaproto.Code(err), kafkaproto.Message(err)
	}
}
