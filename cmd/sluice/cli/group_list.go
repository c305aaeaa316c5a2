package cli

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

func (e *env) groupListCommand() *cobra.Command {
	var form string
	var internal bool
	var states, types []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups with their type and lag",
		Long:    `With -o wide, the table has the cause for the ten groups with the most lag, and "?" for the others.`,
		Example: `  sluice group list
  sluice group list --state empty
  sluice group list --type share
  sluice group list -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			for _, t := range types {
				if !wantedState([]string{"classic", "consumer", "share", "streams"}, t) {
					return usagef("invalid --type %q: must be classic, consumer, share or streams", t)
				}
			}
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := groups.List(ctx, c.service())
				err = explainGap(err)
				if err != nil && len(found) == 0 {
					return err
				}
				var rows []groups.Group
				for _, g := range found {
					hidden := g.Auxiliary() && !internal && isTable(form)
					if !hidden && wantedState(states, g.State) && wantedState(types, g.Type) {
						rows = append(rows, g)
					}
				}
				if form != formName {
					if err := groups.AddLag(ctx, c.service(), rows); err != nil {
						e.say("some lag is unknown: %v", err)
					}
				}
				var causes map[string]groups.Cause
				if form == formWide { // A diagnosis reads records, and doubles the round trips.
					causes = groups.Causes(ctx, c.service(), rows, e.now())
				}
				listed := groupRows(rows, causes)
				if form == formWide && slices.ContainsFunc(listed, func(g groupRow) bool { return g.cause == unexplained }) {
					e.say("note: %q marks a group that is not among the ten with the most lag, or whose brokers did not respond in time; "+
						"see sluice group describe", unexplained)
				}
				return cmp.Or(show(e, form, groupListing(), listed), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVarP(&internal, "internal", "i", false, "include the progress groups of redrive in a table")
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in these states: stable, empty, ...")
	cmd.Flags().StringSliceVar(&types, "type", nil, "only groups of these types: classic, consumer, share, streams")
	return cmd
}

// explainGap adds the remedy to the error of a list that lacks shards.
func explainGap(err error) error {
	if !coverage.IsGap(err) {
		return err
	}
	return failf(exitUnreachable, `%v; run "sluice cluster health"`, err)
}

func wantedState(states []string, state string) bool {
	for _, s := range states {
		if strings.EqualFold(s, state) {
			return true
		}
	}
	return len(states) == 0
}

// unexplained is the cause of a group that may lag, but was not diagnosed.
const unexplained = "?"

// groupRow is a group with the cause of its lag.
type groupRow struct {
	groups.Group
	cause string
}

func groupRows(all []groups.Group, causes map[string]groups.Cause) (rows []groupRow) {
	for _, g := range all {
		row := groupRow{Group: g}
		if cause, explained := causes[g.Name]; explained {
			row.cause = cause.Label()
		} else if g.MayLag() {
			row.cause = unexplained
		}
		rows = append(rows, row)
	}
	return rows
}

func groupListing() listing[groupRow] {
	return listing[groupRow]{
		name: func(g groupRow) string { return g.Name },
		columns: []column[groupRow]{
			{head: "NAME", cell: func(g groupRow) string { return g.Name }},
			{head: "STATE", cell: func(g groupRow) string { return g.State }},
			{head: "PROTOCOL", cell: func(g groupRow) string { return g.ProtocolType }},
			{head: "TYPE", cell: func(g groupRow) string { return g.Type }},
			{head: "COORDINATOR", cell: func(g groupRow) string { return strconv.Itoa(int(g.Coordinator)) }, wide: true},
			{head: "LAG", cell: func(g groupRow) string {
				if g.Lag == nil {
					return "-"
				}
				return strconv.FormatInt(*g.Lag, 10)
			}},
			{head: "CAUSE", cell: func(g groupRow) string { return g.cause }, wide: true},
		},
	}
}
