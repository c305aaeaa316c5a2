package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groups"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// haltedInterval separates two requests for the stuck partitions, which go to every broker.
const haltedInterval = 2 * time.Second

// haltCheck stops a command that would wait forever for a share group to finish.
type haltCheck struct {
	halted  bool // the remaining records need the operator
	checked time.Time
}

// check returns the cause and its remedy if none of the unfinished partitions can progress.
func (h *haltCheck) check(ctx context.Context, c *client, group string, unfinished map[string][]int32) error {
	now := clock.System.Now()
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
