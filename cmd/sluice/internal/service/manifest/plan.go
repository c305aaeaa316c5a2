package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// Change is one line of the difference between a file and a cluster.
type Change struct {
	Action string `json:"action"` // create or update
	Kind   string `json:"kind"`   // topic, queue, view, acl or quota
	Name   string `json:"name"`
	Field  string `json:"field"`
	// From is null if the field is not set.
	From *string `json:"from"`
	To   string  `json:"to"`
}

const (
	create = "create"
	update = "update"
)

// Plan holds the validated steps that make a cluster agree with a file.
type Plan struct {
	Changes []Change
	// Losses describe the stored records that the new settings delete.
	Losses []string
	// Skipped are the differences that remain because of Cluster.Unattended.
	Skipped []error

	cluster Cluster
	steps   []plannedStep
	// rejected are the errors of listed topics, which do not prevent the other steps.
	rejected []error
}

type plannedStep struct {
	at      place
	changes int
	run     step
}

// planner builds a Plan.
type planner struct {
	Plan
	file     *File
	existing map[string]*topic
	// pending holds the topics that an earlier step creates or changes.
	pending map[string]bool
	errs    []error
}

// Compare returns the changes that the cluster lacks, or the reasons why it would reject them. It changes nothing.
func (f *File) Compare(ctx context.Context, c Cluster) (*Plan, error) {
	p := &planner{Plan: Plan{Changes: []Change{}, cluster: c}, file: f, pending: make(map[string]bool)}
	if err := p.loadTopics(ctx); err != nil {
		return nil, err
	}
	for _, t := range f.topics {
		p.check(ctx, func(ctx context.Context, c *service.Client) error { return p.topic(ctx, c, t) })
	}
	for _, q := range f.queues {
		p.check(ctx, func(ctx context.Context, c *service.Client) error { return p.queue(ctx, c, q) })
	}
	for _, v := range f.views {
		p.check(ctx, func(ctx context.Context, c *service.Client) error { return p.view(ctx, c, v) })
	}
	p.quotas(ctx)
	p.check(ctx, p.acls) // ACLs come last, because they can take away the caller's own permissions.
	if len(p.errs) > 0 {
		return nil, errors.Join(p.errs...)
	}
	return &p.Plan, nil
}

func (p *planner) loadTopics(ctx context.Context) (err error) {
	if p.existing, err = p.cluster.topics(ctx); err != nil {
		return err
	}
	var names []string
	for _, t := range p.file.topics {
		if !t.keepExisting {
			names = append(names, t.Name)
		}
	}
	for _, v := range p.file.views {
		names = append(names, v.Name)
	}
	return p.cluster.loadSettings(ctx, p.existing, names)
}

// check runs a step of the comparison, unless further errors would be of no use.
func (p *planner) check(ctx context.Context, s step) {
	if len(p.errs) >= maxErrors || slices.ContainsFunc(p.errs, func(err error) bool {
		return service.KindOf(err) == service.Unavailable || errors.Is(err, context.Canceled)
	}) {
		return
	}
	if err := p.cluster.run(ctx, s); err != nil {
		p.errs = append(p.errs, err)
	}
}

// add appends a step, unless it has no changes.
func (p *planner) add(at place, changes []Change, run step) {
	if len(changes) > 0 {
		p.Changes, p.steps = append(p.Changes, changes...), append(p.steps, plannedStep{at, len(changes), run})
	}
}

// Apply runs the steps and stops at the first failure. Comparing and applying again continues from there.
func (p *Plan) Apply(ctx context.Context) error {
	done := 0
	for _, s := range p.steps {
		if err := p.cluster.run(ctx, s.run); err != nil {
			return fmt.Errorf("stopped after %d of %s; apply the file again to continue: %w", done,
				wording.Count(int64(len(p.Changes)), "change"), s.at.wrap(err))
		}
		done += s.changes
	}
	return errors.Join(p.rejected...)
}
