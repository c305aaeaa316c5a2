package cli

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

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
		if len(args) < 2 {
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

// known judges a key of the resource.
func (r resource) known(name string) error {
	if r.topic != "" {
		return knownTopicKey(name)
	}
	if r.group != "" {
		return nil // the broker rejects an unknown key and suggests the nearest one
	}
	return knownBrokerKey(name)
}

// key finds a key of the resource in the registry.
func (r resource) key(name string) (*config.Key, bool) {
	if r.topic != "" {
		return config.TopicKey(name)
	}
	if r.group != "" {
		return config.GroupKey(name)
	}
	return config.BrokerKey(name)
}

// describe asks for the settings in force. Without an id the only broker is meant.
func (r resource) describe(ctx context.Context, c *client) (kadm.ResourceConfig, error) {
	if r.topic != "" {
		if _, err := topicDetails(ctx, c, []string{r.topic}); err != nil {
			return kadm.ResourceConfig{}, err
		}
		found, err := c.adm.DescribeTopicConfigs(ctx, r.topic)
		if err != nil {
			return kadm.ResourceConfig{}, err
		}
		return one(found, "topic "+r.topic)
	}
	if r.group != "" {
		found, err := c.groups().Settings(ctx, r.group)
		if err != nil {
			return found, err
		}
		return one(kadm.ResourceConfigs{found}, "group "+r.group)
	}
	brokers, err := c.adm.ListBrokers(ctx)
	if err != nil {
		return kadm.ResourceConfig{}, err
	}
	id := r.broker
	ids := brokers.NodeIDs()
	switch {
	case id < 0 && len(ids) == 1:
		id = ids[0]
	case id < 0:
		return kadm.ResourceConfig{}, usagef("the cluster has %d brokers; specify one of %v", len(ids), ids)
	case !slices.Contains(ids, id):
		return kadm.ResourceConfig{}, failf(exitNotFound, "broker %d not found; available brokers are %v", id, ids)
	}
	found, err := c.adm.DescribeBrokerConfigs(ctx, id)
	if err != nil {
		return kadm.ResourceConfig{}, err
	}
	return one(found, "broker "+strconv.Itoa(int(id)))
}

func one(found kadm.ResourceConfigs, subject string) (kadm.ResourceConfig, error) {
	if len(found) != 1 {
		return kadm.ResourceConfig{}, failf(exitFailed, "%s: DescribeConfigs returned %d results, expected 1", subject, len(found))
	}
	slices.SortFunc(found[0].Configs, func(a, b kadm.Config) int { return cmp.Compare(a.Key, b.Key) })
	return found[0], kafkaf(subject, found[0].Err, found[0].ErrMessage)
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
		return keyNames(config.GroupKeys()), cobra.ShellCompDirectiveNoFileComp
	case args[0] == "topic" && len(args) == 1:
		return e.completeTopics(cmd, nil, part)
	case args[0] == "topic":
		return keyNames(config.TopicKeys()), cobra.ShellCompDirectiveNoFileComp
	}
	return keyNames(config.BrokerKeys()), cobra.ShellCompDirectiveNoFileComp
}
