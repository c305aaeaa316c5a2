package records

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker answers a repeated batch, as after a failover, with the batch's highest timestamp as its log append time.
func TestRepeatedBatchIsNotRestamped(t *testing.T) {
	sent := []*kgo.Record{{Timestamp: time.UnixMilli(2000)}, {Timestamp: time.UnixMilli(1000)}}

	var r Rejections
	for _, c := range []struct {
		appendTime int64
		want       bool
	}{{3000, true}, {-1, false}, {2000, false}} {
		resp := kmsg.ProduceResponse{Version: 7, Topics: []kmsg.ProduceResponseTopic{
			{Topic: "orders", Partitions: []kmsg.ProduceResponseTopicPartition{{LogAppendTime: c.appendTime}}},
		}}
		r.Forget()
		r.read(resp.AppendTo(make([]byte, 4)), resp.Version)

		if got := r.Restamped(sent); got != c.want {
			t.Errorf("with the log append time %d, Restamped is %t", c.appendTime, got)
		}
	}
}
