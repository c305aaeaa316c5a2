//go:build synctests

package zones

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// leaderFirstChoice is less than the ten seconds for which a new leader keeps a partition. A broker that leads within this
// time was therefore the first successor.
const leaderFirstChoice = 8 * time.Second

// leaderSite is a cluster with racks, and a client that watches its leaders.
type leaderSite struct {
	*site.Site
	client *kgo.Client
}

// leaderStart starts a broker in each of the racks.
func leaderStart(t *testing.T, racks []string, overrides ...string) leaderSite {
	s := site.New(t, len(racks), cluster.Options{Overrides: overrides})
	for i, rack := range racks {
		s.Brokers[i].Override("broker.rack=" + rack)
	}

	s.Start()
	s.Healthy()
	return leaderSite{Site: s, client: s.Connect()}
}

// partitions returns the partitions of a topic, or of all topics for "".
func (s leaderSite) partitions(topic string) (map[string]kmsg.MetadataResponseTopicPartition, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(s.T.Context(), s.client)
	if err != nil {
		return nil, err
	}

	all := make(map[string]kmsg.MetadataResponseTopicPartition)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if topic == "" || *t.Topic == topic {
				all[fmt.Sprint(*t.Topic, "/", p.Partition)] = p
			}
		}
	}
	return all, nil
}

// await waits until each broker leads the given number of a topic's partitions, and returns how long that took.
func (s leaderSite) await(topic string, want map[int32]int) time.Duration {
	s.T.Helper()
	start := time.Now()
	s.Eventually(func() error {
		all, err := s.partitions(topic)
		got := make(map[int32]int)
		for _, p := range all {
			if len(p.ISR) > 0 { // during an election, Metadata can name the likely winner without an ISR
				got[p.Leader]++
			}
		}
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("the leaders of %q are %v, want %v", topic, got, want)
		}
		return err
	})
	return time.Since(start)
}

// succeeds checks that a broker takes over all partitions directly.
func (s leaderSite) succeeds(broker int32, partitions int) {
	s.T.Helper()
	if took := s.await("", map[int32]int{broker: partitions}); took > leaderFirstChoice {
		s.T.Errorf("broker %d took over after %s", broker, took)
	}
}

// staysSettled checks that no epoch or replica list changes during two of the balancer's idle rounds.
func (s leaderSite) staysSettled() {
	s.T.Helper()
	state := func() string {
		all, err := s.partitions("")
		s.Must(err)

		var lines []string
		for _, name := range slices.Sorted(maps.Keys(all)) {
			lines = append(lines, fmt.Sprintln(name, all[name].LeaderEpoch, all[name].Replicas))
		}
		return fmt.Sprint(lines)
	}

	time.Sleep(5 * time.Second) // every broker learns of the last election
	before := state()
	time.Sleep(65 * time.Second)
	if after := state(); after != before {
		s.T.Errorf("the partitions changed from\n%s to\n%s", before, after)
	}
}

func TestLeaderRacksThroughOutages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"})
		s.Sluice("topic create orders -p 6 -r 3 -c sluice.leader.racks=c,b")
		s.succeeds(3, 6)
		s.Produce("orders", 0, 60)
		s.Healthy()

		s.Stop(3)
		s.succeeds(2, 6)
		s.Start(3)
		s.await("orders", map[int32]int{3: 6})
		s.Healthy()

		s.Brokers[2].Kill()
		s.succeeds(2, 6)
		s.Produce("orders", 60, 120)

		// The first replica is down, so the leaders have to find the second.
		s.Sluice("topic alter orders -c sluice.leader.racks=c,a")
		s.await("orders", map[int32]int{1: 6})
		s.Start(3)
		s.await("orders", map[int32]int{3: 6})
		s.staysSettled()
		s.NoProblems()
	})
}

func TestLeaderRacksWithFullDiskAndTwoReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, "sluice.leader.racks=c,b")
		s.Sluice("topic create orders -p 1 -r 3")
		s.Produce("orders", 0, 10)

		bubble.SetDisk(s.Brokers[2], 1<<34, 1<<34)
		cleared := s.Problem("disk_full")
		s.Produce("orders", 10, 20)
		s.await("orders", map[int32]int{2: 1})
		s.staysSettled()
		bubble.SetDisk(s.Brokers[2], 1<<34, 0)
		cleared()
		s.await("orders", map[int32]int{3: 1})
		s.Holds("orders", 0, 20)

		s.Sluice("topic create pair -p 1 -r 2 -c min.insync.replicas=1")
		s.Produce("pair", 0, 10)
		s.await("pair", map[int32]int{3: 1})
		s.Healthy()
		s.Brokers[2].Kill()
		s.Produce("pair", 10, 20)
		s.Start(3)
		s.await("pair", map[int32]int{3: 1})
		s.Holds("pair", 0, 20)
	})
}

func TestLeaderRacksShareARackAndDrain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c", "a"})
		s.Sluice("topic create orders -p 8 -r 3")
		s.Produce("orders", 0, 80)
		s.Sluice("topic alter orders -c sluice.leader.racks=a,c")
		s.await("orders", map[int32]int{1: 4, 4: 4})
		s.staysSettled()
		s.Expect(0, "no reassignments", "cluster rebalance --dry-run")

		s.Sluice("cluster drain 1 --wait")
		s.await("orders", map[int32]int{4: 8})

		// Broker 4 cannot be emptied, but it stops leading.
		s.Sluice("config set broker 4 sluice.broker.drain=true")
		s.await("orders", map[int32]int{3: 8})
		s.staysSettled()

		s.Sluice("cluster undrain 1 4")
		s.await("orders", map[int32]int{1: 4, 4: 4})
	})
}

// TestLeaderRacksDefaultAvoidsADistantBroker changes the default of a running cluster.
//
// Dynamic settings: sluice.leader.racks.
func TestLeaderRacksDefaultAvoidsADistantBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"far", "a", "b"}, "offsets.topic.num.partitions=6")
		bubble.SetDistances(bubble.Distances{Far: map[*cluster.Broker]time.Duration{s.Brokers[0]: 150 * time.Millisecond}})
		s.Sluice("topic create orders -p 3 -r 3")
		s.Sluice("topic create exempt -p 3 -r 3 -c sluice.leader.racks=")
		s.Sluice("group seek readers -t orders --to 0")
		s.Healthy()

		s.Sluice("config set broker sluice.leader.racks=a,b")
		s.await("__consumer_offsets", map[int32]int{2: 6})
		s.await("orders", map[int32]int{2: 3})
		s.await("exempt", map[int32]int{1: 1, 2: 1, 3: 1})
		s.staysSettled()

		s.Sluice("topic delete exempt --yes")
		s.Stop(2)
		s.succeeds(3, 9)
		s.Start(2)
		s.await("", map[int32]int{2: 9})
	})
}

// Only the active controller's default orders the replicas.
func TestLeaderRacksWithDifferentDefaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all := site.New(t, 3, cluster.Options{})
		for i, list := range []string{"b,c", "c,a", "a,b"} {
			all.Brokers[i].Override("broker.rack=" + string(rune('a'+i)))
			all.Brokers[i].Override("sluice.leader.racks=" + list)
		}
		all.Start()
		all.Healthy()

		s := leaderSite{Site: all, client: all.Connect()}
		s.Sluice("topic create orders -p 3 -r 3")
		cleared := s.Problem("leader_racks_unmet")
		s.staysSettled()

		s.Sluice("config set broker sluice.leader.racks=c")
		cleared()
		s.await("orders", map[int32]int{3: 3})
	})
}

func TestLeaderRacksWarningsAndRefusals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, "auto.leader.rebalance.enable=false", "sluice.balancer.enable=false")
		s.Sluice("topic create orders -p 3 -r 3 -c sluice.leader.racks=x\x1by")
		cleared := s.Problem("leader_rack_unknown")
		s.Expect(0, `no broker is in rack "x\\+x1by".*orders`, "cluster health")
		s.await("orders", map[int32]int{1: 1, 2: 1, 3: 1})
		s.Sluice("config set topic orders sluice.leader.racks=b")
		cleared()

		cleared = s.Problem("leader_racks_unmet")
		s.Expect(0, "because sluice.balancer.enable is false", "cluster health")
		s.Sluice("cluster rebalance --wait")
		cleared()
		s.await("orders", map[int32]int{2: 3})

		for _, line := range []string{"partition leader orders/0 1", "partition move orders/0 --to 1,2"} {
			if r := s.Try(line); r.Status == 0 || !strings.Contains(r.Stderr, "sluice.leader.racks prefers the rack of broker 2") {
				t.Errorf("%s: %+v", line, r)
			}
		}

		s.Stop(2)
		s.Start(2)
		cleared = s.Problem("leader_racks_unmet")
		s.Healthy()
		s.Expect(0, "because auto.leader.rebalance.enable is false", "cluster health")
		s.staysSettled()
		s.Sluice("cluster rebalance --wait")
		cleared()
		s.await("orders", map[int32]int{2: 3})
	})
}

// Without the balancer, health names what the command would change, also while a broker is down.
func TestLeaderRacksByCommand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"})
		s.Sluice("topic create orders -p 2 -r 3")
		s.Sluice("topic create single -p 1 -r 1 -c sluice.leader.racks=b")
		s.Expect(5, `cannot leave rack "b", because sluice.leader.racks`, "partition move single/0 --to 1")

		s.Sluice("config set broker sluice.balancer.enable=false")
		s.Sluice("partition move single/0 --to 1 --wait")
		cleared := s.Problem("leader_racks_unmet")
		s.Sluice("cluster rebalance --wait")
		cleared()
		s.await("single", map[int32]int{2: 1})

		// The best broker is down, so the command can neither elect it nor wait for it.
		s.Healthy()
		s.Stop(3)
		s.Sluice("topic alter orders -c sluice.leader.racks=c,b")
		cleared = s.Problem("leader_racks_unmet")
		s.Sluice("cluster rebalance --wait")
		cleared()
		s.await("orders", map[int32]int{2: 2})
	})
}
