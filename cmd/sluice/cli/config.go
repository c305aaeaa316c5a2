package cli

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

func (e *env) configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show, explain, validate and change settings",
		Example: `  sluice config print server.properties      # effective settings and their sources
  sluice config explain retention.ms
  sluice config lint server.properties
  sluice config get topic orders
  sluice config set broker log.retention.ms=86400000`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.configPrintCommand(), e.configExplainCommand(), e.configLintCommand(),
		e.configGetCommand(), e.configSetCommand())
	return cmd
}

// resource is what config get and set are about: a topic, a group, one broker, or all brokers.
type resource struct {
	topic  string
	group  string
	broker int32 // -1: all, or the only one
	rest   []string
}

// parseResource reads "topic NAME ...", "group NAME ..." or "broker [ID] ...".
func parseResource(args []string) (resource, error) {
	r := resource{broker: -1}
	if len(args) == 0 {
		return r, usagef("specify a resource: topic NAME, group NAME or broker [ID]")
	}
	switch args[0] {
	case "topic", "topics":
		if len(args) < 2 || args[1] == "" {
			return r, usagef("specify a topic name")
		}
		r.topic, r.rest = args[1], args[2:]
		return r, nil
	case "group", "groups":
		if len(args) < 2 || args[1] == "" {
			return r, usagef("specify a group id")
		}
		r.group, r.rest = args[1], args[2:]
		return r, nil
	case "broker", "brokers":
		r.rest = args[1:]
		if len(r.rest) > 0 {
			if id, err := strconv.ParseInt(r.rest[0], 10, 32); err == nil && id >= 0 {
				r.broker, r.rest = int32(id), r.rest[1:]
			}
		}
		return r, nil
	}
	return r, usagef("invalid resource type %q: must be topic, group or broker%s", args[0],
		suggest(args[0], []string{"topic", "broker", "group"}))
}

func (r resource) target() settings.Resource {
	switch {
	case r.topic != "":
		return settings.Topic(r.topic)
	case r.group != "":
		return settings.Group(r.group)
	}
	return settings.Broker(r.broker)
}

// completeResource offers resource types, then names, then keys.
func (e *env) completeResource(cmd *cobra.Command, args []string, part string) ([]string,
	cobra.ShellCompDirective) {
	switch {
	case len(args) == 0:
		return []string{"topic", "broker", "group"}, cobra.ShellCompDirectiveNoFileComp
	case args[0] == "group" && len(args) == 1:
		return e.completeGroups(cmd, nil, part)
	case args[0] == "group":
		return settings.KeyNames(config.GroupKeys()), cobra.ShellCompDirectiveNoFileComp
	case args[0] == "topic" && len(args) == 1:
		return e.completeTopics(cmd, nil, part)
	case args[0] == "topic":
		return settings.KeyNames(config.TopicKeys()), cobra.ShellCompDirectiveNoFileComp
	}
	return settings.KeyNames(config.BrokerKeys()), cobra.ShellCompDirectiveNoFileComp
}
