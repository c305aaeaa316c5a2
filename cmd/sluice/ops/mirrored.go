package ops

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// MirrorOf returns the mirror that writes a topic, which makes it read-only. It returns "" if there is none, or if the client
// may not describe mirrors.
func (c *Client) MirrorOf(ctx context.Context, topic string) string {
	cluster, err := calls.DescribeCluster(ctx, c, calls.WithOperations)
	if err != nil || cluster.ClusterAuthorizedOperations&(1<<acl.Describe) == 0 { // The broker would audit the denial.
		return ""
	}

	all, _ := mirrors.List(ctx, c) // The broker still rejects a write.
	for _, listed := range all {
		if listed.PartitionCount == 0 {
			continue
		}
		m, _ := mirrors.Get(ctx, c, listed.Name)
		if slices.ContainsFunc(m.Partitions, func(p mirrors.Partition) bool { return p.Topic == topic }) {
			return listed.Name
		}
	}
	return ""
}

// MirrorKind classifies the error of a request about a mirror.
func MirrorKind(err error) Kind {
	code, _ := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.InvalidRequest:
		return Invalid
	case kerr.NetworkException: // The broker cannot reach the source.
		return Unavailable
	case kerr.DuplicateResource, kerr.PolicyViolation, kerr.UnsupportedVersion:
		return Conflict
	}
	return KindOf(err)
}

// CheckMirror returns the reason why the broker would reject pausing, resuming or deleting a mirror, or nil.
func CheckMirror(m *mirrors.Status, action mirrors.Action) error {
	deletes := action == mirrors.Delete
	switch {
	case deletes && m.PartitionCount > 0:
		return Errorf(Conflict, "mirror %s has topics; promote it first, or delete them", m.Name)
	case !deletes && (m.State == mirrors.Promoted || m.State == mirrors.Promoting):
		return Errorf(Conflict, "mirror %s is %s and cannot copy again", m.Name, m.State)
	}
	return nil
}
