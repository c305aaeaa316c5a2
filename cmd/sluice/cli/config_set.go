package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (e *env) configSetCommand() *cobra.Command {
	var a alterFlags
	cmd := &cobra.Command{
		Use:   "set (topic NAME | group NAME | broker [ID]) [KEY=VALUE...]",
		Short: "Change settings of a topic, a group, one broker or all brokers",
		Long:  "Without a broker ID, the value becomes the cluster-wide default for all brokers.",
		Example: `  sluice config set topic orders retention.ms=3600000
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
			changes, err := a.changes(r.known)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				if r.topic != "" {
					return e.topicAlter(ctx, c, []string{r.topic}, changes, a.dryRun)
				}
				if r.group != "" {
					if err := c.groups().AlterSettings(ctx, r.group, changes, a.dryRun); err != nil {
						return fmt.Errorf("change settings of %w", err)
					}
					return e.altered("group", kadm.AlterConfigsResponses{{Name: r.group}}, len(changes), a.dryRun)
				}
				return e.brokerAlter(ctx, c, r.broker, changes, a.dryRun)
			})
		},
	}
	a.bind(cmd)
	return cmd
}

func (e *env) brokerAlter(ctx context.Context, c *client, id int32, changes []kadm.AlterConfig,
	dryRun bool) error {
	var brokers []int32 // none means the cluster's defaults
	kind := "all brokers"
	if id >= 0 {
		brokers, kind = []int32{id}, "broker"
	}
	alter := c.adm.AlterBrokerConfigs
	if dryRun {
		alter = c.adm.ValidateAlterBrokerConfigs
	}
	res, err := alter(ctx, changes, brokers...)
	if err != nil {
		return err
	}
	return e.altered(kind, res, len(changes), dryRun)
}
