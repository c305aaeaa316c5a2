package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/abandoned"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// abandonedAtOnce deletions share a timeout and the syncs of their coordinators.
const abandonedAtOnce = 32

func checkAbandoned(unused time.Duration, args []string) error {
	if len(args) > 0 {
		return usagef("--abandoned selects the groups, so it takes no group id")
	}
	if unused < abandoned.MinUnused {
		return usagef("invalid --abandoned %s: offsets count as abandoned after 7d at the earliest", unused)
	}
	return nil
}

func (e *env) findAbandoned(c *client, unused time.Duration) (found []abandoned.Offsets, err error) {
	err = e.timed(func(ctx context.Context) (err error) {
		found, err = abandoned.Find(ctx, c.service(), unused)
		return err
	})
	return found, err
}

func (e *env) deleteAbandoned(c *client, unused time.Duration, yes, dryRun bool) error {
	plan, failed := e.findAbandoned(c, unused)
	if len(plan) == 0 {
		if failed == nil {
			e.say("no offsets have been unused for that long")
		}
		return failed
	}

	var what []string
	for _, a := range plan {
		what = append(what, abandonedText(a))
	}
	if ok, err := e.confirm("delete", what, yes, dryRun); !ok {
		return errors.Join(err, failed)
	}

	if !yes { // A group may have returned during the prompt.
		var current []abandoned.Offsets
		current, failed = e.findAbandoned(c, unused)
		plan = abandoned.Unchanged(plan, current)
	}
	return errors.Join(failed, e.applyAbandoned(c, plan))
}

func abandonedText(a abandoned.Offsets) string {
	unused := count(a.UnusedMs/(24*time.Hour).Milliseconds(), "day")
	if a.Whole {
		return fmt.Sprintf("group %s: unused for %s", quoteText(a.Group), unused)
	}
	return fmt.Sprintf("the offsets of group %s in %s: unused for %s", quoteText(a.Group), strings.Join(a.Topics, ", "), unused)
}

// applyAbandoned continues after a group that it cannot delete, and stops at a timeout.
func (e *env) applyAbandoned(c *client, plan []abandoned.Offsets) error {
	var errs []error
	var deleted int64
	for some := range slices.Chunk(plan, abandonedAtOnce) {
		outcomes := make([]error, len(some))
		stopped := e.timed(func(ctx context.Context) error {
			task.Parallel(ctx, len(some), func(i int) { outcomes[i] = some[i].Delete(ctx, c.service()) })
			return ctx.Err()
		})

		for _, err := range outcomes {
			if err == nil {
				deleted++
			}
		}
		errs = append(errs, outcomes...)
		if stopped != nil {
			errs = append(errs, stopped)
			break
		}
	}

	e.say("deleted the abandoned offsets of %s", count(deleted, "group"))
	return errors.Join(errs...)
}
