package quotas

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/controller/quota"
)

// CheckNames rejects the names of an entity that no client is likely to have. It applies only to a new entity.
func CheckNames(entity quota.Entity) error {
	return cmp.Or(access.CheckNewUser(entity.User.Text), input.NewName("client id", entity.ClientID.Text))
}

// checkSettable is CheckNames, unless the entity already has quotas.
func checkSettable(ctx context.Context, c *ops.Client, entity quota.Entity) error {
	odd := CheckNames(entity)
	if odd == nil {
		return nil
	}
	if rules, err := List(ctx, c); err == nil && rules.Quota(entity) != nil {
		return nil
	}
	return odd
}

// Removal is the deletion of quotas.
type Removal struct {
	Edits []Op
	// Values has the current value of each quota of the entity.
	Values map[string]string
}

// PlanRemoval deletes the named quotas of an entity, or all. It rejects one that does not exist.
func PlanRemoval(ctx context.Context, c *ops.Client, entity quota.Entity, keys []string) (Removal, error) {
	rules, err := List(ctx, c)
	if err != nil {
		return Removal{}, err
	}
	rule := rules.Quota(entity)
	if rule == nil {
		return Removal{}, ops.Errorf(ops.NotFound, "%s has no quotas", entity)
	}

	plan := Removal{Values: rule.Limits.Values()}
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(plan.Values))
	}
	for _, key := range keys {
		if plan.Values[key] == "" {
			return Removal{}, ops.Errorf(ops.NotFound, "%s has no quota %q", entity, key)
		}
		plan.Edits = append(plan.Edits, Op{Key: key, Remove: true})
	}
	return plan, nil
}
