package api

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
)

// TestLeaderNotReady: who is elected and has committed nothing yet may have a log that ends before what was shown
// elsewhere. It does not say where the log ends, nor who writes to it, and gives it to no coordinator; it does once it
// is ready, and who waits for that is answered then.
func TestLeaderNotReady(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		r.withOthers()
		topic, id, v := r.replicated("t")
		p := topic.Partitions[0]
		v.full.Store(true)
		v.willing.Store(true)
		for r.broker.Engine.Campaign(id, 0); !p.Leadership().Leading; {
			time.Sleep(time.Millisecond)
		}
		c := r.dial()
		epochEnd := kmsg.NewPtrOffsetForLeaderEpochRequest()
		epochEnd.Version = 4
		epochEnd.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t",
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: int32(p.LeaderEpoch())}}}}
		deletion := func(to int64) int16 {
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: to}}}}
			return ask[*kmsg.DeleteRecordsResponse](c, req, 2).Topics[0].Partitions[0].ErrorCode
		}
		producers := kmsg.NewPtrDescribeProducersRequest()
		producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}

		began := time.Now()
		got := ask[*kmsg.OffsetForLeaderEpochResponse](c, epochEnd, 4).Topics[0].Partitions[0]
		wantCode(t, "end of an epoch", got.ErrorCode, kerr.NotLeaderForPartition)
		if took := time.Since(began); got.EndOffset != -1 || took != electionPatience {
			t.Errorf("after %s: %+v", took, got)
		}

		r.broker.Engine.BrokerRoundTrip(8, 50*time.Millisecond)
		began = time.Now()
		ask[*kmsg.OffsetForLeaderEpochResponse](c, epochEnd, 4)
		if took, want := time.Since(began), electionPatience+150*time.Millisecond; took != want {
			t.Errorf("with brokers 50 ms apart, the request waits for %s, want %s", took, want)
		}
		r.broker.Engine.BrokerRoundTrip(8, 0)

		wantCode(t, "latest offset", c.listOne(9, listRequest(topic, 0, listLatest)).ErrorCode, kerr.OffsetNotAvailable)
		wantCode(t, "fetch above the end", c.fetchOne(10, asking{topic: topic, offset: 4}).ErrorCode, kerr.OffsetNotAvailable)
		below := asking{topic: topic, offset: -1} // The log is empty.
		wantCode(t, "fetch below the start", c.fetchOne(12, below).ErrorCode, kerr.OffsetOutOfRange)
		wantCode(t, "delete all", deletion(-1), kerr.NotLeaderForPartition)
		wantCode(t, "delete above the end", deletion(4), kerr.NotLeaderForPartition)
		wantCode(t, "producers", ask[*kmsg.DescribeProducersResponse](c, producers, 0).Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
		if _, err := coord.OnPartition(p); !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			t.Errorf("a coordinator gets the log: %v", err)
		}

		c.send(epochEnd)
		v.full.Store(false)
		r.fill(topic, 0, 1, 10)
		got = c.receive(epochEnd).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 || got.EndOffset != 1 {
			t.Errorf("when it is ready: %+v", got)
		}
		wantCode(t, "delete above the end", deletion(4), kerr.OffsetOutOfRange)
		if _, err := coord.OnPartition(p); err != nil {
			t.Error(err)
		}
	})
}
