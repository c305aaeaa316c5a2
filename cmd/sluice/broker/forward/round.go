package forward

import (
	"context"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// maxRoundBytes bounds what a failure of the leader can leave with an unknown outcome.
	maxRoundBytes = 4 << 20
	// maxRoundPartitions keeps an offer far below the limit of a call.
	maxRoundPartitions = 1000
)

// load is the head of a partition's queue, on its way to a leader.
type load struct {
	id      kafkaproto.PartitionID
	batches []queued
	done    func(outcome, error)
}

// boarding holds the loads that wait for their leader's next round. A leader has an entry while a task serves it.
type boarding struct {
	mu       sync.Mutex
	byLeader map[kafkaproto.NodeID][]load
}

// board adds a load to a leader's next round (F5).
func (s *Service) board(leader kafkaproto.NodeID, l load) {
	b := &s.boarding
	b.mu.Lock()
	waiting, served := b.byLeader[leader]
	b.byLeader[leader] = append(waiting, l)
	b.mu.Unlock()

	if served {
		return
	}
	s.o.Tasks.Go(func(ctx context.Context) { // After Close, the load's owner has stopped waiting.
		for round := b.next(leader); round != nil; round = b.next(leader) {
			s.carry(ctx, leader, round)
		}
	})
}

// next takes the loads of a round. If there are none, the caller no longer serves the leader.
func (b *boarding) next(leader kafkaproto.NodeID) []load {
	b.mu.Lock()
	defer b.mu.Unlock()

	waiting := b.byLeader[leader]
	if len(waiting) == 0 {
		delete(b.byLeader, leader)
		return nil
	}

	n, bytes := 0, 0
	for ; n < min(len(waiting), maxRoundPartitions) && bytes < maxRoundBytes; n++ {
		for _, q := range waiting[n].batches {
			bytes += len(q.records)
		}
	}
	round := slices.Clone(waiting[:n])
	b.byLeader[leader] = slices.Delete(waiting, 0, n)
	return round
}

// carry offers one round, and reports each load's outcome.
func (s *Service) carry(ctx context.Context, leader kafkaproto.NodeID, round []load) {
	o := s.offers.add(leader, round)
	outcomes, err := methodOffer.Call(ctx, s.peers, leader, o)
	fetched := s.offers.withdraw(o)

	for i, l := range round {
		switch {
		case err != nil && !fetched:
			l.done(outcome{}, errAgain)
		case err != nil || len(outcomes) != len(round) || outcomes[i].Appended < 0 || outcomes[i].Appended > len(l.batches):
			l.done(outcome{}, errUnknown)
		default:
			l.done(outcomes[i], nil)
		}
	}
}
