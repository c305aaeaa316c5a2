package positions

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
)

// methodBounds returns the bounds of each partition, or nil if the broker does not lead it.
var methodBounds = host.Method[[]partition, []*logBounds]{
	ID: 0x650, Request: host.JSON[[]partition](), Response: host.JSON[[]*logBounds](), Timeout: time.Second,
}

// logBounds is group.LogBounds in a response. End includes uncommitted records, so a log that may gain them is not empty.
type logBounds struct {
	Start kafkaproto.Offset `json:"start"`
	End   kafkaproto.Offset `json:"end"`
}

// Bounds is group.Options.Bounds. A nil Service, which has not started yet, knows none.
func (s *Service) Bounds(ids []kafkaproto.PartitionID, done func(group.Bounds)) {
	if s == nil || !s.env.Tasks.Go(func(ctx context.Context) { done(s.bounds(ctx, ids)) }) {
		done(nil)
	}
}

func (s *Service) bounds(ctx context.Context, ids []kafkaproto.PartitionID) group.Bounds {
	img := s.env.Controller.Image()
	sources := make([]partition, len(ids))
	for i, id := range ids {
		if t := img.TopicByID(id.Topic); t != nil {
			id.Topic = img.Source(t).ID
		}
		sources[i] = partition{Topic: id.Topic, Number: id.Partition}
	}

	bounds := make(group.Bounds, len(ids))
	for i, b := range askLeaders(ctx, s.env, methodBounds, sources, func(p partition) partition { return p }) {
		if b != nil {
			bounds[ids[i]] = group.LogBounds(*b)
		}
	}
	return bounds
}

func (s *Service) serveBounds(_ context.Context, _ kafkaproto.NodeID, ids []partition) ([]*logBounds, error) {
	all := make([]*logBounds, len(ids))
	for i, id := range ids {
		if p := s.led(id); p != nil {
			all[i] = &logBounds{Start: p.LogStart(), End: p.LogEnd()}
		}
	}
	return all, nil
}
