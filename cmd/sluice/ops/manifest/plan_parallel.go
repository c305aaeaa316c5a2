package manifest

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// comparison plans one entry of a file.
type comparison[T any] func(*planner, context.Context, *ops.Client, T) error

// draft is the part of a plan that one comparison has made in parallel with others.
type draft struct {
	*planner
	err error
}

// checkAll compares the entries of a section, which do not depend on each other. The plan is the same at any distance.
func checkAll[T any](ctx context.Context, p *planner, entries []T, of func(T) resource, compare comparison[T]) {
	var drafts []draft
	if len(entries) > 1 && roundtrip.Width(ctx) > 1 && p.halted == nil && len(p.errs) < maxErrors {
		// A timeout may be due to the other comparisons, as under a quota. It ends the drafts, and the rest is compared in turn.
		drafts, _ = roundtrip.Map(ctx, entries, func(ctx context.Context, entry T) (draft, error) {
			d := draft{planner: p.fork(of(entry))}
			d.err = p.cluster.run(ctx, func(ctx context.Context, c *ops.Client) error { return compare(d.planner, ctx, c, entry) })
			if ops.KindOf(d.err) == ops.Unavailable || retry.Retriable(d.err) {
				return d, d.err
			}
			return d, nil
		})
	}

	for i, entry := range entries {
		p.check(ctx, of(entry), func(ctx context.Context, c *ops.Client) error {
			if i >= len(drafts) {
				return compare(p, ctx, c, entry)
			}
			p.merge(drafts[i].planner)
			return drafts[i].err
		})
	}
}

// fork returns a planner with an empty plan for one resource. It shares p's maps, which it only reads.
func (p *planner) fork(r resource) *planner {
	return &planner{Plan: Plan{cluster: p.cluster}, file: p.file, existing: p.existing, pending: p.pending, subjects: p.subjects, current: r}
}

func (p *planner) merge(fork *planner) {
	p.Changes = append(p.Changes, fork.Changes...)
	p.Losses = append(p.Losses, fork.Losses...)
	p.Tiered = append(p.Tiered, fork.Tiered...)
	p.Skipped = append(p.Skipped, fork.Skipped...)
	p.Warnings = append(p.Warnings, fork.Warnings...)
	p.steps = append(p.steps, fork.steps...)
	p.changed = append(p.changed, fork.changed...)
}
