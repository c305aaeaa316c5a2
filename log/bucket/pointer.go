package bucket

import (
	"encoding/binary"

	"github.com/sluicelog/sluice/kafkaproto"
)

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

// PointerSize is the size of an encoded Pointer.
const PointerSize = 1 + 16 + 4 + 4*8

// Append encodes the pointer as log/journal/FORMAT.md describes.
func (p Pointer) Append(dst []byte) []byte {
	order := binary.BigEndian
	dst = order.AppendUint64(append(dst, byte(p.State)), p.Manifest.Term)
	dst = order.AppendUint32(order.AppendUint64(dst, p.Manifest.Counter), p.CRC)
	for _, n := range [...]int64{int64(p.Start), int64(p.End), p.Bytes, p.MaxTimestamp} {
		dst = order.AppendUint64(dst, uint64(n))
	}
	return dst
}

// ParsePointer reads what Append wrote. Anything else is marked as corrupt.
func ParsePointer(b []byte) (Pointer, error) {
	if len(b) != PointerSize {
		return Pointer{}, kafkaproto.Corruptf("%d bytes are not a pointer to a manifest", len(b))
	}
	order := binary.BigEndian
	p := Pointer{
		State: State(b[0]), Manifest: Name{order.Uint64(b[1:]), order.Uint64(b[9:])}, CRC: order.Uint32(b[17:]),
		Start: kafkaproto.Offset(order.Uint64(b[21:])), End: kafkaproto.Offset(order.Uint64(b[29:])),
		Bytes: int64(order.Uint64(b[37:])), MaxTimestamp: int64(order.Uint64(b[45:])),
	}
	if p.State > Stale || p.Start < 0 || p.End < p.Start || p.Bytes < 0 {
		return Pointer{}, kafkaproto.Corruptf("invalid pointer to a manifest: %+v", p)
	}
	return p, nil
}
