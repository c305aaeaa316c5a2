package memory

import (
	"cmp"
	"runtime"
	"sync/atomic"
)

// The shares of the budget, in reservation order.
var (
	// Requests covers decoded requests until they have a response. A request may be parked for a long
	// time, so a reservation that fits does not queue after one that does not.
	Requests = &Share{capacity: requestBytes(DefaultLimit), overtake: true}
	// Validations has a slot for each produced batch whose payloads are being validated. Validation is slow and keeps
	// the decompressed batch, so the slots leave most of SmallBatches and of the processors to other topics.
	Validations = NewSlots(validationSlots(DefaultLimit))
	// Reads covers large stored batches that the broker reads into memory to decode them.
	Reads = &Share{capacity: readBytes(DefaultLimit)}
	// SmallBatches covers the decompression of ordinary batches, codec state included.
	SmallBatches = &Share{capacity: smallBatchBytes(DefaultLimit)}
	// LargeBatches covers the decompression of large batches, so that they do not delay small ones.
	LargeBatches = &Share{capacity: largeBatchBytes(DefaultLimit)}
	// Parsing covers schemas while they are parsed and compared.
	Parsing = &Share{capacity: parsingBytes(DefaultLimit)}
	// Documents covers the JSON documents that are parsed to validate produced records.
	Documents = &Share{capacity: documentBytes(DefaultLimit)}
)

// The pools whose holders wait for clients.
var (
	// HTTP covers the bodies, work and responses of HTTP requests.
	HTTP = newPool(DefaultLimit / 8)
	// Lookups covers the record lookups of Kafka clients, from the read until the response is written.
	Lookups = newPool(DefaultLimit / 8)
	// PeerLookups covers the lookups that run for other brokers. With one pool, two brokers could wait for each other.
	PeerLookups = newPool(DefaultLimit / 16)
	// Responses covers the other Kafka responses until they are written.
	Responses = newPool(DefaultLimit / 16)
)

// DefaultLimit is the memory limit in bytes until SetLimit is called.
const DefaultLimit = 2 << 30

var limit atomic.Int64 // 0 until SetLimit is called

func requestBytes(limit int64) int64    { return limit / 8 }
func readBytes(limit int64) int64       { return min(limit/16, 256<<20) }
func smallBatchBytes(limit int64) int64 { return min(limit/16, 1<<30) }
func largeBatchBytes(limit int64) int64 { return min(limit/4, 512<<20) }
func documentBytes(limit int64) int64   { return min(limit/32, 256<<20) }
func parsingBytes(limit int64) int64    { return min(limit/8, 256<<20) }

func validationSlots(limit int64) int {
	const largestSmallBatch = 4 << 20
	return min(max(int(smallBatchBytes(limit)/2/largestSmallBatch), 2), 4*runtime.GOMAXPROCS(0))
}

// SetLimit sizes the shares for a process that may use n bytes. Existing reservations stay valid.
// The shares stop growing where more concurrent work would only wait for processors.
func SetLimit(n int64) {
	limit.Store(n)
	Requests.resize(requestBytes(n))
	Reads.resize(readBytes(n))
	SmallBatches.resize(smallBatchBytes(n))
	LargeBatches.resize(largeBatchBytes(n))
	HTTP.resize(n / 8)
	Lookups.resize(n / 8)
	PeerLookups.resize(n / 16)
	Responses.resize(n / 16)
	Validations.resize(int64(validationSlots(n)))
	Parsing.resize(parsingBytes(n))
	Documents.resize(documentBytes(n))
}

// WriteBufferBytes returns the memory for appended records that are not yet in their segment files.
func WriteBufferBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/32, 128<<20) }

// IndexBytes returns the memory for index entries of active segments that are not yet in their files.
func IndexBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/128, 32<<20) }

// RemoteCacheBytes returns the memory for records and indexes that were downloaded from object storage.
func RemoteCacheBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/8, 1<<30) }

// UploadIndexBytes returns how much of an object's key index one upload may keep in memory.
func UploadIndexBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/256, 32<<20) }

// TransitBytes returns the memory for appends that a broker sends through the bucket. Those that it receives have as much.
func TransitBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/16, 256<<20) }

// ForwardBytes returns the memory for batches with acks=0 that wait to be forwarded to their leader.
func ForwardBytes() int64 { return min(cmp.Or(limit.Load(), DefaultLimit)/64, 32<<20) }

// MaxDecoded returns the largest size in bytes of one decoded request or decompressed batch.
func MaxDecoded() int { return int(min(cmp.Or(limit.Load(), DefaultLimit)/8, 1<<30)) }
