package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
)

func (e *env) topicDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete TOPIC...",
		Aliases: []string{"rm"},
		Short:   "Delete topics and all their records",
		Example: `  sluice topic delete orders                     # prompts for confirmation
  sluice topic delete orders payments --yes
  sluice topic delete orders --dry-run           # preview only`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				what, err := topicLosses(ctx, c, args)
				if err != nil {
					return err
				}
				if ok, err := e.confirm("delete", what, yes, dryRun); !ok {
					return err
				}
				return e.topicDelete(c, args)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

// topicDelete has its own bound: the question may have taken long.
func (e *env) topicDelete(c *client, names []string) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	res, err := c.adm.DeleteTopics(ctx, names...)
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(res)) {
		r := res[name]
		if r.Err != nil {
			errs = append(errs, kafkaf("delete topic "+r.Topic, r.Err, r.ErrMessage))
			continue
		}
		e.say("deleted topic %s", r.Topic)
	}
	return errors.Join(errs...)
}

// topicLosses says of each topic what goes with it: "orders: 12 partitions, 3 records, 3.1 GB,
// 2 active groups". A broker that does not tell sizes leaves them out.
func topicLosses(ctx context.Context, c *client, names []string) ([]string, error) {
	pages, err := topicPages(ctx, c, names, false)
	if err != nil {
		return nil, err
	}
	active, err := activeGroups(ctx, c)
	if err != nil {
		return nil, err
	}
	views, err := viewsOf(ctx, c)
	if err != nil {
		return nil, err
	}
	sizes := topicSizes(ctx, c, names)
	var out []string
	for _, p := range pages {
		parts := []string{
			count(int64(len(p.Partitions)), "partition"), p.recordsText(),
		}
		if size, ok := sizes[p.Name]; ok {
			parts = append(parts, bytesText(size))
		}
		if n := len(active[p.Name]); n > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", count(int64(n), "active group"),
				strings.Join(quoteAll(active[p.Name], quoteCell), ", ")))
		}
		for _, view := range views[p.Name] {
			text := "the view " + view
			if groups := active[view]; len(groups) > 0 {
				text += fmt.Sprintf(" with %s (%s)", count(int64(len(groups)), "active group"),
					strings.Join(quoteAll(groups, quoteCell), ", "))
			}
			parts = append(parts, text)
		}
		out = append(out, p.Name+": "+strings.Join(parts, ", "))
	}
	return out, nil
}

// viewsOf maps topics to the views that show their records, and that go with them.
func viewsOf(ctx context.Context, c *client) (map[string][]string, error) {
	topics, err := c.adm.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics.Names() {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, []string{config.ViewSource}
		req.Resources = append(req.Resources, r)
	}
	out := make(map[string][]string)
	if len(req.Resources) == 0 {
		return out, nil
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, s := range r.Configs {
			if s.Name == config.ViewSource && s.Value != nil && *s.Value != "" {
				out[*s.Value] = append(out[*s.Value], r.ResourceName)
			}
		}
	}
	return out, nil
}

// activeGroups maps topics to the groups with members that subscribe to them.
func activeGroups(ctx context.Context, c *client) (map[string][]string, error) {
	listed, err := c.adm.ListGroups(ctx)
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	described, err := c.groups().Describe(ctx, listed.Groups()...)
	if err != nil {
		return nil, err
	}
	out := make(map[string][]string)
	for _, g := range described {
		for t := range g.Topics() {
			out[t] = append(out[t], g.Name)
		}
	}
	return out, nil
}

// topicSizes asks for the size on disk of each topic's largest replicas; empty when the broker does
// not tell.
func topicSizes(ctx context.Context, c *client, names []string) map[string]int64 {
	var set kadm.TopicsSet
	for _, n := range names {
		if set == nil {
			set = kadm.TopicsSet{}
		}
		set[n] = nil
	}
	out := make(map[string]int64)
	dirs, err := c.adm.DescribeAllLogDirs(ctx, set)
	if err != nil {
		return out
	}
	dirs.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if slices.Contains(names, p.Topic) {
				out[p.Topic] += p.Size
			}
		})
	})
	return out
}
