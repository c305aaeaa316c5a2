package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// A transactional write that waits for its coordinator must not keep the memory that other producers need.
func TestWaitingTransactionYieldsItsFrame(t *testing.T) {
	const size = 512 << 10
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{peers: silent{}, quiet: true, server: func(o *server.Options) { o.InflightBytes = size / 2 }})
		topic := r.create("t", 2)
		waiting, plain := r.dial(), r.dial()

		records := recordsOf(batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: 1000}}, size)
		req := produceRequest(topic, -1, records, 0)
		req.TransactionID, req.Version = new("x"), 12
		waiting.send(req)
		time.Sleep(3 * time.Second)

		began := time.Now()
		resp := ask[*kmsg.ProduceResponse](plain, produceRequest(topic, -1, recordsOf(batch.BuilderOptions{}, size), 1), 12)
		wantCode(t, "the plain write", resp.Topics[0].Partitions[0].ErrorCode, nil)
		if took := time.Since(began); took > 2*lastRetryPause {
			t.Errorf("the plain write took %v", took)
		}

		resp = waiting.receive(req).(*kmsg.ProduceResponse)
		wantCode(t, "the transactional write", resp.Topics[0].Partitions[0].ErrorCode, kerr.NotEnoughReplicas)
	})
}
