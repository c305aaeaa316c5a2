package cli

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/semaphore"
)

const (
	// These bound the input that has been read and not yet given to the client.
	maxReadAheadRecords, maxReadAheadBytes = 1024, 16 << 20
	// maxUnackedBytes bounds the client's buffer. With -J, the size of a round does.
	maxUnackedBytes = 64 << 20
)

// byteBudget bounds the size of the records in a buffer. A record above the limit passes when the buffer is empty.
type byteBudget struct {
	limit int
	used  *semaphore.Weighted
}

func newByteBudget(limit int) byteBudget {
	return byteBudget{limit, semaphore.NewWeighted(int64(limit))}
}

func (b byteBudget) cost(r *kgo.Record) int64 { return int64(min(sizeBound(r), b.limit)) }

func (b byteBudget) tryAcquire(r *kgo.Record) bool { return b.used.TryAcquire(b.cost(r)) }

func (b byteBudget) acquire(ctx context.Context, r *kgo.Record) error {
	return b.used.Acquire(ctx, b.cost(r))
}

func (b byteBudget) release(r *kgo.Record) { b.used.Release(b.cost(r)) }

// lineRead is a record, or the error that ends the input.
type lineRead struct {
	lineRecord
	err error
}

// readQueue has the input that has been read ahead. Its receiver passes each read through taken.
type readQueue struct {
	reads  chan lineRead
	budget byteBudget
}

// readAhead reads in a goroutine, since nothing else can leave a read of a terminal or a pipe. It goes with the process.
func readAhead(ctx context.Context, next func() (lineRecord, error)) readQueue {
	q := readQueue{make(chan lineRead, maxReadAheadRecords), newByteBudget(maxReadAheadBytes)}
	go func() {
		for {
			record, err := next()
			if err == nil && q.budget.acquire(ctx, record.record) != nil {
				return
			}

			select {
			case q.reads <- lineRead{record, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return q
}

// taken frees the space of a read that has left the queue.
func (q readQueue) taken(read lineRead) lineRead {
	if read.err == nil {
		q.budget.release(read.record)
	}
	return read
}
