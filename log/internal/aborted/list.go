package aborted

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
)

// List is the aborted transactions whose markers are in one segment, in marker order. A corruption error means that it
// must be rebuilt from the batches.
type List interface {
	// Between returns the transactions that end at or after from and begin before to. It reads only that part of the
	// list. complete means that no later segment lists another.
	Between(from, to kafkaproto.Offset) (txns []index.Txn, complete bool, err error)
	// Last returns the offset of the last marker, or -1.
	Last() (kafkaproto.Offset, error)
	// Verify reads the whole list, without holding it in memory.
	Verify() error
	// Rewrite begins an empty list. A segment has one Writer at a time, and no AppendAborted meanwhile.
	Rewrite() Writer
}

// Writer replaces a List. A long list overwrites the old one as it grows, so the List counts as corrupt until Commit.
type Writer interface {
	// Add appends a transaction whose marker follows those of the others.
	Add(index.Txn)
	// Commit replaces the segment's list.
	Commit() error
}
