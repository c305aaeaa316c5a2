package manifest

import (
	"context"
	"errors"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// Change is one line of the difference between a file and a cluster.
type Change struct {
	Action string `json:"action"` // create, update or undeclared
	Kind   string `json:"kind"`   // limit, schema, topic, queue, view, author, quota, acl or user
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
	// Tiered names the topics of Losses that a restore can bring back. A name can repeat.
	Tiered []string
	// Skipped are the counts of partitions and replicas that differ because of Cluster.Unattended, the stopped views and the missing users.
	Skipped []error
	// Warnings describe the work of others that the new blocks end, and the topics that break the new limits.
	Warnings []string
	// Denials describe the access that the new ACLs and blocks end.
	Denials access.Denials

	cluster Cluster
	steps   []plannedStep
	named   []authors.Job // the file's authors
	// failed holds the errors of the optional resources. Those have no further steps.
	failed failures
}

// resource is what is applied or left out as a whole. All ACLs are one resource.
type resource struct {
	kind, name string
	listed     bool // by sluice.create.topics
}

type failures map[resource]error

// optional reports whether a failure of the resource leaves the other resources to be applied.
func (p *Plan) optional(r resource) bool { return r.listed || p.cluster.Partial }

// unconfirmedError rejects settings that delete records, if there is no user to confirm them.
type unconfirmedError struct{ error }

func (e unconfirmedError) Unwrap() error { return e.error }

type plannedStep struct {
	of      resource
	at      place
	changes int
	run     step
	// creates is set if the step only creates this topic or view, which has so many partitions.
	creates    *topics.Spec
	partitions int
	// repeatable is set if the step succeeds when it is run again after a failure with an unknown outcome.
	repeatable bool
}

// planner builds a Plan.
type planner struct {
	Plan
	file     *File
	existing map[string]*topic
	// pending holds the topics that an earlier step creates or changes.
	pending map[string]bool
	// changed holds those of the resource that is being compared.
	changed []string
	// subjects holds the subjects that an earlier step changes. The cluster cannot yet check what depends on them.
	subjects map[string]bool
	errs     []error
	// only restricts the plan to the resources that have failed before, unless it is nil.
	only    failures
	current resource
	// halted is set once further requests would fail in the same way. A retry tries every resource.
	halted error
}

// Compare returns the changes that the cluster lacks, or the reasons why it would reject them. It changes nothing.
func (f *File) Compare(ctx context.Context, c Cluster) (*Plan, error) { return f.compare(ctx, c, nil) }

func (f *File) compare(ctx context.Context, c Cluster, only failures) (*Plan, error) {
	p := &planner{Plan: Plan{Changes: []Change{}, cluster: c, failed: failures{}}, file: f, pending: make(map[string]bool), only: only}
	if err := p.loadTopics(ctx); err != nil {
		return nil, err
	}
	ctx, trial := prefixes.WithTrial(ctx)
	changedLimits := p.limits(ctx)
	p.schemas(ctx) // early, because settings and filters of topics may need them
	checkAll(ctx, p, f.topics, func(t topic) resource { return resource{"topic", t.Name, t.keepExisting} }, (*planner).topic)
	checkAll(ctx, p, f.queues, func(q queue) resource { return resource{kind: "queue", name: q.Topic.Name} }, (*planner).queue)
	checkAll(ctx, p, f.views, func(v view) resource { return resource{kind: "view", name: v.Name} }, (*planner).view)
	for _, a := range f.authors {
		p.named = append(p.named, a.Job)
	}
	if len(f.authors) > 0 {
		p.check(ctx, resource{kind: "author"}, p.authors)
	}
	p.quotas(ctx)
	if len(f.acls) > 0 {
		p.check(ctx, resource{kind: "acl"}, p.acls) // ACLs come late, because they can take away the caller's own permissions.
	}
	if len(f.users) > 0 {
		p.check(ctx, resource{kind: "user", name: "users"}, p.users) // A new user must not log in before a Deny for it exists.
	}
	if len(p.errs) > 0 {
		return nil, errors.Join(p.errs...)
	}
	if err := p.tryLimits(ctx, changedLimits, trial); err != nil {
		return nil, err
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

// check compares one resource, unless further errors would be of no use. A resource that fails adds nothing to the plan.
func (p *planner) check(ctx context.Context, r resource, s step) {
	earlier, again := p.only[r]
	if len(p.errs) >= maxErrors || p.halted != nil && len(p.errs) > 0 || p.only != nil && !again {
		return
	}
	changes, steps, err := len(p.Changes), len(p.steps), p.halted
	if p.current = r; err == nil {
		err = p.cluster.run(ctx, s)
	}
	for _, name := range p.changed {
		p.pending[name] = true
	}
	p.changed = nil
	if ops.KindOf(err) == ops.Unavailable && p.only == nil || errors.Is(err, context.Canceled) {
		p.halted = err
	}
	if _, held := errors.AsType[unconfirmedError](earlier); held && (err != nil || len(p.steps) > steps) {
		err = earlier // A topic that happens to be empty now does not confirm the settings.
	}
	switch {
	case err == nil:
	case p.optional(r):
		p.failed[r], p.Changes, p.steps = err, p.Changes[:changes], p.steps[:steps]
	default:
		p.errs = append(p.errs, err)
	}
}

// add appends a step, unless it has no changes.
func (p *planner) add(at place, changes []Change, run step) {
	p.addStep(changes, plannedStep{at: at, run: run})
}

// addRepeatable is add for a step that can run in parallel with those of other resources.
func (p *planner) addRepeatable(at place, changes []Change, run step) {
	p.addStep(changes, plannedStep{at: at, run: run, repeatable: true})
}

// addCreation is add for a new topic or view, which can share a request with others.
func (p *planner) addCreation(at place, changes []Change, spec topics.Spec, partitions int) {
	p.addStep(changes, plannedStep{at: at, creates: &spec, partitions: partitions, run: func(ctx context.Context, c *ops.Client) error {
		_, err := topics.Create(ctx, c, spec, false)
		return err
	}})
}

func (p *planner) addStep(changes []Change, s plannedStep) {
	if len(changes) == 0 {
		return
	}

	s.of = p.current
	s.changes = len(changes)
	p.Changes = append(p.Changes, changes...)
	p.steps = append(p.steps, s)
}
