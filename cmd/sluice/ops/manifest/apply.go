package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// The limits of a batch. They keep its request small, and let the brokers open its partitions within the timeout of one step.
const (
	batchResources   = 100
	batchPartitions  = 500
	batchConfigBytes = 128 << 10
)

// remaining holds the steps of one resource that have yet to succeed.
type remaining struct {
	steps []plannedStep
	done  int // changes
}

func (r *remaining) advance() {
	r.done += r.steps[0].changes
	r.steps = r.steps[1:]
}

// Apply runs the steps in batches, and stops at the first failure of a resource that is not optional. Later resources of the same
// batch may have been applied by then. Comparing and applying again continues from there.
func (p *Plan) Apply(ctx context.Context) error {
	ctx = calls.WithAuthors(ctx, p.named...)

	done := 0
	for rest := p.steps; len(rest) > 0; {
		var batch []remaining
		batch, rest = nextBatch(rest)
		batch = slices.DeleteFunc(batch, func(r remaining) bool { return p.failed[r.steps[0].of] != nil })

		p.createTogether(ctx, batch)
		p.runInParallel(ctx, batch)
		err := p.runInTurn(ctx, batch)
		for _, r := range batch {
			done += r.done
		}
		if err != nil {
			return fmt.Errorf("stopped after %d of %s; apply the file again to continue: %w", done,
				wording.Count(int64(len(p.Changes)), "change"), err)
		}
	}
	return nil
}

// nextBatch takes resources of one kind, because a resource may depend on those of the earlier kinds, as a view does on its source.
func nextBatch(steps []plannedStep) (batch []remaining, rest []plannedStep) {
	kind := steps[0].of.kind
	var partitions, configBytes int
	for len(steps) > 0 && steps[0].of.kind == kind && len(batch) < batchResources {
		if spec := steps[0].creates; spec != nil {
			partitions += steps[0].partitions
			for key, value := range spec.Config {
				configBytes += len(key) + len(value)
			}
		}
		if len(batch) > 0 && (partitions > batchPartitions || configBytes > batchConfigBytes) {
			break
		}

		n := 1
		for n < len(steps) && steps[n].of == steps[0].of {
			n++
		}
		batch = append(batch, remaining{steps: steps[:n]})
		steps = steps[n:]
	}
	return batch, steps
}

// createTogether creates the new topics or views in one request.
func (p *Plan) createTogether(ctx context.Context, batch []remaining) {
	var specs []topics.Spec
	for _, r := range batch {
		if spec := r.steps[0].creates; spec != nil {
			specs = append(specs, *spec)
		}
	}
	if len(specs) < 2 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, p.cluster.Timeout)
	defer cancel()
	created, unsure := topics.CreateBatch(ctx, p.cluster.Client, specs)
	for i, r := range batch {
		switch spec := r.steps[0].creates; {
		case spec == nil:
		case slices.Contains(created, spec.Name):
			batch[i].advance()
		case slices.Contains(unsure, spec.Name):
			batch[i].steps = slices.Clone(r.steps)
			batch[i].steps[0].run = unlessCreated(r.steps[0].run)
		}
	}
}

// unlessCreated repeats a creation that a request without a response may have done.
func unlessCreated(create step) step {
	return func(ctx context.Context, c *ops.Client) error {
		if err := create(ctx, c); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	}
}

// runInParallel runs the repeatable steps of a distant cluster. It starts no further resource after a failure.
// Other steps take their round trips in turn, because they must not run twice or after a failure.
func (p *Plan) runInParallel(ctx context.Context, batch []remaining) {
	var ready []*remaining
	for i, r := range batch {
		if len(r.steps) > 0 && r.steps[0].repeatable {
			ready = append(ready, &batch[i])
		}
	}
	if len(ready) < 2 || roundtrip.Width(ctx) == 1 {
		return
	}

	_, _ = roundtrip.TryMap(ctx, ready, func(ctx context.Context, r *remaining) (struct{}, error) { // runInTurn repeats a failed step.
		for ; len(r.steps) > 0 && r.steps[0].repeatable; r.advance() {
			run := r.steps[0].run
			if err := p.cluster.run(ctx, run); err != nil {
				// The client's metadata may predate what this attempt has created.
				r.steps = slices.Clone(r.steps)
				r.steps[0].run = func(ctx context.Context, c *ops.Client) error { return runFresh(ctx, c, run) }
				return struct{}{}, err
			}
		}
		return struct{}{}, nil
	})
}

// runInTurn runs the steps that are left, each with its own timeout and retries. Only its errors reach the user, because a failure
// in a batch may be due to the others, as under a quota.
func (p *Plan) runInTurn(ctx context.Context, batch []remaining) error {
	for i := range batch {
		r := &batch[i]
		for len(r.steps) > 0 && p.failed[r.steps[0].of] == nil {
			s := r.steps[0]
			switch err := s.at.wrap(p.cluster.run(ctx, s.run)); {
			case err == nil:
				r.advance()
			case p.optional(s.of):
				p.failed[s.of] = err
			default:
				return err
			}
		}
	}
	return nil
}
