package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	cordonKey      = config.CordonKey
	drainKey       = config.DrainKey
	balancerKey    = "sluice.balancer.enable"
	reserveKey     = "sluice.disk.reserve.bytes"
	ackedGroupsKey = "retention.acked.groups"
	minISRKey      = "min.insync.replicas"
)

// Reassignments holds the partitions that are being reassigned.
type Reassignments map[Name]kmsg.ListPartitionReassignmentsResponseTopicPartition

// Load adds the reassignments that a broker lists. A broker that cannot list them adds none.
func (r Reassignments) Load(ctx context.Context, b *kgo.Broker) error {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, b)
	if err != nil {
		return ctx.Err()
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r[Name{t.Topic, p.Partition}] = p
		}
	}
	return nil
}

func taggedMetadata(ctx context.Context, b *kgo.Broker, brief bool) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	calls.Replicas.Ask(&req.UnknownTags)
	if brief {
		calls.Brief.Ask(&req.UnknownTags)
	}
	return req.RequestWith(ctx, b)
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// load reads the metadata of one broker. The caller adds View.loadQuorum.
func load(ctx context.Context, b *kgo.Broker) (*View, error) {
	// Reassignments are listed before and after, because one may begin or end in between.
	moves := make(Reassignments)
	if err := moves.Load(ctx, b); err != nil {
		return nil, err
	}
	meta, err := taggedMetadata(ctx, b, false)
	if err != nil {
		return nil, err
	}
	v := &View{ID: text(meta.ClusterID), Controller: meta.ControllerID, Source: b, digest: calls.DigestOf(meta)}

	var settings []kmsg.DescribeConfigsResponseResource
	var movesErr, settingsErr error
	roundtrip.Together(
		func() { movesErr = moves.Load(ctx, b) },
		func() { settings, settingsErr = topicSettings(ctx, b, meta.Topics) },
		func() { v.loadBrokers(ctx, meta.Brokers) },
	)
	if err := cmp.Or(movesErr, v.addPartitions(meta.Topics, moves), settingsErr, v.addTopicSettings(settings)); err != nil {
		return nil, err
	}

	v.addMissingBrokers()
	return v, ctx.Err()
}

func (v *View) addPartitions(topics []kmsg.MetadataResponseTopic, moves Reassignments) error {
	for _, t := range topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return ops.Explain("topic "+text(t.Topic), err, "")
		}
		for _, row := range t.Partitions {
			p := Partition{
				Name: Name{text(t.Topic), row.Partition}, TopicID: t.TopicID, Leader: row.Leader, Replicas: row.Replicas,
				InSync: row.ISR, internal: t.IsInternal,
			}
			if state, err := calls.Replicas.Get(&row.UnknownTags); err == nil {
				p.state, v.Sluice = state, true
			}
			if m, ok := moves[p.Name]; ok {
				p.Replicas, p.adding, p.removing = m.Replicas, m.AddingReplicas, m.RemovingReplicas
			}
			v.Partitions = append(v.Partitions, p)
		}
	}
	slices.SortFunc(v.Partitions, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	return nil
}

// topicSettings returns the settings that a View needs, sorted by topic.
func topicSettings(ctx context.Context, b *kgo.Broker, topics []kmsg.MetadataResponseTopic) ([]kmsg.DescribeConfigsResponseResource, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		if len(t.Partitions) > 0 {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: text(t.Topic),
				ConfigNames: []string{minISRKey, config.ViewSource, ackedGroupsKey, config.LeaderRacksKey},
			})
		}
	}
	if len(req.Resources) == 0 {
		return nil, nil
	}
	slices.SortFunc(req.Resources, func(a, b kmsg.DescribeConfigsRequestResource) int { return cmp.Compare(a.ResourceName, b.ResourceName) })

	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	return resp.Resources, nil
}

// addTopicSettings also drops the partitions of views, which have no replicas of their own.
func (v *View) addTopicSettings(settings []kmsg.DescribeConfigsResponseResource) error {
	v.ackedGroups = make(map[string][]string)
	minISR, views := make(map[string]int), make(map[string]bool)
	racks := make(map[string][]string)
	inherits := make(map[string]bool)
	for _, r := range settings {
		if r.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			v.DeniedTopics = append(v.DeniedTopics, r.ResourceName)
			continue
		}
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return ops.Explain("settings of "+r.ResourceName, err, "")
		}
		for _, s := range r.Configs {
			switch value := text(s.Value); {
			case value == "":
			case s.Name == config.ViewSource:
				views[r.ResourceName] = true
			case s.Name == ackedGroupsKey:
				v.ackedGroups[r.ResourceName] = strings.Split(value, ",")
			case s.Name == config.LeaderRacksKey:
				racks[r.ResourceName] = strings.Split(value, ",")
			default:
				minISR[r.ResourceName], _ = strconv.Atoi(value) // The broker has validated it.
				inherits[r.ResourceName] = s.Source != kmsg.ConfigSourceDynamicTopicConfig
			}
		}
	}
	v.Partitions = slices.DeleteFunc(v.Partitions, func(p Partition) bool { return views[p.Topic] })
	for i := range v.Partitions {
		v.Partitions[i].minISR = max(1, minISR[v.Partitions[i].Topic])
		v.Partitions[i].inheritsMinISR = inherits[v.Partitions[i].Topic]
		v.Partitions[i].LeaderRacks = racks[v.Partitions[i].Topic]
	}
	return nil
}

// loadBrokers prefers DescribeCluster to Metadata, because it includes fenced brokers.
func (v *View) loadBrokers(ctx context.Context, fallback []kmsg.MetadataResponseBroker) {
	add := func(id int32, host string, port int32, rack *string, fenced bool) {
		b := Broker{ID: id, Address: net.JoinHostPort(host, strconv.Itoa(int(port))), Rack: text(rack), State: Up}
		if fenced {
			b.State = Fenced
		}
		v.Brokers = append(v.Brokers, b)
	}
	resp, err := calls.DescribeCluster(ctx, v.Source, calls.WithFenced,
		calls.Controllers.With(nil), calls.ReplicaCounts.With(calls.Empty{}), calls.Retired.With(calls.Empty{}))
	if err == nil {
		v.loadControllers(resp)
		v.Assigned, _ = calls.ReplicaCounts.Get(&resp.UnknownTags)
		v.retired, _ = calls.Retired.Get(&resp.UnknownTags)
		for _, b := range resp.Brokers {
			add(b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced)
		}
	} else {
		for _, b := range fallback {
			add(b.NodeID, b.Host, b.Port, b.Rack, false)
		}
	}
	v.sortBrokers()
}

// addMissingBrokers adds the brokers that have replicas, but are not listed.
func (v *View) addMissingBrokers() {
	for _, p := range v.Partitions {
		for _, id := range p.Replicas {
			if v.Broker(id) == nil {
				v.Brokers = append(v.Brokers, Broker{ID: id, State: Missing})
			}
		}
	}
	v.sortBrokers()
}

func (v *View) sortBrokers() {
	slices.SortFunc(v.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
}
