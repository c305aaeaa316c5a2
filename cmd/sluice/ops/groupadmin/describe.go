package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Describe returns one Group for each distinct name, sorted by name.
func (a Admin) Describe(ctx context.Context, names ...string) ([]Group, error) {
	found := make(map[string]Group)
	err := a.inBatches(ctx, slices.Compact(slices.Sorted(slices.Values(names))), func(a Admin, batch []string) (size int, err error) {
		err = a.describe(ctx, a.reachable(ctx, batch), found)
		for _, name := range batch {
			size += found[name].bytes()
		}
		return size, err
	})
	if err != nil {
		return nil, ExplainDenial(err, "Describe", names...)
	}
	var groups []Group
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if a.partial == nil || a.partial.failed[name] == nil {
			groups = append(groups, found[name])
		}
	}
	return groups, nil
}

// describe tries the API of classic groups, and then those of the other types. ListGroups would tell the type, but it needs every broker.
func (a Admin) describe(ctx context.Context, names []string, found map[string]Group) error {
	if len(names) == 0 { // DescribeGroups would describe all.
		return nil
	}
	classic, requestErr := a.adm.DescribeGroups(ctx, names...)
	if requestErr != nil && a.partial == nil {
		return requestErr
	}
	others := make(map[int32][]string) // by coordinator
	for _, name := range names {
		var err error
		switch g, ok := classic[name]; {
		case !ok:
			err = cmp.Or(requestErr, fmt.Errorf("group %q is missing from the DescribeGroups response", name))
		case errors.Is(g.Err, kerr.GroupIDNotFound), g.Err == nil && g.State == "Dead":
			found[name] = Group{Name: name}
			others[g.Coordinator.NodeID] = append(others[g.Coordinator.NodeID], name)
		case g.Err != nil:
			err = fmt.Errorf("group %q: %w", name, g.Err)
		default:
			found[name] = classicGroup(g)
		}
		if err = a.partial.fail(err, name); err != nil {
			return err
		}
	}

	coordinators := slices.Collect(maps.Keys(others))
	responses := make([]typedResponses, len(coordinators))
	task.Parallel(ctx, len(coordinators), func(i int) {
		responses[i] = describeTypes(ctx, a.cl.Broker(int(coordinators[i])), others[coordinators[i]])
	})
	for i, id := range coordinators {
		if err := a.partial.fail(a.addTyped(responses[i], id, others[id], found), others[id]...); err != nil {
			return err
		}
	}
	return nil
}

// described is one group of a response.
type described struct {
	Group
	err error
}

var describers = [...]struct {
	key      kmsg.Key
	kind     Type
	describe func(context.Context, kmsg.Requestor, []string) ([]described, error)
}{
	{kmsg.ConsumerGroupDescribe, Consumer, describeConsumerGroups},
	{kmsg.ShareGroupDescribe, Share, describeShareGroups},
	{kmsg.StreamsGroupDescribe, Streams, describeStreamsGroups},
}

// typedResponses holds what one coordinator has returned for each of the describers.
type typedResponses struct {
	versions    *kmsg.ApiVersionsResponse
	versionsErr error
	groups      [len(describers)][]described
	errs        [len(describers)]error
}

// describeTypes sends all requests at once. The client itself rejects those that the broker does not support.
func describeTypes(ctx context.Context, broker kmsg.Requestor, names []string) (r typedResponses) {
	steps := []func(){func() { r.versions, r.versionsErr = apiVersions(ctx, broker) }}
	for i, d := range describers {
		steps = append(steps, func() { r.groups[i], r.errs[i] = d.describe(ctx, broker, names) })
	}
	roundtrip.Together(steps...)
	return r
}

// addTyped takes each group from the first response that knows it.
func (a Admin) addTyped(r typedResponses, coordinator int32, names []string, found map[string]Group) error {
	if r.versionsErr != nil {
		return r.versionsErr
	}
	supported := kversion.FromApiVersionsResponse(r.versions)
	for i, d := range describers {
		if len(names) == 0 || !supported.HasKey(d.key.Int16()) {
			continue
		}
		if r.errs[i] != nil {
			return r.errs[i]
		}

		unknown := names
		names = nil
		for _, g := range r.groups[i] {
			switch {
			case !slices.Contains(unknown, g.Name):
			case errors.Is(g.err, kerr.GroupIDNotFound), errors.Is(g.err, kerr.UnsupportedVersion):
				names = append(names, g.Name)
			case g.err != nil:
				if err := a.partial.fail(g.err, g.Name); err != nil {
					return err
				}
			default:
				g.Type, g.ProtocolType, g.Coordinator = d.kind, string(d.kind), coordinator
				found[g.Name] = g.Group
			}
		}
	}
	return nil
}

func classicGroup(from kadm.DescribedGroup) Group {
	g := Group{
		Name: from.Group, Type: Classic, State: from.State, ProtocolType: from.ProtocolType, Assignor: from.Protocol,
		Coordinator: from.Coordinator.NodeID,
	}
	for _, m := range from.Members {
		member := Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}
		if join, ok := m.Join.AsConsumer(); ok {
			member.Subscribed = join.Topics
		}
		if assignment, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assignment.Topics {
				member.assign(t.Topic, t.Partitions)
			}
		}
		g.Members = append(g.Members, member)
	}
	return g
}

func describeConsumerGroups(ctx context.Context, broker kmsg.Requestor, names []string) ([]described, error) {
	resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var groups []described
	for _, from := range resp.Groups {
		g := Group{Name: from.Group, State: from.State, Assignor: from.AssignorName}
		for _, m := range from.Members {
			member := Member{
				ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Subscribed: m.SubscribedTopics,
			}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
		groups = append(groups, described{g, errorOf(g.Name, from.ErrorCode, from.ErrorMessage)})
	}
	return groups, nil
}

func describeShareGroups(ctx context.Context, broker kmsg.Requestor, names []string) ([]described, error) {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var groups []described
	for _, from := range resp.Groups {
		g := Group{Name: from.GroupID, State: from.GroupState, Assignor: from.Assignor}
		for _, m := range from.Members {
			member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Subscribed: m.SubscribedTopicNames}
			for _, t := range m.Assignment.TopicPartitions {
				member.assign(t.Topic, t.Partitions)
			}
			g.Members = append(g.Members, member)
		}
		groups = append(groups, described{g, errorOf(g.Name, from.ErrorCode, from.ErrorMessage)})
	}
	return groups, nil
}

func describeStreamsGroups(ctx context.Context, broker kmsg.Requestor, names []string) ([]described, error) {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: names}).RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var groups []described
	for _, from := range resp.Groups {
		g := Group{Name: from.Group, State: from.State, Assignor: *cmp.Or(from.AssignorName, new(""))}
		inputs := inputTopics(from.Topology)
		for _, m := range from.Members {
			member := Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}
			for _, tasks := range m.Assignment.ActiveTasks {
				for _, topic := range inputs[tasks.SubtopologyID] {
					member.assign(topic, tasks.Partitions)
				}
			}
			g.Members = append(g.Members, member)
		}
		groups = append(groups, described{g, errorOf(g.Name, from.ErrorCode, from.ErrorMessage)})
	}
	return groups, nil
}

// inputTopics returns the topics that each subtopology consumes.
func inputTopics(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	if topology == nil {
		return nil
	}
	inputs := make(map[string][]string)
	for _, s := range topology.Subtopologies {
		inputs[s.SubtopologyID] = s.SourceTopics
		for _, t := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
		}
	}
	return inputs
}
