package marker

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/txn/internal/peer"
)

// Peers are the other brokers of the cluster.
type Peers interface {
	// Leader is who leads a partition, and in which epoch; false when nobody is known to.
	Leader(id kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool)
	// Call asks another broker; see Method.
	Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
}

const (
	// Method is the call that carries a WriteTxnMarkersRequest, answered by Handle.
	Method uint16 = 0x300
	// callVersion is the version of that request between brokers.
	callVersion = 2
	// patience is how long a call waits for markers to be committed before it is answered without them (K4), and
	// longPatience the same in the lane of those that were late before. It is less than the timeout of a call.
	// Neither follows the distance: the leader measures them, and a commit takes one round trip.
	patience     = 500 * time.Millisecond
	longPatience = 8 * time.Second
	// bucketPatience covers a commit that falls back from the bucket to the direct path.
	bucketPatience = 3 * time.Second
)

// lane is a way to a broker: partitions that are slow to commit have one of their own (K4).
type lane struct {
	to   kafkaproto.NodeID
	slow bool
	// throughBucket separates the transactions with a partition whose every commit waits for object storage.
	throughBucket bool
}

// letter is one transaction's markers on their way to a broker; took gets nil when there was no answer.
type letter struct {
	shard      kafkaproto.PartitionID
	marker     kmsg.WriteTxnMarkersRequestMarker
	took       func(*kmsg.WriteTxnMarkersResponseMarker)
	partitions int // in marker, at most peer.MaxPartitions
}

// post has a queue for each lane (K2). A call carries the whole queue, so distance delays a marker by at most one call.
type post struct {
	w     *Writer
	peers *peer.Caller

	mu     sync.Mutex
	queues map[lane][]letter // one with a queue, also an empty one, has a call in flight
	slow   map[kafkaproto.TopicPartition]bool
	calls  uint64 // the number of the last call, to whomever (K3)
}

func (p *post) init(w *Writer) {
	p.w, p.queues, p.slow = w, make(map[lane][]letter), make(map[kafkaproto.TopicPartition]bool)
	p.peers = peer.NewCaller(func(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
		return w.o.Peers.Call(ctx, to, method, body)
	}, w.o.Ask)
}

func (p *post) close() { p.peers.Close() }

// isSlow tells whether the last marker for a partition was not committed in time.
func (p *post) isSlow(tp kafkaproto.TopicPartition) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slow[tp]
}

func (p *post) setSlow(tp kafkaproto.TopicPartition, slow bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.slow, tp); slow {
		p.slow[tp] = true
	}
}

func (p *post) send(to lane, l letter) {
	p.mu.Lock()
	q, busy := p.queues[to]
	p.queues[to] = append(q, l)
	p.mu.Unlock()
	if !busy {
		p.deliver(to)
	}
}

// take removes the letters for one call from a queue. An empty queue becomes idle.
func (p *post) take(to lane) []letter {
	p.mu.Lock()
	defer p.mu.Unlock()
	q, n := p.queues[to], 0
	if len(q) == 0 {
		delete(p.queues, to)
		return nil
	}
	for room := peer.MaxPartitions; n < len(q) && q[n].partitions <= room; n++ {
		room -= q[n].partitions
	}
	p.queues[to] = q[n:]
	return q[:n]
}

// deliver sends what is in a queue until it is empty.
func (p *post) deliver(to lane) {
	batch := p.take(to)
	if batch == nil {
		return
	}
	p.peers.Send(to.to, Method, p.encode(to, batch), func(body []byte, err error) {
		var answers []kmsg.WriteTxnMarkersResponseMarker
		if err == nil {
			answers, err = p.decode(to, batch, body)
		}
		if err != nil {
			p.w.log.Info("markers not delivered yet", "node", to.to, "transactions", len(batch), "error", err)
		}
		for i := range batch {
			if err != nil {
				batch[i].took(nil)
			} else {
				batch[i].took(&answers[i])
			}
		}
		p.deliver(to)
	})
}

func (p *post) encode(to lane, batch []letter) []byte {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Version = callVersion
	number, wait := p.number(), patience
	switch {
	case to.slow:
		wait = longPatience
	case to.throughBucket:
		wait = bucketPatience
	}
	for i := range batch {
		stamp(&batch[i].marker, batch[i].shard, number)
		batch[i].marker.UnknownTags.Set(tagPatience, binary.BigEndian.AppendUint32(nil, uint32(wait.Milliseconds())))
		req.Markers = append(req.Markers, batch[i].marker)
	}
	return req.AppendTo(nil)
}

func (p *post) decode(to lane, batch []letter, body []byte) ([]kmsg.WriteTxnMarkersResponseMarker, error) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Version = callVersion
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("response of node %d: %w", to.to, err)
	}
	if len(resp.Markers) != len(batch) {
		return nil, fmt.Errorf("node %d responded for %d of %d transactions", to.to, len(resp.Markers), len(batch))
	}
	for i := range resp.Markers {
		p.heard(tagOf(&resp.Markers[i].UnknownTags, tagHeard))
	}
	return resp.Markers, nil
}

// number is that of the next call.
func (p *post) number() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls++
	return p.calls
}

// heard goes on above the number of a later call that a leader has had: this broker was started anew, and leads
// the shard in the same epoch as before.
func (p *post) heard(latest []byte) {
	if len(latest) == 8 {
		p.mu.Lock()
		p.calls = max(p.calls, binary.BigEndian.Uint64(latest))
		p.mu.Unlock()
	}
}

// Handle answers Method for another broker.
func (w *Writer) Handle(ctx context.Context, body []byte) ([]byte, error) {
	return task.Await(ctx, func(reply func([]byte, error)) { w.Serve(body, reply) })
}

// Serve is the non-blocking form of Handle.
func (w *Writer) Serve(body []byte, reply func([]byte, error)) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Version = callVersion
	if err := req.ReadFrom(body); err != nil {
		reply(nil, fmt.Errorf("markers: %w", err))
		return
	}
	w.writeInOrder(req, func(resp *kmsg.WriteTxnMarkersResponse) { reply(resp.AppendTo(nil), nil) })
}
