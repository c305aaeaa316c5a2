package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDescribeProducers(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	wantCode(t, "produce", w.produce(12).ErrorCode, nil)
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0, 9}}}
	got := ask[*kmsg.DescribeProducersResponse](w.c, req, 0).Topics[0].Partitions
	wantCode(t, "no such partition", got[1].ErrorCode, kerr.UnknownTopicOrPartition)
	if len(got[0].ActiveProducers) != 1 {
		t.Fatalf("%+v", got[0])
	}
	if a := got[0].ActiveProducers[0]; a.ProducerID != int64(w.ID) || a.LastSequence != 1 || a.CurrentTxnStartOffset != 0 {
		t.Errorf("%+v", a)
	}
}

func TestDescribeProducersIgnoresRepeats(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0, 0}}, {Topic: "t", Partitions: []int32{0}}}
	described := 0
	for _, topic := range ask[*kmsg.DescribeProducersResponse](w.c, req, 0).Topics {
		described += len(topic.Partitions)
	}
	if described != 1 {
		t.Errorf("the partition is described %d times", described)
	}
}
