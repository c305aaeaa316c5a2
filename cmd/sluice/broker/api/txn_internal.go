package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// checkCoordinatorRecords rejects a batch for an internal topic if its coordinator could not load it.
func checkCoordinatorRecords(ctx context.Context, t *Topic, b batch.Batch) error {
	var check func(*coord.Record) error
	switch t.Name {
	case group.OffsetsTopic:
		check = group.CheckRecord
	case coordinator.StateTopic:
		check = coordinator.CheckRecord
	case meta.ShareGroupState:
		check = share.CheckRecord
	default:
		return nil
	}
	_, err := b.WalkFor(ctx, maxClientCoordinatorBatch, func(r *batch.Record) (bool, error) {
		return true, check(&coord.Record{Key: r.Key, Value: r.Value})
	})
	if errors.Is(err, memory.ErrFull) {
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "%v", err)
	} else if err != nil {
		return kafkaproto.Faultf(kerr.InvalidRecord, "the coordinator of %s cannot read this batch: %v", t.Name, err)
	}
	return nil
}

// maxClientCoordinatorBatch bounds the decompressed size of such a batch. It is small enough for every replica to
// replay, whatever its memory limit.
const maxClientCoordinatorBatch = 1 << 20
