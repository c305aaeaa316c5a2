package store

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/log/segment"
)

const (
	// defaultCheckpointBytes is how many bytes of all active segments together may lack both a checkpoint and
	// cached headers.
	defaultCheckpointBytes = 128 << 20
	// For each of these in the budget, one checkpoint in a second costs too little to cache headers instead.
	bytesPerCheapCheckpoint = 16 << 20
	// minFreedBytes is the least heap for which index entries are written without a checkpoint.
	minFreedBytes = 4 << 10
	// producerStateBytes is about the size of one producer's state on disk.
	producerStateBytes = 256
	// bytesPerProducer is how much a log must have grown for each producer whose state a checkpoint writes.
	bytesPerProducer = 8 * producerStateBytes
)

// diskLoad is how much the commits need the disk.
type diskLoad uint8

const (
	diskIdle diskLoad = iota
	diskBusy
	diskSaturated
	diskReserved // only the reserve is free
)

// checkpointPolicy decides which logs get a checkpoint. One takes about ten device writes however much it covers, so
// the logs that have grown most go first, and the load limits their number.
type checkpointPolicy struct {
	bytes     int64 // the budget of all logs for the bytes that a start must read
	heapBytes int64 // the budget of all logs for index entries in memory
}

// logBacklog is what a log has gained since its last checkpoint.
type logBacklog struct {
	log       *Log
	seg       *segment.Segment // the active one
	bytes     int64
	cached    int64 // of those bytes, the batches whose headers are cached
	heapBytes int64
	producers int
}

// cost is how many bytes a start would read.
func (b logBacklog) cost() int64 { return b.bytes - b.cached }

func totalCost(logs []logBacklog) (bytes int64) {
	for _, b := range logs {
		bytes += b.cost()
	}
	return bytes
}

func totalHeap(logs []logBacklog) (bytes int64) {
	for _, b := range logs {
		bytes += b.heapBytes
	}
	return bytes
}

// needsHeaders reports whether the backlog is spread over so many logs that a few checkpoints cannot bring it within the
// budget. It reorders logs.
func (p checkpointPolicy) needsHeaders(logs []logBacklog) bool {
	sortByCost(logs)
	few := min(int(p.bytes/bytesPerCheapCheckpoint), len(logs))
	return totalCost(logs[few:]) > p.bytes
}

func sortByCost(logs []logBacklog) {
	slices.SortStableFunc(logs, func(a, b logBacklog) int { return cmp.Compare(b.cost(), a.cost()) })
}

// overdue reports whether a log gets a checkpoint whatever the load.
func (p checkpointPolicy) overdue(bytes int64) bool { return bytes >= p.bytes/2 }

// limits returns how many checkpoints may begin in a second, and how many bytes each must cover.
func (p checkpointPolicy) limits(load diskLoad) (count int, minBytes int64) {
	switch load {
	case diskIdle:
		return 250, p.bytes / 2048
	case diskBusy:
		return 25, p.bytes / 2048
	case diskReserved:
		return 0, 0
	default:
		return 15, p.bytes / 512
	}
}

// choose returns the logs that get a checkpoint now, and the others that must write their index entries to free the
// heap. waiting is the number of earlier checkpoints that are not finished. It reorders logs.
func (p checkpointPolicy) choose(logs []logBacklog, load diskLoad, waiting int) (checkpoint, free []*Log) {
	bytes := totalCost(logs)
	heapBytes := totalHeap(logs)

	count, minBytes := p.limits(load)
	sortByCost(logs)
	others := logs[:0]
	for _, b := range logs {
		needed := bytes > p.bytes && waiting+len(checkpoint) < count
		worthwhile := b.cost() > 0 && b.bytes >= max(minBytes, int64(b.producers)*bytesPerProducer)
		if !p.overdue(b.bytes) && (!needed || !worthwhile) {
			others = append(others, b)
			continue
		}
		checkpoint = append(checkpoint, b.log)
		bytes -= b.cost()
		heapBytes -= b.heapBytes
	}
	if heapBytes <= p.heapBytes {
		return checkpoint, nil
	}

	slices.SortStableFunc(others, func(a, b logBacklog) int { return cmp.Compare(b.heapBytes, a.heapBytes) })
	for _, b := range others {
		if heapBytes <= p.heapBytes || b.heapBytes < minFreedBytes {
			break
		}
		free = append(free, b.log)
		heapBytes -= b.heapBytes
	}
	return checkpoint, free
}
