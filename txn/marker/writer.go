package marker

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/internal/peer"
)

// Options is what a Writer is made of.
type Options struct {
	Engine *engine.Engine
	Clock  clock.Clock
	Logger *slog.Logger
	// Topic finds a topic of the metadata by name; nil when it is not there.
	Topic func(name string) *meta.Topic
	// Mirrored, if set, reports whether a topic is mirrored in the same metadata.
	Mirrored func(name string) bool
	// Refresh calls back when Topic knows all that was committed before the call.
	Refresh func(done func(error))
	// EndOffsets ends a transaction on a partition of __consumer_offsets that is led here.
	EndOffsets func(partition int32, m coord.Marker, done func(error))
	// Peers are the other brokers; nil: there are none.
	Peers Peers
	// Ask, if set, replaces the blocking call to another broker. It calls done once, after it has returned.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
}

// Writer writes markers. All methods may be called by any goroutine.
type Writer struct {
	o     Options
	log   *slog.Logger
	post  post
	order order
}

// New makes a Writer.
func New(o Options) *Writer {
	w := &Writer{o: o, log: o.Logger.With("component", "markers")}
	w.post.init(w)
	return w
}

// Close waits for the calls that are on their way and ends them early.
func (w *Writer) Close() { w.post.close() }

// Write answers a WriteTxnMarkers for partitions that are led here. The answer comes when the markers are
// committed.
func (w *Writer) Write(req *kmsg.WriteTxnMarkersRequest, reply func(*kmsg.WriteTxnMarkersResponse)) {
	w.writeAll(req, 0, func(int) error { return nil }, reply)
}

// writeAll appends the markers before it returns, but for those of transactions that refused gives an error for.
// After wait, unless that is 0, the answer goes out without those that are not committed yet.
func (w *Writer) writeAll(
	req *kmsg.WriteTxnMarkersRequest, wait time.Duration, refused func(i int) error, reply func(*kmsg.WriteTxnMarkersResponse),
) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Version = req.Version
	var all waits
	out := answer{send: func() { reply(resp) }}
	all.add(1)
	for i := range req.Markers {
		m := &req.Markers[i]
		rm := kmsg.NewWriteTxnMarkersResponseMarker()
		rm.ProducerID = m.ProducerID
		rm.Topics = make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
		resp.Markers = append(resp.Markers, rm)
		for j := range m.Topics {
			t, rt := &m.Topics[j], &rm.Topics[j]
			rt.Topic = t.Topic
			rt.Partitions = make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			for k, p := range t.Partitions {
				rp := &rt.Partitions[k]
				rp.Partition = p
				if err := refused(i); err != nil {
					rp.ErrorCode = kafkaproto.Code(err)
					continue
				}
				all.add(1)
				rp.ErrorCode = kerr.RequestTimedOut.Code
				w.write(m, t, k, func(err error) {
					out.set(&rp.ErrorCode, err)
					all.done()
				})
			}
		}
	}
	var timer clock.Timer
	all.then(func() {
		if timer != nil {
			timer.Stop()
		}
		out.leave()
	})
	if wait > 0 {
		timer = w.o.Clock.AfterFunc(wait, out.leave)
	}
	all.done()
}

// write puts a marker at the end of the n-th partition of a topic.
func (w *Writer) write(
	m *kmsg.WriteTxnMarkersRequestMarker, t *kmsg.WriteTxnMarkersRequestMarkerTopic, n int, done func(error),
) {
	p, err := w.partition(kafkaproto.TopicPartition{Topic: t.Topic, Partition: t.Partitions[n]})
	if err != nil {
		done(err)
		return
	}
	lead := p.Leadership()
	if !meant(t, n, p.ID(), lead.Epoch) {
		done(kerr.FencedLeaderEpoch)
		return
	}
	w.append(p, lead.Epoch, markerOf(m), done)
}

// partition finds the local replica of a topic's partition. The metadata decides what is a topic, because the engine
// also holds the metadata log.
func (w *Writer) partition(tp kafkaproto.TopicPartition) (*engine.Partition, error) {
	t := w.o.Topic(tp.Topic)
	if !hasPartition(t, tp.Partition) {
		return nil, kerr.UnknownTopicOrPartition
	}
	if p := w.o.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: tp.Partition}); p != nil {
		return p, nil
	}
	return nil, kerr.NotLeaderForPartition
}

func hasPartition(t *meta.Topic, n int32) bool {
	return t != nil && n >= 0 && int(n) < len(t.Partitions)
}

func markerOf(m *kmsg.WriteTxnMarkersRequestMarker) coord.Marker {
	return coord.Marker{
		Producer: coord.Producer{ID: kafkaproto.ProducerID(m.ProducerID), Epoch: kafkaproto.ProducerEpoch(m.ProducerEpoch)},
		Commit:   m.Committed, CoordinatorEpoch: m.CoordinatorEpoch, Version: int16(m.TransactionVersion),
	}
}

// append writes a marker as the leader of an epoch, and calls done when it is committed.
func (w *Writer) append(p *engine.Partition, epoch kafkaproto.LeaderEpoch, mark coord.Marker, done func(error)) {
	if tp := p.TP(); tp.Topic == group.OffsetsTopic {
		w.o.EndOffsets(tp.Partition, mark, done)
		return
	}
	kind := batch.Abort
	if mark.Commit {
		kind = batch.Commit
	}
	now := clock.Stamp(w.o.Clock)
	res, err := p.Append(batch.Control(kind, mark.CoordinatorEpoch, mark.Producer.ID, mark.Producer.Epoch, now), engine.AppendOptions{
		NowMs: now, Epoch: epoch, Producer: mark.CheckOptions(),
	})
	if err != nil {
		done(err)
		return
	}
	p.WhenAppended(res, done)
}

// Mark is coordinator.Options.Mark, for the coordinator of a shard.
func (w *Writer) Mark(from Shard, work coordinator.Work, done func([]kafkaproto.TopicPartition)) {
	byLeader := make(map[lane][]place)
	var lanes []lane // in order of first use, so that a simulation repeats
	route := func(to lane, p place) {
		if byLeader[to] == nil {
			lanes = append(lanes, to)
		}
		byLeader[to] = append(byLeader[to], p)
	}
	throughBucket := slices.ContainsFunc(work.Partitions, w.replicatesThroughBucket)
	var marked collector
	marked.all.add(1)
	for _, tp := range work.Partitions {
		t := w.writableTopic(tp.Topic)
		switch {
		case !hasPartition(t, tp.Partition):
			w.post.setSlow(tp, false)
			marked.all.add(1)
			w.gone(tp, func(gone bool) {
				if gone {
					marked.put(tp)
				}
				marked.all.done()
			})
		case w.o.Peers == nil || w.leads(tp):
			route(lane{to: here}, place{TopicPartition: tp})
		default:
			if n, epoch, ok := w.o.Peers.Leader(kafkaproto.PartitionID{Topic: t.ID, Partition: tp.Partition}); ok {
				route(lane{to: n, slow: w.post.isSlow(tp), throughBucket: throughBucket}, place{tp, t.ID, epoch})
			}
		}
	}
	for _, to := range lanes {
		for places := range slices.Chunk(byLeader[to], peer.MaxPartitions) {
			m := request(from.Epoch, &work, places)
			marked.all.add(1)
			took := func(r *kmsg.WriteTxnMarkersResponseMarker) {
				w.took(r, &marked)
				marked.all.done()
			}
			if to.to != here {
				w.post.send(to, letter{from.ID, m, took, len(places)})
				continue
			}
			req := kmsg.NewPtrWriteTxnMarkersRequest()
			req.Version, req.Markers = callVersion, []kmsg.WriteTxnMarkersRequestMarker{m}
			w.Write(req, func(resp *kmsg.WriteTxnMarkersResponse) { took(&resp.Markers[0]) })
		}
	}
	marked.all.then(func() { done(marked.list) })
	marked.all.done()
}

func (w *Writer) replicatesThroughBucket(tp kafkaproto.TopicPartition) bool {
	t := w.o.Topic(tp.Topic)
	return t != nil && t.ThroughBucket()
}

// here stands for this broker among the leaders.
const here kafkaproto.NodeID = -1

func (w *Writer) leads(tp kafkaproto.TopicPartition) bool {
	p := w.o.Engine.Get(tp.Topic, tp.Partition)
	return p != nil && p.Leadership().Leading
}

// writableTopic returns nil for a mirrored topic. Such a topic has been read-only since its creation, so a local
// transaction that names it wrote to a deleted topic of the same name.
func (w *Writer) writableTopic(name string) *meta.Topic {
	if w.o.Mirrored != nil && w.o.Mirrored(name) {
		return nil
	}
	return w.o.Topic(name)
}

// gone finds out whether a topic that is not known here was deleted.
func (w *Writer) gone(tp kafkaproto.TopicPartition, answer func(bool)) {
	w.o.Refresh(func(err error) {
		t := w.writableTopic(tp.Topic)
		gone := err == nil && !hasPartition(t, tp.Partition)
		if gone {
			w.log.Info("a partition was deleted before its transaction completed", "partition", tp.String())
		}
		answer(gone)
	})
}

func request(epoch kafkaproto.LeaderEpoch, work *coordinator.Work, places []place) kmsg.WriteTxnMarkersRequestMarker {
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch = int64(work.Producer.ID), int16(work.Producer.Epoch)
	m.Committed, m.CoordinatorEpoch, m.TransactionVersion = work.Commit, int32(epoch), int8(work.Version)
	for _, p := range places { // sorted
		if n := len(m.Topics); n == 0 || m.Topics[n-1].Topic != p.Topic {
			m.Topics = append(m.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: p.Topic})
		}
		t := &m.Topics[len(m.Topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
		if p.topic != (kafkaproto.TopicID{}) {
			led(t, p)
		}
	}
	return m
}

// took notes which partitions have their marker; r is nil when a broker did not answer.
func (w *Writer) took(r *kmsg.WriteTxnMarkersResponseMarker, marked *collector) {
	if r == nil {
		return
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			err := kerr.ErrorForCode(p.ErrorCode)
			tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			w.post.setSlow(tp, errors.Is(err, kerr.RequestTimedOut))
			// A later epoch of the producer wrote there: it could not begin before this transaction had ended.
			if err == nil || errors.Is(err, kerr.InvalidProducerEpoch) {
				marked.put(tp)
			}
		}
	}
}
