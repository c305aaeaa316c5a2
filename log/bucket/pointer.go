package bucket

import "github.com/sluicelog/sluice/kafkaproto"

// Pointer is what a partition's Raft log knows of its objects. The committed pointer is the authority. The zero
// Pointer means that the partition is not tiered.
type Pointer struct {
	State State
	// Manifest is zero before the first upload. CRC is the manifest's CRC-32C.
	Manifest Name
	CRC      uint32
	// The manifest covers the offsets from Start to before End. Both are zero before the first upload.
	Start, End kafkaproto.Offset
	// Bytes is the size of the batches in all objects.
	Bytes int64
	// MaxTimestamp is the largest record timestamp in all objects, or -1.
	MaxTimestamp int64
}

// State says how a replica may rely on the objects.
type State uint8

const (
	// Off means that the bucket holds nothing that the partition needs.
	Off State = iota
	// Tiered allows local segments below End to be deleted, and a snapshot to omit them.
	Tiered
	// Backup keeps every segment local, and stops compaction at End.
	Backup
	// Stale is a Backup that no longer stops compaction. Nothing is appended to it until it is renewed.
	Stale
)
