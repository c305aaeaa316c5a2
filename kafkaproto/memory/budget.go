package memory

import (
	"cmp"
	"sync/atomic"
)

// The shares of the budget, in reservation order.
var (
	// Requests covers decoded requests and their responses. A request may be parked for a long
	// time, so a reservation that fits does not queue after one that does not.
	Requests = &Share{capacity: requestBytes(DefaultLimit), overtake: true}
	// Reads covers large stored batches that the broker reads into memory to decode them.
	Reads = &Share{capacity: readBytes(DefaultLimit)}
	// SmallBatches covers the decompression of ordinary batches, codec state included.
	SmallBatches = &Share{capacity: smallBatchBytes(DefaultLimit)}
	// LargeBatches covers the decompression of large batches, so that they do not delay small ones.
	LargeBatches = &Share{capacity: largeBatchBytes(DefaultLimit)}
)

// DefaultLimit is the memory limit in bytes until SetLimit is called.
const DefaultLimit = 2 << 30

var limit atomic.Int64 // 0 until SetLimit is called

func requestBytes(limit int64) int64    { return limit / 8 }
func readBytes(limit int64) int64       { return min(limit/16, 256<<20) }
func smallBatchBytes(limit int64) int64 { return min(limit/16, 1<<30) }
func largeBatchBytes(limit int64) int64 { return min(limit/4, 512<<20) }

// SetLimit sizes the shares for a process that may use n bytes. Existing reservations stay valid.
// The shares stop growing where more concurrent work would only wait for processors.
func SetLimit(n int64) {
	limit.Store(n)
	Requests.resize(requestBytes(n))
	Reads.resize(readBytes(n))
	SmallBatches.resize(smallBatchBytes(n))
	LargeBatches.resize(largeBatchBytes(n))
}

// MaxDecoded returns the largest size in bytes of one decoded request or decompressed batch.
func MaxDecoded() int { return int(min(cmp.Or(limit.Load(), DefaultLimit)/8, 1<<30)) }
