package share

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// Method is the peer call that carries all requests of this package.
const Method uint16 = 0x400

// Serve handles a peer call without blocking.
func (s *Service) Serve(method uint16, body []byte, reply func([]byte, error)) {
	requests, err := state.DecodeRequests(body)
	if err != nil {
		reply(nil, fmt.Errorf("decode peer call %#x: %w", method, err))
		return
	}
	route.Gather(requests, s.serve, func(all []state.Response) { reply(state.EncodeResponses(all), nil) })
}

// Calls returns the blocking handler for Method.
func (s *Service) Calls() map[uint16]func(context.Context, []byte) ([]byte, error) {
	return map[uint16]func(context.Context, []byte) ([]byte, error){Method: func(ctx context.Context, body []byte) ([]byte, error) {
		return task.Await(ctx, func(reply func([]byte, error)) { s.Serve(Method, body, reply) })
	}}
}

func (s *Service) call(to kafkaproto.NodeID, body []byte, done func([]byte, error)) {
	if s.o.Ask != nil {
		s.o.Ask(to, Method, body, done)
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.writeTimeout())
	defer cancel()
	done(s.o.Peers.Call(ctx, to, Method, body))
}

// send delivers a request for a caller that holds no lock.
func (s *Service) send(r state.Request, done func(state.Response)) {
	retryFor := s.writeTimeout()
	if r.Op == state.Load { // the coordinator's sweep repeats it
		retryFor = 0
	}
	if !s.router.Send(r, retryFor, done) {
		done(state.Response{Err: route.ErrClosed})
	}
}

func (s *Service) serve(r state.Request, done func(state.Response)) {
	finish := func(err error) { done(state.Response{Err: err}) }
	switch r.Op {
	case state.CheckGroup:
		s.o.Groups.ShareGroupStatus(r.Group, false, func(_ bool, err error) { finish(err) })
	case state.LogBounds:
		done(s.serveLogBounds(&r))
	case state.Load:
		if p, err := s.open(r.Key, false); err != nil {
			finish(err)
		} else {
			p.checkEpoch(func() { finish(nil) })
		}
	case state.Append:
		s.appendLetters(r.ID, r.Batch, finish)
	case state.AppendPart:
		s.appendPart(&r, finish)
	default:
		s.coordinator.serve(r, done)
	}
}

func (s *Service) locate(r *state.Request) (route.Destination, error) {
	id, err := s.targetOf(r)
	if err != nil {
		return route.Destination{}, err
	}
	to, _, known := s.leaderOf(id)
	if !known {
		return to, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "partition %s has no leader", id)
	}
	if r.Op != state.LogBounds && r.Op != state.Load {
		to.Log = id
	}
	return to, nil
}

// targetOf returns the partition whose leader serves a request.
func (s *Service) targetOf(r *state.Request) (kafkaproto.PartitionID, error) {
	topic := meta.ShareGroupState
	var missing error = kerr.CoordinatorNotAvailable
	switch r.Op {
	case state.LogBounds, state.Load, state.Append, state.AppendPart:
		_, id, err := s.logOf(r.ID)
		return id, err
	case state.CheckGroup:
		topic = meta.ConsumerOffsets
	case state.Create, state.Reset:
		s.tasks.Go(func() { s.coordinator.home.Ready(func(error) {}) })
	default:
		missing = state.ErrNoState
	}
	if id, ok := s.shardOf(topic, r.Group); ok {
		return id, nil
	}
	return kafkaproto.PartitionID{}, missing
}

func (s *Service) shardOf(topic, group string) (kafkaproto.PartitionID, bool) {
	t := s.o.Image().Topic(topic)
	if t == nil || len(t.Partitions) == 0 {
		return kafkaproto.PartitionID{}, false
	}
	return kafkaproto.PartitionID{Topic: t.ID, Partition: coord.PartitionOf(group, int32(len(t.Partitions)))}, true
}

func (s *Service) leaderOf(id kafkaproto.PartitionID) (to route.Destination, epoch kafkaproto.LeaderEpoch, known bool) {
	if p := s.o.Engine.ByID(id); p != nil && p.Leadership().Leading {
		return route.Destination{Local: true}, p.LeaderEpoch(), true
	}
	if s.o.Peers != nil {
		to.Node, epoch, known = s.o.Peers.Leader(id)
	}
	return to, epoch, known
}

// logOf returns the topic of a partition and the id of its log, which for a view is that of the source.
func (s *Service) logOf(id kafkaproto.PartitionID) (*meta.Topic, kafkaproto.PartitionID, error) {
	img := s.o.Image()
	t := img.TopicByID(id.Topic)
	if t == nil {
		return nil, id, kerr.UnknownTopicID
	}
	source := img.Source(t)
	if id.Partition < 0 || int(id.Partition) >= len(source.Partitions) {
		return nil, id, kerr.UnknownTopicOrPartition
	}
	return t, kafkaproto.PartitionID{Topic: source.ID, Partition: id.Partition}, nil
}

func (s *Service) partitionCount(id kafkaproto.TopicID) int32 {
	img := s.o.Image()
	if t := img.TopicByID(id); t != nil {
		return int32(len(img.Source(t).Partitions))
	}
	return 0
}

// ledLog is like logOf, but fails unless this broker is the ready leader of the log.
func (s *Service) ledLog(id kafkaproto.PartitionID) (*meta.Topic, *engine.Partition, error) {
	t, id, err := s.logOf(id)
	if err != nil {
		return nil, nil, err
	}
	if p := s.o.Engine.ByID(id); p != nil {
		if lead := p.Leadership(); lead.Leading && lead.Ready {
			return t, p, p.Offline()
		}
	}
	return nil, nil, kerr.NotLeaderForPartition
}
