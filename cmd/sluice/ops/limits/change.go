package limits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Change sets and removes keys of a prefix's limit. The empty prefix covers the cluster.
type Change struct {
	Prefix string
	// Set has values from Parse.
	Set    map[string]string
	Remove []string
	// RemoveAll removes every key that Set lacks.
	RemoveAll bool
}

// Plan is a change that the cluster has validated.
type Plan struct {
	Prefix string            `json:"prefix"`
	Before map[string]string `json:"before"`
	After  map[string]string `json:"after"`
	// Breaches are those of the prefix's topics afterwards. These topics stay usable.
	Breaches []limit.Breach `json:"breaches"`
}

// Changes reports whether the plan has an effect.
func (p Plan) Changes() bool { return !maps.Equal(p.Before, p.After) }

// PlanChange changes nothing.
func PlanChange(ctx context.Context, c *ops.Client, change Change) (Plan, error) {
	current, err := List(ctx, c)
	if err != nil {
		return Plan{}, err
	}
	p, err := Validate(ctx, c, change, current[change.Prefix])
	if err != nil {
		return p, err
	}

	report, err := ask(ctx, c, prefixes.Query{Limits: map[string]map[string]string{p.Prefix: p.After}})
	p.Breaches = Under(report.Breaches, p.Prefix)
	return p, err
}

// Validate is PlanChange without the breaches, for a caller that has the limit's current values.
func Validate(ctx context.Context, c *ops.Client, change Change, current map[string]string) (Plan, error) {
	p := Plan{Prefix: change.Prefix, Before: map[string]string{}, After: map[string]string{}}
	maps.Copy(p.Before, current)
	if !change.RemoveAll {
		maps.Copy(p.After, current)
	}
	for _, key := range change.Remove {
		delete(p.After, key)
	}
	maps.Copy(p.After, change.Set)

	if err := cmp.Or(c.Groups().RequireLevel(ctx, feature.Level14, "A limit"), p.send(ctx, c, true)); err != nil {
		return p, err
	}

	for _, key := range change.Remove {
		if current[key] == "" {
			return p, ops.Errorf(ops.NotFound, "the limit of prefix %q has no key %.80q", p.Prefix, key)
		}
	}
	if len(p.Before)+len(p.After) == 0 {
		return p, ops.Errorf(ops.NotFound, "prefix %q has no limit", p.Prefix)
	}
	return p, nil
}

// Apply changes only the keys that differ, so it keeps what another administrator has changed since the plan.
func (p Plan) Apply(ctx context.Context, c *ops.Client) error { return p.send(ctx, c, false) }

func (p Plan) send(ctx context.Context, c *ops.Client, dryRun bool) error {
	var edits []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(p.Before)) {
		if p.After[key] == "" {
			edits = append(edits, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(p.After)) {
		if p.After[key] != p.Before[key] {
			edits = append(edits, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new(p.After[key])})
		}
	}

	subject := fmt.Sprintf("change the limit of prefix %.300q", p.Prefix)
	return c.Do(ctx, func(c *ops.Client) error {
		resp, err := groupadmin.AlterRequest(ctx, kmsg.ConfigResourceType(meta.ResourceLimit), p.Prefix, edits, dryRun).RequestWith(ctx, c)
		if err != nil {
			return ops.Explain(subject, err, "")
		}
		if len(resp.Resources) != 1 {
			return errors.New(subject + ": the broker returned no result")
		}

		row := resp.Resources[0]
		err = kerr.ErrorForCode(row.ErrorCode)
		return ops.Explain(subject, err, cmp.Or(ops.Missing(err, "AlterConfigs", "cluster"), *cmp.Or(row.ErrorMessage, new(""))))
	})
}
