package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/load"
)

// valueMark follows the sequence number in each value, so that the store can search for readable records.
const valueMark = "a readable value"

// stream describes records that are written at a fixed rate.
type stream struct {
	partitions int
	size       int // of a value
	perSecond  int
	clients    int
	keyed      bool // each record has another key
	options    []kgo.Opt
}

// streamWriter produces a stream, and keeps each record's latency from the time at which it was due.
type streamWriter struct {
	stream
	began   time.Time
	to      []*kgo.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	millis []float64 // by sequence number; 0 unless the record is acknowledged
	acked  int
	failed int
}

func (s *system) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(s.addresses(), ",")...))...)
}

func (s *system) startWriter(topic string, st stream) (*streamWriter, error) {
	ctx, cancel := context.WithCancel(context.Background())
	w := &streamWriter{stream: st, cancel: cancel}
	options := append([]kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression())}, st.options...)
	for range st.clients {
		client, err := s.connect(options...)
		if err != nil {
			w.stop()
			return nil, err
		}
		w.to = append(w.to, client)
	}

	values := load.RandomValues(st.size)
	w.began = time.Now()
	w.running.Go(func() { w.write(ctx, values) })
	return w, nil
}

func (w *streamWriter) due(sequence int) time.Time {
	return w.began.Add(time.Duration(sequence) * time.Second / time.Duration(w.perSecond))
}

func (w *streamWriter) write(ctx context.Context, values [][]byte) {
	for sequence := 0; ctx.Err() == nil; sequence++ {
		time.Sleep(time.Until(w.due(sequence)))
		value := bytes.Clone(values[sequence%len(values)])
		binary.BigEndian.PutUint64(value, uint64(sequence))
		copy(value[8:], valueMark)

		w.mu.Lock()
		w.millis = append(w.millis, 0)
		w.mu.Unlock()

		record := kgo.SliceRecord(value)
		if w.keyed {
			record.Key = value[:8]
		}

		// Stopping must not fail the records in flight.
		client := w.to[sequence%len(w.to)]
		client.Produce(context.WithoutCancel(ctx), record, func(_ *kgo.Record, err error) { w.finish(sequence, err) })
	}
}

func (w *streamWriter) finish(sequence int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if err == nil {
		w.acked++
		w.millis[sequence] = time.Since(w.due(sequence)).Seconds() * 1e3
		return
	}
	if w.failed == 0 {
		progress("a producer failed: %v", err)
	}
	w.failed++
}

// stop waits for the records in flight. Those that take too long fail. It may be called again.
func (w *streamWriter) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	closeAll := func() {
		for _, client := range w.to {
			client.Close()
		}
	}
	late := context.AfterFunc(ctx, closeAll) // It also ends a Produce that waits for buffer space.

	w.cancel()
	w.running.Wait()
	for _, client := range w.to {
		_ = client.Flush(ctx) // finish counts the failures.
	}
	if late() {
		closeAll()
		w.to = nil
	}
}

// progress returns the acknowledged bytes, and the number of failed records.
func (w *streamWriter) progress() (acked float64, failed int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return float64(w.acked * w.size), w.failed
}

// latencies returns the sorted milliseconds of the acknowledged records that were due in a period.
func (w *streamWriter) latencies(from, to time.Time) (sorted []float64) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for sequence, ms := range w.millis {
		if due := w.due(sequence); ms > 0 && due.After(from) && due.Before(to) {
			sorted = append(sorted, ms)
		}
	}
	slices.Sort(sorted)
	return sorted
}

// missing reads a topic to its end, and counts the acknowledged records that it lacks. The writer has stopped.
func (s *system) missing(topic string, w *streamWriter) (int, error) {
	client, err := s.connect(kgo.ConsumeTopics(topic), kgo.FetchMaxPartitionBytes(8<<20))
	if err != nil {
		return 0, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	left := 0
	ends.Each(func(end kadm.ListedOffset) { left += int(end.Offset) })

	w.mu.Lock()
	unread := slices.Clone(w.millis)
	w.mu.Unlock()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		fetches.EachRecord(func(r *kgo.Record) { unread[binary.BigEndian.Uint64(r.Value)] = 0 })
		left -= fetches.NumRecords()
	}
	return len(slices.DeleteFunc(unread, func(ms float64) bool { return ms == 0 })), ends.Error()
}

// follow consumes a topic's new records from within a zone, until stop is called.
func (s *system) follow(topic string, z *zone) (stop func(), err error) {
	client, err := s.connect(kgo.ConsumeTopics(topic), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()), kgo.Rack(z.rack), kgo.Dialer(z.dial))
	if err != nil {
		return nil, err
	}

	var polling sync.WaitGroup
	polling.Go(func() {
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachError(func(_ string, _ int32, err error) { progress("a consumer failed: %v", err) })
		}
	})
	return func() {
		client.Close()
		polling.Wait()
	}, nil
}
