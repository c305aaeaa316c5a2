package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	rules "github.com/sluicelog/sluice/controller/limit"
)

// prefixLimit is an entry of the section limits.
type prefixLimit struct {
	prefix string
	values map[string]string
	at     place
}

func (r *reader) addPrefixLimit(f *File, n *yaml.Node) {
	before := len(r.errs)
	fields := r.mapping(n, "a limit", "prefix", rules.PartitionsKey, rules.ReplicasKey, "config")
	l := prefixLimit{prefix: r.text(fields["prefix"]), at: r.at(n), values: make(map[string]string)}
	maps.Copy(l.values, r.settings(fields["config"], limits.Parse))

	for _, key := range []string{rules.PartitionsKey, rules.ReplicasKey} {
		if fields[key].value == nil {
			continue
		}
		var err error
		if l.values[key], err = limits.Parse(key, r.text(fields[key])); err != nil {
			r.failf(fields[key].key, "%v", err)
		}
	}

	other := slices.IndexFunc(f.limits, func(other prefixLimit) bool { return other.prefix == l.prefix })
	switch {
	case len(r.errs) > before:
	case fields["prefix"].value == nil:
		r.failf(n, `prefix is missing; write prefix: "" for the whole cluster`)
	case len(l.values) == 0:
		r.failf(n, "a limit needs %s, %s or config", rules.PartitionsKey, rules.ReplicasKey)
	case other >= 0:
		r.failf(n, "the limit of prefix %.300q is also declared in %s", l.prefix, f.limits[other].at.seenFrom(l.at))
	default:
		f.limits = append(f.limits, l)
	}
}

// limits adds the steps for the limits, and returns the values that the changed ones will have.
func (p *planner) limits(ctx context.Context) (changed map[string]map[string]string) {
	var current map[string]map[string]string
	changed = make(map[string]map[string]string)
	for _, l := range p.file.limits {
		p.check(ctx, resource{kind: "limit", name: fmt.Sprintf("limit %q", l.prefix)}, func(ctx context.Context, c *ops.Client) error {
			if current == nil {
				all, err := limits.List(ctx, c)
				if err != nil {
					return l.at.wrap(err)
				}
				current = all
			}

			base := Change{Action: update, Kind: "limit", Name: l.prefix}
			if current[l.prefix] == nil {
				base.Action = create
			}
			changes, _ := base.differences("", current[l.prefix], l.values)
			if len(changes) == 0 {
				return nil
			}

			plan, err := limits.Validate(ctx, c, limits.Change{Prefix: l.prefix, Set: l.values}, current[l.prefix])
			if err == nil {
				changed[l.prefix] = plan.After
				p.addRepeatable(l.at, changes, plan.Apply)
			}
			return l.at.wrap(err)
		})
	}
	return changed
}

// tryLimits lets the brokers judge all planned topics together, under the file's limits. At a broker's start, the controller's
// rejection of a single step does instead, so that the other resources are applied.
func (p *planner) tryLimits(ctx context.Context, changed map[string]map[string]string, trial *prefixes.Trial) error {
	if p.cluster.Unattended {
		return nil
	}

	places := make(map[string]place)
	for _, s := range p.steps {
		if s.of.kind == "topic" || s.of.kind == "queue" || s.of.kind == "view" {
			places[s.of.name] = s.at
		}
	}
	views := make(map[string]bool) // A view whose source is new was validated as a topic.
	for _, v := range p.file.views {
		views[v.Name] = true
	}
	q := prefixes.Query{Limits: changed, Planned: slices.DeleteFunc(trial.Planned(), func(t rules.Planned) bool { return views[t.Name] })}

	return p.cluster.run(ctx, func(ctx context.Context, c *ops.Client) error {
		verdict, err := limits.Try(ctx, c, q)
		rejected := slices.Sorted(maps.Keys(verdict.Rejected))
		for _, name := range rejected[:min(len(rejected), maxErrors)] {
			err = errors.Join(err, cmp.Or(places[name], place{file: "a queue's dead letters"}).wrap(verdict.Rejected[name]))
		}

		for _, b := range verdict.Breaches {
			if changed[b.Prefix] != nil {
				p.Warnings = append(p.Warnings, b.String())
			}
		}
		return err
	})
}

type limitEntry struct {
	Prefix        string            `yaml:"prefix"`
	MaxPartitions string            `yaml:"max_partitions,omitempty"`
	MinReplicas   string            `yaml:"min_replicas,omitempty"`
	Config        map[string]string `yaml:"config,omitempty"`
}

func (f *File) exportLimits(ctx context.Context, c *ops.Client) error {
	all, err := limits.List(ctx, c)
	if errors.Is(err, limits.ErrUnsupported) {
		return nil
	}
	for _, prefix := range slices.Sorted(maps.Keys(all)) {
		f.limits = append(f.limits, prefixLimit{prefix: prefix, values: all[prefix]})
	}
	return err
}

func (f *File) limitEntries() (all []limitEntry) {
	for _, l := range f.limits {
		e := limitEntry{Prefix: l.prefix, MaxPartitions: l.values[rules.PartitionsKey], MinReplicas: l.values[rules.ReplicasKey]}
		e.Config = maps.Clone(l.values)
		delete(e.Config, rules.PartitionsKey)
		delete(e.Config, rules.ReplicasKey)
		all = append(all, e)
	}
	return all
}
