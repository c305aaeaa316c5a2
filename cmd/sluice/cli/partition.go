package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (e *env) partitionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "partition",
		Short: "Reassign partitions and change their leaders",
		Example: `  sluice partition move orders/3 --to 1,2,4
  sluice partition leader orders/3
  sluice partition leader orders/3 2`,
		Aliases: []string{"partitions"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.partitionMoveCommand(), e.partitionLeaderCommand())
	return cmd
}

// parsePartition reads TOPIC/PARTITION.
func parsePartition(arg string) (tp, error) {
	topic, number, ok := strings.Cut(arg, "/")
	n, err := strconv.ParseInt(number, 10, 32)
	if !ok || topic == "" || err != nil || n < 0 {
		return tp{}, usagef("invalid partition %q: expected TOPIC/PARTITION, such as orders/3", arg)
	}
	return tp{topic, int32(n)}, nil
}

// partitionDetails asks for partitions by name.
func partitionDetails(ctx context.Context, c *client, args []string) ([]kadm.PartitionDetail, error) {
	var wanted []tp
	var topics []string
	for _, a := range args {
		p, err := parsePartition(a)
		if err != nil {
			return nil, err
		}
		wanted = append(wanted, p)
		if !slices.Contains(topics, p.topic) {
			topics = append(topics, p.topic)
		}
	}
	details, err := topicDetails(ctx, c, topics)
	if err != nil {
		return nil, err
	}
	var out []kadm.PartitionDetail
	for _, p := range wanted {
		at := slices.IndexFunc(details, func(d kadm.TopicDetail) bool { return d.Topic == p.topic })
		d, ok := details[at].Partitions[p.partition]
		if !ok {
			return nil, failf(exitNotFound, "topic %q has no partition %d: its partitions are 0 to %d", p.topic, p.partition,
				len(details[at].Partitions)-1)
		}
		out = append(out, d)
	}
	return out, nil
}

// completePartitions offers the partitions of all topics.
func (e *env) completePartitions(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return e.complete(args, func(ctx context.Context, c *client) ([]string, error) {
		topics, err := c.adm.ListTopics(ctx)
		var out []string
		for _, t := range topics.Sorted() {
			for n := range len(t.Partitions) {
				out = append(out, fmt.Sprintf("%s/%d", t.Topic, n))
			}
		}
		return out, err
	})
}

// completeBrokers offers the numbers of the brokers that are up.
func (e *env) completeBrokers(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return e.complete(args, func(ctx context.Context, c *client) ([]string, error) {
		m, err := c.adm.BrokerMetadata(ctx)
		var out []string
		for _, b := range m.Brokers {
			out = append(out, strconv.Itoa(int(b.NodeID)))
		}
		return out, err
	})
}

// parseBroker reads the number of a broker.
func parseBroker(arg string) (int32, error) {
	n, err := strconv.ParseInt(arg, 10, 32)
	if err != nil || n < 0 {
		return 0, usagef("invalid broker id %q; see \"sluice cluster status\"", arg)
	}
	return int32(n), nil
}
