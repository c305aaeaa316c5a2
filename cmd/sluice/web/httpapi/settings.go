package httpapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/loss"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
)

func (r *Request) resource() (settings.Resource, error) {
	switch {
	case r.topic != "":
		return settings.Topic(r.topic), nil
	case r.group != "":
		return settings.Group(r.group), nil
	case r.broker == "all":
		return settings.Broker(-1), nil
	}
	id, err := strconv.ParseUint(r.broker, 10, 31)
	if err != nil {
		return settings.Resource{}, invalid("invalid broker %.80q: must be a node id or all", r.broker)
	}
	return settings.Broker(int32(id)), nil
}

func describeSettings(ctx context.Context, c *ops.Client, r *Request) ([]settings.Setting, error) {
	resource, err := r.resource()
	if err != nil {
		return nil, err
	}
	return settings.Describe(ctx, c, resource)
}

// alterSettings applies a merge patch, in which null restores the default. It returns the names of the settings.
func alterSettings(ctx context.Context, c *ops.Client, r *Request) ([]string, error) {
	var patch map[string]*string
	resource, err := r.resource()
	if err = cmp.Or(err, decode(r, &patch)); err != nil {
		return nil, err
	}
	if len(patch) == 0 {
		return nil, invalid("the body names no setting")
	}
	names := slices.Sorted(maps.Keys(patch))
	changes := make([]kadm.AlterConfig, len(names))
	for i, name := range names {
		changes[i] = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		if patch[name] == nil {
			continue
		}
		value, err := resource.Parse(name, *patch[name])
		if err != nil {
			return nil, err
		}
		changes[i] = kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
	}
	report := loss.Estimate(ctx, c, resource, changes)
	if report.Refusal != nil {
		return nil, report.Refusal
	}

	r.Deletes = report.Lost
	r.Warnings = cluster.SettingWarnings(ctx, c, resource, changes)
	r.adviseUndo(ctx, c, objects.DeletedRecords, report.Tiered...)
	return names, settings.Alter(ctx, c, resource, changes, r.dryRun)
}
