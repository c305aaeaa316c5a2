package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/loss"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

func (t topic) spec() topics.Spec {
	return topics.Spec{Name: t.Name, Partitions: cmp.Or(t.Partitions, -1), Replicas: cmp.Or(t.Replicas, -1), Config: maps.Clone(t.Config)}
}

// to returns a copy of c for one field.
func (c Change) to(field string, value any) Change {
	c.Field, c.To = field, fmt.Sprint(value)
	return c
}

// differences returns a change for each wanted value that current lacks, and the request that sets them.
func (c Change) differences(prefix string, current, wanted map[string]string) (changes []Change, ops []kadm.AlterConfig) {
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		change := c.to(prefix+key, wanted[key])
		if value, set := current[key]; set && value == change.To {
			continue
		} else if set {
			change.From = &value
		} else if key == config.CleanupSuspendedKey && change.To == "false" { // The controller does not store a change to false.
			continue
		}
		changes, ops = append(changes, change), append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new(change.To)})
	}
	return changes, ops
}

func (t topic) creation(kind string, partitions, replicas int) []Change {
	c := Change{Action: create, Kind: kind, Name: t.Name}
	changes, _ := c.differences("", nil, t.Config)
	return append([]Change{c.to("partitions", partitions), c.to("replicas", replicas)}, changes...)
}

func (p *planner) topic(ctx context.Context, c *ops.Client, t topic) error {
	switch current := p.existing[t.Name]; {
	case current != nil && t.keepExisting:
		return nil
	case current != nil && current.Config[config.ViewSource] != "":
		return t.at.conflict("%s exists and is a view", t.Name)
	case current != nil:
		return p.updateTopic(ctx, c, "topic", *current, t)
	}
	planned, err := topics.Create(ctx, c, t.spec(), true)
	switch {
	case t.keepExisting && errors.Is(err, kerr.TopicAlreadyExists):
		return nil
	case err != nil:
		return t.at.wrap(err)
	}
	p.changed = append(p.changed, t.Name)
	p.addCreation(t.at, t.creation("topic", planned.Partitions, planned.Replicas), t.spec(), planned.Partitions)
	return nil
}

func (p *planner) updateTopic(ctx context.Context, c *ops.Client, kind string, current, t topic) error {
	base := Change{Action: update, Kind: kind, Name: t.Name}
	if err := t.checkCounts(kind, current); err != nil && !p.cluster.Unattended {
		return err
	} else if err != nil {
		p.Skipped = append(p.Skipped, err)
	}
	if t.Partitions > current.Partitions {
		if err := p.growTopic(ctx, c, base, current, t); err != nil {
			return err
		}
	}
	changes, ops := base.differences("", current.Config, t.Config)
	if len(changes) > 0 {
		p.changed = append(p.changed, t.Name)
	}
	return p.alter(ctx, c, t.at, settings.Topic(t.Name), changes, ops)
}

// growTopic adds the step that gives an existing topic its partitions. A file cannot confirm that keys of a compacted topic move.
func (p *planner) growTopic(ctx context.Context, c *ops.Client, base Change, current, t topic) error {
	err := topics.SetPartitions(ctx, c, t.Name, topics.Growth{Total: int(t.Partitions), DryRun: true})
	if errors.Is(err, topics.ErrStrandsKeys) {
		err = t.at.conflict("%v; correct the file, or run: sluice topic add-partitions %s --total %d --force", err, t.Name, t.Partitions)
		if !p.cluster.Unattended {
			return err
		}
		p.Skipped = append(p.Skipped, err)
		return nil
	}
	if err != nil {
		return t.at.wrap(err)
	}

	change := base.to("partitions", t.Partitions)
	change.From = new(fmt.Sprint(current.Partitions))
	p.add(t.at, []Change{change}, func(ctx context.Context, c *ops.Client) error {
		err := topics.SetPartitions(ctx, c, t.Name, topics.Growth{Total: int(t.Partitions)})
		if err != nil || base.Kind != "queue" {
			return err
		}
		return runFresh(ctx, c, finishQueue(t.Name, nil))
	})
	return nil
}

// checkCounts rejects the partitions and replicas that apply cannot give an existing topic.
func (t topic) checkCounts(kind string, current topic) error {
	switch {
	case t.Replicas != 0 && t.Replicas != current.Replicas:
		return t.at.conflict("%s %s has replication factor %d, not %d; correct the file, or run: sluice topic set-replicas %s %d",
			kind, t.Name, current.Replicas, t.Replicas, t.Name, t.Replicas)
	case t.Partitions != 0 && t.Partitions < current.Partitions:
		return t.at.conflict("%s %s has %d partitions, which cannot be reduced to %d", kind, t.Name, current.Partitions, t.Partitions)
	}
	return nil
}

// alter validates a change of settings, notes the records that it deletes and adds its step.
func (p *planner) alter(ctx context.Context, c *ops.Client, at place, r settings.Resource, changes []Change, edits []kadm.AlterConfig) error {
	if len(edits) == 0 {
		return nil
	}
	_, name, _ := r.Parts()
	trial := slices.DeleteFunc(slices.Clone(edits), func(op kadm.AlterConfig) bool {
		return op.Name == config.ShareFilterKey && p.awaitsSchema(name)
	})
	if err := settings.Alter(ctx, c, r, trial, true); err != nil {
		return at.wrap(err)
	}
	report, err := loss.Of(ctx, c, r, edits)
	if err != nil {
		return at.wrap(err)
	}
	lost := report.Lost
	if len(lost) > 0 && p.cluster.Unattended { // Unlike a refusal, this also holds once the topic is empty.
		return unconfirmedError{at.conflict("the settings would delete %s; correct the file, or confirm with sluice apply", strings.Join(lost, ", and "))}
	}
	if report.Refusal != nil {
		return at.wrap(report.Refusal)
	}

	p.Losses = append(p.Losses, lost...)
	p.Tiered = append(p.Tiered, report.Tiered...)
	p.addStep(changes, plannedStep{
		at:         at,
		run:        func(ctx context.Context, c *ops.Client) error { return settings.Alter(ctx, c, r, edits, false) },
		repeatable: len(lost) == 0, // A step that deletes records must wait until all earlier ones have succeeded.
	})
	return nil
}

func finishQueue(name string, letters map[string]string) step {
	return func(ctx context.Context, c *ops.Client) error { return queues.Finish(ctx, c, name, letters) }
}

func (p *planner) queue(ctx context.Context, c *ops.Client, q queue) error {
	t := q.Topic
	t.Config, q.DeadLetterConfig = queues.WithoutZeroKeep(ctx, c, t.Config), queues.WithoutZeroKeep(ctx, c, q.DeadLetterConfig)
	state, err := queues.Inspect(ctx, c, t.Name)
	switch {
	case err != nil:
		return t.at.wrap(err)
	case p.file.declares(state.DeadLetterTopic):
		return t.at.invalid("%s is the dead-letter topic of this queue and cannot be declared; use dead_letter_config", state.DeadLetterTopic)
	case !state.Exists || p.existing[t.Name] == nil:
		return p.createQueue(ctx, c, q, state)
	}

	q.Topic = t
	return p.updateQueue(ctx, c, q, state)
}

func (p *planner) updateQueue(ctx context.Context, c *ops.Client, q queue, state queues.State) error {
	t := q.Topic
	base, current := Change{Action: update, Kind: "queue", Name: t.Name}, *p.existing[t.Name]
	current.Config = state.Topic
	letters := state.WithLetterLimit(q.DeadLetterConfig, t.Config)
	letterChanges, letterOps := base.differences("dead_letter_config.", state.DeadLetters, letters)

	if state.Incomplete {
		changes := []Change{base.to("state", "complete")}
		if state.LacksLetters { // The step creates that topic with its settings, because a protected one would reject them later.
			changes = append(changes, letterChanges...)
			letterOps = nil
		}
		p.changed = append(p.changed, state.DeadLetterTopic)
		p.addRepeatable(t.at, changes, finishQueue(t.Name, letters))
	}

	if err := p.updateTopic(ctx, c, "queue", current, t); err != nil {
		return err
	}

	changes, ops := base.differences("group_config.", state.Group, q.GroupConfig)
	if err := p.alter(ctx, c, t.at, settings.Group(t.Name), changes, ops); err != nil {
		return err
	}
	return p.alter(ctx, c, t.at, settings.Topic(state.DeadLetterTopic), letterChanges, letterOps)
}

// createQueue creates each topic with its settings, because a protected one would reject some of them later.
func (p *planner) createQueue(ctx context.Context, c *ops.Client, q queue, state queues.State) error {
	t, retention := q.Topic, make(map[string]string)
	t.Config = maps.Clone(t.Config)
	for _, key := range []string{config.RetentionPolicyKey, config.AckedGroupsKey} {
		if value, ok := t.Config[key]; ok {
			retention[key] = value
			delete(t.Config, key)
		}
	}
	spec := queues.Spec{Topic: t.spec(), Group: q.GroupConfig, Retention: retention, Letters: q.DeadLetterConfig}
	planned, err := queues.Create(ctx, c, spec, true)
	if err != nil {
		return t.at.wrap(err)
	}

	base := Change{Action: create, Kind: "queue", Name: t.Name}
	retentionChanges, _ := base.differences("", nil, retention)
	changes := append(t.creation("queue", planned.Partitions, planned.Replicas), retentionChanges...)
	letterChanges, letterOps := base.differences("dead_letter_config.", nil, q.DeadLetterConfig)
	if state.LacksLetters { // Otherwise the settings may delete records, which needs a confirmation.
		changes = append(changes, letterChanges...)
		letterOps = nil
	}

	p.changed = append(p.changed, t.Name, state.DeadLetterTopic)
	p.addRepeatable(t.at, changes, func(ctx context.Context, c *ops.Client) error {
		_, err := queues.Create(ctx, c, spec, false)
		return err
	})
	if err := p.alter(ctx, c, t.at, settings.Topic(state.DeadLetterTopic), letterChanges, letterOps); err != nil {
		return err
	}

	changes, ops := base.differences("group_config.", nil, q.GroupConfig)
	return p.alter(ctx, c, t.at, settings.Group(t.Name), changes, ops)
}

func (p *planner) view(ctx context.Context, c *ops.Client, v view) error {
	if current := p.existing[v.Name]; current != nil {
		source, filter := current.Config[config.ViewSource], current.Config[config.ViewFilter]
		if source == "" {
			return v.at.conflict("%s exists and is not a view", v.Name)
		}
		if source != v.Source || filter != v.Filter {
			return v.at.conflict("view %s has the source %s and the filter %q; a view cannot be changed, so choose a new name", v.Name, source, filter)
		}
		return nil
	}
	if reason := p.leftOut(v.Name); reason != nil {
		p.Skipped = append(p.Skipped, reason)
		return nil
	}
	if slices.ContainsFunc(p.file.views, func(other view) bool { return other.Name == v.Source }) {
		return v.at.invalid("the source %s is a view itself; combine both filters in one view", v.Source)
	}
	spec := topics.ViewSpec(v.Name, v.Source, v.Filter)
	trial := spec
	if p.pending[v.Source] || p.awaitsSchema(v.Source) { // The broker can check only the name and the permission yet.
		trial = topics.Spec{Name: v.Name, Partitions: 1, Replicas: 1}
	}
	if _, err := topics.Create(ctx, c, trial, true); err != nil {
		return v.at.wrap(err)
	}
	base := Change{Action: create, Kind: "view", Name: v.Name}
	p.addCreation(v.at, []Change{base.to("source", v.Source), base.to("filter", v.Filter)}, spec, 0) // A view has no logs to open.
	return nil
}
