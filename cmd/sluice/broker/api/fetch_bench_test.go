package api

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// BenchmarkFetch measures a fetch of eight partitions, with the client's allocations for reading the frame.
func BenchmarkFetch(b *testing.B) {
	for name, size := range map[string]int{"copied": 100, "ranges": sendfileFrom} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b, rigOptions{})
			topic, c := r.create("t", 8), r.dial()
			var asks []asking
			for n := range int32(8) {
				r.fill(topic, n, 1, size)
				asks = append(asks, asking{topic: topic, partition: n})
			}
			req := fetchOf(asks...)
			req.SetVersion(17)
			raw := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
			b.ReportAllocs()
			for b.Loop() {
				c.write(raw)
				if frame, err := c.frame(); err != nil || len(frame) < 8*size {
					b.Fatal(len(frame), err)
				}
			}
		})
	}
}

// tailingConsumer has a fetch session that is at the end of all partitions of some topics.
type tailingConsumer struct {
	session
	r        *rig
	producer *client
	asks     []asking
	record   batch.Batch
	turn     int
}

func newTailingConsumer(r *rig, topics, partitions int) *tailingConsumer {
	c := &tailingConsumer{
		session: session{c: r.dial(), version: 17}, r: r, producer: r.dial(), record: recordsOf(batch.BuilderOptions{}, 100),
	}
	for i := range topics {
		topic := r.create(fmt.Sprintf("t-%d-%d-%d", topics, partitions, i), int32(partitions))
		for n := range int32(partitions) {
			r.fill(topic, n, 1, 100)
			epoch := int32(topic.Partitions[n].LeaderEpoch())
			c.asks = append(c.asks, asking{topic: topic, partition: n, offset: 1, epoch: epoch, lastEpoch: epoch})
		}
	}
	c.fetch(nil, c.asks...)
	return c
}

// deliverOne parks a fetch, produces a record to the next partition and receives it.
func (c *tailingConsumer) deliverOne() {
	req := fetchOf(c.asks[c.turn])
	req.Version, req.SessionID, req.SessionEpoch, req.MaxWaitMillis = c.version, c.id, c.epoch, 5000
	c.c.send(req)
	c.epoch++
	for !c.r.hasParkedFetch() {
		runtime.Gosched()
	}

	c.turn = (c.turn + 7) % len(c.asks)
	next := &c.asks[c.turn]
	ask[*kmsg.ProduceResponse](c.producer, produceRequest(next.topic, 1, c.record, next.partition), 12)
	got := flatFetch(c.c.receive(req).(*kmsg.FetchResponse))
	if len(got) != 1 || len(got[0].RecordBatches) != len(c.record) {
		c.r.t.Fatalf("got %+v, want one record", got)
	}
	next.offset++
}

func (r *rig) hasParkedFetch() bool {
	for info := range r.broker.conns.Range {
		if len(info.(*ClientInfo).waiting()) > 0 {
			return true
		}
	}
	return false
}

// BenchmarkSessionFetch measures the delivery of one record to a waiting consumer, with the work of both clients.
// With -cpu 1, the time is the CPU time.
func BenchmarkSessionFetch(b *testing.B) {
	for _, shape := range []struct{ topics, partitions int }{{1, 1}, {1, 300}, {30, 10}} {
		b.Run(fmt.Sprintf("topics=%d/partitions=%d", shape.topics, shape.topics*shape.partitions), func(b *testing.B) {
			c := newTailingConsumer(newRig(b, rigOptions{quiet: true}), shape.topics, shape.partitions)
			b.ReportAllocs()
			for b.Loop() {
				c.deliverOne()
			}
		})
	}
}
