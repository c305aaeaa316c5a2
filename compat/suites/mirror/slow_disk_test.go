//go:build synctests

package mirror

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// slowCopy starts a distant mirror whose disks take seconds to write one response of the topic "busy".
func slowCopy(t *testing.T, primary *side, nodes int) *side {
	s := startSite(t, nodes, "sluice.wal.max.bytes=0", "default.replication.factor="+strconv.Itoa(nodes))
	for _, b := range s.Brokers {
		bubble.LimitDisk(b, "busy", 3<<20)
	}

	bubble.SetDistances(bubble.Distances{Brokers: sourceDistance})
	s.Sluice("mirror create m --from " + primary.Bootstrap)
	return s
}

// busyEnd returns the end offset of the topic "busy".
func (s *side) busyEnd() int64 { return s.listed(s.ListEndOffsets, "busy")[0] }

func (s *side) pauseAndResume() {
	s.Sluice("mirror pause m")
	s.Sluice("mirror resume m")
}

func TestSlowCopyIsInterruptedWithinAResponse(t *testing.T) {
	const records = 256
	for name, c := range map[string]struct {
		nodes     int
		interrupt func(s *side)
		promoted  bool
	}{
		"pause":     {nodes: 1, interrupt: (*side).pauseAndResume},
		"failover":  {nodes: 3, interrupt: func(s *side) { s.Leader("busy").Kill() }},
		"promotion": {nodes: 1, interrupt: func(s *side) { s.Sluice("mirror promote m --yes --force") }, promoted: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				primary := startSite(t, 1)
				primary.Sluice("topic create busy -p 1")
				producer := primary.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
				var backlog []*kgo.Record
				for i := range records {
					backlog = append(backlog, &kgo.Record{Topic: "busy", Key: []byte(strconv.Itoa(i)), Value: make([]byte, 64<<10)})
				}
				for chunk := range slices.Chunk(backlog, 8) {
					primary.Must(producer.ProduceSync(t.Context(), chunk...).FirstErr())
				}

				s := slowCopy(t, primary, c.nodes)
				s.Poll("a part of the copy", func() bool { return s.busyEnd() >= records/4 })
				if end := s.busyEnd(); end == records {
					t.Fatal("the copy has ended before the interruption")
				}
				c.interrupt(s)

				want := int64(records)
				if c.promoted {
					want = s.busyEnd()
					time.Sleep(10 * time.Second)
				} else {
					s.Poll("the whole copy", func() bool { return s.busyEnd() >= records })
				}

				got := s.read("busy", kgo.ReadUncommitted())
				if int64(len(got)) != want {
					t.Errorf("the copy has %d records, want %d", len(got), want)
				}
				for i, r := range got {
					if r.Offset != int64(i) || string(r.Key) != strconv.Itoa(i) {
						t.Fatalf("record %d has the offset %d and the key %s", i, r.Offset, r.Key)
					}
				}
			})
		})
	}
}

func TestSlowCopyIsNotStalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const mebibytes = 80
		primary := startSite(t, 1)
		primary.Sluice("topic create busy idle -p 1")
		primary.fill("busy", mebibytes)

		s := slowCopy(t, primary, 1)
		for began := time.Now(); s.busyEnd() < 16*mebibytes; time.Sleep(time.Second) {
			found := s.Health()
			if slices.ContainsFunc(found, func(f site.Finding) bool { return f.Kind == "mirror_stalled" }) || time.Since(began) > time.Minute {
				t.Fatalf("after %v, health lists %+v", time.Since(began), found)
			}
		}
	})
}

func TestSlowCopyDoesNotHoldOtherPartitions(t *testing.T) {
	const mebibytes, limit = 80, 12 * time.Second
	for _, partitions := range []int{1, 3, 12} {
		t.Run(strconv.Itoa(partitions), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				primary := startSite(t, 1)
				primary.Sluice("topic create busy -p " + strconv.Itoa(partitions))
				primary.Sluice("topic create light -p 1")
				primary.fill("busy", mebibytes)

				s := slowCopy(t, primary, 1)
				copied := func() (records int64) {
					for _, end := range s.listed(s.ListEndOffsets, "busy") {
						records += end
					}
					return records
				}
				s.Poll("the copy to begin", func() bool { return copied() > 0 })

				var longest time.Duration
				for sent := int64(1); copied() < 16*mebibytes; sent++ {
					primary.Sluice("produce light", "record")
					began := time.Now()
					s.Poll("the light record", func() bool { return s.listed(s.ListEndOffsets, "light")[0] == sent })
					longest = max(longest, time.Since(began))
				}

				t.Logf("the longest delay was %v", longest)
				if longest > limit {
					t.Errorf("a record beside the slow partitions took %v, want at most %v", longest, limit)
				}
			})
		})
	}
}
