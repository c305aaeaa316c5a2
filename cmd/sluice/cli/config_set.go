package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

func (e *env) configSetCommand() *cobra.Command {
	var a alterFlags
	cmd := &cobra.Command{
		Use:   "set (topic NAME | group NAME | broker [ID]) [KEY=VALUE...]",
		Short: "Change settings of a topic, a group, one broker or all brokers",
		Long:  "Without a broker ID, the value becomes the cluster-wide default for all brokers.",
		Example: `  sluice config set topic orders retention.ms=1h
  sluice config set topic orders --unset retention.ms
  sluice config set group workers share.auto.offset.reset=earliest
  sluice config set broker log.retention.ms=86400000
  sluice config set broker 1 --append log.cleanup.policy=compact --dry-run`,
		Args:              e.minArgs(1, "topic NAME, group NAME or broker [ID]"),
		ValidArgsFunction: e.completeResource,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			r, err := parseResource(args)
			if err != nil {
				return err
			}
			for _, arg := range r.rest {
				if !strings.Contains(arg, "=") {
					return usagef("invalid setting %q: expected key=value", arg)
				}
			}
			a.set = r.rest
			changes, err := a.changes(r.target())
			if err != nil {
				return err
			}
			return e.admin(func(_ context.Context, c *client) error { return e.alter(c, r.target(), changes, a) })
		},
	}
	a.bind(cmd)
	return cmd
}

// warnOfSettings warns of the accepted settings that will not do what they say.
func (e *env) warnOfSettings(c *client, r settings.Resource, changes []kadm.AlterConfig) {
	for _, warning := range cluster.SettingWarnings(e.ctx, c.service(), r, changes) {
		e.warn("%s", warning)
	}
	for _, change := range changes {
		if _, group, _ := r.Parts(); change.Name == config.ShareFilterKey && change.Op == kadm.SetConfig {
			e.warnOfFilter(group, *change.Value) // A queue's topic has the name of its group.
		}
	}
}

// warnOfListedGroups warns once of the consumer groups in a value of retention.acked.groups.
func (e *env) warnOfListedGroups(c *client, list string, exempt ...string) {
	if warning := settings.DeprecatedGroups(e.ctx, c.service(), list, exempt...); warning != "" {
		e.warn("%s", warning)
	}
}

// warnOfUnknownRacks warns of the racks in a value of sluice.leader.racks that no broker has.
func (e *env) warnOfUnknownRacks(c *client, list string) {
	if warning := settings.UnknownRacks(e.ctx, c.service(), list); warning != "" {
		e.warn("%s", warning)
	}
}
