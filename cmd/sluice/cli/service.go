package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// service adapts the client to the operations that the command line shares with the HTTP API and the console.
func (c *client) service() *ops.Client {
	return &ops.Client{Client: c.Client, Admin: c.adm, Options: c.connectOpts, Style: ops.Style{
		Location: " on " + strings.Join(c.dialer.seeds, ","), Advise: remedy, Quote: quoteCell, Warn: c.warn,
	}}
}

// serialWarnings returns a function with which the parallel steps of a service can warn.
func (e *env) serialWarnings() func(text string) {
	var mu sync.Mutex
	return func(text string) {
		mu.Lock()
		defer mu.Unlock()
		e.warn("%s", text)
	}
}

// remedy names the command or flag that solves a problem.
func remedy(p ops.Problem, name string) string {
	return map[ops.Problem]string{
		ops.NoTopic:            "to create it, run: sluice topic create " + shellArg(name),
		ops.NoGroup:            `see "sluice group list"`,
		ops.NotShareGroup:      "omit --share or use another group",
		ops.NoOffsets:          "specify topics with --topic",
		ops.NoSelectedOffsets:  "to list its offsets, run: sluice group offsets " + shellArg(name),
		ops.ShareProgressGroup: "choose another --progress-group",
		ops.NoTransactionalID:  `see "sluice txn list"`,
		ops.NoTransaction:      "to list recent outcomes, run: sluice txn describe " + shellArg(name),
		ops.UserExists:         `change the password with "sluice user password"`,
		ops.LockTooLong:        "to raise the upper bound, run: sluice config set broker group.share.max.record.lock.duration.ms=" + name,
		ops.QueueInUse:         "to delete it anyway, add --force",
		ops.GroupOfQueue:       "see sluice queue delete and sluice queue replay",
		ops.GroupHasMembers:    "a crashed member stays until its session timeout, unless you run: sluice group remove-members --silent " + shellArg(name),
	}[p]
}

// timed runs a step with a timeout of its own, because a prompt or an earlier step may have taken long.
func (e *env) timed(step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	return step(ctx)
}

// forNames runs a step for all names at once. If some names fail, it returns the others and their results with the errors.
func forNames[T any](e *env, names []string, step func(context.Context, []string) ([]T, error)) (found []T, passed []string, err error) {
	if err = e.timed(func(ctx context.Context) (err error) { found, err = step(ctx, names); return err }); err == nil {
		return found, names, nil
	}
	names, found = slices.Compact(slices.Sorted(slices.Values(names))), nil
	if len(names) < 2 || codeOf(err) == exitUsage {
		return nil, nil, err
	} else if slices.Contains([]int{exitNotFound, exitDenied, exitConflict}, codeOf(err)) {
		found, passed, err = forNames(e, names[:len(names)/2], step)
		more, others, failed := forNames(e, names[len(names)/2:], step)
		return slices.Concat(found, more), slices.Concat(passed, others), errors.Join(err, failed)
	}
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout) // A broker may be unreachable, and each half would wait for it again.
	defer cancel()
	var errs []error
	for _, name := range names {
		brief, cancel := ops.Optional(ctx)
		if more, err := step(brief, []string{name}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", quoteText(name), err))
		} else {
			found, passed = append(found, more...), append(passed, name)
		}
		cancel()
	}
	return found, passed, errors.Join(errs...)
}

// adminRetrying is admin for a command that is safe to repeat from its start and prints only at its end.
func (e *env) adminRetrying(attempt func(context.Context, *client) error) error {
	return e.admin(func(ctx context.Context, c *client) error {
		return retry.Do(ctx, func() error { return attempt(ctx, c) })
	})
}
