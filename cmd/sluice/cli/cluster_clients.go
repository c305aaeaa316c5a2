package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

func (e *env) clusterClientsCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "clients [TEXT...]",
		Short: "Show what the brokers recently did to clients, and why",
		Long: `Lists refused connections, logins, joins and requests, rebalances, removed members, fenced producers, created,
deleted and missing topics, settings without effect, full pipelines, dropped batches with acks=0, clients that take
many producer ids, and remote clients that are sent to localhost. The newest comes last. Each TEXT must occur in the
kind, code, client id, principal, address or resource. "sluice cluster usage" lists the clients themselves.`,
		Example: `  sluice cluster clients
  sluice cluster clients member_removed billing
  sluice cluster clients -o json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				all, missing, err := cluster.Decisions(ctx, c.service())
				if err != nil {
					return err
				}
				all = slices.DeleteFunc(all, func(d activity.Decision) bool { return !hasAll(d.Fields, args) })
				if slices.Reverse(all); len(all) == 0 {
					e.say("no recent decisions about clients")
				}
				err = show(e, form, listing[activity.Decision]{name: activity.Decision.Client, text: e.decisionText}, all)
				if err == nil && len(missing) > 0 {
					return failf(exitUnreachable, "the list is incomplete: %s", strings.Join(missing, "; "))
				}
				return err
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) decisionText(w io.Writer, _ bool, all []activity.Decision) {
	for _, d := range all {
		writeTo(w, "%s ago, broker %d, %s: %s\n", cmp.Or(e.since(d.LastMs), "0s"), d.Broker, count(d.Count, "time"), d.Kind.Title())
		for _, line := range [][2]string{
			{"client", strings.TrimSpace(d.Client() + " " + d.Principal)}, {"subject", strings.TrimSpace(d.Request + " " + d.Resource)},
			{"reason", strings.TrimPrefix(d.Code+": "+d.Reason, ": ")}, {"to do", d.Remedy},
		} {
			if line[1] != "" {
				writeTo(w, "  %s: %s\n", line[0], line[1])
			}
		}
	}
}
