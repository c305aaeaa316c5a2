package indexer

import (
	"errors"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
	"github.com/sluicelog/sluice/log/keyindex"
)

func TestKeyIndexBoundsWorkPerBatch(t *testing.T) {
	b := batchtest.ManyHeaders(maxBatchHashes)
	byKey := newKeysOf([]keyindex.Field{keyindex.Key}, nil)
	if err := byKey.read(b, batch.ReadLimit()); err != nil || len(byKey.hashes) != 1 || byKey.work < 2*maxBatchHashes/usualRatio {
		t.Errorf("by key: %d hashes, work %d, error %v", len(byKey.hashes), byKey.work, err)
	}
	byHeader := newKeysOf([]keyindex.Field{"header:h"}, nil)
	if err := byHeader.read(b, batch.ReadLimit()); !errors.Is(err, errTooManyHashes) {
		t.Errorf("by header: %v", err)
	}
}
