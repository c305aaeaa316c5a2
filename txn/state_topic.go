package txn

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// refreshWait need not follow the distance: 20 round trips of 150 ms fit.
const refreshWait = 3 * time.Second

// ConfirmStateTopic returns nil once this broker knows whether coordinator.StateTopic exists. Without that topic, Relay
// reports that the cluster has no transactions, which only current metadata proves.
func (t *Transactions) ConfirmStateTopic(ctx context.Context) error {
	if t.o.Peers == nil || t.home() != nil {
		return nil
	}

	ctx, cancel := task.WithTimeout(ctx, t.o.Clock, refreshWait)
	defer cancel()

	if err := task.AwaitErr(ctx, t.o.Controller.Refresh); err != nil && t.home() == nil {
		return kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "this broker cannot ask the controller whether %s exists: %v",
			coordinator.StateTopic, err)
	}
	return nil
}
