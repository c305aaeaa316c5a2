package positions

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// perCall keeps a request and its response below transport.MaxCall.
const perCall = 4000

// Feature is the row of features.All.
var Feature = host.Feature{Name: "positions of groups", Start: start}

// Service asks the leaders of partitions on behalf of this broker's groups, and responds to the other coordinators.
type Service struct {
	host.Quiet
	env   *host.Env
	paces paces // used only by the loop
	// reached has the start offsets of share groups, apart from what retention has added. Only the loop uses it.
	reached  map[position]kafkaproto.Offset
	problems atomic.Pointer[[]health.Problem]
}

func start(env *host.Env) host.Part {
	s := &Service{env: env}
	methodBounds.Handle(env.Peers, s.serveBounds)
	methodLosses.Handle(env.Peers, s.serveLosses)
	s.problems.Store(new([]health.Problem))
	env.Tasks.Loop(s.round)(s.interval())
	return s
}

// partition is a kafkaproto.PartitionID in a request.
type partition struct {
	Topic  [16]byte `json:"topic"`
	Number int32    `json:"partition"`
}

// led returns a partition that this broker serves as its leader, or nil.
func (s *Service) led(id partition) *engine.Partition {
	p := s.env.Engine.ByID(kafkaproto.PartitionID{Topic: id.Topic, Partition: id.Number})
	if p == nil || !p.Leadership().Leading || !p.Serving() {
		return nil
	}
	return p
}

// askLeaders sends each query to the leader of its partition. The results have the order of the queries, and are nil
// where the leader is unknown or has not responded.
func askLeaders[Q, R any](ctx context.Context, env *host.Env, method host.Method[[]Q, []*R], queries []Q, of func(Q) partition) []*R {
	mayCall := env.Controller.Image().FeatureLevel() >= feature.Level14
	indexes := make(map[kafkaproto.NodeID][]int)
	for i, q := range queries {
		leader, _, known := env.Peers.Leader(kafkaproto.PartitionID{Topic: of(q).Topic, Partition: of(q).Number})
		if known && (mayCall || leader == env.Peers.Self()) {
			indexes[leader] = append(indexes[leader], i)
		}
	}

	results := make([]*R, len(queries))
	leaders := slices.Sorted(maps.Keys(indexes))
	task.Parallel(ctx, len(leaders), func(n int) {
		for some := range slices.Chunk(indexes[leaders[n]], perCall) {
			request := make([]Q, len(some))
			for j, i := range some {
				request[j] = queries[i]
			}

			response, err := method.Call(ctx, env.Peers, leaders[n], request)
			if err != nil || len(response) != len(some) {
				return
			}
			for j, i := range some {
				results[i] = response[j]
			}
		}
	})
	return results
}
