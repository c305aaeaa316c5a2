//go:build synctests

package zones

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const (
	repairReserve = 8 << 20
	repairRecord  = 128 << 10 // skips the write-ahead log
)

var repairSettings = []string{
	"sluice.balancer.lost.after.ms=5000", fmt.Sprint("sluice.disk.reserve.bytes=", repairReserve), "log.segment.delete.delay.ms=1000",
}

// fill writes so many records to each partition of a topic.
func (s leaderSite) fill(topic string, partitions int32, records int) {
	s.T.Helper()
	c := s.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), time.Minute)
	defer cancel()

	var all []*kgo.Record
	for p := range partitions {
		for range records {
			all = append(all, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, repairRecord)})
		}
	}
	s.Must(c.ProduceSync(ctx, all...).FirstErr())
}

// leaveFree gives brokers disks with so many bytes free beyond the reserve.
func (s leaderSite) leaveFree(free int64, brokers ...int) {
	for _, n := range brokers {
		used := int64(0)
		s.Must(filepath.WalkDir(s.Brokers[n-1].DataDir(), func(_ string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return nil
			}
			if info, err := e.Info(); err == nil { // The broker may remove files meanwhile.
				used += info.Size()
			}
			return nil
		}))
		bubble.SetDisk(s.Brokers[n-1], used+repairReserve+free, 0)
	}
}

// count returns the number of a topic's partitions that meet a condition.
func (s leaderSite) count(topic string, meets func(p kmsg.MetadataResponseTopicPartition) bool) (n int, err error) {
	all, err := s.partitions(topic)
	for _, p := range all {
		if meets(p) {
			n++
		}
	}
	return n, err
}

func (s leaderSite) awaitCount(topic string, want int, meets func(p kmsg.MetadataResponseTopicPartition) bool) {
	s.T.Helper()
	s.Eventually(func() error {
		n, err := s.count(topic, meets)
		if err == nil && n != want {
			err = fmt.Errorf("%d partitions of %s meet the condition, want %d", n, topic, want)
		}
		return err
	})
}

func isOn(brokers ...int32) func(kmsg.MetadataResponseTopicPartition) bool {
	return func(p kmsg.MetadataResponseTopicPartition) bool {
		return slices.ContainsFunc(p.Replicas, func(id int32) bool { return slices.Contains(brokers, id) })
	}
}

// Each broker has nine partitions of 512 KiB, and its disk is 64 % full.
//
// Dynamic settings: sluice.balancer.min.free.percent.
func TestLostZoneLeavesRoomForProducers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c", "a", "b", "c"}, repairSettings...)
		s.Sluice("topic create orders -p 18 -r 3")
		s.fill("orders", 18, 4)
		s.leaveFree(2600<<10, 1, 2, 3, 4, 5, 6)

		s.Brokers[2].Kill()
		s.Brokers[5].Kill()
		s.Bootstrap = s.Brokers[0].Address()
		s.awaitCount("orders", 10, isOn(3, 6))
		s.Eventually(func() error {
			_, err := s.Match(1, `warning: replicas of lost brokers are not rebuilt.*orders/.* add a broker with at least 1\d\.\d MB free`, "cluster health")
			return err
		})
		s.fill("orders", 18, 1)

		// With 2 MiB free, only a lower floor admits another copy.
		s.leaveFree(2<<20, 1, 2, 4, 5)
		time.Sleep(35 * time.Second)
		s.awaitCount("orders", 10, isOn(3, 6))
		s.Sluice("config set broker sluice.balancer.min.free.percent=12")
		s.awaitCount("orders", 6, isOn(3, 6))

		s.leaveFree(1<<30, 3, 6)
		s.Start(3, 6)
		s.awaitCount("orders", 18, func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.ISR) == 3 && len(p.Replicas) == 3 && isOn(1, 4)(p) && isOn(2, 5)(p) && isOn(3, 6)(p)
		})
		s.Healthy()
	})
}

func TestDrainWarnsAndStopsBeforeADiskIsFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, repairSettings...)
		s.Sluice("topic create orders -p 6 -r 2 -c min.insync.replicas=2")
		s.fill("orders", 6, 8)
		s.leaveFree(3100<<10, 1, 2)
		s.Sluice("config set broker sluice.balancer.bytes.per.second=10000")
		time.Sleep(10 * time.Second)

		const warning = `warning: the drain leaves producers less than the 20 % of free disk space .* on broker 1`
		if r := s.Try("cluster drain 3"); r.Status != 0 || !regexp.MustCompile(warning).MatchString(r.Stderr) {
			t.Fatalf("the drain gives %+v", r)
		}

		// Another program fills one of the destinations.
		copying := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.Replicas) == 3 }
		s.awaitCount("orders", 4, copying)
		s.leaveFree(100<<10, 1)
		s.awaitCount("orders", 2, copying)
		s.Await("replicas stay on draining brokers", "cluster health")

		cleared := s.Problem("repair_lacks_space")
		s.Sluice("config set broker --unset sluice.balancer.bytes.per.second")
		s.Expect(4, `no eligible broker has the disk space: add a broker or disk space \(2\.\d MiB\)`, "cluster drain 3 --wait")

		s.leaveFree(1<<30, 1)
		s.Sluice("cluster drain 3 --wait")
		cleared()
	})
}

// Brokers 1 and 2 each store 4 MiB and lack two partitions of 1 MiB. The second one would leave them 9 % free.
func TestDrainThatDoesNotFitKeepsTheFloor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, repairSettings...)
		s.Sluice("topic create orders -p 6 -r 2 -c min.insync.replicas=2")
		s.fill("orders", 6, 8)
		s.leaveFree(2650<<10, 1, 2)
		time.Sleep(10 * time.Second)

		const warning = `warning: 2 partitions cannot leave broker 3: .* add a broker or disk space \(2\.\d MiB\)`
		if r := s.Try("cluster drain 3 --wait"); r.Status != 4 || !regexp.MustCompile(warning).MatchString(r.Stderr) {
			t.Fatalf("the drain gives %+v", r)
		}

		cleared := s.Problem("repair_lacks_space")
		s.Await(`replicas stay on draining brokers.* add a broker with at least 1\d\.\d MB free, or lower`, "cluster health")
		time.Sleep(time.Minute)
		s.awaitCount("orders", 2, isOn(3))

		s.Sluice("config set broker sluice.balancer.min.free.percent=5")
		s.awaitCount("orders", 0, isOn(3))
		cleared()
	})
}

// Broker 4 stores 3 MiB, and has room for one of the three partitions of 1 MiB in its rack's other broker.
func TestDrainWarnsBeforeItSharesARack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c", "a", "b"}, repairSettings...)
		s.Sluice("topic create orders -p 6 -r 3")
		s.Sluice("cluster rebalance --wait")
		s.awaitCount("orders", 3, isOn(4))
		s.fill("orders", 6, 8)
		s.leaveFree(2600<<10, 4)
		time.Sleep(10 * time.Second)

		const warning = `warning: the drain puts more replicas of 2 partitions into one rack`
		if r := s.Try("cluster drain 1 --wait"); r.Status != 0 || !regexp.MustCompile(warning).MatchString(r.Stderr) {
			t.Fatalf("the drain gives %+v", r)
		}

		s.awaitCount("orders", 4, isOn(4))
		s.fill("orders", 6, 2)

		cleared := s.Problem("repair_lacks_space")
		s.Await(`replicas share a rack.*orders/.* add a broker with at least 1\d\.\d MB free to rack "a"`, "cluster health")
		s.leaveFree(1<<30, 4)
		s.awaitCount("orders", 6, isOn(4))
		cleared()
	})
}

// The move of one partition cannot end, because its destination is down.
func TestDrainEndsBesideAStuckMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c", "d", "e"}, "sluice.balancer.enable=false")
		s.Sluice("topic create stuck orders -p 1 -r 1")
		s.Sluice("partition move stuck/0 --to 1 --wait")
		s.Sluice("partition move orders/0 --to 4 --wait")
		s.Produce("orders", 0, 10)

		s.Stop(5)
		s.Sluice("partition move stuck/0 --to 5")
		s.Sluice("cluster drain 4 --wait --timeout 1m")
		s.Holds("orders", 0, 10)
	})
}

func TestSurvivorsShareAStoppedBrokersPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"})
		s.Sluice("topic create orders -p 24 -r 3")
		s.await("orders", map[int32]int{1: 8, 2: 8, 3: 8})
		s.Healthy()

		s.Stop(1)
		s.await("orders", map[int32]int{2: 12, 3: 12})
		s.Start(1)
		s.await("orders", map[int32]int{1: 8, 2: 8, 3: 8})
		s.Healthy()

		s.Brokers[1].Kill()
		s.await("orders", map[int32]int{1: 12, 3: 12})
	})
}
