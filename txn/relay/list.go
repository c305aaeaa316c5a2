package relay

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// List gives all transactional ids of the cluster, or those that are prepared, sorted by id. It fails unless every shard
// was listed. With an error, it returns the ids of the coordinators that responded.
func (r *Relay) List(ctx context.Context, prepared bool) (all []coordinator.Description, err error) {
	q := question{Verb: list, Prepared: prepared}
	var others []kafkaproto.NodeID
	var leaderless error
	err = r.duringElection(ctx, func() (err error) {
		if others, leaderless = r.o.Coordinators(); leaderless != nil {
			return leaderless
		}
		all, err = r.listOnce(ctx, others, q)
		return err
	})

	if leaderless != nil {
		all, err = r.listOnce(ctx, others, q)
	}
	return all, cmp.Or(err, leaderless)
}

// listOnce joins the lists of this broker and some others.
func (r *Relay) listOnce(ctx context.Context, others []kafkaproto.NodeID, q question) ([]coordinator.Description, error) {
	answers := make([]answer, len(others)+1)
	errs := make([]error, len(others)+1)
	var wg sync.WaitGroup
	for i, n := range others {
		wg.Go(func() { answers[i], errs[i] = r.listRemote(ctx, n, q) })
	}
	answers[len(others)], errs[len(others)] = r.local(ctx, q)
	wg.Wait()

	var all []coordinator.Description
	var covered []*coverage.Shards
	for i, a := range answers {
		all = append(all, a.Found...)
		if errs[i] == nil {
			covered = append(covered, a.Shards)
		}
	}

	slices.SortFunc(all, func(a, b coordinator.Description) int { return cmp.Compare(a.ID, b.ID) })
	all = slices.CompactFunc(all, func(a, b coordinator.Description) bool { return a.ID == b.ID }) // of a shard that has moved

	err := coverage.Check(coordinator.StateTopic, covered, cmp.Or(errs...))
	if err != nil && !coverage.IsGap(err) { // kafkaproto.Message would return only the cause, without the shards.
		err = kafkaproto.Faultf(kerr.TypedErrorForCode(kafkaproto.Code(err)), "%v", err)
	}
	return all, err
}

// listRemote collects all pages of another broker's list. That covers a shard only if every page does.
func (r *Relay) listRemote(ctx context.Context, n kafkaproto.NodeID, q question) (answer, error) {
	var all answer
	for q.Paged = true; ; {
		a, err := r.remote(ctx, n, q)
		all.Found = append(all.Found, a.Found...)
		if all.Shards == nil {
			all.Shards = a.Shards
		} else if a.Shards != nil {
			lost := func(shard int32) bool { return !slices.Contains(a.Shards.Listed, shard) }
			all.Shards.Listed = slices.DeleteFunc(all.Shards.Listed, lost)
		}

		if err != nil || !a.More || len(a.Found) == 0 {
			return all, err
		}
		q.ID = a.Found[len(a.Found)-1].ID
	}
}
