package api

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/controller/config"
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

// Twenty-four connections repeat a write that waits, and the budget has room for about four.
func TestWaitingWritesLeaveMemoryToOthers(t *testing.T) {
	const size = 100 << 10
	transactional := func(w *writer) []kmsg.Request {
		o := batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: w.ID}}
		req := produceRequest(w.topic, -1, recordsOf(o, size), 0)
		req.TransactionID = &w.id
		req.Version = 12
		return []kmsg.Request{req}
	}
	plain := func(topic *Topic, acks int16) kmsg.Request {
		req := produceRequest(topic, acks, batchWith(batch.BuilderOptions{}, withSchema(1, string(make([]byte, size)))), 0)
		req.Version = 12
		return req
	}
	start := func(t *testing.T, o rigOptions) *rig {
		o.quiet = true
		o.config = map[string]string{"sluice.durability": "strict"}
		o.server = func(o *server.Options) { o.InflightBytes = 6 * size }
		return newRig(t, o)
	}

	for name, prepare := range map[string]func(*testing.T) (*rig, []kmsg.Request){
		"for a missing coordinator": func(t *testing.T) (*rig, []kmsg.Request) {
			r := start(t, rigOptions{peers: silent{}})
			return r, transactional(&writer{topic: r.create("t", 1), id: "x"})
		},
		"for a coordinator that cannot commit": func(t *testing.T) (*rig, []kmsg.Request) {
			r := start(t, rigOptions{})
			return r, transactional(newWriter(t, r))
		},
		"for an earlier request": func(t *testing.T) (*rig, []kmsg.Request) {
			r := start(t, rigOptions{})
			r.broker.Engine.SetAdmissionDelay(0) // The held syncs would also make the writes wait for admission, with their frames.
			w := newWriter(t, r)
			return r, []kmsg.Request{&kmsg.InitProducerIDRequest{TransactionalID: &w.id, TransactionTimeoutMillis: 1}, plain(w.topic, -1)}
		},
		"for a schema": func(t *testing.T) (*rig, []kmsg.Request) {
			r := start(t, rigOptions{})
			r.broker.Schemas = catalog.New(r.broker.Controller.Image, func(func(error)) {})
			return r, []kmsg.Request{plain(r.create("t", 1, config.ValueValidationKey, "true"), -1)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, requests := prepare(t)
				other := r.create("other", 1)
				r.hold()
				for range 24 {
					r.dial().repeat(requests)
				}
				time.Sleep(ordinaryWait / 2)

				began := time.Now()
				r.dial().send(plain(other, 0))
				synctest.Wait()
				if took := time.Since(began); took > 9*ordinaryWait || other.Partitions[0].LogEnd() != 1 {
					t.Errorf("after %v, the other producer's log ends at %d", took, other.Partitions[0].LogEnd())
				}
			})
		})
	}
}

// repeat sends requests three times in the background, and discards the responses.
func (c *client) repeat(requests []kmsg.Request) {
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = io.Copy(io.Discard, c.conn) })
	wg.Go(func() {
		for i := range 3 * len(requests) {
			_, _ = c.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, requests[i%len(requests)], 0))
		}
	})
	c.t.Cleanup(func() {
		_ = c.conn.Close()
		wg.Wait()
	})
}

// A rebalance may wait for minutes, and for members whose own requests need memory.
func TestWaitingJoinsLeaveMemoryToOthers(t *testing.T) {
	const size = 100 << 10
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true, server: func(o *server.Options) { o.InflightBytes = 6 * size }})
		topic := r.create("t", 1)
		r.dial().member("g") // It does not join again.

		join := joinRequest("g")
		join.Protocols[0].Metadata = make([]byte, size)
		for range 4 {
			r.dial().repeat([]kmsg.Request{join})
		}
		synctest.Wait()

		began := time.Now()
		write := produceRequest(topic, -1, recordsOf(batch.BuilderOptions{}, size), 0)
		resp := ask[*kmsg.ProduceResponse](r.dial(), write, 12)
		wantCode(t, "the write", resp.Topics[0].Partitions[0].ErrorCode, nil)
		if took := time.Since(began); took > ordinaryWait {
			t.Errorf("the write took %v", took)
		}
	})
}
