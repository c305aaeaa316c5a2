package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (e *env) topicCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "List, create, describe, alter and delete topics",
		Example: `  sluice topic list
  sluice topic create orders -p 6 --config retention.ms=86400000
  sluice topic describe orders
  sluice topic delete orders --yes`,
		Aliases: []string{"topics"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.topicListCommand(), e.topicCreateCommand(), e.topicSetReplicasCommand(), e.topicEraseCommand(), e.topicRestoreCommand())
	cmd.AddCommand(e.topicClientsCommand(), e.topicUnusedCommand())
	for _, verb := range []*cobra.Command{
		e.topicDescribeCommand(), e.topicDeleteCommand(), e.topicReplicasCommand(), e.topicAlterCommand(),
		e.topicAddPartitionsCommand(), e.topicTrimCommand(),
	} {
		cmd.AddCommand(e.withRegex(verb))
	}
	return cmd
}

func topicDetails(ctx context.Context, c *client, names []string) ([]kadm.TopicDetail, error) {
	return c.service().Topics(ctx, names...)
}

// keyValues splits arguments of the form key=value.
func keyValues(flag string, args []string) ([][2]string, error) {
	var out [][2]string
	for _, a := range args {
		k, v, ok := strings.Cut(a, "=")
		if !ok || strings.TrimSpace(k) == "" {
			return nil, usagef("invalid %s %q: expected key=value", flag, a)
		}
		out = append(out, [2]string{strings.TrimSpace(k), v})
	}
	return out, nil
}
