package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file completes a Produce response with the state that it shows: log starts and leaders.

func (r *Request) isProduce() bool { return r.Key == int16(kmsg.Produce) }

// sendResponse is called when every batch has its outcome.
func (op *produceOp) sendResponse() {
	if op.r.place.wasFirst || !op.namesRecords() {
		op.r.respondInTurn(op)
		return
	}

	// The errors of records can be far larger than their request, and count against the memory budget only once they are encoded.
	// So this response is not held, and shows no state.
	for i := range op.resp.Topics {
		for j := range op.resp.Topics[i].Partitions {
			op.resp.Topics[i].Partitions[j].LogStartOffset = -1
		}
	}
	op.r.Respond(op.resp)
}

// namesRecords reports whether the response has errors for single records.
func (op *produceOp) namesRecords() bool {
	if !op.failed.Load() {
		return false
	}

	for i := range op.resp.Topics {
		for j := range op.resp.Topics[i].Partitions {
			if len(op.resp.Topics[i].Partitions[j].ErrorRecords) > 0 {
				return true
			}
		}
	}
	return false
}

// respond is called when all earlier requests of the connection have their responses.
func (op *produceOp) respond() {
	var named []int32
	for i := range op.resp.Topics {
		rt := &op.resp.Topics[i]
		t, _ := op.b.topic(rt.Topic, rt.TopicID, op.r.Version >= 13) // It is nil if the topic has been deleted.
		for j := range rt.Partitions {
			rp := &rt.Partitions[j]
			if rp.LogStartOffset >= 0 && !op.r.place.wasFirst {
				rp.LogStartOffset = t.logStart(rp.Partition)
			}
			if op.nameLeader(rp, t) {
				named = append(named, rp.CurrentLeader.LeaderID)
			}
		}
	}

	if named != nil {
		op.resp.Brokers = op.b.nodeEndpoints(op.r.Conn, named)
	}
	op.r.Respond(op.resp)
}

// logStart returns -1 if this broker has no replica of the partition. t may be nil.
func (t *Topic) logStart(partition int32) int64 {
	if !t.isHere(partition) {
		return -1
	}
	return int64(t.Partitions[partition].LogStart())
}

// nameLeader tells a client that came to the wrong broker where to go (KIP-951), and reports whether it has.
func (op *produceOp) nameLeader(rp *kmsg.ProduceResponseTopicPartition, t *Topic) bool {
	if rp.ErrorCode == 0 || op.r.Version < 10 {
		return false
	}

	lead := op.b.currentLeader(op.r.referralClient(), t, rp.Partition, kerr.ErrorForCode(rp.ErrorCode))
	if lead == nil {
		return false
	}
	rp.CurrentLeader.LeaderID, rp.CurrentLeader.LeaderEpoch = int32(lead.node), int32(lead.epoch)
	return true
}
