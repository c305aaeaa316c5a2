package logdirs

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// AddWAL sets Dir.WAL for each broker that has a separate write-ahead log and reports it promptly. It sends its own
// requests, because kadm drops tagged fields.
func AddWAL(ctx context.Context, c *ops.Client, dirs []Dir) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	task.Parallel(ctx, len(dirs), func(i int) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all
		calls.WAL.Ask(&req.UnknownTags)

		resp, err := req.RequestWith(ctx, c.Broker(int(dirs[i].Broker)))
		if err != nil {
			return
		}
		if wal, err := calls.WAL.Get(&resp.UnknownTags); err == nil {
			dirs[i].WAL = &wal
		}
	})
}
