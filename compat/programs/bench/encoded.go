package main

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// encodedVersion is the newest version of Produce whose responses have fields at fixed positions.
const encodedVersion = 8

// encodedLoads have a generator that is not the bottleneck: each connection sends ready-made requests, one at a time.
func encodedLoads() []benchCase {
	load := loadOptions{Kind: "encoded", Partitions: 300, Waiting: 100, Warm: 2 * time.Second, Spell: 6 * time.Second}
	large, small := load, load
	large.Size, large.PerBatch = 1024, 16
	small.Size, small.PerBatch = 200, 1
	return []benchCase{{name: "pre-encoded 16 x 1 KiB", load: large}, {name: "pre-encoded 1 x 200 B", load: small}}
}

var writesPerBatch = line{what: "device writes/batch", format: "%.3f", less: true,
	of: func(r loadResult) float64 { return float64(r.Device.Requests) / float64(r.Batches) }}

// encoded returns the pre-encoded loads for a number of brokers. Their targets apply to a single broker.
func encoded(brokers int) []benchCase {
	all := encodedLoads()
	goals := [][]line{
		{rate.atLeast(1), cpuPerRecord.atMost(0.6), writesPerBatch.bound(0.3), writeAmplification},
		{rate.atLeast(1.5), cpuPerRecord.atMost(0.5), writesPerBatch, writeAmplification},
	}
	for i := range all {
		c := &all[i]
		c.name, c.brokers, c.ours, c.their, c.lines = fmt.Sprintf("RF %d: %s", brokers, c.name), brokers, strict, unsynced, goals[i]
		for j := 0; brokers > 1 && j < len(c.lines); j++ {
			c.lines[j].goal = 0
		}
	}
	return all
}

// senders are o.Waiting connections. Each sends acks=all requests of one batch to random partitions of one broker.
type senders struct {
	o       loadOptions
	pace    *schedule // nil: each request follows the previous response at once
	records atomic.Int64
	stopped atomic.Bool // also set by a connection that fails
	running sync.WaitGroup
	errs    []error
}

// senderTimeout limits the life of a connection. It is far longer than any load.
const senderTimeout = 30 * time.Minute

// startSenders starts the connections. The caller must call stop.
func (o loadOptions) startSenders(pace *schedule) (*senders, error) {
	requests, err := o.encodeRequests()
	if err != nil {
		return nil, err
	}
	s := &senders{o: o, pace: pace, errs: make([]error, o.Waiting)}
	brokers := strings.Split(o.Address, ",")
	for i := range s.errs {
		if address := brokers[i%len(brokers)]; len(requests[address]) > 0 {
			s.running.Go(func() {
				if s.errs[i] = s.send(address, requests[address]); s.errs[i] != nil {
					s.stopped.Store(true)
				}
			})
		}
	}
	return s, nil
}

// bytes is the size of the acknowledged values.
func (s *senders) bytes() int64 { return s.records.Load() * int64(s.o.Size) }

// await polls until done returns true or a connection has failed.
func (s *senders) await(done func() bool) {
	for !s.stopped.Load() && !done() {
		time.Sleep(5 * time.Millisecond)
	}
}

// stop waits for the requests in flight.
func (s *senders) stop() error {
	s.stopped.Store(true)
	s.running.Wait()
	return cmp.Or(s.errs...)
}

// produceEncoded sends at the top rate for o.Spell.
func produceEncoded(o loadOptions) (loadResult, error) {
	load, err := o.startSenders(nil)
	if err != nil {
		return loadResult{}, err
	}
	time.Sleep(o.Warm)
	s, beginErr := o.begin(&load.records)
	time.Sleep(o.Spell)
	r, endErr := s.end()
	r.Batches = r.Records / int64(o.PerBatch)
	return r, errors.Join(beginErr, endErr, load.stop())
}

// encodedRequest is a request frame in two parts. The batch is shared, so that it stays in the processor's cache.
type encodedRequest struct{ head, batch []byte }

// encodeBatches returns one batch of random values. JSON takes many batches, so that one alone does not decide how well the load compresses.
func (o loadOptions) encodeBatches() (batches []batch.Batch, err error) {
	values := o.values()
	for first := 0; first == 0 || o.JSON && first < len(values); first += o.PerBatch {
		b := batch.NewBuilder(batch.BuilderOptions{})
		for i := range o.PerBatch {
			b.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: values[(first+i)%len(values)]})
		}
		records, err := b.Build()
		if err != nil {
			return nil, err
		}
		batches = append(batches, records)
	}
	return batches, nil
}

// encodeRequests returns one request for each partition, by the address of its leader.
func (o loadOptions) encodeRequests() (map[string][]encodedRequest, error) {
	batches, err := o.encodeBatches()
	if err != nil {
		return nil, err
	}
	at, err := o.awaitLeaders()
	requests := make(map[string][]encodedRequest)
	for partition, address := range at {
		records := batches[int(partition)%len(batches)]
		req := kmsg.NewPtrProduceRequest()
		req.Version, req.Acks, req.TimeoutMillis = encodedVersion, -1, int32(givenUp.Milliseconds())
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: o.Topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}}}
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 1)
		requests[address] = append(requests[address], encodedRequest{frame[:len(frame)-len(records)], records})
	}
	return requests, err
}

// awaitLeaders returns the leaders' addresses once every partition has one.
func (o loadOptions) awaitLeaders() (map[int32]string, error) {
	conn, err := dialWire(strings.Split(o.Address, ",")[0])
	if err != nil {
		return nil, err
	}
	defer conn.close()
	for began := time.Now(); ; time.Sleep(probeBackoff) {
		at, err := leaders(conn, o.Topic)
		if len(at) == o.Partitions {
			return at, nil
		}
		if time.Since(began) > givenUp {
			return nil, errors.Join(err, fmt.Errorf("%d of %d partitions have a leader", len(at), o.Partitions))
		}
	}
}

// send counts acknowledged records until the senders stop or their schedule ends. It skips a partition whose leader
// is not ready or has moved.
func (s *senders) send(address string, requests []encodedRequest) error {
	conn, err := net.DialTimeout("tcp", address, givenUp)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(senderTimeout)); err != nil {
		return err
	}
	// The error code follows the size, the correlation id, the topic with its array length, and the partition with its own.
	codeAt := 4 + 4 + 4 + 2 + len(s.o.Topic) + 4 + 4
	in, response := bufio.NewReader(conn), make([]byte, codeAt+2)
	var parts [2][]byte
	var frame net.Buffers
	for !s.stopped.Load() {
		due, ok := s.pace.next()
		if !ok {
			break
		}
		req := requests[rand.IntN(len(requests))]
		parts[0], parts[1] = req.head, req.batch
		frame = parts[:]
		if _, err := frame.WriteTo(conn); err != nil {
			return err
		}
		if _, err := io.ReadFull(in, response); err != nil {
			return err
		}
		if _, err := in.Discard(4 + int(binary.BigEndian.Uint32(response)) - len(response)); err != nil {
			return err
		}
		switch err := kerr.ErrorForCode(int16(binary.BigEndian.Uint16(response[codeAt:]))); {
		case err == nil:
			s.records.Add(int64(s.o.PerBatch))
			s.pace.acknowledged(due)
		case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.UnknownTopicOrPartition):
			time.Sleep(probeBackoff)
		default:
			return err
		}
	}
	return nil
}
