package chaos

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/rigs/volume"
	"github.com/sluicelog/sluice/compat/suites/transactions"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// startTransactions starts writers and copiers on topics of their own.
func startTransactions(t *testing.T, seeds []string, replicas int16, seed uint64) *transactions.Load {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	o := transactions.Options{Seeds: seeds, In: "in", Out: "out", Partitions: 4, Seed: seed, Writers: 4, Old: 1, Copiers: 2,
		Pause: 100 * time.Millisecond}
	if _, err := kadm.NewClient(cl).CreateTopics(t.Context(), o.Partitions, replicas, nil, o.In, o.Out); err != nil {
		t.Fatal(err)
	}
	return transactions.Start(o)
}

// fewest is how many transactions a minute are committed at least: a tenth of what is usual on two slow cores. Short
// runs may stand still for one fault, and prove little by their number.
const (
	fewest       = 150
	longestFault = 10 * time.Second
)

// checkTransactions checks what the clients saw in so many seconds of faults, of which the last was over at healed.
func checkTransactions(t *testing.T, l *transactions.Load, seconds uint64, healed time.Time) []history.Violation {
	t.Helper()
	h, err := l.Finish(healed)
	ran := time.Duration(seconds) * time.Second
	if n := l.Committed(); float64(n) < fewest*(ran-longestFault).Minutes() {
		t.Errorf("%d transactions committed in %s of faults: too few to prove anything, or the brokers hold them up", n, ran)
	}
	if err != nil {
		t.Errorf("%v; if the final read failed too, the violations below include records that were not read", err)
	}
	if h == nil {
		return nil
	}
	found := transactions.Check(h)
	report(t, found)
	return found
}

// TestTransactions has three brokers live through faults as TestThree does, with transactions going on.
func TestTransactions(t *testing.T) {
	amount := tier.Of(t, 40, seed.OfCommit())
	w := newWorld(t, 3, amount.Seed, history.Options{Writers: 1, Members: 1, Rate: 50})
	l := startTransactions(t, w.seeds, 3, amount.Seed)
	w.live(time.Duration(amount.Amount)*time.Second, w.round, func(faults int, longest silence) {
		found := checkTransactions(t, l, amount.Amount, w.healed)
		plain := w.finish()
		report(t, plain)
		amount.Report(t, "%d faults, %d transactions committed, %d aborted, %d violations, %s",
			faults, l.Committed(), l.Aborted(), len(found)+len(plain), longest)
	})
}

// TestTransactionsAlone kills, pauses and stops the only broker, cuts its power and moves its clock.
func TestTransactionsAlone(t *testing.T) {
	amount := tier.Of(t, 20, seed.OfCommit())
	rng := rand.New(rand.NewPCG(amount.Seed, 1))
	m := newMachine(t, anyFileSystem(rng))
	b := cluster.Start(t, m.host(cluster.Options{Overrides: []string{"auto.create.topics.enable=false", "log.segment.bytes=1048576",
		"offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4", "group.initial.rebalance.delay.ms=0",
		"log.retention.check.interval.ms=1000"}}))
	l := startTransactions(t, []string{b.Address()}, 1, amount.Seed)
	upTo := func(most time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(most))) }
	faults := 0
	for began := time.Now(); time.Since(began) < time.Duration(amount.Amount)*time.Second; faults++ {
		time.Sleep(upTo(2 * time.Second))
		switch n := rng.IntN(8); {
		case n == 0:
			b.Signal(syscall.SIGSTOP)
			time.Sleep(upTo(8 * time.Second))
			b.Signal(syscall.SIGCONT)
		case n == 1:
			if err := b.Stop(); err != nil {
				t.Error(err)
			}
		case n == 2 && m.clock != nil:
			rig.Must(t, m.clock.Set(anyJump(rng)))
			time.Sleep(time.Second + upTo(4*time.Second))
			rig.Must(t, m.clock.Set(0))
		case n < 6 && m.volume != nil:
			rig.Must(t, cutPower(map[*cluster.Broker]*volume.Volume{b: m.volume}, anyLoss(rng)))
		default:
			b.Kill()
		}
		time.Sleep(upTo(500 * time.Millisecond))
		if !b.Running() {
			b.Restart()
		}
	}
	found := checkTransactions(t, l, amount.Amount, time.Now())
	amount.Report(t, "%d faults, %d transactions committed, %d aborted, %d violations", faults, l.Committed(), l.Aborted(), len(found))
}
