package queues

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const migrationPartitions = 6

// migratingGroup runs consumers of group "g" and tracks what they own and read.
type migratingGroup struct {
	operator
	producer *kgo.Client
	produced int

	mu     sync.Mutex
	owners map[int32]string
	reads  map[string]int
}

// start runs a consumer until the returned function is called.
func (g *migratingGroup) start(name string, opts ...kgo.Opt) (stop func()) {
	release := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		g.mu.Lock()
		defer g.mu.Unlock()
		maps.DeleteFunc(g.owners, func(p int32, owner string) bool { return owner == name && slices.Contains(partitions["orders"], p) })
	}
	acquire := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, p := range partitions["orders"] {
			if owner, owned := g.owners[p]; owned && owner != name {
				g.Errorf("%s received partition %d while %s owns it", name, p, owner)
			}
			g.owners[p] = name
		}
	}
	cl := g.Connect(append([]kgo.Opt{
		kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.HeartbeatInterval(100 * time.Millisecond),
		kgo.FetchMaxWait(100 * time.Millisecond), kgo.AutoCommitInterval(100 * time.Millisecond),
		kgo.OnPartitionsAssigned(acquire), kgo.OnPartitionsRevoked(release), kgo.OnPartitionsLost(release),
	}, opts...)...)
	var polling sync.WaitGroup
	polling.Go(func() {
		for fetches := kgo.Fetches(nil); !fetches.IsClientClosed(); fetches = cl.PollFetches(context.Background()) {
			g.mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) { g.reads[string(r.Value)]++ })
			g.mu.Unlock()
		}
	})
	stop = func() { cl.Close(); polling.Wait() }
	g.Cleanup(stop)
	return stop
}

// expect waits for a stable, balanced group of a type, and then for it to read and commit new records exactly once.
func (g *migratingGroup) expect(groupType string, members int) {
	g.Helper()
	g.Poll(fmt.Sprintf("a stable %s group of %d", groupType, members), func() bool {
		g.mu.Lock()
		owners := slices.Sorted(maps.Values(g.owners))
		g.mu.Unlock()
		return len(owners) == migrationPartitions && len(slices.Compact(owners)) == members &&
			g.exports(fmt.Sprintf(`sluice_groups{state="Stable",type=%q} 1`, groupType))
	})
	for p := range int32(migrationPartitions) {
		g.produced++
		g.Must(g.producer.ProduceSync(g.Context(), &kgo.Record{Topic: "orders", Partition: p, Value: fmt.Append(nil, g.produced)}).FirstErr())
	}
	g.Poll("committed offsets", func() bool {
		committed, _ := kadm.NewClient(g.producer).FetchOffsets(g.Context(), "g")
		sum := 0
		committed.Each(func(o kadm.OffsetResponse) { sum += int(o.At) })
		return sum == g.produced
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.reads) != g.produced || slices.Max(slices.Collect(maps.Values(g.reads))) > 1 {
		g.Fatalf("reads of %d records: %v", g.produced, g.reads)
	}
}

func (g *migratingGroup) exports(series string) bool {
	return strings.Contains(g.GetAll("/metrics"), series)
}

// TestConsumerGroupMigration moves a running group to the consumer protocol and back, and kills its coordinator.
func TestConsumerGroupMigration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "offsets.topic.num.partitions=1", "group.consumer.assignment.interval.ms=100",
			"group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=100")
		o.Sluice(fmt.Sprint("topic create orders --partitions ", migrationPartitions))
		g := &migratingGroup{
			operator: o, producer: o.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner())),
			owners: map[int32]string{}, reads: map[string]int{},
		}
		stopClassic := g.start("classic")
		g.expect("classic", 1)
		stopByName := g.start("by name", kgo.ServerSideBalancer())
		g.expect("consumer", 2)

		o.killLeader("__consumer_offsets")
		stopByRegex := g.start("by regex", kgo.ServerSideBalancer(), kgo.ConsumeRegex(), kgo.ConsumeTopics("ord.*"))
		g.expect("consumer", 3)
		stopClassic()
		g.expect("consumer", 2)

		g.start("classic again")
		g.expect("consumer", 3)
		stopByName()
		stopByRegex()
		g.expect("classic", 1)
	})
}
