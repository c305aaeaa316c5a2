package cluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// Unconfirmed returns the brokers that delete nothing by a setting.
func (v *View) Unconfirmed() []int32 {
	return v.brokerIDs(func(b *Broker) bool { return b.settings[config.UnconfirmedKey] == "true" })
}

// addUnconfirmed is no part of View.Health, because waiting does not end this state.
func (r *HealthReport) addUnconfirmed(v *View) {
	if len(v.Unconfirmed()) > 0 {
		r.add(reported{-1: {calls.Unconfirmed}})
	}
}

// ConfirmSettings lets the brokers delete by settings again.
func ConfirmSettings(ctx context.Context, c *ops.Client) error {
	unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: config.UnconfirmedKey}}
	if err := settings.Alter(ctx, c, settings.Broker(-1), unset, false); err != nil {
		return fmt.Errorf("confirm the settings: %w", err)
	}
	return nil
}
