package objects

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// UndoWindow says how records that are deleted now can be restored.
type UndoWindow struct {
	// Delay is how long their objects stay at least.
	Delay time.Duration
	// LastBackupMs is the time of the newest backup, or 0.
	LastBackupMs int64
}

// DescribeUndoWindow asks one broker about a tiered topic. The result is zero if the client may not describe the cluster,
// or if the broker does not respond promptly.
func DescribeUndoWindow(ctx context.Context, c *service.Client, topic string) UndoWindow {
	ctx, cancel := service.Optional(ctx)
	defer cancel()
	resp, err := send(ctx, c, &remotestorage.Request{Action: remotestorage.Describe, Topics: []string{topic}})
	if err != nil {
		return UndoWindow{}
	}
	return UndoWindow{Delay: units.Duration(resp.Broker.DeleteDelayMs, time.Millisecond), LastBackupMs: resp.Broker.LastBackupMs}
}
