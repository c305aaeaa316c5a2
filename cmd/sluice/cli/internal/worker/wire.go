package worker

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	fetchBytes  = 16 << 20
	recordLimit = 1 // ShareAcquireMode
	closeEpoch  = -1
)

// response is the outcome of a request.
type response struct {
	*request
	*kmsg.ShareFetchResponse // nil with an error
	err                      error
}

func (w *worker) send(ctx context.Context, r *request) response {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &w.Group, &w.member.id, r.epoch
	req.IsRenewAck, req.ShareAcquireMode, req.MaxBytes = len(r.renewed) > 0, recordLimit, 0
	if r.records > 0 && r.spares {
		req.UnknownTags.Set(share.SpareTag, binary.BigEndian.AppendUint32(nil, uint32(r.records)))
	} else if r.records > 0 {
		req.MaxRecords, req.BatchSize, req.MinBytes, req.MaxBytes = int32(r.records), int32(r.records), 1, fetchBytes
		req.MaxWaitMillis = units.Millis32(r.wait)
	}
	if r.records > 0 {
		req.UnknownTags.Set(share.SlotsTag, binary.BigEndian.AppendUint32(nil, uint32(w.Concurrency)))
	}
	if r.defers {
		req.UnknownTags.Set(share.DeferTag, nil)
	}
	topic, acks := kmsg.ShareFetchRequestTopic{TopicID: w.member.topicID}, r.acks
	for _, n := range r.added {
		p := kmsg.ShareFetchRequestTopicPartition{Partition: n}
		for ; len(acks) > 0 && acks[0].partition == n; acks = acks[1:] {
			b := kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: acks[0].offset, LastOffset: acks[0].offset, AcknowledgeTypes: []int8{int8(acks[0].outcome)},
			}
			if acks[0].reason != "" {
				b.UnknownTags.Set(share.ReasonTag, []byte(acks[0].reason))
			}
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, b)
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	if len(topic.Partitions) > 0 {
		req.Topics = []kmsg.ShareFetchRequestTopic{topic}
	}
	if len(r.forgotten) > 0 {
		req.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: w.member.topicID, Partitions: r.forgotten}}
	}
	resp, err := req.RequestWith(ctx, w.Client.Broker(int(r.session.broker)))
	if err == nil {
		err = failure(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return response{request: r, err: fmt.Errorf("broker %d: %w", r.session.broker, err)}
	}
	return response{request: r, ShareFetchResponse: resp}
}

// uncommitted returns what the broker lists in share.DeferTag: nil for a commit in progress, or else its error.
func (r response) uncommitted() map[commit]error {
	all := make(map[commit]error)
	value, _ := calls.Tag[calls.Empty, calls.Text](share.DeferTag).Get(&r.UnknownTags) // without the tag, all is committed
	for b := (kbin.Reader{Src: []byte(value)}); len(b.Src) > 0; {
		c := commit{b.Int32(), b.Int32()}
		all[c] = kerr.ErrorForCode(b.Int16())
	}
	return all
}

func failure(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s: %w", *message, err)
	}
	return err
}

// jobsOf returns the acquired records of a partition, and the acknowledgements for acquired offsets that have none.
func (w *worker) jobsOf(p *kmsg.ShareFetchResponseTopicPartition) (jobs []Job, others []ack, err error) {
	if len(p.AcquiredRecords) == 0 {
		return nil, nil, failure(p.ErrorCode, p.ErrorMessage)
	}
	read := w.batches.decode(w.Topic, p.Partition, p.Records)
	missing := gap
	if read.Err != nil { // the records exist
		missing = Release
	}
	for _, acquired := range p.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
			i, found := slices.BinarySearchFunc(read.Records, offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
			if found {
				jobs = append(jobs, Job{Record: read.Records[i], Deliveries: int(acquired.DeliveryCount)})
			} else {
				others = append(others, ack{p.Partition, offset, missing, ""})
			}
		}
	}
	return jobs, others, read.Err
}
