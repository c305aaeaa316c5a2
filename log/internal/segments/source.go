package segments

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// Info describes a segment without reading it.
type Info struct {
	Base, Next kafkaproto.Offset
	Size       int64
	// MaxTimestamp is -1 if no record has a timestamp. MaxTimestampAt is an offset in the first batch that has it.
	MaxTimestamp   int64
	MaxTimestampAt kafkaproto.Offset
	// WrittenMs is the broker's time of the last write, or -1 if it is unknown.
	WrittenMs int64
	Local     bool
}

// WriteTimes are consecutive segments whose WrittenMs is filled in.
type WriteTimes []Info

// Of returns when the segment with a base offset was last written, or -1.
func (w WriteTimes) Of(base kafkaproto.Offset) int64 {
	i, found := slices.BinarySearchFunc(w, base, func(s Info, base kafkaproto.Offset) int { return cmp.Compare(s.Base, base) })
	if !found {
		return -1
	}
	return w[i].WrittenMs
}

// Source is a readable segment. Implementations are comparable, and are safe for concurrent use.
//
// No method waits for a network. A method that lacks data, also one of Records, starts to load it and returns a
// *segment.PendingError. After the load the same call makes progress or returns the failure of the load.
// A source verifies its batches before it returns them.
type Source interface {
	Info() Info
	// Read returns whole batches below limit, from the one that holds off, as segment.Segment.ReadRange does. It may
	// return fewer than would fit, but none only if the first does not fit or does not exist.
	Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error)
	// FindTime returns the first batch that ends at or after from and has a timestamp of at least ts.
	FindTime(ts int64, from kafkaproto.Offset) (h batch.Header, pos int64, found bool, err error)
	// ScanHeaders visits the batches in order, until visit returns an error. A source that can describe runs of batches
	// without reading them asks wanted before each run, and skips those that it rejects.
	ScanHeaders(wanted func(Info) bool, visit func(h batch.Header, pos int64) error) error
	// Aborted lists aborted transactions in the order of their markers. A local segment lists those whose markers
	// it holds. A remote one lists all that overlap it, so that reading it needs no later segment.
	Aborted() ([]segment.AbortedTxn, error)
	// Records reads batches by position.
	Records() lookup.Segment
}
