package relay

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// Local stands for this broker in the leaders passed to JudgeMarker.
const Local kafkaproto.NodeID = -1

// markerRequest asks the shards that one broker leads about a client's marker.
type markerRequest struct {
	coordinator.ClientMarker
	Shards []int32
}

// verdicts combines the responses of shards. At most one shard knows a producer, and its verdict stands even if other
// shards fail. The producer is unknown only if every shard says so.
type verdicts struct {
	mu      sync.Mutex
	verdict coordinator.MarkerVerdict
	err     error
}

func (v *verdicts) add(verdict coordinator.MarkerVerdict, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.verdict, v.err = max(v.verdict, verdict), cmp.Or(v.err, err)
}

func (v *verdicts) result() (coordinator.MarkerVerdict, error) {
	if v.verdict != coordinator.MarkerUnknown {
		return v.verdict, nil
	}
	return coordinator.MarkerUnknown, v.err
}

// JudgeMarker asks every coordinator about a client's marker, which names no transactional id. The leaders are those
// of the state topic's partitions, in order.
func (r *Relay) JudgeMarker(
	ctx context.Context, leaders []kafkaproto.NodeID, m coordinator.ClientMarker,
) (coordinator.MarkerVerdict, error) {
	byLeader := make(map[kafkaproto.NodeID][]int32)
	for shard, n := range leaders {
		byLeader[n] = append(byLeader[n], int32(shard))
	}
	var all verdicts
	var wg sync.WaitGroup
	for n, shards := range byLeader {
		wg.Go(func() {
			req := markerRequest{m, shards}
			if n == Local {
				all.add(r.judgeLocal(ctx, req))
				return
			}
			a, err := r.remote(ctx, n, question{Verb: judge, Marker: req})
			if errors.Is(err, kerr.InvalidRequest) {
				a.Verdict, err = r.judgeByList(ctx, n, req, int32(len(leaders)))
			}
			all.add(a.Verdict, err)
		})
	}
	wg.Wait()
	return all.result()
}

// judgeLocal asks shards on this broker.
func (r *Relay) judgeLocal(ctx context.Context, req markerRequest) (coordinator.MarkerVerdict, error) {
	return task.Await(ctx, func(reply func(coordinator.MarkerVerdict, error)) {
		var all verdicts
		var replies atomic.Int64
		for _, shard := range req.Shards {
			r.o.Coordinator.JudgeMarker(shard, req.ClientMarker, func(v coordinator.MarkerVerdict, err error) {
				all.add(v, err)
				if replies.Add(1) == int64(len(req.Shards)) {
					reply(all.result())
				}
			})
		}
	})
}

// judgeByList decides for a broker whose release lacks the marker verb. Its list omits shards that it does not lead,
// so each shard is probed before and after. Such a broker cannot abort atomically with respect to prepare, so the
// marker is forbidden for every running transaction.
func (r *Relay) judgeByList(
	ctx context.Context, n kafkaproto.NodeID, req markerRequest, total int32,
) (coordinator.MarkerVerdict, error) {
	before := r.probe(ctx, n, req.Shards, total)
	a, err := r.remote(ctx, n, question{Verb: list})
	if err = cmp.Or(before, err, r.probe(ctx, n, req.Shards, total)); err != nil {
		return coordinator.MarkerUnknown, err
	}
	verdict := coordinator.MarkerUnknown
	for i := range a.Found {
		verdict = max(verdict, req.Verdict(&a.Found[i]))
	}
	if verdict == coordinator.MarkerAborts {
		verdict = coordinator.MarkerForbidden
	}
	return verdict, nil
}

// probe verifies that a broker has the shards loaded, by describing an id that maps to each.
func (r *Relay) probe(ctx context.Context, n kafkaproto.NodeID, shards []int32, total int32) error {
	for _, shard := range shards {
		id := 0
		for coord.PartitionOf(strconv.Itoa(id), total) != shard {
			id++
		}
		_, err := r.remote(ctx, n, question{Verb: describe, ID: strconv.Itoa(id)})
		if err != nil && !errors.Is(err, kerr.TransactionalIDNotFound) {
			return err
		}
	}
	return nil
}
