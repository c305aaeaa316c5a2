package cli

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

// brokerSettings returns the values of a broker's settings for a note, or none if they cannot be read soon.
func (c *client) brokerSettings(ctx context.Context, id int32) map[string]string {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	all, err := c.adm.DescribeBrokerConfigs(ctx, id)
	if err != nil || len(all) == 0 {
		return nil
	}

	values := make(map[string]string)
	for _, s := range all[0].Configs {
		values[s.Key] = s.MaybeValue()
	}
	return values
}

// noteBalancer says that the user's choice of brokers may not last. It asks a leader, because that broker is up.
func (e *env) noteBalancer(ctx context.Context, c *client, p kadm.PartitionDetail) {
	if p.Leader >= 0 && c.brokerSettings(ctx, p.Leader)["sluice.balancer.enable"] == "true" {
		e.say(`note: the balancer may undo this; to pause it, run "sluice config set broker sluice.balancer.enable=false"`)
	}
}

// warnOfRejections adds the controller's check of leader racks to a dry run. The protocol cannot validate a reassignment.
func (e *env) warnOfRejections(ctx context.Context, c *client, moves []moveRow) {
	var topics []string
	for _, m := range moves {
		topics = append(topics, m.Topic)
	}
	slices.Sort(topics)
	if !c.hasLeaderRacks(ctx, slices.Compact(topics)...) {
		return
	}

	v, err := reassign.Inspect(ctx, c.service())
	if err != nil {
		e.warn("cannot check the reassignments against sluice.leader.racks: %v", err)
		return
	}
	for _, why := range reassign.Objections(v, moves) {
		e.warn("this would be rejected: %s", why)
	}
}
