package main

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// batchShape describes a batch of keyed records, whose values are consecutive pieces of orderText.
type batchShape struct {
	records, size int
	codec         batch.Codec
}

var (
	storedBatch  = batchShape{records: 4, size: 250}
	singleRecord = batchShape{records: 1, size: 250}
	orderText    = sync.OnceValue(func() []byte { return bytes.Join(jsonValues(1024), nil) })
)

// encodeProduce writes one batch to width partitions of each topic. Workers begin at different partitions.
func (r *requestRun) encodeProduce(shape batchShape, worker, width int) (func(*wire) error, error) {
	b := batch.NewBuilder(batch.BuilderOptions{Codec: shape.codec})
	for i := range shape.records {
		key := fmt.Appendf(nil, "%08x", rand.Uint32())
		b.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Key: key, Value: orderText()[i*shape.size:][:shape.size]})
	}
	records, err := b.Build()
	if err != nil {
		return nil, err
	}

	partitions := make([]kmsg.ProduceRequestTopicPartition, width)
	for i := range partitions {
		partitions[i] = kmsg.ProduceRequestTopicPartition{Partition: int32((worker + i) % r.set.partitions), Records: records}
	}
	req := &kmsg.ProduceRequest{Version: encodedVersion, Acks: -1, TimeoutMillis: int32(givenUp.Milliseconds())}
	for _, topic := range r.topics {
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: topic, Partitions: partitions})
	}

	encoded := frame(req)
	return func(w *wire) error {
		resp, err := w.callEncoded(req, encoded)
		if err != nil {
			return err
		}
		return responseError(resp)
	}, nil
}

// responseError returns the first error of a topic or a partition.
func responseError(resp kmsg.Response) error {
	var code int16
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.FetchResponse:
		code = resp.ErrorCode
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.MetadataResponse:
		for _, t := range resp.Topics {
			code = cmp.Or(code, t.ErrorCode)
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.DescribeConfigsResponse:
		for _, resource := range resp.Resources {
			code = cmp.Or(code, resource.ErrorCode)
		}
	case *kmsg.ApiVersionsResponse:
		code = resp.ErrorCode
	default:
		return fmt.Errorf("no check for %T", resp)
	}
	return kerr.ErrorForCode(code)
}

// succeed sends a request, and fails if any part of it does.
func (w *wire) succeed(req kmsg.Request) error {
	resp, err := w.call(req)
	if err != nil {
		return err
	}
	return responseError(resp)
}

func producing(shape batchShape, width int) preparation {
	return func(r *requestRun, worker int) (operation, error) {
		write, err := r.encodeProduce(shape, worker, width)
		if err != nil {
			return nil, err
		}

		w, err := r.dial(worker)
		return func() error { return write(w) }, err
	}
}

// connecting acts like a short-lived process, which has a connection for each record.
func connecting(r *requestRun, worker int) (operation, error) {
	versions := &kmsg.ApiVersionsRequest{Version: 2}
	metadata := &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &r.topics[0]}}}
	write, err := r.encodeProduce(singleRecord, worker, 1)

	return func() error {
		w, err := dialWireWithin(r.brokers[0], givenUp)
		if err != nil {
			return err
		}
		defer w.close()

		if err := w.conn.(*net.TCPConn).SetLinger(0); err != nil { // TIME_WAIT would use up the ports.
			return err
		}
		return cmp.Or(w.succeed(versions), w.succeed(metadata), write(w))
	}, err
}

func committing(r *requestRun, worker int) (operation, error) {
	offsets := make([]kmsg.OffsetCommitRequestTopicPartition, r.set.partitions)
	for i := range offsets {
		offsets[i].Default()
		offsets[i].Partition = int32(i)
	}
	req := &kmsg.OffsetCommitRequest{
		Version: 7, Group: r.newName(), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: r.topics[0], Partitions: offsets}},
	}

	w, err := r.dial(worker)
	if err != nil {
		return nil, err
	}
	commit := func() error {
		offsets[0].Offset++
		return w.succeed(req)
	}
	return commit, untilReady(func() error { return cmp.Or(r.admin.FindGroupCoordinators(r.ctx, req.Group).Error(), commit()) })
}

func (r *requestRun) produceOne(client *kgo.Client, topic string) error {
	return client.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: orderText()[:singleRecord.size]}).FirstErr()
}

func transacting(r *requestRun, _ int) (operation, error) {
	client, err := r.o.newClient(kgo.TransactionalID(r.newName()), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	r.closers = append(r.closers, client.Close)

	return func() error {
		return cmp.Or(client.BeginTransaction(), r.produceOne(client, r.topics[0]), client.EndTransaction(r.ctx, kgo.TryCommit))
	}, nil
}

// creating creates a topic, and passes it to then unless that is nil.
func creating(partitions int, then func(r *requestRun, topic string) error) preparation {
	return func(r *requestRun, _ int) (operation, error) {
		return func() error {
			topic := r.newName()
			if err := r.create(partitions, topic); err != nil || then == nil {
				r.kept.Add(1)
				return err
			}
			return then(r, topic)
		}, nil
	}
}

// useAndDelete has a new client write a record, and read and commit it in a new group.
func (r *requestRun) useAndDelete(topic string) error {
	client, err := r.o.newClient(kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}

	err = r.produceOne(client, topic)
	for read := 0; err == nil && read == 0; {
		fetches := client.PollFetches(r.ctx)
		read = fetches.NumRecords()
		err = fetches.Err()
	}
	err = cmp.Or(err, client.CommitUncommittedOffsets(r.ctx))
	client.Close()

	return cmp.Or(err, r.deleteTopic(topic))
}
