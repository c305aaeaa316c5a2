package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// haltedInterval separates two requests for the stuck partitions, which go to every broker.
const haltedInterval = 2 * time.Second

// haltCheck stops a command that would wait forever for a share group to finish.
type haltCheck struct {
	halted  bool // the remaining records need the operator
	checked time.Time
	reached int64 // the sum of the group's positions at the last call
}

// check returns the cause and its remedy if none of the unfinished partitions can progress.
// It sends no request while reached, the sum of the group's positions, keeps changing.
func (h *haltCheck) check(ctx context.Context, c *client, group string, reached int64, unfinished map[string][]int32) error {
	now := clock.System.Now()
	if h.checked.IsZero() || reached != h.reached {
		h.checked = now
		h.reached = reached
	}
	if now.Sub(h.checked) < haltedInterval {
		return nil
	}
	h.checked = now

	var cause error
	for topic, partitions := range unfinished {
		problems := groups.Halted(ctx, c.service(), group, topic, partitions)
		if len(problems) == 0 {
			return nil
		}
		cause = fmt.Errorf("%s; %s", problems[0].Text, problems[0].Remedy)
	}

	h.halted = cause != nil
	return cause
}
