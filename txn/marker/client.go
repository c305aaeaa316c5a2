package marker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// clientWriters is how many partitions of a client's request are written at once. Each takes three round trips and has
// a call open to every coordinator, so more writers would crowd out the other calls between brokers.
const clientWriters = 16

// Judge asks the coordinators about a client's marker.
type Judge func(context.Context, coordinator.ClientMarker) (coordinator.MarkerVerdict, error)

// WriteForClient handles a client's WriteTxnMarkers request. Unlike Write, it never ends a part of a transaction that
// a coordinator is running. It blocks until the markers are committed or ctx ends.
func (w *Writer) WriteForClient(ctx context.Context, req *kmsg.WriteTxnMarkersRequest, judge Judge) *kmsg.WriteTxnMarkersResponse {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		rm := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			partitions := make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			rm.Topics = append(rm.Topics, kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic, Partitions: partitions})
		}
		resp.Markers = append(resp.Markers, rm)
	}

	task.Parallel(ctx, clientWriters, func(writer int) {
		for i := range req.Markers {
			w.writeShare(ctx, writer, &req.Markers[i], &resp.Markers[i], judge)
		}
	})
	return resp
}

// writeShare writes a marker to the partitions of one writer. Each partition has one writer, so its markers keep their order.
func (w *Writer) writeShare(
	ctx context.Context, writer int, m *kmsg.WriteTxnMarkersRequestMarker, result *kmsg.WriteTxnMarkersResponseMarker, judge Judge,
) {
	for i, t := range m.Topics {
		first := uint32(coord.PartitionOf(t.Topic, clientWriters))
		for j, n := range t.Partitions {
			if int((first+uint32(n))%clientWriters) != writer {
				continue
			}

			err := w.writeForClient(ctx, kafkaproto.TopicPartition{Topic: t.Topic, Partition: n}, markerOf(m), judge)
			if err != nil && errors.Is(err, ctx.Err()) {
				err = kerr.RequestTimedOut
			}
			result.Topics[i].Partitions[j] = kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: n, ErrorCode: kafkaproto.Code(err)}
		}
	}
}

// writeForClient writes one marker.
//
// A coordinator records a partition before the leader accepts the transaction's first batch. So if the coordinators
// know of no running transaction on the partition, the open records that were in the log before they were asked
// belong to none. The append is conditional on the producer having written nothing since.
func (w *Writer) writeForClient(ctx context.Context, tp kafkaproto.TopicPartition, m coord.Marker, judge Judge) error {
	p, err := w.partition(tp)
	if err != nil {
		return err
	}
	cuts, lead := p.Cuts(), p.Leadership()
	if err := cmp.Or(ctx.Err(), checkClientMarker(p, lead, m)); err != nil {
		return err
	}
	m.Conditional, m.Below = true, p.LogEnd()
	state := producerState(p, m.Producer.ID)
	// A higher coordinator epoch would fence the real coordinator, which could then never complete a transaction.
	m.CoordinatorEpoch = min(m.CoordinatorEpoch, max(state.CoordinatorEpoch, 0))
	if state.TxnFirstOffset >= 0 {
		verdict, err := judge(ctx, coordinator.ClientMarker{Producer: m.Producer.ID, Partition: tp, Commit: m.Commit})
		if verdict == coordinator.MarkerForbidden {
			err = kafkaproto.Faultf(kerr.InvalidTxnState,
				"the transaction is not hanging; end it with `sluice txn complete` or `sluice txn abort`")
		}
		switch {
		case err != nil:
			w.log.Warn("rejected a client's transaction marker; the transaction may still be open; see sluice txn list",
				"partition", tp.String(), "producer_id", int64(m.Producer.ID), "error", err)
			return err
		case verdict == coordinator.MarkerAborts:
			return w.awaitEnd(ctx, p, cuts, state)
		case p.LeaderEpoch() != lead.Epoch:
			return kerr.NotLeaderForPartition
		}
	} else if tp.Topic == coordinator.StateTopic {
		return nil // the marker ends nothing, and an append from outside would make the shard reload
	}
	return task.AwaitErr(ctx, func(done func(error)) { w.append(p, lead.Epoch, m, done) })
}

// checkClientMarker rejects a marker that the partition would not accept, before any coordinator acts on it.
func checkClientMarker(p *engine.Partition, lead engine.Leadership, m coord.Marker) error {
	switch {
	case p.Offline() != nil:
		return p.Offline()
	case !lead.Leading || !lead.Ready:
		return kerr.NotLeaderForPartition
	case m.Producer.ID < 0 || m.Producer.Epoch < 0:
		return kerr.InvalidRequest
	}
	return p.CheckProducer(
		producer.Batch{Producer: m.Producer.ID, Epoch: m.Producer.Epoch, Marker: producer.Abort, CoordinatorEpoch: m.CoordinatorEpoch},
		m.CheckOptions())
}

func producerState(p *engine.Partition, id kafkaproto.ProducerID) producer.Info {
	for _, info := range p.Producers() {
		if info.Producer == id {
			return info
		}
	}
	return producer.Info{Producer: id, CoordinatorEpoch: -1, TxnFirstOffset: -1}
}

// awaitEnd waits until the coordinator's marker for an open transaction is committed.
func (w *Writer) awaitEnd(ctx context.Context, p *engine.Partition, cuts uint64, open producer.Info) error {
	for wait := time.Millisecond; producerState(p, open.Producer).TxnFirstOffset == open.TxnFirstOffset; wait = min(2*wait, patience) {
		if err := task.Sleep(ctx, w.o.Clock, wait); err != nil {
			return err
		}
	}
	return task.AwaitErr(ctx, func(done func(error)) { p.WhenPassed(p.LogEnd(), cuts, done) })
}
