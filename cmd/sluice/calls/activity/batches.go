package activity

const (
	// watchedBatches is the number of batches from which a BatchWatch gives a verdict.
	watchedBatches = 256
	// A limit on the size of batches counts as small within these bounds. Larger batches bypass the write-ahead log, and
	// smaller ones are more likely single records.
	minSmallBatch, maxSmallBatch = 4 << 10, 96 << 10
	// fullWindow is the most requests that an idempotent producer has in flight on a connection.
	fullWindow = 5
)

// BatchWatch recognizes a producer whose rate is set by its batch.size: nearly all its batches are as large as the largest, and
// it keeps sending as many requests as it may. It follows one connection, and is pure.
// A producer with a wider window, such as librdkafka's, does not count: linger.ms gives its batches one size at a steady rate.
type BatchWatch struct {
	limit int // the largest batch of the previous sample

	batches, largest int
	full, lastInLine int
	beyondWindow     int
	bytes            int64
}

// Note takes a batch, and how many requests were pending with its own. If that ends a sample in which the producer was held
// back, it returns the sample's bytes.
func (w *BatchWatch) Note(size, records, pending int) int64 {
	w.batches++
	w.bytes += int64(size)
	w.largest = max(w.largest, size)

	// A batch closes when the next record does not fit, and a producer only estimates the size after compression.
	unused := max(2*size/max(records, 1), w.limit/8)
	if size+min(unused, w.limit/2) >= w.limit {
		w.full++
	}
	if pending >= fullWindow {
		w.lastInLine++
	}
	if pending > fullWindow {
		w.beyondWindow++
	}
	if w.batches < watchedBatches {
		return 0
	}

	sample := *w
	*w = BatchWatch{limit: sample.largest}
	if sample.isHeldBack() {
		return sample.bytes
	}
	return 0
}

// isHeldBack allows for a producer that gets all five responses at once, so that only its fifth request fills the window.
// A request can also arrive before the broker has counted the response that allowed it.
func (w *BatchWatch) isHeldBack() bool {
	small := w.limit >= minSmallBatch && w.largest <= maxSmallBatch
	atWindow := 8*w.lastInLine >= w.batches && 4*w.beyondWindow < 3*w.lastInLine
	return small && atWindow && 4*w.full >= 3*w.batches
}
