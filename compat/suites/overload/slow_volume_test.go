//go:build synctests

package overload

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// led returns how many partitions of the topic bulk a broker leads.
func (r *rig) led(broker int32) (n int) {
	topics, err := r.admin.ListTopics(r.T.Context(), "bulk")
	r.Must(err)

	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader == broker {
			n++
		}
	})
	return n
}

// settledEpochs waits until every broker knows of the last election, because any of them may respond.
func (r *rig) settledEpochs() overload.Epochs {
	time.Sleep(2 * time.Second)
	return r.epochs()
}

// saysWhyLeadersLeft reports whether health blames the disk of broker 3.
func (r *rig) saysWhyLeadersLeft() bool {
	return slices.ContainsFunc(r.Health(), func(f site.Finding) bool {
		return f.Kind == "disk_slow" && strings.HasPrefix(f.Text, "node 3 has given up leadership because its disk")
	})
}

// startSteady writes to all partitions of bulk in turn until stop is called. A full buffer holds it back, as it does a
// keyed producer. longest returns the longest time until an acknowledgement, from when the record was due.
func (r *rig) startSteady(bytesPerSecond int) (stop func() (longest time.Duration)) {
	const recordBytes = 32 << 10
	client := r.Connect(kgo.DefaultProduceTopic("bulk"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(4<<20))

	var longest time.Duration
	var records int64
	stopping, stopped := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(stopped)
		value := make([]byte, recordBytes)
		for due := time.Now(); len(stopping) == 0 && r.T.Context().Err() == nil; records++ {
			time.Sleep(time.Until(due))
			at := due
			client.Produce(r.T.Context(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
				if err == nil {
					longest = max(longest, time.Since(at))
				}
			})
			due = due.Add(time.Second * recordBytes / time.Duration(bytesPerSecond))
		}
	}()

	return func() time.Duration {
		stopping <- struct{}{}
		<-stopped
		r.Must(client.Flush(r.T.Context()))
		r.awaitStored("bulk", records)
		r.T.Logf("a record has waited for up to %v", longest)
		return longest
	}
}

func TestLeadershipLeavesASlowVolume(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const load = 1 << 20
		r := start(t, 3, 6)
		r.Sluice("config set broker sluice.balancer.enable=true")
		stop := r.startSteady(load)
		time.Sleep(2 * time.Second)

		bubble.LimitDisk(r.Brokers[2], "bulk", load/2)
		began := time.Now()
		r.Poll("the leaders to leave", func() bool { return r.led(1)+r.led(2) == 6 })
		t.Logf("the leaders left after %v", time.Since(began))

		before := r.settledEpochs()
		time.Sleep(75 * time.Second)
		results, err := r.admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"bulk": {0: {}, 1: {}, 2: {}}})
		r.Must(err)
		for _, result := range results["bulk"] {
			if !errors.Is(result.Err, kerr.ElectionNotNeeded) && !errors.Is(result.Err, kerr.PreferredLeaderNotAvailable) {
				t.Errorf("the election of partition %d has returned %v", result.Partition, result.Err)
			}
		}
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had another election while the volume was slow", n)
		}

		if !r.saysWhyLeadersLeft() {
			t.Errorf("health does not say why the leaders left: %+v", r.Health())
		}

		bubble.LimitDisk(r.Brokers[2], "bulk", diskRate)
		if longest := stop(); longest > 15*time.Second {
			t.Errorf("a record has waited for %v", longest)
		}

		time.Sleep(time.Minute) // The sync that is running keeps its old rate.
		r.Poll("the leaders to return", func() bool { return r.led(3) == 2 })
	})
}

// TestLeadershipLeavesAHungVolume has a disk probe that succeeds, as with a hung volume for the write-ahead log.
func TestLeadershipLeavesAHungVolume(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const hang = 40 * time.Second
		r := start(t, 3, 6)
		stop := r.startSteady(1 << 20)
		time.Sleep(2 * time.Second)

		bubble.SlowSyncs(r.Brokers[2], "bulk", hang)
		began := time.Now()
		time.Sleep(time.Second)
		bubble.LimitDisk(r.Brokers[2], "bulk", diskRate)
		r.Poll("the leaders to leave", func() bool { return r.led(3) == 0 })
		took := time.Since(began)
		t.Logf("the leaders left after %v", took)
		if took > 10*time.Second {
			t.Error("the broker has kept its partitions for too long")
		}

		time.Sleep(time.Until(began.Add(10 * time.Second)))
		if text := r.GetAll("/readyz?verbose"); !strings.Contains(text, "disk_stalled") || strings.Contains(text, "writes_slowed") {
			t.Errorf("health should report the stall, and no load:\n%s", text)
		}

		time.Sleep(10 * time.Second)
		if longest := stop(); longest > 15*time.Second {
			t.Errorf("a record has waited for %v", longest)
		}

		time.Sleep(time.Until(began.Add(hang + 30*time.Second)))
		if !r.saysWhyLeadersLeft() {
			t.Errorf("the volume has recovered, and health does not say why the leaders left: %+v", r.Health())
		}

		time.Sleep(30 * time.Second)
		r.Poll("the leaders to return", func() bool { return r.led(3) == 2 })
		r.Poll("the warning to end", func() bool { return !r.saysWhyLeadersLeft() })
	})
}

// TestVolumesThatAllHangCauseNoElection is a shared storage network, whose volumes do not all recover at the same instant.
func TestVolumesThatAllHangCauseNoElection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, 6)
		stop := r.startSteady(256 << 10)

		before := r.settledEpochs()
		for i, b := range r.Brokers {
			bubble.SlowSyncs(b, "bulk", 8*time.Second+time.Duration(i)*200*time.Millisecond)
		}
		time.Sleep(7 * time.Second)
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", diskRate)
		}

		time.Sleep(5 * time.Second)
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had an election", n)
		}
		stop()
	})
}

// TestHotLeaderKeepsItsPartitions has equal disks. Each follower gets only a third of the leader's bytes, and is far ahead.
func TestHotLeaderKeepsItsPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const rate = diskRate / 8
		r := startEmpty(t, 7)
		r.Sluice("topic create bulk -p 3 -r 3")
		for _, move := range []string{"0 --to 1,2,3", "1 --to 1,4,5", "2 --to 1,6,7"} {
			r.Sluice("partition move bulk/" + move + " --wait")
		}
		r.Poll("broker 1 to lead", func() bool { return r.led(1) == 3 })
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", rate)
		}

		before := r.settledEpochs()
		r.begin(lasting(3*time.Second, 4, -1, 64<<10))()
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had an election", n)
		}
	})
}
