package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
)

// apis maps the keys that a source offers to their highest versions.
type apis map[kmsg.Key]int16

func (s source) apis(ctx context.Context) (apis, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice-mirror", "1"
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return nil, explain(err)
	}
	offered := make(apis)
	for _, api := range resp.ApiKeys {
		offered[kmsg.Key(api.ApiKey)] = api.MaxVersion
	}
	return offered, nil
}

// hasGroupSettings reports whether DescribeConfigs knows groups, which came with this version in Kafka 4.0.
func (a apis) hasGroupSettings() bool { return a[kmsg.ConsumerGroupHeartbeat] >= 1 }

// configuredGroups lists the groups that have settings. ok is false if the source cannot list them, or denies it.
func (s source) configuredGroups(ctx context.Context, offered apis) (ids []string, ok bool, err error) {
	if offered[kmsg.ListConfigResources] < 1 {
		return nil, false, nil
	}
	req := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return nil, false, explain(err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, false, explain(err)
	}
	for _, resource := range resp.ConfigResources {
		ids = append(ids, resource.Name)
	}
	return ids, resp.ErrorCode == 0, nil
}

// mayDescribeCluster reports whether ListGroups is complete. Otherwise it silently omits the groups that the login may
// not describe.
func (s source) mayDescribeCluster(ctx context.Context, offered apis) (bool, error) {
	if _, ok := offered[kmsg.DescribeCluster]; ok {
		resp, err := calls.DescribeCluster(ctx, s, calls.WithOperations)
		if resp == nil {
			return false, explain(err)
		}
		if operations := resp.ClusterAuthorizedOperations; err == nil && operations >= 0 {
			return operations&(1<<kmsg.ACLOperationDescribe) != 0, nil
		}
	}
	if _, ok := offered[kmsg.DescribeACLs]; !ok {
		return true, nil
	}
	req := kmsg.NewPtrDescribeACLsRequest() // it needs the same permission
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeLiteral
	req.Operation, req.PermissionType = kmsg.ACLOperationDescribe, kmsg.ACLPermissionTypeAllow
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return false, explain(err)
	}
	return resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code, nil
}

// coordinator is the leader of a partition of the source's offsets topic.
type coordinator struct{ broker, epoch int32 }

// coordinators returns none if the source has no offsets topic, or hides it.
func (s source) coordinators(ctx context.Context, m *meta.Mirror) (map[int32]coordinator, error) {
	all := make(map[int32]coordinator)
	remote, err := s.catalog(ctx, m, []string{group.OffsetsTopic})
	if t := remote.topics[group.OffsetsTopic]; t != nil {
		for _, p := range t.Partitions {
			all[p.Partition] = coordinator{p.Leader, p.LeaderEpoch}
		}
	}
	return all, err
}

// checkCoordinators fails unless every group has had one coordinator since an earlier reading. ListGroups silently omits
// the other groups.
func (s source) checkCoordinators(ctx context.Context, m *meta.Mirror, before map[int32]coordinator) error {
	after, err := s.coordinators(ctx, m)
	for _, n := range slices.Sorted(maps.Keys(after)) {
		if earlier, existed := before[n]; after[n].broker < 0 || existed && earlier != after[n] {
			return fmt.Errorf("the source omits the groups of %s-%d, which has no stable leader; restore its brokers, or force the promotion", group.OffsetsTopic, n)
		}
	}
	return err
}

// checkGroupsVisible reports a gap if the source can have groups that the mirror's login does not see.
func (r *runner) checkGroupsVisible(ctx context.Context, m *meta.Mirror) (found notes) {
	if m.NoGroups {
		return nil
	}
	offered, err := r.source.apis(ctx)
	complete, listed := false, false
	if err == nil {
		complete, err = r.source.mayDescribeCluster(ctx, offered)
	}
	if err == nil && complete {
		_, listed, err = r.source.configuredGroups(ctx, offered)
	}
	const remedy = " on the source's cluster, or run sluice mirror alter --groups=false"
	switch {
	case err != nil:
		found.fail(gapSource, "", "", err)
	case !complete:
		found.fail(gapGroups, "", "", errors.New("the source may hide groups from the mirror's login; grant it Describe and DescribeConfigs"+remedy))
	case !listed && offered[kmsg.ListConfigResources] >= 1:
		found.fail(gapGroups, "", "", errors.New("the source hides the settings of groups that have not started; grant the login DescribeConfigs"+remedy))
	}
	return found
}
