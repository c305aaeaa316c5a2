package ask

import "github.com/sluicelog/sluice/kafkaproto"

// FileQuery asks one broker where it still stores values of some keys. Unlike a lookup, it covers followers, aborted
// transactions, and records that consumers can no longer read.
type FileQuery struct {
	// Keys has at most MaxFileKeys entries.
	Keys [][]byte `json:"keys,omitempty"`
	// Ends has the partitions to search, each with the offset that its replica must have reached.
	Ends map[int32]kafkaproto.Offset `json:"ends,omitempty"`
	// Bucket searches the object storage instead of the broker's disk.
	Bucket bool `json:"bucket,omitempty"`
	// Next is that of the previous result.
	Next string `json:"next,omitempty"`

	// Texts has the indexes of the keys that are compared by their JSON value with the stored keys that name one of
	// JSONSchemas.
	Texts       []int       `json:"texts,omitempty"`
	JSONSchemas []KeySchema `json:"json_schemas,omitempty"`
}

// MaxFileKeys is the limit of FileQuery.Keys.
const MaxFileKeys = 1000

// FileResult is one page of the response to a FileQuery.
type FileResult struct {
	// Broker is the one that has searched.
	Broker kafkaproto.NodeID `json:"broker"`
	// Compacted is true if the topic is compacted, and Deadline if it also has max.compaction.lag.ms.
	Compacted bool      `json:"compacted"`
	Deadline  bool      `json:"deadline"`
	Findings  []Finding `json:"findings,omitempty"`
	// Next is empty on the last page.
	Next string `json:"next,omitempty"`

	// SetAside is true if the search covers files that a recovery set aside and the objects of deleted topics.
	// Every broker sets it, because the commands of releases up to 0.12 warn otherwise.
	SetAside bool `json:"set_aside,omitempty"`
	// Newest has the newest record of each key in the segments of this page. It omits aborted transactions and
	// offsets before the log start.
	Newest []NewestRecord `json:"newest,omitempty"`
	// Leads has the partitions that the broker leads and has entirely on its disk. Newest is complete for those.
	Leads []int32 `json:"leads,omitempty"`
	// Stopped has the partitions whose uploads need an operator.
	Stopped []int32 `json:"stopped,omitempty"`
	// KeepsDeleted names the bucket's feature that keeps the data of deleted objects, if the topic has had objects there.
	KeepsDeleted string `json:"keeps_deleted,omitempty"`
	// KeepsUnknown is the error that has kept the broker from finding that out.
	KeepsUnknown string `json:"keeps_unknown,omitempty"`
	// KeySchemas has the schemas that the keys of values name, at most MaxKeySchemas. PlainKeys is true if a key names none.
	KeySchemas []KeySchema `json:"key_schemas,omitempty"`
	PlainKeys  bool        `json:"plain_keys,omitempty"`
}

// MaxKeySchemas is the limit of FileResult.KeySchemas.
const MaxKeySchemas = 100

// KeySchema is a schema that a key seems to name, by its ID or else by its GUID.
type KeySchema struct {
	ID   int32    `json:"id,omitempty"`
	GUID [16]byte `json:"guid,omitzero"`
	// InHeader is true if a record header names the schema, so that the key has no prefix.
	InHeader bool `json:"in_header,omitempty"`
}

// NewestRecord describes the newest record of a key in a partition.
type NewestRecord struct {
	Partition int32 `json:"partition"`
	// Key is an index of FileQuery.Keys.
	Key       int               `json:"key"`
	Offset    kafkaproto.Offset `json:"offset"`
	Timestamp int64             `json:"timestamp"`
	Tombstone bool              `json:"tombstone,omitempty"`
	// Undecided is true if the record's transaction, or an earlier one, is open.
	Undecided bool `json:"undecided,omitempty"`
}

// Finding is a stored value, or a place that may have one.
type Finding struct {
	Partition int32 `json:"partition"`
	// Key is an index of FileQuery.Keys, or -1 if the place could not be searched.
	Key   int    `json:"key"`
	Place string `json:"place"`
	// NeedsTombstone is true if the value goes only after a tombstone. WithinMs then counts from that, and otherwise from now.
	NeedsTombstone bool `json:"needs_tombstone,omitempty"`
	// WithinMs bounds the time until the value is gone. It is -1 without a bound.
	WithinMs int64  `json:"within_ms"`
	Note     string `json:"note,omitempty"`
	// NeedsAction is true if waiting does not clear the place. Note then has the remedy.
	NeedsAction bool `json:"needs_action,omitempty"`
	// Spelling is the stored key in hexadecimal, if it has the JSON value of the requested key but other bytes.
	Spelling string `json:"spelling,omitempty"`
	// OmitsSpellings is true if the place has such keys that no finding names.
	OmitsSpellings bool `json:"omits_spellings,omitempty"`
}
