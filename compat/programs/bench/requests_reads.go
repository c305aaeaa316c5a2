package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// endOffset is that of each partition of the set before the first load.
func (r *requestRun) endOffset() int64 { return int64(r.set.batches * storedBatch.records) }

// fetchRequest reads the partitions from first to before end of each topic, without a session.
func (r *requestRun) fetchRequest(first, end int, offset int64, maxBytes int32) *kmsg.FetchRequest {
	var partitions []kmsg.FetchRequestTopicPartition
	for i := first; i < end; i++ {
		partitions = append(partitions, kmsg.FetchRequestTopicPartition{
			Partition: int32(i), FetchOffset: offset, PartitionMaxBytes: maxBytes, CurrentLeaderEpoch: -1, LogStartOffset: -1,
		})
	}

	req := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1, MinBytes: 1, MaxBytes: 50 << 20}
	for _, topic := range r.topics {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: partitions})
	}
	return req
}

// offsetsRequest looks a timestamp up in the partitions from first to before end of each topic.
func (r *requestRun) offsetsRequest(first, end int, timestamp int64) *kmsg.ListOffsetsRequest {
	var partitions []kmsg.ListOffsetsRequestTopicPartition
	for i := first; i < end; i++ {
		partitions = append(partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: int32(i), Timestamp: timestamp, CurrentLeaderEpoch: -1})
	}

	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}
	for _, topic := range r.topics {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	return req
}

// expectBytes checks only the size of a response, because decoding it could cost more than the broker's work.
func (w *wire) expectBytes(encoded []byte, least int) error {
	response, err := w.exchange(encoded)
	if err == nil && len(response) < least {
		return fmt.Errorf("a response has %d bytes, want at least %d", len(response), least)
	}
	return err
}

func fetchingAtRandom(r *requestRun, worker int) (operation, error) {
	const size = 16 << 10
	partition := worker % r.set.partitions
	starts := r.endOffset() - int64(size/storedBatch.size)

	w, err := r.dial(worker)
	return func() error {
		return w.expectBytes(frame(r.fetchRequest(partition, partition+1, rand.Int64N(starts), size)), size*9/10)
	}, err
}

func findingTime(r *requestRun, worker int) (operation, error) {
	partition := worker % r.set.partitions

	w, err := r.dial(worker)
	return func() error {
		at := r.filledFrom.Add(rand.N(r.filledTo.Sub(r.filledFrom)))
		return w.succeed(r.offsetsRequest(partition, partition+1, at.UnixMilli()))
	}, err
}

// fanningOut writes a record, and ends when each consumer has it. It must be the first load that writes to its topic.
func fanningOut(consumers int) preparation {
	return func(r *requestRun, worker int) (operation, error) {
		var fetch []byte
		var parts []operation
		for range consumers {
			w, err := r.dial(worker)
			if err != nil {
				return nil, err
			}
			parts = append(parts, func() error { return w.expectBytes(fetch, singleRecord.size) })
		}
		write, err := producing(singleRecord, 1)(r, worker)
		parts = append(parts, write)

		req := r.fetchRequest(0, 1, r.endOffset(), 1<<20)
		req.MaxWaitMillis = 10_000
		return func() error {
			fetch = frame(req)
			req.Topics[0].Partitions[0].FetchOffset++
			return repeatWhile(parts, func() bool { return false })
		}, err
	}
}

// resending repeats a request. The first response must have no error, and later ones about its size.
func (r *requestRun) resending(req kmsg.Request, worker int) (operation, error) {
	w, err := r.dial(worker)
	if err != nil {
		return nil, err
	}
	if err := untilReady(func() error { return w.succeed(req) }); err != nil {
		return nil, err
	}

	encoded := frame(req)
	least := len(w.response) * 99 / 100
	return func() error { return w.expectBytes(encoded, least) }, nil
}

func listingMetadata(r *requestRun, worker int) (operation, error) {
	return r.resending(&kmsg.MetadataRequest{Version: 12}, worker)
}

func listingEnds(r *requestRun, worker int) (operation, error) {
	const latest = -1
	return r.resending(r.offsetsRequest(0, r.set.partitions, latest), worker)
}

func fetchingAtEnds(r *requestRun, worker int) (operation, error) {
	return r.resending(r.fetchRequest(0, r.set.partitions, r.endOffset(), 1<<20), worker)
}

func describingTopics(r *requestRun, worker int) (operation, error) {
	req := &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true}
	for _, topic := range r.topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	return r.resending(req, worker)
}
