package forward

import (
	"context"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Log is a partition on its leader.
type Log interface {
	// Append waits until a batch of this size is admitted. It then calls read once, and appends the result. After an
	// error nothing of the batch is in the log.
	Append(ctx context.Context, size int, read func() (batch.Batch, error)) error
	// Sync starts the sync of the appended batches.
	Sync()
}

var errMalformed = kafkaproto.Faultf(kerr.CorruptMessage, "the batch is malformed or too large")

// receive serves methodOffer.
func (s *Service) receive(ctx context.Context, from kafkaproto.NodeID, name roundName) (outcome, error) {
	log, err := s.o.Open(kafkaproto.PartitionID{Topic: name.Topic, Partition: name.Partition})
	if err != nil {
		return outcome{Code: kafkaproto.Code(err)}, nil
	}

	request, err := methodOffer.Request.Encode(name)
	if err != nil {
		return outcome{}, err
	}
	stream, err := s.peers.OpenStream(ctx, from, streamRound, request)
	if err != nil {
		return outcome{}, nil // The sender may offer the batches again.
	}
	defer stream.Close()
	defer log.Sync()

	var result outcome
	for {
		appended, err := appendNext(ctx, log, stream)
		if !appended {
			result.Code = kafkaproto.Code(err)
			return result, nil
		}
		result.Appended++
	}
}

// appendNext returns an error only if the log has rejected the batch. The end of the stream is none, whatever its cause.
func appendNext(ctx context.Context, log Log, stream io.Reader) (appended bool, rejection error) {
	var head [batch.HeaderSize]byte
	if _, err := io.ReadFull(stream, head[:]); err != nil {
		return false, nil
	}
	header, err := batch.PeekHeader(head[:])
	if err != nil || header.Size() > batch.ReadLimit() {
		return false, errMalformed
	}

	var held memory.Reservation
	defer held.Release()
	var unread error
	err = log.Append(ctx, header.Size(), func() (records batch.Batch, _ error) {
		held, unread = memory.Reads.ReserveContext(ctx, header.Size())
		if unread == nil {
			records = append(make(batch.Batch, 0, header.Size()), head[:]...)[:header.Size()]
			_, unread = io.ReadFull(stream, records[len(head):])
		}
		if unread != nil {
			return nil, unread
		}
		return records, records.VerifyCRC()
	})
	if unread != nil || (err != nil && ctx.Err() != nil) {
		return false, nil
	}
	return err == nil, err
}
