package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// stampBytes is the size of the run ID and the send time at the start of an end-to-end value.
const stampBytes = 16

// EndToEnd measures the time from producing a record to consuming it. It ignores the records of other producers.
// Values must have at least 16 bytes.
func EndToEnd(ctx context.Context, o Options) (Result, error) {
	if slices.ContainsFunc(o.Values, func(v []byte) bool { return len(v) < stampBytes }) {
		return Result{}, fmt.Errorf("an end-to-end load needs values of at least %d bytes", stampBytes)
	}
	client, err := o.NewClient()
	if err != nil {
		return Result{}, err
	}
	defer client.Close()
	ends, err := o.offsets(ctx, kadm.NewClient(client).ListEndOffsets)
	if err != nil {
		return Result{}, err
	}
	client.AddConsumePartitions(positions(ends))
	var acks, m meter
	acks.reset()
	s := &stamper{runID: rand.Uint64(), epoch: time.Now(), transit: newTransit()}
	_, workers := o.producers(&acks, s)
	workers = append(workers, func(ctx context.Context) error { return o.readStamped(ctx, client, s, &m) })
	return o.run(ctx, &m, workers, func(r *Result) { s.transit.addTo(r, time.Since(s.epoch)) })
}

// readStamped measures the first arrival of each record of the load.
func (o Options) readStamped(ctx context.Context, client *kgo.Client, s *stamper, m *meter) error {
	for o.Records == 0 || !s.transit.complete(o.Records) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}

		now := time.Since(s.epoch)
		for r := range fetches.RecordsAll() {
			if s.owns(r.Value) && s.transit.consume(stampOf(r.Value), r.Partition) {
				m.count(r.Value)
				m.observe(max(now-stampOf(r.Value), 0))
			}
		}
	}
	return nil
}

// stamper marks the values of one end-to-end load.
type stamper struct {
	runID   uint64
	epoch   time.Time
	transit *transit
}

// stamp returns a marked copy of a value that is about to be sent.
func (s *stamper) stamp(producer int64, value []byte) []byte {
	value = slices.Clone(value)
	binary.BigEndian.PutUint64(value, s.runID)
	binary.BigEndian.PutUint64(value[8:], uint64(s.transit.send(producer, time.Since(s.epoch))))
	return value
}

func (s *stamper) owns(value []byte) bool {
	return len(value) >= stampBytes && binary.BigEndian.Uint64(value) == s.runID
}

func stampOf(value []byte) time.Duration { return time.Duration(binary.BigEndian.Uint64(value[8:])) }
