package transactions

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// settings of all brokers here: few partitions of the internal topics, so that each has much to do.
var settings = []string{
	"auto.create.topics.enable=false", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"group.initial.rebalance.delay.ms=0",
}

// start makes the topics and starts the clients.
func start(t *testing.T, o Options, replicas int16) (*Load, *kadm.Client) {
	t.Helper()
	cl, err := process.NewClient(kgo.SeedBrokers(o.Seeds...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	admin := kadm.NewClient(cl)
	o.In, o.Out, o.Partitions = "in", "out", 3
	if _, err := admin.CreateTopics(t.Context(), o.Partitions, replicas, nil, o.In, o.Out); err != nil {
		t.Fatal(err)
	}
	return Start(o), admin
}

// finish checks what the clients saw, as soon as the last fault is over.
func finish(t *testing.T, l *Load) []Violation {
	t.Helper()
	h, err := l.Finish(time.Now())
	if err != nil {
		t.Error(err)
		return nil
	}
	return Check(h)
}

// report fails the test by the first of some violations.
func report(t *testing.T, found []Violation) {
	t.Helper()
	for i, v := range found {
		if i == 20 {
			t.Errorf("and %d more", len(found)-i)
			break
		}
		t.Error(v)
	}
}

// TestThreeBrokersOnBinary: coordinators and leaders die and move while transactions go on. The amount is how often.
func TestThreeBrokersOnBinary(t *testing.T) {
	t.Parallel()
	run := tier.Of(t, 2, seed.OfCommit())
	brokers := cluster.StartSeveral(t, 3, cluster.Options{Overrides: append(slices.Clone(settings),
		"default.replication.factor=3", "min.insync.replicas=2")})
	o := Options{Seed: run.Seed, Writers: 3, Old: 1, Copiers: 2, Timeout: 4 * time.Second, Pause: 50 * time.Millisecond}
	for _, b := range brokers {
		o.Seeds = append(o.Seeds, b.Address())
	}
	l, admin := start(t, o, 3)
	rng := rand.New(rand.NewPCG(run.Seed, 1))
	for i := range run.Amount {
		time.Sleep(time.Duration(500+rng.IntN(1000)) * time.Millisecond)
		b := brokers[rng.IntN(len(brokers))]
		if i%2 == 0 {
			b.Kill()
		} else if err := b.Stop(); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
		b.Restart()
		if _, err := admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil); err != nil {
			t.Logf("leaders do not move back: %v", err)
		}
	}
	found := finish(t, l)
	report(t, found)
	run.Report(t, "%d transactions committed, %d aborted, %d violations", l.Committed(), l.Aborted(), len(found))
	if l.Committed() < 10*int64(run.Amount) {
		t.Errorf("%d transactions committed over %d faults: the load is too thin to prove anything", l.Committed(), run.Amount)
	}
}
