package share

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	// maxWait bounds how long a fetch holds the memory of its request.
	maxWait       = 10 * time.Second
	maxFetchBytes = 1 << 30
)

// The values of ShareAcquireMode (KIP-1206).
const (
	batchOptimized = 0
	recordLimit    = 1
)

// Fetch handles a ShareFetch request that arrived on a connection, within a user's limits. ctx owns the memory for reading
// and ends the waits for it. If deny is not nil, it is asked before every acknowledgement and acquisition, and its error
// becomes that of the partition.
func (s *Service) Fetch(
	ctx context.Context, u *usage.User, conn uint64, req *kmsg.ShareFetchRequest, deny func(kafkaproto.TopicID) error, done func(*FetchResult),
) {
	resp := kmsg.NewPtrShareFetchResponse()
	resp.Version = req.Version
	x, err := s.newExchange(req.GroupID, req.MemberID, deny)
	if err == nil {
		x.respond = func(slots []*slot) {
			resp.AcquisitionLockTimeoutMillis = int32(s.settings(x.group).LockDuration.Milliseconds())
			if uncommitted := x.deferrals.report(); uncommitted != nil {
				resp.UnknownTags.Set(DeferTag, uncommitted)
			}
			done(newFetchResult(resp, slots))
		}
		x.request, x.user = ctx, u
		err = x.serveFetch(conn, req)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		done(&FetchResult{Response: resp})
	}
}

func (x *exchange) serveFetch(conn uint64, req *kmsg.ShareFetchRequest) error {
	r := sessionRequest{conn: conn, epoch: req.ShareSessionEpoch, fetch: x}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := kafkaproto.PartitionID{Topic: t.TopicID, Partition: p.Partition}
			r.added = append(r.added, id)
			for _, b := range p.AcknowledgementBatches {
				x.slot(id).addAck(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, &b.UnknownTags)
			}
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, n := range t.Partitions {
			r.forgotten = append(r.forgotten, kafkaproto.PartitionID{Topic: t.TopicID, Partition: n})
		}
	}
	switch {
	case r.epoch == openEpoch && len(x.slots) > 0:
		return kafkaproto.Faultf(kerr.InvalidRequest, "a request that opens a share session cannot acknowledge records")
	case req.IsRenewAck && req.MaxBytes|req.MinBytes|req.MaxRecords|req.MaxWaitMillis != 0:
		return kafkaproto.Faultf(kerr.InvalidRequest, "MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0 with IsRenewAck")
	case req.ShareAcquireMode != batchOptimized && req.ShareAcquireMode != recordLimit:
		return kafkaproto.Faultf(kerr.InvalidRequest, "unknown acquire mode %d", req.ShareAcquireMode)
	}
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		x.mayDefer = x.mayDefer || tag == DeferTag && req.MaxRecords > 0 && len(req.Topics) == 1
		if tag == SpareTag && len(value) == 4 {
			x.spares, req.MaxRecords, req.MaxBytes = true, int32(binary.BigEndian.Uint32(value)), spareBytes
		}
	})
	step, err := x.begin(r, req.IsRenewAck)
	if err != nil {
		return err
	}
	defer x.finishStep()
	if req.IsRenewAck {
		return nil
	}
	slots := make([]*slot, len(step.after))
	for i := range slots { // each request starts at another partition
		sl := x.slot(step.after[(i+step.fetches)%len(slots)])
		slots[i], sl.listed = sl, sl.listed || !contains(step.before, sl.id)
	}
	x.demand = source.Demand{
		Records: int(req.MaxRecords), WholeBatches: req.ShareAcquireMode == batchOptimized && !x.spares,
		Bytes: min(int(req.MaxBytes), x.s.o.Config.Broker().FetchMaxBytes, maxFetchBytes),
	}
	x.minBytes, x.limit = min(int(req.MinBytes), x.demand.Bytes), x.s.limitOf(req)
	wait := min(units.Duration(req.MaxWaitMillis, time.Millisecond), maxWait)
	if req.MaxRecords <= 0 || x.spares {
		wait = 0
	}
	x.fetch(slots, wait)
	return nil
}

// Acknowledge handles a ShareAcknowledge request. For deny, see Fetch.
func (s *Service) Acknowledge(
	req *kmsg.ShareAcknowledgeRequest, deny func(kafkaproto.TopicID) error, done func(*kmsg.ShareAcknowledgeResponse),
) {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	resp.Version = req.Version
	x, err := s.newExchange(req.GroupID, req.MemberID, deny)
	if err == nil {
		x.respond = func(slots []*slot) {
			resp.AcquisitionLockTimeoutMillis = int32(s.settings(x.group).LockDuration.Milliseconds())
			resp.Topics = acknowledgedTopics(slots)
			done(resp)
		}
		err = x.serveAcknowledge(req)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		done(resp)
	}
}

func (x *exchange) serveAcknowledge(req *kmsg.ShareAcknowledgeRequest) error {
	if req.ShareSessionEpoch == openEpoch {
		return kerr.InvalidShareSessionEpoch
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			sl := x.slot(kafkaproto.PartitionID{Topic: t.TopicID, Partition: p.Partition})
			sl.listed = true
			for _, b := range p.AcknowledgementBatches {
				sl.addAck(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, &b.UnknownTags)
			}
		}
	}
	_, err := x.begin(sessionRequest{epoch: req.ShareSessionEpoch}, req.IsRenewAck)
	if err == nil {
		x.finishStep()
	}
	return err
}

func acknowledgedTopics(slots []*slot) (topics []kmsg.ShareAcknowledgeResponseTopic) {
	for i, sl := range slots {
		if i == 0 || slots[i-1].id.Topic != sl.id.Topic {
			topics = append(topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: sl.id.Topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{
			Partition: sl.id.Partition, ErrorCode: kafkaproto.Code(sl.ackErr), ErrorMessage: kafkaproto.Message(sl.ackErr),
		})
	}
	return topics
}
