package memory

import "sync/atomic"

// The shares of the budget, in reservation order.
var (
	// Requests covers decoded requests and their responses. A request may be parked for a long
	// time, so a reservation that fits does not queue after one that does not.
	Requests = &Share{overtake: true}
	// Reads covers large stored batches that the broker reads into memory to decode them.
	Reads = new(Share)
	// SmallBatches covers the decompression of ordinary batches, codec state included.
	SmallBatches = new(Share)
	// LargeBatches covers the decompression of large batches, so that they do not delay small ones.
	LargeBatches = new(Share)
)

// DefaultLimit is the memory limit in bytes until SetLimit is called.
const DefaultLimit = 2 << 30

var limit atomic.Int64

func init() { SetLimit(DefaultLimit) }

// SetLimit sizes the shares for a process that may use n bytes. Existing reservations stay valid.
// The shares stop growing where more concurrent work would only wait for processors.
func SetLimit(n int64) {
	limit.Store(n)
	Requests.resize(n / 8)
	Reads.resize(min(n/16, 256<<20))
	SmallBatches.resize(min(n/16, 1<<30))
	LargeBatches.resize(min(n/4, 512<<20))
}

// MaxDecoded returns the largest size in bytes of one decoded request or decompressed batch.
func MaxDecoded() int { return int(min(limit.Load()/8, 1<<30)) }
