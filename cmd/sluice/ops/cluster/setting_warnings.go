package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// SettingWarnings explains the accepted changes of settings that will not do what they say.
func SettingWarnings(ctx context.Context, c *ops.Client, r settings.Resource, changes []kadm.AlterConfig) []string {
	var warnings []string
	for _, change := range changes {
		if warning := settingWarning(ctx, c, r, change); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return append(warnings, settings.Outranked(ctx, c, r, changes)...)
}

func settingWarning(ctx context.Context, c *ops.Client, r settings.Resource, change kadm.AlterConfig) string {
	if change.Value == nil || change.Op == kadm.DeleteConfig {
		return ""
	}

	adds := change.Op != kadm.SubtractConfig
	switch {
	case change.Name == config.AckedGroupsKey && adds:
		return settings.DeprecatedGroups(ctx, c, *change.Value)
	case change.Name == config.LeaderRacksKey && adds:
		return settings.UnknownRacks(ctx, c, *change.Value)
	case change.Name == CopyRateKey:
		_, _, broker := r.Parts()
		return OverriddenCopyRate(ctx, c, broker)
	}
	return r.NoEffect(change.Name, *change.Value)
}
