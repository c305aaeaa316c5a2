package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// lockDuration is short, so that pauses make acquisition locks expire.
const lockDuration = time.Second

// shareConsumer is a member of a share group, with one fetch or acknowledgement in flight. It connects to any broker
// that claims to lead, including a deposed one.
type shareConsumer struct {
	q     *queue
	group string

	member      string // empty before the first step and after a kill
	memberEpoch int32
	assigned    bool
	heartbeatAt time.Time

	session *shareSession
}

// shareSession is a connection and its share session.
type shareSession struct {
	broker   *Broker
	boot     int
	conn     uint64
	epoch    int32
	held     []*queuecheck.Delivery
	waiting  bool
	resumeAt time.Time // the end of a pause, or the timeout of the request in flight
}

func (c *shareConsumer) step() {
	w, s := c.q.w, c.session
	c.heartbeat()
	switch {
	case s == nil:
		c.connect()
	case !w.healing && w.chance(8):
		w.note("%s is killed with %d records", c.member, len(s.held))
		if w.chance(500) { // otherwise the broker does not notice
			c.disconnect()
		}
		*c = shareConsumer{q: c.q, group: c.group}
	case !s.broker.running(s.boot):
		c.disconnect()
	case w.clock.Now().Before(s.resumeAt):
	case s.waiting:
		c.disconnect()
	case !w.healing && w.chance(10):
		s.resumeAt = w.clock.Now().Add(time.Duration(w.rng.Int64N(int64(2 * lockDuration))))
	case len(s.held) > 0 && w.chance(400):
		c.acknowledge(s)
	default:
		c.fetch(s)
	}
}

func (c *shareConsumer) heartbeat() {
	w := c.q.w
	if w.clock.Now().Before(c.heartbeatAt) {
		return
	}
	b := c.q.offsets.client.leader()
	if b == nil {
		return
	}
	if c.member == "" {
		c.q.lastID++
		c.member = fmt.Sprint(c.group, "-", c.q.lastID)
	}
	c.heartbeatAt = w.clock.Now().Add(300 * time.Millisecond)
	boot, req := b.boot, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: c.group, MemberID: c.member, MemberEpoch: c.memberEpoch, SubscribedTopicNames: []string{c.q.source.tp.Topic},
	}
	b.api.Groups.ShareHeartbeat(group.Client{}, req, func(r *kmsg.ShareGroupHeartbeatResponse) {
		switch {
		case !b.running(boot) || c.member != req.MemberID:
		case r.ErrorCode == 0:
			if c.memberEpoch = r.MemberEpoch; r.Assignment != nil {
				c.assigned = len(r.Assignment.TopicPartitions) > 0
			}
		case !kerr.IsRetriable(kerr.ErrorForCode(r.ErrorCode)):
			c.memberEpoch = 0
		}
	})
}

func (c *shareConsumer) connect() {
	w := c.q.w
	for _, i := range w.rng.Perm(len(w.brokers)) {
		if b := w.brokers[i]; c.assigned && b.serving() && b.engine.Get(c.q.source.tp.Topic, 0) != nil {
			c.q.lastID++
			c.session = &shareSession{broker: b, boot: b.boot, conn: c.q.lastID}
			return
		}
	}
}

func (c *shareConsumer) disconnect() {
	s := c.session
	if c.session = nil; s != nil && s.broker.running(s.boot) {
		s.broker.api.Shares.Disconnected(s.conn)
	}
}

// ackBatch has the fields of an acknowledgement batch of either request.
type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// begin starts a request that acknowledges all held records. Call confirm with the error code for them.
func (c *shareConsumer) begin(s *shareSession) (acks []ackBatch, confirm func(code int16)) {
	w, held, member := c.q.w, s.held, c.member
	s.held, s.waiting, s.resumeAt = nil, true, w.clock.Now().Add(2*time.Second)
	for _, d := range held {
		d.Ack, d.AckSent = queuecheck.ChooseAck(w.rng, d.Offset), w.clock.Now()
		if n := len(acks); n == 0 || acks[n-1].LastOffset+1 != d.Offset {
			acks = append(acks, ackBatch{FirstOffset: d.Offset})
		}
		last := &acks[len(acks)-1]
		last.LastOffset, last.AcknowledgeTypes = d.Offset, append(last.AcknowledgeTypes, int8(d.Ack))
	}
	return acks, func(code int16) {
		if len(held) > 0 {
			w.note("%s acknowledged %v on %d: error %d", member, acks, s.broker.node, code)
		}
		for _, d := range held {
			if code == 0 {
				d.Confirmed = w.clock.Now()
			}
		}
	}
}

// end handles a response. After an error the next step disconnects.
func (s *shareSession) end(code int16) {
	s.epoch, s.waiting, s.resumeAt = s.epoch+1, code != 0, time.Time{}
}

func (c *shareConsumer) acknowledge(s *shareSession) {
	acks, confirm := c.begin(s)
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
	}
	s.broker.api.Shares.Acknowledge(&kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: new(c.group), MemberID: new(c.member), ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: c.q.source.id.Topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}},
	}, nil, func(r *kmsg.ShareAcknowledgeResponse) {
		if s.end(r.ErrorCode); r.ErrorCode == 0 && s.broker.running(s.boot) {
			confirm(r.Topics[0].Partitions[0].ErrorCode)
		}
	})
}

func (c *shareConsumer) fetch(s *shareSession) {
	w := c.q.w
	acks, confirm := c.begin(s)
	requested := w.clock.Now()
	s.broker.api.Shares.Fetch(context.Background(), nil, s.conn, &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(c.group), MemberID: new(c.member), ShareSessionEpoch: s.epoch,
		MaxWaitMillis: 200 * w.rng.Int32N(3), MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 1 + w.rng.Int32N(20),
		ShareAcquireMode: int8(w.rng.IntN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: c.q.source.id.Topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}},
		}},
	}, nil, func(result *share.FetchResult) {
		r, err := result.Inline()
		switch {
		case !s.broker.running(s.boot):
		case err != nil: // a server closes the connection
			s.end(kerr.NetworkException.Code)
		case len(r.Topics) == 0:
			s.end(r.ErrorCode)
		default:
			p := &r.Topics[0].Partitions[0]
			s.end(p.ErrorCode)
			confirm(p.AcknowledgeErrorCode)
			c.receive(s, p, requested)
		}
	})
}

// receive records the deliveries of a response, even if the consumer has given up on it.
func (c *shareConsumer) receive(s *shareSession, p *kmsg.ShareFetchResponseTopicPartition, requested time.Time) {
	if len(p.AcquiredRecords) == 0 {
		return
	}
	w, values := c.q.w, map[int64]string{}
	w.note("%s acquired %v on %d", c.member, p.AcquiredRecords, s.broker.node)
	if err := eachRecord(p.Records, func(rec *batch.Record) error {
		values[int64(rec.Offset)] = string(rec.Value)
		return nil
	}); err != nil {
		w.fail("queue", "invalid records from %d: %v", s.broker.node, err)
	}
	for _, a := range p.AcquiredRecords {
		for off := a.FirstOffset; off <= a.LastOffset; off++ {
			s.held = append(s.held, &queuecheck.Delivery{
				Position: queuecheck.Position{Offset: off}, Group: c.group, Value: values[off],
				Requested: requested, Received: w.clock.Now(), BrokerTime: s.broker.clock.Now(),
			})
		}
	}
	c.q.history.Deliveries = append(c.q.history.Deliveries, s.held...)
}
