//go:build synctests

package isolation

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// checkOpen requires that a connection outlasts repeated questions about a topic. kcat exits when its last one is closed.
func (w wire) checkOpen(s *site.Site, topic string) {
	s.T.Helper()
	for range 10 {
		w.must(s, metadata(4, topic))
		w.must(s, metadata(12, topic))
		time.Sleep(500 * time.Millisecond)
	}
}

func TestSurvivorKeepsAnIdleProducer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3}, []int32{1})
		conn := dial(s, 3)

		s.Brokers[0].Kill()
		s.Brokers[1].Kill()
		conn.checkOpen(s, "t")
		dial(s, 3).checkOpen(s, "t")
	})
}

func TestLostControllerClosesNoConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{ReadyWithin: site.Patience})
		cluster.StartAll(t, slices.Concat(controllers, brokers))
		s := site.Of(t, brokers...)
		conn := dial(s, 1)

		controllers[0].Kill()
		conn.checkOpen(s, "unknown")
	})
}

func TestStopOfOneOfTwoClosesNoConnection(t *testing.T) {
	for stopped, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := start(t, 2)
				create(s, "t", []int32{int32(stopped + 1)})
				conn := dial(s, 2-stopped)

				s.Brokers[stopped].Stop()
				conn.checkOpen(s, "t")
			})
		})
	}
}

func TestFirstRejectionIsNotDelayed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{1, 2, 3}, []int32{1, 2, 3})
		conn := dial(s, 3)
		s.Brokers[1].Kill()

		req := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 0}, {Partition: 1}},
		}}}
		for i := range 2 {
			time.Sleep(15 * time.Second)
			began := time.Now()
			code := conn.must(s, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
			if took := time.Since(began); code != kerr.NotLeaderForPartition.Code || took > time.Second {
				t.Errorf("request %d: %v after %v", i+1, kerr.ErrorForCode(code), took)
			}
		}
	})
}
