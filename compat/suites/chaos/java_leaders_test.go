package chaos

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// moveLeaders transfers the leadership of random partitions, coordinators included, again and again, and returns how
// often. A restart moves each leader once or twice in several seconds, which is too rare to meet a race of milliseconds.
func (w *world) moveLeaders(lasts time.Duration) int {
	// The number of draws depends on the machine, and must not change the seed's later faults.
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0))
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		w.t.Fatal(err)
	}
	defer cl.Close()

	moves := 0
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(150 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(w.t.Context(), within)
		err := preferFollowers(ctx, kadm.NewClient(cl), rng)
		if err == nil {
			var n int
			n, err = w.electWithDelayedRequests(ctx, cl, rng)
			moves += n
		}
		cancel()
		if err != nil {
			w.say("failed to move leaders: %v", err)
		}
	}

	w.say("moved %d leaders", moves)
	w.serve("moves of leaders", w.load.Moment())
	w.healed = time.Now()
	return moves
}

// preferFollowers puts a follower first among the replicas of about half of the partitions.
func preferFollowers(ctx context.Context, admin *kadm.Client, rng *rand.Rand) error {
	metadata, err := admin.Metadata(ctx)
	if err != nil {
		return err
	}

	var orders kadm.AlterPartitionAssignmentsReq
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		leader := slices.Index(p.Replicas, p.Leader)
		settled := leader >= 0 && len(p.Replicas) == 3 && len(p.ISR) == 3
		if settled && rng.IntN(2) == 0 {
			orders.Assign(p.Topic, p.Partition, slices.Concat(p.Replicas[leader+1:], p.Replicas[:leader+1]))
		}
	})
	_, err = admin.AlterPartitionAssignments(ctx, orders)
	return err
}

// electWithDelayedRequests elects all preferred leaders, and returns how many changed. Meanwhile one broker gets nothing
// from clients, so a request to an old leader is still in flight when the client sends the next to the new one.
func (w *world) electWithDelayedRequests(ctx context.Context, cl *kgo.Client, rng *rand.Rand) (int, error) {
	order := rng.Perm(len(w.seeds))
	delayed := order[0] + 1
	w.net.cut(clients, delayed)
	defer w.net.heal(clients, delayed)

	response, err := kmsg.NewPtrElectLeadersRequest().RequestWith(ctx, cl.SeedBrokers()[order[1]])
	if err != nil {
		return 0, err
	}
	time.Sleep(200 * time.Millisecond)

	moves := 0
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 {
				moves++
			}
		}
	}
	return moves, nil
}
