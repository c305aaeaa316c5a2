package forward

import (
	"context"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Log is a partition on its leader.
type Log interface {
	// Append waits until a batch of this size is admitted. It then calls read once, and appends the result. After an
	// error nothing of the batch is in the log.
	Append(ctx context.Context, size int, read func() (batch.Batch, error)) error
	// Sync starts the sync of the appended batches, also those of other partitions.
	Sync()
}

// receive serves methodOffer. Once the stream has broken, the outcomes have no error, and the sender offers the rest again.
func (s *Service) receive(ctx context.Context, from kafkaproto.NodeID, o offer) ([]outcome, error) {
	outcomes, logs := make([]outcome, len(o.Parts)), make([]Log, len(o.Parts))
	var opened Log
	for i, p := range o.Parts {
		log, err := s.o.Open(kafkaproto.PartitionID{Topic: p.Topic, Partition: p.Partition})
		outcomes[i].Code = kafkaproto.Code(err)
		if err == nil {
			logs[i] = log
			opened = log
		}
	}
	if opened == nil {
		return outcomes, nil
	}

	request, err := methodOffer.Request.Encode(o)
	if err != nil {
		return nil, err
	}
	stream, err := s.peers.OpenStream(ctx, from, streamRound, request)
	if err != nil {
		return outcomes, nil
	}
	defer stream.Close()
	defer opened.Sync()

	for i, p := range o.Parts {
		for range p.Batches {
			if takeNext(ctx, stream, logs[i], &outcomes[i]) != nil {
				return outcomes, nil
			}
		}
	}
	return outcomes, nil
}

// takeNext appends the stream's next batch, or skips it if its part has failed. An error means that the stream has broken.
func takeNext(ctx context.Context, stream io.Reader, log Log, result *outcome) error {
	var head [batch.HeaderSize]byte
	if _, err := io.ReadFull(stream, head[:]); err != nil {
		return err
	}
	header, err := batch.PeekHeader(head[:])
	if err != nil {
		return err
	}

	body := &io.LimitedReader{R: stream, N: int64(header.Size() - len(head))}
	if result.Code == 0 {
		var held memory.Reservation
		defer held.Release()
		var broken error
		rejection := log.Append(ctx, header.Size(), func() (records batch.Batch, _ error) {
			held, broken = memory.Reads.ReserveContext(ctx, header.Size())
			if broken == nil {
				records = append(make(batch.Batch, 0, header.Size()), head[:]...)[:header.Size()]
				_, broken = io.ReadFull(body, records[len(head):])
			}
			if broken != nil {
				return nil, broken
			}
			return records, records.VerifyCRC()
		})

		switch {
		case rejection == nil:
			result.Appended++
		case broken != nil || ctx.Err() != nil:
			return rejection
		default:
			result.Code = kafkaproto.Code(rejection)
		}
	}

	_, err = io.CopyN(io.Discard, body, body.N)
	return err
}
