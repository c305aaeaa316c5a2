package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

const regexHelp = "treat each TOPIC as a regular expression for the whole name"

// withRegex adds --regex to a command whose arguments are topics.
func (e *env) withRegex(cmd *cobra.Command) *cobra.Command {
	regex, run := cmd.Flags().Bool("regex", false, regexHelp), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if *regex {
			if _, args, err = e.expandTopics(args); err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
	return cmd
}

// expandTopics returns the topics that match the expressions. It is an error if there are none.
func (e *env) expandTopics(expressions []string) (pattern topics.Pattern, names []string, err error) {
	if pattern, err = topics.Compile(expressions...); err != nil {
		return nil, nil, err
	}
	err = e.admin(func(ctx context.Context, c *client) error {
		all, err := topics.List(ctx, c.service(), false)
		for _, t := range pattern.Select(all) {
			names = append(names, t.Name)
		}
		return err
	})
	if err == nil && len(names) == 0 {
		err = failf(exitNotFound, "no topic matches %s; an expression must match the whole name, as in 'orders.*'", strings.Join(expressions, " or "))
	}
	return pattern, names, err
}

// withoutViews leaves out the views, whose settings cannot change, unless no other topic is among the names.
func withoutViews(ctx context.Context, c *client, names []string) ([]string, error) {
	views, err := topics.Views(ctx, c.service())
	rest := slices.Clone(names)
	for _, ofSource := range views {
		rest = slices.DeleteFunc(rest, func(name string) bool { return slices.Contains(ofSource, name) })
	}
	if len(rest) == 0 {
		return names, err
	}
	return rest, err
}

// discoveryInterval is the time between two searches for new topics.
const discoveryInterval = 2 * time.Second

// topicDiscovery adds new topics that match a pattern to a running consumer. The zero value adds none.
type topicDiscovery struct {
	pattern topics.Pattern
	known   []string // sorted
	next    time.Time
}

func (d *topicDiscovery) poll(ctx context.Context, c *client) {
	if d.pattern == nil || time.Now().Before(d.next) {
		return
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	all, _ := topics.List(ctx, c.service(), false) // A failed search is repeated.
	for _, t := range d.pattern.Select(all) {
		if at, found := slices.BinarySearch(d.known, t.Name); !found {
			d.known = slices.Insert(d.known, at, t.Name)
			c.AddConsumeTopics(t.Name)
		}
	}
	d.next = time.Now().Add(discoveryInterval)
}

func (e *env) consumeMatching(o *consumeFlags, expressions []string) error {
	pattern, names, err := e.expandTopics(expressions)
	if err != nil {
		return err
	}
	if !o.offsets.Bounded && len(o.partitions) == 0 {
		o.discovery = topicDiscovery{pattern: pattern, known: slices.Clone(names)}
	}
	return e.consume(o, names)
}
