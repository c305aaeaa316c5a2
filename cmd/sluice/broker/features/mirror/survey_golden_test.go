package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestGoldenMethod(t *testing.T) {
	if method.ID != 0x520 || method.StreamLimit == 0 {
		t.Errorf("the id or the kind of method %#x has changed", method.ID)
	}
	hosttest.Golden(t, method.Request, surveyRequest{Mirror: "m", Image: 7, Step: stepSettle, Producers: []int64{1}},
		`{"mirror":"m","image":7,"step":"settle","producers":[1]}`)
	hosttest.Golden(t, method.Response, report{
		Partitions:   []mirrors.Partition{{Topic: "t", Partition: 1, Leader: 2, State: mirrors.Stopped, Reason: "r", End: 3, SourceEnd: 4, Lag: 1, SeenMs: 5}},
		Notes:        notes{{Topic: "t", Group: "g", Text: "x", Blocking: true}},
		Transactions: []transaction{{Topic: "t", Partition: 1, Producer: 2, Epoch: 3, First: 4, LastMs: 5}},
		Shards:       []int32{6},
	}, `{"partitions":[{"topic":"t","partition":1,"leader":2,"state":"stopped","reason":"r","end_offset":3,"source_end_offset":4,"lag":1,`+
		`"source_seen_ms":5}],"notes":[{"topic":"t","group":"g","text":"x","blocking":true}],`+
		`"transactions":[{"topic":"t","partition":1,"producer":2,"epoch":3,"first":4,"lastMs":5}],"shards":[6]}`)
}
