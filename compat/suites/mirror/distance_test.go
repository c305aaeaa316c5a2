//go:build synctests

package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const sourceDistance = 70 * time.Millisecond

// fill writes a backlog of 64 KiB records to partition 0.
func (s *side) fill(topic string, mebibytes int) {
	c := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, 64<<10)
	for range 2 * mebibytes {
		var records []*kgo.Record
		for range 8 {
			records = append(records, &kgo.Record{Topic: topic, Value: value})
		}
		s.Must(c.ProduceSync(s.T.Context(), records...).FirstErr())
	}
}

// copyTime returns how long partition 0 of a topic takes from its first records until it has a backlog of fill.
func (s *side) copyTime(topic string, mebibytes int) time.Duration {
	await := func(end int64) {
		for began := time.Now(); s.listed(s.ListEndOffsets, topic)[0] < end; time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				s.T.Fatalf("%s has not reached offset %d", topic, end)
			}
		}
	}
	await(1)
	began := time.Now()
	await(int64(16 * mebibytes))
	return time.Since(began)
}

func TestDistantMirrorFillsTheLink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1)
		primary.Sluice("topic create busy -p 1")
		primary.Sluice("topic create idle -p 20")
		primary.fill("busy", 80)
		bubble.SetDistances(bubble.Distances{Brokers: sourceDistance})
		s.Sluice("mirror create m --from " + primary.Bootstrap)

		// A connection in a bubble carries 4 MiB in half a round trip.
		const plain = 80 / 4 * sourceDistance / 2
		if took := s.copyTime("busy", 80); took > plain*10/8 {
			t.Errorf("the copy took %s, and a plain connection takes %s", took, plain)
		}
	})
}

func TestDistantMirrorSharesItsThrottle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1)
		primary.Sluice("topic create a b -p 1")
		primary.Sluice("topic create idle -p 20")
		primary.fill("a", 16)
		primary.fill("b", 16)
		bubble.SetDistances(bubble.Distances{Brokers: sourceDistance})
		s.Sluice("mirror create m --throttle 4194304 --from " + primary.Bootstrap)

		// At equal shares, each topic needs 6 s for 12 MiB.
		if took := s.copyTime("a", 12); took < 4500*time.Millisecond || took > 6500*time.Millisecond {
			t.Errorf("12 MiB of one of two topics took %s at 4 MiB/s", took)
		}
		if other := s.listed(s.ListEndOffsets, "b")[0] / 16; other < 10 {
			t.Errorf("the other topic has only %d MiB", other)
		}
	})
}

func TestDistantMirrorFindsLogStartsTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1)
		primary.Sluice("topic create trimmed -p 50")
		var starts kadm.Offsets
		for p := range int32(50) {
			primary.write(primary.kafka, "trimmed", p, 2)
			starts.Add(kadm.Offset{Topic: "trimmed", Partition: p, At: 1})
		}
		deleted, err := primary.DeleteRecords(t.Context(), starts)
		primary.Must(err)
		primary.Must(deleted.Error())

		bubble.SetDistances(bubble.Distances{Brokers: sourceDistance})
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		began := time.Now()
		s.awaitCopy(primary, "trimmed")
		if took := time.Since(began); took > 30*sourceDistance {
			t.Errorf("50 partitions took %s to begin", took)
		}
	})
}

func TestDistantMirrorChecksGapsTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const partitions = 40
		primary, s := startSite(t, 1, "log.cleaner.backoff.ms=100"), startSite(t, 1)
		primary.Sluice(fmt.Sprintf("topic create t -p %d -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01", partitions))
		writeAll := func(n int) {
			for p := range int32(partitions) {
				primary.write(primary.kafka, "t", p, n)
			}
		}
		writeAll(1)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.awaitCopy(primary, "t")
		s.Sluice("mirror pause m")

		writeAll(20)
		time.Sleep(time.Second)
		writeAll(1)
		primary.Poll("compaction", func() bool { return len(primary.read("t", kgo.ReadUncommitted())) <= 11*partitions })

		bubble.SetDistances(bubble.Distances{Brokers: sourceDistance})
		s.Sluice("mirror resume m")
		began := time.Now()
		s.awaitCopy(primary, "t")
		if took := time.Since(began); took > partitions/2*sourceDistance {
			t.Errorf("%d partitions with gaps took %s", partitions, took)
		}
	})
}
