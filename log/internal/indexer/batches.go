package indexer

import (
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/selector"
)

// Adder returns a function that adds batches to a table by the rules of a segment's index. It fails only for corruption.
func Adder(t *keyindex.Table, fields []keyindex.Field, schemas selector.Schemas) func(b batch.Batch, pos int64) error {
	keys := newKeysOf(fields, schemas)
	return func(b batch.Batch, pos int64) error { return keys.add(t, b, pos, batch.ReadLimit()) }
}
