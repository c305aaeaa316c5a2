package sim

import (
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

const listenerName = "PLAINTEXT"

// errProcessEnded unwinds a handler that was suspended when its broker crashed.
var errProcessEnded = errors.New("the process has ended")

// frontend passes encoded requests to the handlers of one run of a broker. It implements task.Scheduler.
type frontend struct {
	b      *Broker
	boot   int
	server *server.Server
	open   []*connection
	yield  func(ready func() bool) bool // suspends the handler that is running
}

// connection carries one request and its response.
type connection struct {
	net.Conn // nil: the server calls only the methods below
	received []byte
	exchange server.Exchange
	done     func(response []byte)

	// A handler that can block runs as a coroutine.
	ready  func() bool // nil unless the handler is suspended
	resume func() (func() bool, bool)
	stop   func()
}

func (c *connection) Write(b []byte) (int, error) {
	c.received = append(c.received, b...)
	return len(b), nil
}

func (*connection) Close() error                     { return nil }
func (*connection) LocalAddr() net.Addr              { return &net.UnixAddr{Name: "broker"} }
func (*connection) RemoteAddr() net.Addr             { return &net.UnixAddr{Name: "client"} }
func (*connection) SetReadDeadline(time.Time) error  { return nil }
func (*connection) SetWriteDeadline(time.Time) error { return nil }

// listen connects the frontend to the handlers.
func (f *frontend) listen(h server.Handler) (err error) {
	f.server, err = server.New(server.Options{
		Handler: h, Clock: f.b.clock, Poison: true,
		Listeners: []server.Listener{{Name: listenerName, Protocol: server.Plaintext, Addr: "broker:9092"}},
	})
	return err
}

// Go implements task.Scheduler.
func (f *frontend) Go(task func()) {
	f.b.w.clock.AfterFunc(0, func() {
		if f.b.running(f.boot) {
			task()
		}
	})
}

// Wait implements task.Scheduler.
func (f *frontend) Wait(ready func() bool) {
	yield := f.yield
	if !ready() && !yield(ready) {
		panic(errProcessEnded)
	}
	f.yield = yield
}

// submit serves a frame. If the handler responds at once, done is called before submit returns.
func (f *frontend) submit(frame []byte, mayBlock bool, done func([]byte)) {
	c := &connection{done: done}
	if mayBlock {
		c.resume, c.stop = iter.Pull(func(yield func(func() bool) bool) {
			defer func() {
				if r := recover(); r != nil && r != any(errProcessEnded) {
					panic(r)
				}
			}()
			f.yield = yield
			c.exchange = f.server.Exchange(c, frame)
		})
		c.ready, _ = c.resume()
	} else {
		c.exchange = f.server.Exchange(c, frame)
	}
	if c.ready == nil && c.exchange.Poll() {
		f.deliver(c)
	} else {
		f.open = append(f.open, c)
	}
}

// poll resumes handlers and delivers responses. It reports whether it did either.
func (f *frontend) poll() (worked bool) {
	for i := 0; i < len(f.open); i++ {
		c := f.open[i]
		if c.ready != nil && c.ready() {
			c.ready, _ = c.resume()
			worked = true
		}
		if c.ready == nil && c.exchange.Poll() {
			f.open = slices.Delete(f.open, i, i+1)
			i--
			f.deliver(c)
			worked = true
		}
	}
	return worked
}

func (f *frontend) deliver(c *connection) {
	c.exchange.Close()
	if f.b.running(f.boot) {
		c.done(c.received)
	}
}

// close drops all requests.
func (f *frontend) close() {
	for _, c := range f.open {
		if c.ready != nil {
			c.stop()
		} else {
			c.exchange.Close()
		}
	}
	f.open = nil
}

// request sends a request to a serving broker. done receives nil if the broker closes the connection without a response,
// and is never called if the broker crashes.
func (b *Broker) request(req kmsg.Request, done func(kmsg.Response)) {
	const sizeBytes = 4
	headerBytes := 4
	if req.IsFlexible() {
		headerBytes++
	}

	sent := b.w.clock.Now()
	produce, isProduce := req.(*kmsg.ProduceRequest)
	frame := new(kmsg.RequestFormatter).AppendRequest(nil, req, 0)
	b.front.submit(frame[sizeBytes:], isProduce && produce.TransactionID != nil, func(data []byte) {
		if len(data) == 0 {
			done(nil)
			return
		}
		resp := req.ResponseKind()
		if err := resp.ReadFrom(data[sizeBytes+headerBytes:]); err != nil {
			b.w.fail("protocol", "%s sends a malformed %T: %v", b, resp, err)
		}
		b.w.names.response(b, req, resp, b.w.clock.Now().Sub(sent))
		done(resp)
	})
}

// errDisconnected is the outcome of a request without a response.
var errDisconnected = errors.New("the broker closed the connection")

// produceOptions are the fields of a Produce request that differ between clients.
type produceOptions struct {
	acks          int16
	transactional *string
	old           bool // version 6, with which a client needs no name to have its first batch protected
}

// produce sends one batch, addressed by topic name or by topic id.
func (b *Broker) produce(p *Part, records batch.Batch, o produceOptions, done func(kafkaproto.Offset, error)) {
	req := &kmsg.ProduceRequest{
		Version: 12 + int16(b.w.rng.IntN(2)), Acks: o.acks, TransactionID: o.transactional, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: p.tp.Topic, TopicID: p.id.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}},
	}
	if o.old {
		req.Version = 6
	}
	b.request(req, func(r kmsg.Response) {
		if r == nil {
			done(-1, errDisconnected)
			return
		}
		result := r.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		done(kafkaproto.Offset(result.BaseOffset), kerr.ErrorForCode(result.ErrorCode))
	})
}

// fetchOptions are the fields of a Fetch request that differ between clients.
type fetchOptions struct {
	offset        kafkaproto.Offset
	epoch         kafkaproto.LeaderEpoch
	readCommitted bool
	wait          time.Duration
}

type fetched = kmsg.FetchResponseTopicPartition

// fetch reads partition 0 of a topic or view, without a fetch session.
func (b *Broker) fetch(topic string, o fetchOptions, done func(*fetched, error)) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.CurrentLeaderEpoch, part.PartitionMaxBytes = int64(o.offset), int32(o.epoch), 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.SessionEpoch, req.IsolationLevel = 12, -1, -1, isolation(o.readCommitted)
	req.MinBytes, req.MaxWaitMillis = 1, int32(o.wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	if t := b.w.newest.Topic(topic); t != nil && b.w.chance(500) {
		req.Version, req.Topics[0].TopicID = 18, t.ID
	}
	b.request(req, func(r kmsg.Response) {
		if r == nil {
			done(nil, errDisconnected)
			return
		}
		result := &r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		done(result, kerr.ErrorForCode(result.ErrorCode))
	})
}

// The special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

func (b *Broker) listOffset(topic string, timestamp int64, done func(kafkaproto.Offset, error)) {
	req := &kmsg.ListOffsetsRequest{Version: 10, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
	b.request(req, func(r kmsg.Response) {
		if r == nil {
			done(-1, errDisconnected)
			return
		}
		result := r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		done(kafkaproto.Offset(result.Offset), kerr.ErrorForCode(result.ErrorCode))
	})
}

// findLeader sends Metadata. As for a real client, the leader is usable only if the response lists its address.
func (b *Broker) findLeader(p *Part, done func(*Broker, kafkaproto.LeaderEpoch, error)) {
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &p.tp.Topic}}}
	b.request(req, func(r kmsg.Response) {
		resp, ok := r.(*kmsg.MetadataResponse)
		if !ok {
			done(nil, 0, errDisconnected)
			return
		}
		if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
			done(nil, 0, err)
			return
		}
		part := resp.Topics[0].Partitions[0]
		listed := slices.ContainsFunc(resp.Brokers, func(n kmsg.MetadataResponseBroker) bool { return n.NodeID == part.Leader })
		switch leader := kafkaproto.NodeID(part.Leader); {
		case part.ErrorCode != 0:
			done(nil, 0, kerr.ErrorForCode(part.ErrorCode))
		case !listed:
			done(nil, 0, fmt.Errorf("the leader, broker %d, is not listed", leader))
		case !b.w.broker(leader).serving():
			done(nil, 0, fmt.Errorf("the leader, broker %d, is down", leader))
		default:
			done(b.w.broker(leader), kafkaproto.LeaderEpoch(part.LeaderEpoch), nil)
		}
	})
}

func isolation(readCommitted bool) int8 {
	if readCommitted {
		return 1
	}
	return 0
}
