package api

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

// The special timestamps of ListOffsets (row 36).
const (
	listLatest         = -1
	listEarliest       = -2
	listMaxTimestamp   = -3
	listEarliestLocal  = -4
	listLastTiered     = -5
	listEarliestUpload = -6
)

// listSince says from which version on a special timestamp may be asked.
var listSince = map[int64]int16{
	listMaxTimestamp: 7, listEarliestLocal: 8, listLastTiered: 9, listEarliestUpload: 11,
}

// listOffsets answers key 2, versions 0 to 11: the offset at a time, or a special one, exact to
// the record.
//
// v0 lists the boundaries of segments instead: see listBoundaries.
// v2 brings isolation, v4 leader epochs, v6 is flexible; v7, v8, v9 and v11 each bring a special
// timestamp. An answer that the end of the log decides leaves once it is sure that no other broker leads:
// the end that a client was told never goes back. ACL: Describe Topic.
func (b *Broker) listOffsets(r *Request) {
	req := r.Body.(*kmsg.ListOffsetsRequest)
	if !b.namesView(req) {
		b.listAll(r, req, nil)
		return
	}
	b.spawn(func() { // off the connection's reader, as views may have to be looked through
		budget := b.Views.Patient(viewPatience)
		budget.Request = r.Conn.Context()
		defer budget.Done()
		b.listAll(r, req, budget)
	})
}

func (b *Broker) listAll(r *Request, req *kmsg.ListOffsetsRequest, budget *view.Budget) {
	resp := kmsg.NewPtrListOffsetsResponse()
	var ends []listedEnd
	var loading []listedLater
	asked := timesAsked(req)

	count := 0
	for i := range req.Topics {
		count += len(req.Topics[i].Partitions)
	}
	unused := make([]kmsg.ListOffsetsResponseTopicPartition, count)
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, 0, len(req.Topics))

	for _, t := range req.Topics {
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		rt.Partitions = unused[:0:len(t.Partitions)]
		unused = unused[len(t.Partitions):]
		topic, terr := b.topic(t.Topic, kafkaproto.TopicID{}, false)
		for _, p := range t.Partitions {
			err := terr
			if asked != nil {
				tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				if asked[tp] == 0 {
					continue // asked more than once, and answered
				}
				if asked[tp] > 1 {
					err = kerr.InvalidRequest
					asked[tp] = 0
				}
			}

			at := len(rt.Partitions)
			rt.Partitions = rt.Partitions[:at+1]
			rp := &rt.Partitions[at]
			rp.Partition, rp.Offset, rp.Timestamp, rp.LeaderEpoch = p.Partition, -1, -1, -1

			var end listedEnd
			if err == nil {
				end, err = b.listPartition(r, rp, topic, p, engine.Isolation(req.IsolationLevel), budget)
			}
			if err != nil {
				rp.ErrorCode = kafkaproto.Code(err)
				if segment.AsPending(err) != nil {
					loading = append(loading, listedLater{topic, p, len(resp.Topics), at})
				}
			}
			if end.needsConfirmation() {
				end.topic, end.partition = len(resp.Topics), at
				ends = append(ends, end)
			}
		}
		if len(rt.Partitions) > 0 || len(t.Partitions) == 0 {
			resp.Topics = append(resp.Topics, rt)
		}
	}
	if loading != nil {
		b.listLater(r, req, resp, ends, loading)
		return
	}
	r.respondWithEnds(ends, resp)
}

// timesAsked counts how often a request names each partition. It may return nil if none is repeated.
func timesAsked(req *kmsg.ListOffsetsRequest) map[kafkaproto.TopicPartition]int {
	type partition = kmsg.ListOffsetsRequestTopicPartition
	topic := func(t *kmsg.ListOffsetsRequestTopic) (string, []partition) { return t.Topic, t.Partitions }
	if !mayRepeat(req.Topics, topic, func(p *partition) int32 { return p.Partition }) {
		return nil
	}

	asked := make(map[kafkaproto.TopicPartition]int)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			asked[kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}]++
		}
	}
	return asked
}

// listedLater is a partition whose records are being loaded, and its place in the response.
type listedLater struct {
	t                *Topic
	ask              kmsg.ListOffsetsRequestTopicPartition
	topic, partition int
}

// listLater completes a response off the connection's reader. All loads have started, so it waits for them in turn.
func (b *Broker) listLater(r *Request, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, ends []listedEnd, loading []listedLater) {
	wait := b.Config.Broker().Remote.ListOffsetsTimeout
	if r.Version >= 10 && req.TimeoutMillis > 0 {
		wait = millis(req.TimeoutMillis)
	}
	deadline := b.Clock.Now().Add(wait)
	b.spawn(func() {
		for _, l := range loading {
			rp := &resp.Topics[l.topic].Partitions[l.partition]
			end, err := whenLoaded(context.Background(), b, deadline, func() (listedEnd, error) {
				return b.listPartition(r, rp, l.t, l.ask, engine.Isolation(req.IsolationLevel), nil)
			})
			if rp.ErrorCode = kafkaproto.Code(err); end.p != nil {
				end.topic, end.partition = l.topic, l.partition
				ends = append(ends, end)
			}
		}
		r.respondWithEnds(ends, resp)
	})
}

// listedEnd is an answer that the end of a partition's log has decided, in a term of its leader, and where
// it stands in the response.
type listedEnd struct {
	p                *engine.Partition
	epoch            kafkaproto.LeaderEpoch
	topic, partition int
}

// needsConfirmation is false for a partition that still has only this replica, because no other broker can lead it.
func (e listedEnd) needsConfirmation() bool {
	return e.p != nil && (!e.p.Alone() || e.p.Offline() != nil)
}

// respondWithEnds responds once each partition was found to be led here still, or its answer is an error.
func (r *Request) respondWithEnds(ends []listedEnd, resp *kmsg.ListOffsetsResponse) {
	ends = slices.DeleteFunc(ends, r.confirmed.covers)
	if len(ends) == 0 {
		r.Respond(resp)
		return
	}
	var left atomic.Int32
	left.Store(int32(len(ends)))
	for _, e := range ends {
		rp := &resp.Topics[e.topic].Partitions[e.partition]
		e.p.Confirm(e.epoch, func(err error) {
			if err != nil {
				rp.Offset, rp.Timestamp, rp.LeaderEpoch = -1, -1, -1
				rp.OldStyleOffsets = nil
				rp.ErrorCode = kafkaproto.Code(err)
			}
			if left.Add(-1) == 0 {
				r.Respond(resp)
			}
		})
	}
}

// listPartition fills in the response for one partition, in the form of the request's version.
func (b *Broker) listPartition(
	r *Request, rp *kmsg.ListOffsetsResponseTopicPartition, t *Topic,
	ask kmsg.ListOffsetsRequestTopicPartition, iso engine.Isolation, budget *view.Budget,
) (listedEnd, error) {
	if r.Version > 0 {
		return b.listOne(r, rp, t, ask, iso, budget)
	}
	if ask.MaxNumOffsets < 0 {
		return listedEnd{}, kerr.InvalidRequest
	}

	offsets, end, err := b.listBoundaries(r, t, ask, budget)
	rp.OldStyleOffsets = offsets[:min(len(offsets), int(ask.MaxNumOffsets))]
	return end, err
}

func (b *Broker) listOne(
	r *Request, rp *kmsg.ListOffsetsResponseTopicPartition, t *Topic,
	ask kmsg.ListOffsetsRequestTopicPartition, iso engine.Isolation, budget *view.Budget,
) (end listedEnd, err error) {
	p, err := t.led(ask.Partition)
	if err != nil {
		return end, err
	}
	if iso != engine.ReadUncommitted && iso != engine.ReadCommitted {
		return end, kerr.InvalidRequest
	}
	if ask.Timestamp < listEarliestUpload || (ask.Timestamp < listEarliest && r.Version < listSince[ask.Timestamp]) {
		return end, kerr.UnsupportedVersion
	}
	if err := p.CheckEpoch(kafkaproto.LeaderEpoch(ask.CurrentLeaderEpoch)); err != nil {
		return end, err
	}
	if err := p.Offline(); err != nil {
		return end, err
	}
	lead := p.Leadership()
	if !lead.Ready { // its high watermark may trail what the leader before it has shown (KIP-207)
		return end, notYet(r.Version)
	}
	atEnd := listedEnd{p: p, epoch: lead.Epoch}
	if t.views != nil {
		return atEnd, viewFault(b.listView(rp, t.views[ask.Partition], p, ask.Timestamp, iso, budget), r.Version, budget)
	}
	search := store.TimeSearch{Log: p.Log(), Request: r.Conn.Context()}
	switch ask.Timestamp {
	case listLatest:
		rp.Offset, rp.LeaderEpoch = int64(p.Limit(iso)), int32(lead.Epoch)
		return atEnd, nil
	case listEarliest:
		rp.Offset = int64(p.LogStart())
		rp.LeaderEpoch = int32(p.Log().EpochOf(p.LogStart()))
	case listEarliestLocal, listLastTiered, listEarliestUpload:
		if off := tieredOffset(p, ask.Timestamp, iso); off >= 0 {
			rp.Offset, rp.LeaderEpoch = int64(off), int32(p.Log().EpochOf(off))
		}
	case listMaxTimestamp:
		found, err := search.MaxTimestamp(p.Limit(iso))
		if err != nil {
			return end, err
		}
		if found.Found {
			rp.Offset, rp.Timestamp, rp.LeaderEpoch = int64(found.Offset), found.Timestamp, int32(found.Epoch)
		}
		return atEnd, nil
	default:
		found, err := search.OffsetForTime(ask.Timestamp, p.Limit(iso))
		if err != nil {
			return end, err
		}
		if !found.Found {
			return atEnd, nil
		}
		rp.Offset, rp.Timestamp, rp.LeaderEpoch = int64(found.Offset), found.Timestamp, int32(found.Epoch)
	}
	return end, nil
}
