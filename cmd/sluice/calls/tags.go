package calls

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Tags of requests other than DescribeCluster.
const (
	// Replicas is a tag of a Metadata request, and of each partition in the response.
	Replicas Tag[ReplicaState, ReplicaState] = 0x51E0
	// StuckQueues, in DescribeShareGroupOffsets, lists the stuck share partitions that the broker leads, of any group.
	StuckQueues Tag[[]Stuck, []Stuck] = 0x51E1
	// Verdict is a tag of DescribeQuorum.
	Verdict Tag[quorum.Verdict, quorum.Verdict] = 0x51F2
	// IfEmpty, in UnregisterBroker, rejects a broker that has replicas with INELIGIBLE_REPLICA.
	IfEmpty Tag[Empty, Empty] = 0x51F3
	// FeatureStatus is a tag of UpdateFeatures.
	FeatureStatus = Tag[Empty, feature.Status](feature.StatusTag)
	// Explain, in DescribeAcls, turns the filter into an operation to be decided, by default for the caller.
	Explain Tag[Empty, aclwire.Explanation] = 0x51F8
	// MemberOf, with Explain, gives the groups of the principal.
	MemberOf Tag[acl.Groups, Empty] = 0x51FC
	// WithBlocks, in DescribeAcls, adds all blocks of users to the response, whatever the filter.
	WithBlocks Tag[Empty, Empty] = 0x51D4
	// WhyBlocked, in ApiVersions, gets a blocked client the reason before its connection closes.
	WhyBlocked Tag[Empty, Text] = 0x51D5
	// Jobs is a tag of DescribeAcls.
	Jobs Tag[authors.JobQuery, authors.JobReport] = 0x51F9
	// Authors, in CreateTopics or the first resource of IncrementalAlterConfigs, names the authors of the jobs that the
	// request sets up. Naming another user needs Alter on the cluster.
	Authors Tag[[]authors.Job, Empty] = 0x51F9
	// InTrial, in a dry run of CreateTopics or CreatePartitions or in the first resource of IncrementalAlterConfigs, skips
	// the limits by prefix. The client then asks Limits about all its dry runs together.
	InTrial Tag[Empty, Empty] = 0x53E0
	// AllCredentials, in AlterUserScramCredentials, says that the client gives all credentials of a user one password, or
	// deletes all. From feature level 14 the request may have both of them.
	AllCredentials Tag[Empty, Empty] = 0x53E2
)

type authorsKey struct{}

// WithAuthors returns a context whose requests set up jobs for these authors, so that they never run as the client.
func WithAuthors(ctx context.Context, jobs ...authors.Job) context.Context {
	return context.WithValue(ctx, authorsKey{}, jobs)
}

// NameAuthors adds the context's authors of some topics or groups to the tags of a request.
func NameAuthors(ctx context.Context, request *kmsg.Tags, names ...string) {
	all, _ := ctx.Value(authorsKey{}).([]authors.Job)
	if jobs := slices.DeleteFunc(slices.Clone(all), func(j authors.Job) bool { return !slices.Contains(names, j.Name) }); len(jobs) > 0 {
		Authors.PutQuery(request, jobs)
	}
}

// JobsRequest returns a request with the tag Jobs. A broker that ignores the tag finds few ACLs with its filter.
func JobsRequest(q authors.JobQuery) *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.Operation, req.PermissionType = kmsg.ACLResourceTypeCluster, kmsg.ACLOperationAll, kmsg.ACLPermissionTypeDeny
	Jobs.PutQuery(&req.UnknownTags, q)
	return req
}

// ReplicaState is the replication state of a partition.
type ReplicaState struct {
	// CaughtUp lists the brokers whose replicas have caught up. Only the leader sets it.
	CaughtUp []int32 `json:"caught_up,omitempty"`
	// Failover is true if the partition has two replicas and may continue on one.
	Failover bool `json:"failover,omitempty"`
	// Eligible lists the brokers that hold every committed record of a two-replica partition.
	Eligible []int32 `json:"eligible,omitempty"`
	// Intact is true if the responding broker has no evidence that its own replica is corrupt or lost.
	Intact bool `json:"intact,omitempty"`
	// Lost lists the brokers whose replicas the controller has marked as lost, and Rebuilding those that have a replacement.
	Lost       []int32 `json:"lost,omitempty"`
	Rebuilding []int32 `json:"rebuilding,omitempty"`
	// SoleVoter is true if the leader is the only voter, as after an unclean recovery. Only the leader sets it.
	SoleVoter bool `json:"sole_voter,omitempty"`
	// FileLimit is true if the responding broker cannot create its replica, because of its open file limit.
	FileLimit bool `json:"file_limit,omitempty"`
	// Grows is true if the topic was created on too few brokers, and the balancer now gives it three replicas.
	Grows bool `json:"grows,omitempty"`
}

// Stuck is a share partition that makes no progress.
type Stuck struct {
	Group     string      `json:"group"`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Cause     share.Cause `json:"cause"`
	// Detail is empty if the client may not see it.
	Detail string `json:"detail,omitempty"`
	// HasLetters means that the group has a dead-letter topic.
	HasLetters bool `json:"has_letters,omitempty"`
	// Halted means that the partition has no other work than records that wait for the operator.
	Halted bool `json:"halted,omitempty"`
}
