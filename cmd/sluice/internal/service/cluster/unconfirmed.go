package cluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// Unconfirmed returns the brokers that delete nothing by a setting.
func (v *View) Unconfirmed() []int32 {
	return v.brokerIDs(func(b *Broker) bool { return b.settings[config.UnconfirmedKey] == "true" })
}

// addUnconfirmed is no part of View.Health, because waiting does not end this state.
func (r *HealthReport) addUnconfirmed(v *View) {
	if len(v.Unconfirmed()) == 0 {
		return
	}
	p := ext.Unconfirmed
	// An earlier release reports no value. Without any settings, the broker is down or has denied the request.
	if older := v.brokerIDs(func(b *Broker) bool { return len(b.settings) > 0 && b.settings[config.UnconfirmedKey] == "" }); len(older) > 0 {
		p.Text += fmt.Sprintf("; brokers %v run an earlier release and still delete records, so stop or upgrade them", older)
	}
	r.add(reported{-1: {p}})
}

// ConfirmSettings lets the brokers delete by settings again.
func ConfirmSettings(ctx context.Context, c *service.Client) error {
	unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: config.UnconfirmedKey}}
	if err := settings.Alter(ctx, c, settings.Broker(-1), unset, false); err != nil {
		return fmt.Errorf("confirm the settings: %w", err)
	}
	return nil
}
