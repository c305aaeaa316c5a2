package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// source is a client of the source cluster. It only reads.
type source struct{ *kgo.Client }

// catalog is a Metadata response of the source.
type catalog struct {
	cluster string
	topics  map[string]*kmsg.MetadataResponseTopic
}

// catalog describes the named topics, or all topics if names is nil. It fails if the mirror belongs to another cluster.
func (s source) catalog(ctx context.Context, m *meta.Mirror, names []string) (catalog, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return catalog{}, explain(err)
	}
	c := catalog{topics: make(map[string]*kmsg.MetadataResponseTopic, len(resp.Topics))}
	if resp.ClusterID != nil {
		c.cluster = *resp.ClusterID
	}
	if m.SourceCluster != "" && c.cluster != m.SourceCluster {
		return catalog{}, stopf("the source was replaced: its cluster id is %.40q instead of %.40q", c.cluster, m.SourceCluster)
	}
	for i, t := range resp.Topics {
		if t.Topic != nil {
			c.topics[*t.Topic] = &resp.Topics[i]
		}
	}
	return c, nil
}

// topic returns the source topic of a link, if it is still the same topic.
func (c catalog) topic(link *meta.MirroredTopic) (*kmsg.MetadataResponseTopic, error) {
	t := c.topics[link.Name]
	switch {
	case t == nil || t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return nil, stopf("the source topic was deleted; the copy is kept until you delete it")
	case t.ErrorCode != 0:
		return nil, explain(kerr.ErrorForCode(t.ErrorCode))
	case link.SourceID != kafkaproto.TopicID(t.TopicID).String() && link.SourceID != kafkaproto.TopicID{}.String():
		return nil, stopf("the source topic was recreated; delete the local topic to copy the new one")
	}
	return t, nil
}

// explain classifies an error from the source.
func explain(err error) error {
	for _, denial := range []*kerr.Error{
		kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed,
	} {
		if errors.Is(err, denial) {
			return stopf("the source denies access (%s); check the mirror's login and its ACLs there", denial.Message)
		}
	}
	return fmt.Errorf("cannot read the source: %w", err)
}

// position selects an offset of a partition with ListOffsets.
type position struct {
	timestamp int64
	isolation int8
}

var (
	logStart      = position{timestamp: -2}
	highWatermark = position{timestamp: -1}
	lastStable    = position{timestamp: -1, isolation: 1}
)

// offsets maps partitions to offsets.
type offsets map[kafkaproto.TopicPartition]kafkaproto.Offset

// offsets returns the offsets that it can read, and an error unless those are all.
func (s source) offsets(ctx context.Context, at position, partitions ...kafkaproto.TopicPartition) (offsets, error) {
	found := make(offsets, len(partitions))
	if len(partitions) == 0 {
		return found, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.IsolationLevel = -1, at.isolation
	for _, tp := range partitions {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		t, p := &req.Topics[len(req.Topics)-1], kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = tp.Partition, at.timestamp
		t.Partitions = append(t.Partitions, p)
	}
	cause := errors.New("the response omits it")
	for _, shard := range s.RequestSharded(ctx, req) {
		if shard.Err != nil {
			cause = shard.Err
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					cause = kerr.ErrorForCode(p.ErrorCode)
				} else if p.Offset >= 0 {
					found[kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = kafkaproto.Offset(p.Offset)
				}
			}
		}
	}
	for _, tp := range partitions {
		if _, ok := found[tp]; !ok {
			return found, explain(fmt.Errorf("offsets of %s: %w", tp, cause))
		}
	}
	return found, nil
}

// boundsLookup returns the bounds of a partition, or why they could not be read.
type boundsLookup func(kafkaproto.TopicPartition) (bounds, error)

// bounds reads the bounds of some partitions in two round trips.
func (s source) bounds(ctx context.Context, partitions []kafkaproto.TopicPartition) boundsLookup {
	starts, startErr := s.offsets(ctx, logStart, partitions...)
	ends, endErr := s.offsets(ctx, highWatermark, partitions...)
	return func(tp kafkaproto.TopicPartition) (bounds, error) {
		start, ok := starts[tp]
		if !ok {
			return bounds{}, startErr
		}
		end, ok := ends[tp]
		if !ok {
			return bounds{}, endErr
		}
		return bounds{start: start, end: end}, nil
	}
}
